package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/ister-mq/ister/internal/leaf/practice"
	"github.com/ister-mq/ister/internal/leaf/text"
)

// logTailBytes bounds how much of a log is read for its last line.
const logTailBytes = 4 << 10

func newPracticeCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "practice", Short: "Run a practice cluster, away from all others, and scale it by hand",
		Long: `Run a practice cluster, away from all others: start it, add brokers, and stop it.

A command with --practice uses that cluster, whatever your contexts and ISTER_* variables
say, and fails if there is none.

To start the brokers yourself, bind a bash or a zsh to an empty practice instead:

  ` + practice.Line + `

The shell moves to a new temporary directory, and no longer has your contexts and
ISTER_* variables. It gets free addresses for nine brokers: $KAFKA1, $ADMIN1 and $RAFT1
for the first, which are now the defaults of all commands, and so on. ${KAFKA[$n]} is
the same by number. $PORT1 to $PORT9 are free ports for anything else. If this command
fails, the context "unbound" makes later commands refuse.

In that shell, --practice means its own brokers. They stop when you type the line again,
or remove the directory $ISTER_PRACTICE. For your own clusters, open another shell.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return beginPractice(c.OutOrStdout(), c.ErrOrStderr()) },
	}
	c.AddCommand(newPracticeStartCommand(), newPracticeAddCommand(), newPracticeStopCommand())
	return c
}

func beginPractice(stdout, stderr io.Writer) error {
	if file, ok := stdout.(*os.File); ok && term.IsTerminal(int(file.Fd())) {
		return fmt.Errorf("type `ister practice start`, or bind this shell with: %s", practice.Line)
	}
	p, err := practice.New(os.TempDir())
	if err != nil {
		return err
	}
	endBoundPractice(stderr)
	_, _ = fmt.Fprintf(stderr, "This shell is bound to a practice cluster. To bind another: %s\n", p.Join())
	_, _ = fmt.Fprintf(stderr, "Its first broker will serve Kafka clients at %s, and the console at http://%s/ui/\n",
		p.Kafka(1), p.Admin(1))
	_, err = fmt.Fprintln(stdout, p.Join())
	return err
}

// endBoundPractice reports whether the shell was bound to a practice, which has now ended.
func endBoundPractice(w io.Writer) bool {
	dir := os.Getenv(practice.Variable)
	hasEnded := practice.End(dir)
	if hasEnded {
		_, _ = fmt.Fprintf(w, "The brokers of this shell's practice stop. Its files stay in %s.\n", dir)
	}
	return hasEnded
}

// explainPractice shows why a broker of the practice is not up.
func explainPractice(w io.Writer) {
	dir := os.Getenv(practice.Variable)
	if dir == "" {
		return
	}
	for _, name := range practice.Logs(dir) {
		_, _ = fmt.Fprintf(w, "%s ends with: %s\n", name, text.Lines(lastLine(filepath.Join(dir, name))))
	}
	_, _ = fmt.Fprintln(w, "To begin again, run `ister practice start`, or paste the page from its first line.")
}

// lastLine is the end of a log. Advice comes with the error in the line above it.
func lastLine(name string) string {
	file, err := os.Open(name)
	if err != nil {
		return err.Error()
	}
	defer func() { _ = file.Close() }()
	_, _ = file.Seek(-logTailBytes, io.SeekEnd) // A shorter file is read from its start.
	tail, err := io.ReadAll(io.LimitReader(file, logTailBytes))
	if err != nil {
		return err.Error()
	}
	lines := strings.ReplaceAll(strings.TrimSpace(string(tail)), "\nWhat to do:", ". What to do:")
	return lines[strings.LastIndexByte(lines, '\n')+1:]
}
