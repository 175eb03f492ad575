package verb

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ister-mq/ister/admin/cli"
	"github.com/ister-mq/ister/internal/leaf/shellword"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/spec"
)

// adminLine is a command of ister admin, taken apart by the CLI's own tree.
type adminLine struct {
	command *cobra.Command // of adminTree; only parseAdmin may use it
	path    string         // such as "topics create"
	rest    []adminWord
	// takesOneID: its only argument is a broker, for which it also has a flag.
	takesOneID bool
}

// adminWord is an argument, or a flag with its value.
type adminWord struct {
	flag  *pflag.Flag // nil: an argument
	value string
}

// unknownValue stands for an expression in a command that lint reads.
const unknownValue = "${}"

// Building the CLI's tree takes milliseconds, so all lines are read by one. Cobra changes a tree when it is searched.
var (
	adminTree   = sync.OnceValue(func() *cobra.Command { return cli.NewCommand() })
	adminTreeMu sync.Mutex
)

// parseAdmin reads a list of words, or one text that it splits. It refuses what a step may not run.
func parseAdmin(command []string) (line adminLine, err error) {
	words := command
	if len(command) == 1 {
		if words, err = shellword.Split(command[0]); err != nil {
			return line, &badInput{err.Error(), "write one whole command, and put such a word in quotes"}
		}
	}
	if len(words) > 1 && words[0] == "ister" && words[1] == "admin" {
		words = words[2:]
	}
	adminTreeMu.Lock()
	defer adminTreeMu.Unlock()
	found, rest, err := adminTree().Find(words)
	if err != nil {
		return line, err
	}
	line = adminLine{command: found, path: strings.TrimSpace(strings.TrimPrefix(found.CommandPath(), "admin"))}
	hasIDFlag := found.Flag("broker-id") != nil || found.Flag("node-id") != nil
	line.takesOneID = hasIDFlag && found.Use == found.Name()+" ID"
	found.InheritedFlags() // It adds the global flags to the command's.
	if err := line.readRest(rest); err != nil {
		return line, err
	}
	return line, line.checkAllowed()
}

func (l *adminLine) readRest(rest []string) error {
	for len(rest) > 0 {
		word := rest[0]
		rest = rest[1:]
		if word == "--" {
			l.rest = append(l.rest, xslices.Map(rest, func(value string) adminWord { return adminWord{value: value} })...)
			break
		}
		if len(word) < 2 || word[0] != '-' {
			l.rest = append(l.rest, adminWord{value: word})
			continue
		}
		name, value, hasValue := strings.Cut(word, "=")
		flag := l.command.Flags().Lookup(strings.TrimPrefix(name, "--"))
		if word[1] != '-' {
			flag = l.command.Flags().ShorthandLookup(word[1:2])
			value, hasValue = strings.TrimPrefix(word[2:], "="), len(word) > 2
		}
		switch {
		case flag == nil:
			return cmp.Or(l.checkCommand(), l.unknownFlag(name))
		case hasValue:
		case flag.NoOptDefVal != "":
			value = flag.NoOptDefVal
		case len(rest) == 0:
			return &badInput{"the flag " + name + " needs a value", ""}
		default:
			value, rest = rest[0], rest[1:]
		}
		// The flag is copied, since pflag writes to a global flag whenever another command inherits it.
		l.rest = append(l.rest, adminWord{new(*flag), value})
	}
	return l.checkCommand()
}

func (l adminLine) unknownFlag(name string) error {
	var known []string
	l.command.LocalFlags().VisitAll(func(f *pflag.Flag) { known = append(known, "--"+f.Name) })
	return &badInput{fmt.Sprintf("ister admin %s has no flag %s", l.path, name), spec.Suggest(name, known)}
}

