// Command ister is the whole product in one static binary: the broker, its admin
// CLI, the scenario runner, and the MCP server for agents.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/cli"
	"github.com/ister-mq/ister/admin/operate"
	"github.com/ister-mq/ister/broker"
	"github.com/ister-mq/ister/cmd/internal/brokercmd"
	"github.com/ister-mq/ister/internal/leaf/userinput"
	"github.com/ister-mq/ister/mcp"
	"github.com/ister-mq/ister/scenarios"
)

func main() {
	ctx := brokercmd.PrepareProcess(os.Args)
	os.Exit(run(ctx, arguments(os.Args), os.Stdout, os.Stderr))
}

// arguments returns those of ister. Under the name scenario, which packages link to it, it is `ister scenario`.
func arguments(line []string) []string {
	args := line[1:]
	if strings.TrimSuffix(filepath.Base(line[0]), ".exe") != "scenario" {
		return args
	}
	// The runner starts brokers and supervisors by the path of its own executable, which on macOS is that of the link.
	// So a command of ister stays one.
	isGiven := func(command *cobra.Command) bool { return len(args) > 0 && command.Name() == args[0] }
	if slices.ContainsFunc(newCommand().Commands(), isGiven) {
		return args
	}
	return append([]string{"scenario"}, args...)
}

// run gives the exit status. The scenario runner has a tree, errors and exit
// statuses of its own.
func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	if len(args) > 0 && args[0] == "scenario" {
		return scenarios.Main(ctx, args[1:], stdout, stderr, scenarios.Mounted{Name: "ister scenario", Further: []*cobra.Command{mcp.NewCommand()}, Binary: newCommand, Version: versionLine()})
	}
	root := newCommand()
	root.SetArgs(args)
	root.SetOut(stdout)
	root.SetErr(stderr)
	command, err := root.ExecuteContextC(ctx)
	switch {
	case err == nil:
		return 0
	case within(command, "admin"), within(command, "produce"), within(command, "consume"), within(command, "top"),
		within(command, "perf"), within(command, "kafka"), errors.As(err, new(usageRefusal)):
		return cli.PrintError(stderr, command, args, err)
	case within(command, "prove"), within(command, "test"):
		return scenarios.Failed(stderr, err)
	case errors.Is(err, errUnhealthy): // what is wrong was printed
		return broker.ExitFault
	}
	// A broker ends with its own exit status; what is left is wrong usage.
	advice := "see " + command.CommandPath() + " --help"
	if meant, _, _ := cli.NewCommand().Find(args); command == root && meant.HasParent() {
		advice = "did you mean ister " + meant.CommandPath() + "?"
	}
	fmt.Fprintf(stderr, "Error: %v\nWhat to do: %s\n", err, advice)
	return broker.ExitUsage
}

// within reports whether command is the named child of the root, or below it.
func within(command *cobra.Command, name string) bool {
	for ; command != nil; command = command.Parent() {
		if command.Name() == name && command.HasParent() && !command.Parent().HasParent() {
			return true
		}
	}
	return false
}

func newCommand() *cobra.Command {
	root := &cobra.Command{
		Use:   "ister",
		Short: "A log broker that scales while it is live, and proves that nothing was lost",
		Long: `Ister is a replicated log broker that speaks the Kafka protocol.

  ister scenario run scale-up              add a broker under load, with a verdict
  ister scenario run scale-down            drain and remove one
  ister scenario run reliable-topic-move   move a topic while it is written and read
  ister practice start                     start three brokers, to do the same by hand`,
		SilenceErrors: true, SilenceUsage: true, Version: versionText(),
	}
	root.SetVersionTemplate(versionLine())
	root.AddCommand(newBrokerCommand(), newHealthCommand(), newCertsCommand(), cli.NewCommand(), scenarios.NewCommand(), scenarios.NewProveCommand(), mcp.NewCommand(), operate.NewCommand(), newVersionCommand())
	root.AddCommand(cli.NewRecordCommands()...)
	root.AddCommand(scenarios.NewTestCommand())
	root.AddCommand(newDevCommand(), newPracticeCommand(), cli.NewPerfCommand(), cli.NewKafkaCommand())
	for _, c := range root.Commands() {
		if slices.Contains(practiceClients, c.Name()) {
			addPracticeFlag(c)
		}
	}
	groupCommands(root)
	userinput.AdoptFlags(root)
	return root
}
