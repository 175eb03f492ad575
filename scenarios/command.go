package scenarios

import (
	"context"
	"io"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/scenarios/internal/command"
	"github.com/ister-mq/ister/setups"
)

// Mounted is what a binary puts around the command: its name, further commands, and its whole command tree.
type Mounted = command.Mounted

// Main runs the command with the given arguments, prints an error, and returns the exit code. ctx ends on an interrupt.
func Main(ctx context.Context, args []string, out, errOut io.Writer, mounted Mounted) int {
	return command.Main(ctx, args, out, errOut, mounted)
}

// NewCommand makes the command tree. Its errors carry exit codes; see ExitCode.
func NewCommand() *cobra.Command { return command.NewCommand() }

// NewCommandOn makes the command tree with other setups than those that ship, in the order of their preference.
func NewCommandOn(known ...setups.Setup) *cobra.Command { return command.NewCommandOn(known...) }

// NewProveCommand is the scenario delivery-check as people type it. Its errors carry exit codes; see Failed.
func NewProveCommand() *cobra.Command { return command.NewProveCommand() }

// ExitCode is the exit code that an error of this package stands for; 0 of nil. Any other error is a usage error.
func ExitCode(err error) int { return command.ExitCode(err) }

// Failed prints the error of a command of this package, unless all was said, and gives its exit status.
func Failed(errOut io.Writer, err error) int { return command.Failed(errOut, err) }

// NewTestCommand is `ister test`, which tests a user's program under faults. Its errors carry exit codes; see Failed.
func NewTestCommand() *cobra.Command { return command.NewTestCommand() }