// checkCommand refuses a group of commands that is not followed by one of them.
func (l adminLine) checkCommand() error {
	arguments := l.arguments()
	if !l.command.HasSubCommands() || len(arguments) == 0 && slices.Contains(adminReads, l.path) {
		return nil
	}
	known := xslices.Map(l.command.Commands(), (*cobra.Command).Name)
	hint := "expected one of " + strings.Join(known, ", ")
	if len(arguments) == 0 {
		return &badInput{l.command.CommandPath() + " needs a command", hint}
	}
	if strings.Contains(arguments[0], unknownValue) {
		return errCommandUnknown
	}
	message := fmt.Sprintf("ister %s has no command %s", l.command.CommandPath(), spec.Named(arguments[0]))
	return &badInput{message, cmp.Or(spec.Suggest(arguments[0], known), hint)}
}

// errCommandUnknown says that an expression chooses the command, so that only a run can judge it.
var errCommandUnknown = errors.New("an expression chooses the command")

func (l adminLine) arguments() (values []string) {
	for _, w := range l.rest {
		if w.flag == nil {
			values = append(values, w.value)
		}
	}
	return values
}

// values lists what is given for a flag.
func (l adminLine) values(flag string) (values []string) {
	for _, w := range l.rest {
		if w.flag != nil && w.flag.Name == flag {
			values = append(values, w.value)
		}
	}
	return values
}

// words spells the line so that the CLI can read it in only one way, which is the one that was judged.
func (l adminLine) words() []string {
	words, arguments := strings.Fields(l.path), l.arguments()
	needsEnd := slices.ContainsFunc(arguments, func(a string) bool { return len(a) > 1 && a[0] == '-' })
	if !needsEnd {
		words = append(words, arguments...)
	}
	for _, w := range l.rest {
		switch {
		case w.flag == nil:
		case w.flag.NoOptDefVal == "":
			words = append(words, "--"+w.flag.Name, w.value)
		case w.value == w.flag.NoOptDefVal:
			words = append(words, "--"+w.flag.Name)
		default:
			words = append(words, "--"+w.flag.Name+"="+w.value)
		}
	}
	if needsEnd {
		words = append(append(words, "--"), arguments...)
	}
	return words
}

// checkUsage has the CLI judge the values of flags and the number of arguments, without running the command.
func (l adminLine) checkUsage(words []string) error {
	path := strings.Fields(l.path)
	c, _, err := cli.NewCommand().Find(path) // Parsing sets its flags, so it needs a tree of its own.
	if err != nil {
		return err
	}
	err = c.ParseFlags(words[len(path):])
	if err != nil {
		err = c.FlagErrorFunc()(c, err)
	} else {
		err = cmp.Or(c.ValidateArgs(c.Flags().Args()), c.ValidateRequiredFlags())
	}
	if err != nil {
		return &badInput{err.Error(), "it is used as: ister " + c.UseLine()}
	}
	return nil
}

// withBrokers spells the line with what replace gives for each name or role that stands for a node.
func (l adminLine) withBrokers(replace func(r role, wantsAddress bool) (string, error)) ([]string, error) {
	l.rest = slices.Clone(l.rest)
	for i, w := range l.rest {
		wantsID, wantsAddress := l.wantsNode(w)
		isWord := w.value != "" && w.value[0] >= 'a' && w.value[0] <= 'z' && !strings.Contains(w.value, unknownValue)
		if !isWord || !wantsID && !wantsAddress {
			continue
		}
		roles, err := parseRoles(w.value, false)
		if err != nil && wantsAddress {
			continue // It is the name of a host.
		}
		if err == nil {
			l.rest[i].value, err = replace(roles[0], wantsAddress)
		}
		if err != nil {
			return nil, err
		}
	}
	return l.words(), nil
}

func (l adminLine) wantsNode(w adminWord) (id, address bool) {
	if w.flag != nil {
		return w.flag.Value.Type() == "id", w.flag.Name == "node-addr" || w.flag.Name == "with"
	}
	takesIDs := slices.Contains([]string{"brokers remove", "brokers replace", "cluster decommission"}, l.path) ||
		strings.HasPrefix(l.path, "cluster preflight ") || l.takesOneID
	takesAddress := l.path == "brokers add" || l.path == "cluster preflight join"
	return takesIDs, takesAddress
}
