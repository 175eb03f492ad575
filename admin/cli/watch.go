package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// watched are the commands with --watch. Each only reads.
var watched = []string{
	"cluster status", "cluster health", "cluster members", "cluster moves", "cluster operations list",
	"brokers list", "brokers balance", "topics list", "groups list", "groups lag",
}

// watchUsual is the time between two looks where --watch gives none.
const watchUsual = 2 * time.Second

// addWatch gives the commands that list something a --watch.
func addWatch(root *cobra.Command) {
	for _, name := range watched {
		c := commandAt(root, name)
		c.Flags().Duration("watch", 0, "show it again and again, every 2s or as often as said, until Ctrl-C")
		c.Flags().Lookup("watch").NoOptDefVal = watchUsual.String()
	}
}

// watch repeats a command until its context ends. A look that fails is told, and the next one follows: that is
// when watching matters most.
func watch(command *cobra.Command, args []string, every time.Duration, once func(*cobra.Command, []string) error) error {
	out := command.OutOrStdout()
	file, ok := out.(*os.File)
	isTerminal := ok && term.IsTerminal(int(file.Fd()))
	for ctx := command.Context(); ; {
		if isTerminal {
			fmt.Fprint(out, "\x1b[H\x1b[2J") // the whole screen
		}
		if err := once(command, args); err != nil && ctx.Err() == nil {
			if _, ok := errors.AsType[*usageError](err); ok {
				return err
			}
			PrintError(command.ErrOrStderr(), command, args, err)
		}
		if !isTerminal {
			_, _ = io.WriteString(out, "\n")
		}
		if sleep.For(ctx, every) != nil {
			return nil
		}
	}
}
