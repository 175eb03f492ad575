package cli

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"
	"unicode"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/internal/flagname"
)

// adminCommand finds a command of this tree in a text. The cluster writes them short, such as
// `cluster members`, since it does not know how it is asked.
var adminCommand = regexp.MustCompile("`(?:ister admin )?((?:cluster|brokers|topics|namespaces|groups|" +
	"transactions|backup|verify|context|users|roles|acls|quotas|access|tokens|audit|config|log-level|capacity) [^`\n]*)`")

// typed makes the commands in a text such that they work when they are typed: with the name of the program, and
// with the flags that said how to reach the cluster and who asks.
func typed(text []byte, command *cobra.Command) []byte {
	where := ""
	for _, name := range []string{flagname.Admin, "context", "ca-file", "certificate-file", "token-file"} {
		if command == nil {
			break
		}
		// The text may be JSON, which quotes and backslashes would break.
		if f := command.Flag(name); f != nil && f.Changed && !strings.ContainsAny(f.Value.String(), "\"'`\\") {
			where += " --" + name + " " + shellWord(f.Value.String())
		}
	}
	return adminCommand.ReplaceAll(harmless(text), []byte("`ister admin ${1}"+strings.ReplaceAll(where, "$", "$$")+"`"))
}

// shellWord keeps a name with spaces in one piece.
func shellWord(text string) string {
	if strings.Contains(text, " ") {
		return "'" + text + "'"
	}
	return text
}

// harmless writes control characters as text. Whoever may use the cluster chooses the names of groups and of itself, and a
// terminal would obey what is in them.
func harmless(text []byte) []byte {
	isOrder := func(r rune) bool { return unicode.IsControl(r) && r != '\n' && r != '\t' }
	if bytes.IndexFunc(text, isOrder) < 0 {
		return text
	}
	var out bytes.Buffer
	for _, r := range string(text) {
		if isOrder(r) {
			fmt.Fprintf(&out, `\u%04x`, r) // as JSON has it
		} else {
			out.WriteRune(r)
		}
	}
	return out.Bytes()
}
