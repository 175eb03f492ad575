// Package brokercmd is the command `broker` and the version, which the binaries ister and scenario share.
package brokercmd

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"os/signal"
	"runtime"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/console"
	"github.com/ister-mq/ister/broker"
	"github.com/ister-mq/ister/internal/leaf/platform"
	"github.com/ister-mq/ister/internal/leaf/text"
)

// ConfigFileVariable is the default of --config-file.
const ConfigFileVariable = "ISTER_CONFIG_FILE"

// PrepareProcess sets the process up, and comes first in main. The context ends at SIGINT or SIGTERM.
func PrepareProcess(args []string) context.Context {
	if len(args) > 1 && args[1] == "broker" {
		relaxTimers() // before a signal can be taken and then be lost
		platform.AbortOnCrash()
	}
	// The signals stay caught for good: one that came just before the exit would replace its status.
	ctx, _ := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	return ctx
}

// New makes the command. Its brokers report version.
func New(version string) *cobra.Command {
	c := &cobra.Command{
		Use:   "broker",
		Short: "Run a broker",
		Long: `Run one node of a cluster until it is told to stop (SIGINT or SIGTERM).

It listens on the loopback interface, so that only this machine can connect. To serve
others give --broker-addr 0.0.0.0:6650, and for a cluster over several machines the
same for --raft-addr and --admin-addr. Then either add --secure, so that every port
speaks TLS with certificates that the cluster makes by itself, or --insecure where the
network keeps strangers out. Nodes that form a secure cluster together share a CA:

  ister certs create-ca ca.pem     # copy the file to each, and give --ca-file ca.pem

Without --insecure, clients on other machines have to log in. Make the first user on
the machine of a broker: ister admin users create NAME --role admin

Without --seed-nodes and --join the node is a cluster of one. Every setting can be
given as a flag, as an environment variable (--data-dir is ISTER_DATA_DIR) or in
the --config-file (data_dir: ...); the flag is the strongest, the file the weakest.

Exit status: 0 stopped in order, 1 fault, 2 wrong usage, 10 removed from the
cluster, 11 the data directory belongs to another node or cluster, 12 the data
directory is in use, 13 a port is in use, 14 the cluster writes what this build does
not read.`,
		Example: `  ister broker
  ister broker --secure --broker-addr :6650 --admin-addr :50051
  ister broker --secure --ca-file ca.pem --broker-addr :6650 --admin-addr :50051 --raft-addr :7650 --seed-nodes a:7650,b:7650,c:7650
  ister broker --data-dir d4 --broker-addr 6653 --admin-addr 50054 --raft-addr 7653 --join`,
		Args: noArguments,
	}
	file := c.Flags().String("config-file", os.Getenv(ConfigFileVariable), "YAML file with settings (environment "+ConfigFileVariable+")")
	c.Flags().String(defaultHostFlag, "", defaultHostHelp)
	for _, s := range broker.Settings() {
		if s.Type == "true or false" {
			c.Flags().Bool(s.Name, s.Default == "true", s.Help)
		} else {
			c.Flags().String(s.Name, s.Default, s.Help)
		}
	}
	c.RunE = func(c *cobra.Command, _ []string) error {
		err := runBroker(c, *file, version)
		if err == nil {
			return nil
		}
		_, _ = fmt.Fprintf(c.ErrOrStderr(), "ister broker: %v\n", err)
		os.Exit(broker.ExitStatus(err))
		return nil
	}
	return c
}

func runBroker(c *cobra.Command, file, version string) error {
	if runtime.GOOS == "windows" {
		return &broker.UsageError{Text: "a broker runs on Linux and macOS, not on Windows: start it in WSL or in a container"}
	}
	sources, err := withDefaultHost(broker.Sources{
		File: file,
		Env:  os.LookupEnv,
		Flag: func(name string) (string, bool) {
			f := c.Flags().Lookup(name)
			if f == nil || !f.Changed {
				return "", false
			}
			return f.Value.String(), true
		},
	}, c.Flags().Lookup(defaultHostFlag).Value.String())
	if err != nil {
		return err
	}
	config, err := broker.Load(sources)
	if errors.Is(err, os.ErrNotExist) {
		return &broker.UsageError{Text: fmt.Sprintf("%v; give an existing file with --config-file", err)}
	}
	if err != nil {
		return err
	}
	keepFilesPrivate()
	defer boundHeap(config.ClientMemory())()
	var level slog.LevelVar
	logger, flush := newLogger(c.ErrOrStderr(), config, &level)
	defer flush()
	return untilPracticeEnds(c.Context(), config.DataDir, logger, func(ctx context.Context) error {
		ended := stopWithin(ctx, func() {
			logger.Error("the broker did not end in order, its next start looks through the logs", "took", stopMax)
			os.Exit(broker.ExitFault)
		})
		defer ended()
		options := broker.Options{Version: version, Logger: logger, LogLevel: &level, Console: NewConsole}
		return broker.Run(ctx, config, options)
	})
}

// NewConsole is the web console of a broker.
func NewConsole(admin, kafka string, secure func() *tls.Config) http.Handler {
	return console.Handler(console.Options{Admin: admin, Kafka: kafka, TLS: secure})
}

// newLogger returns a logger that no output can block, and a function that gives its last lines time to be written.
func newLogger(out io.Writer, config broker.Config, level *slog.LevelVar) (logger *slog.Logger, flush func()) {
	_ = level.UnmarshalText([]byte(config.LogLevel)) // judged by Load
	options := &slog.HandlerOptions{Level: level, ReplaceAttr: text.LogAttr}
	w := &logWriter{out: out, reportDropped: func(lines int) {
		logger.Error("log lines were dropped while the output was blocked", "lines", lines)
	}}
	logger = slog.New(slog.NewTextHandler(w, options))
	if config.LogFormat == "json" {
		logger = slog.New(slog.NewJSONHandler(w, options))
	}
	return logger, func() { w.wait(logFlushMax) }
}

// noArguments names the likely cause of a stray argument: an empty variable of the shell has made one flag take the
// next for its value.
func noArguments(c *cobra.Command, args []string) error {
	for _, s := range broker.Settings() {
		if value := c.Flags().Lookup(s.Name).Value.String(); len(args) > 0 && strings.HasPrefix(value, "--") {
			return fmt.Errorf("--%s has no value: it is followed by %s, as after a variable that is not set", s.Name, value)
		}
	}
	return cobra.NoArgs(c, args)
}
