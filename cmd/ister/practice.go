package main

import (
	"fmt"
	"io"
	"io/fs"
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
	return &cobra.Command{
		Use: "practice", Short: "Bind this shell to a practice cluster, away from all others",
		Long: `Print the code that binds a bash or a zsh to a practice cluster. Runbooks begin with it:

  ` + practice.Line + `

The shell moves to a new temporary directory, and no longer has your contexts and
ISTER_* variables. It gets free addresses for nine brokers: $KAFKA1, $ADMIN1 and $RAFT1
for the first, which are now the defaults of all commands, and so on. ${KAFKA[$n]} is
the same by number. $PORT1 to $PORT9 are free ports for anything else. If this command
fails, the context "unbound" makes later commands refuse.

It starts no broker. Those that you start in the shell stop when you type the line again,
or remove the directory $ISTER_PRACTICE. For your own clusters, open another shell.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return beginPractice(c.OutOrStdout(), c.ErrOrStderr()) },
	}
}

func beginPractice(stdout, stderr io.Writer) error {
	if file, ok := stdout.(*os.File); ok && term.IsTerminal(int(file.Fd())) {
		return fmt.Errorf("the output is for the shell to evaluate; type: %s", practice.Line)
	}
	p, err := practice.New(os.TempDir())
	if err != nil {
		return err
	}
	if earlier := os.Getenv(practice.Variable); practice.End(earlier) {
		_, _ = fmt.Fprintf(stderr, "The brokers of the earlier practice stop. Its files stay in %s.\n", earlier)
	}
	_, _ = fmt.Fprintf(stderr, "This shell is bound to a practice cluster. To bind another: %s\n", p.Join())
	_, _ = fmt.Fprintf(stderr, "Its first broker will serve Kafka clients at %s, and the console at http://%s/ui/\n",
		p.Kafka(), p.Admin())
	_, err = fmt.Fprintln(stdout, p.Join())
	return err
}

// explainPractice shows why a broker of the shell's practice is not up. Runbooks send each broker's output to NAME.log.
func explainPractice(w io.Writer) {
	dir := os.Getenv(practice.Variable)
	if dir == "" {
		return
	}
	logs, _ := fs.Glob(os.DirFS(dir), "*.log") // The pattern is constant.
	for _, name := range logs {
		_, _ = fmt.Fprintf(w, "%s ends with: %s\n", name, text.Lines(lastLine(filepath.Join(dir, name))))
	}
	_, _ = fmt.Fprintln(w, "To start again, paste the page from its line with `ister practice`, which stops these brokers.")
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
