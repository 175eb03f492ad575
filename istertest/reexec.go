package istertest

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"os/signal"
	"syscall"

	"github.com/spf13/pflag"

	"github.com/ister-mq/ister/broker"
	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/setups/devcluster"
)

// brokerVariable marks a process of the test binary that is to be a broker.
const brokerVariable = "ISTERTEST_BROKER"

func init() {
	if os.Getenv(brokerVariable) == "" || len(os.Args) < 2 || os.Args[1] != "broker" {
		return
	}
	err := runBroker(os.Args[2:])
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
	os.Exit(broker.ExitStatus(err))
}

// useOwnBinary runs the brokers with the test binary itself, so that no other binary has to be built or installed.
func useOwnBinary(o *devcluster.Options) (err error) {
	o.Adjust = func(cmd *exec.Cmd) {
		cmd.Env = append(cmd.Env, brokerVariable+"=1")
		cmd.Dir = "" // Other packages' init functions may read files relative to the test's directory.
	}
	o.Binary, err = os.Executable()
	return err
}

// runBroker is `ister broker` without its console and its tuning of the process.
func runBroker(args []string) error {
	flags := pflag.NewFlagSet("broker", pflag.ContinueOnError)
	file := flags.String("config-file", "", "")
	for _, setting := range broker.Settings() {
		flags.String(setting.Name, setting.Default, setting.Help)
		if setting.Type == "true or false" {
			flags.Lookup(setting.Name).NoOptDefVal = "true"
		}
	}
	if err := flags.Parse(args); err != nil {
		return err
	}
	if flags.NArg() > 0 {
		return fmt.Errorf("got %q, expected a flag of ister broker", flags.Arg(0))
	}
	config, err := broker.Load(broker.Sources{File: *file, Flag: func(name string) (string, bool) {
		return flags.Lookup(name).Value.String(), flags.Changed(name)
	}})
	if err != nil {
		return err
	}
	var level slog.LevelVar
	if err := level.UnmarshalText([]byte(config.LogLevel)); err != nil {
		return err
	}
	logger := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: &level, ReplaceAttr: text.LogAttr}))
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	return broker.Run(ctx, config, broker.Options{Version: "istertest", Logger: logger, LogLevel: &level})
}
