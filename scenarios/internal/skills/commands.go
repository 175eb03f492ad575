package skills

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"mvdan.cc/sh/v3/syntax"

	"github.com/ister-mq/ister/admin/cli"
	"github.com/ister-mq/ister/internal/leaf/practice"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/catalog"
	"github.com/ister-mq/ister/scenarios/internal/spec"
)

// mounted are subcommands of ister and scenario that are put in by the binaries;
// the tree that this package makes does not have them.
var mounted = []string{"broker", "prove", "kafka", "top", "certs", "health", "mcp", "operate", "test", "dev", "practice", "version", "help", "completion"}

var (
	placeholder = regexp.MustCompile("<[a-zA-Z][^<>|`\n]*>")
	inlineCode  = regexp.MustCompile("`([^`\n]+)`")
	assignment  = regexp.MustCompile(`^[A-Za-z_]\w*=`)
	capitals    = regexp.MustCompile(`^[A-Z][A-Z_0-9-]*$`)
	plainWord   = regexp.MustCompile(`^[a-z0-9-]+$`)
)

// checkCommands finds the commands of a skill, in its shell blocks and in inline
// code, and holds those of this product against the command trees.
func (tree *Tree) checkCommands(s skill) spec.Problems {
	var problems spec.Problems
	// check returns an error for text that is no script. Its first line is the one after line `before` of the skill.
	check := func(script string, before int, groupsToo bool) error {
		commands, err := ShellCommands(script)
		for _, command := range commands {
			if message := tree.CheckWords(command.Words, groupsToo); message != "" {
				problems = append(problems, s.problem(before+command.Line, ruleSkillCommand, message, ""))
			}
		}
		return err
	}
	lines := strings.Split(s.text, "\n")
	start, language := 0, "" // of the block that is open; start is the number of its fence's line, or 0
	for i, line := range lines {
		fence, isFence := strings.CutPrefix(strings.TrimSpace(line), "```")
		switch {
		case isFence && start == 0:
			start, language = i+1, fence
		case isFence:
			if language == "bash" || language == "sh" {
				if err := check(strings.Join(lines[start:i], "\n"), start, false); err != nil {
					message := "bash cannot read this block: " + err.Error()
					problems = append(problems, s.problem(start, ruleSkillCommand, message, ""))
				}
			}
			start = 0
		case start == 0:
			for _, code := range inlineCode.FindAllStringSubmatch(line, -1) {
				_ = check(strings.ReplaceAll(code[1], `\|`, "|"), i, true) // Most inline code is no command.
			}
		}
	}
	return problems
}

// CheckWords says what is wrong with one command; "" for nothing, and for
// commands of others. In running text a group of commands may be named alone.
func (tree *Tree) CheckWords(words []string, groupsToo bool) string {
	for len(words) > 0 && (assignment.MatchString(words[0]) || words[0] == "sudo") {
		words = words[1:]
	}
	if len(words) >= 3 && words[0] == "go" && words[1] == "run" {
		words = append([]string{path.Base(words[2])}, words[3:]...)
	}
	if len(words) < 2 {
		return ""
	}
	var root *cobra.Command
	switch name, next := path.Base(words[0]), words[1]; {
	case name == "ister" && next == "practice" && len(words) == 2: // This group is a command by itself too.
		return ""
	case name == "make" && tree.targets != nil:
		return tree.checkMake(words[1:])
	case name == "ister" && next == "admin":
		root, words = withPracticeFlag(cli.NewCommand()), words[2:]
	case name == "ister" && next == "scenario":
		root, words = tree.runner(), words[2:]
	case name == "ister" && (next == "produce" || next == "consume" || next == "perf"):
		root, words = withPracticeFlag(&cobra.Command{Use: "ister"}), words[1:]
		root.AddCommand(cli.NewRecordCommands()...)
		root.AddCommand(cli.NewPerfCommand())
	case name == "scenario":
		root, words = tree.runner(), words[1:]
	case name == "ister" && !slices.Contains(mounted, next) && !strings.HasPrefix(next, "-"):
		return fmt.Sprintf("ister has no command %s", next)
	}
	if root == nil {
		root, words = tree.own(path.Base(words[0]), words[1:])
	}
	if root == nil || len(words) == 0 || slices.Contains([]string{"help", "completion"}, words[0]) || root.Name() == "scenario" && slices.Contains(mounted, words[0]) {
		return ""
	}
	return tree.checkTree(root, words, groupsToo)
}

// withPracticeFlag adds the flag that the binary gives to the clients of a cluster.
func withPracticeFlag(root *cobra.Command) *cobra.Command {
	root.PersistentFlags().Bool(practice.Flag, false, "")
	return root
}

// own is the tree of the binary that checks, for a command that is one of its
// own: those of ister only when that binary is ister.
func (tree *Tree) own(name string, words []string) (*cobra.Command, []string) {
	if tree.binary == nil || name != "ister" && name != "scenario" {
		return nil, words
	}
	root := tree.binary()
	if child, _, err := root.Find(words[:1]); err != nil || child == root {
		return nil, words
	}
	return root, words
}

func (tree *Tree) checkMake(words []string) string {
	for _, w := range words {
		if strings.HasPrefix(w, "-") || strings.ContainsAny(w, "=$") || w == "…" {
			continue
		}
		if !tree.targets[w] {
			return "the Makefile has no target " + w
		}
	}
	return ""
}

// checkTree resolves a command, its flags with their values, and the number of
// its arguments.
func (tree *Tree) checkTree(root *cobra.Command, words []string, groupsToo bool) string {
	line := root.Name() + " " + strings.Join(words, " ")
	cmd, rest, err := root.Find(words)
	if err != nil || cmd.HasSubCommands() && !(groupsToo && len(rest) == 0) {
		return fmt.Sprintf("there is no command `%s`", line)
	}
	if cmd.HasSubCommands() {
		return ""
	}
	var arguments []string
	for i := 0; i < len(rest); i++ {
		word := rest[i]
		if word == "--" { // what follows is another command
			arguments = append(arguments, rest[i+1:]...)
			break
		}
		if len(word) < 2 || word[0] != '-' {
			arguments = append(arguments, word)
			continue
		}
		name, value, given := strings.Cut(strings.TrimLeft(word, "-"), "=")
		flag := lookupFlag(cmd, word, name)
		if flag == nil {
			return fmt.Sprintf("`%s` has no flag %s", cmd.CommandPath(), word)
		}
		if !given && flag.NoOptDefVal == "" {
			if i++; i == len(rest) {
				return fmt.Sprintf("`%s`: flag %s needs a value", line, word)
			}
			value, given = rest[i], true
		}
		if !given {
			value = flag.NoOptDefVal // of a switch: what it is set to by its name alone
		}
		if !open(value) {
			if err := flag.Value.Set(value); err != nil {
				return fmt.Sprintf("`%s`: flag %s: %v", line, word, err)
			}
		}
	}
	if groupsToo && len(arguments) == 0 {
		return "" // named in running text
	}
	if slices.ContainsFunc(arguments, func(a string) bool { return strings.HasPrefix(a, "$") }) {
		return "" // a variable may hold flags, and any number of them
	}
	// A command may read its arguments as it counts them. 1 is a name as well as a number.
	filledIn := xslices.Map(arguments, func(a string) string { return strings.ReplaceAll(a, openWord, "1") })
	if err := cmd.ValidateArgs(filledIn); err != nil {
		return err.Error()
	}
	if root.Name() == "scenario" && slices.Contains([]string{"run", "show", "plan"}, cmd.Name()) && plainWord.MatchString(arguments[0]) && !tree.hasScenario(arguments[0]) {
		return fmt.Sprintf("`%s`: there is no scenario %s", line, arguments[0])
	}
	return ""
}

// hasScenario reports that a scenario of this id is shipped, or in the tree.
func (tree *Tree) hasScenario(id string) bool {
	own := func(s skill) bool { return s.scenario != nil && s.scenario.ID == id }
	return slices.Contains(catalog.Names(), id) || slices.ContainsFunc(tree.skills, own)
}

func lookupFlag(cmd *cobra.Command, word, name string) *pflag.Flag {
	for _, set := range []*pflag.FlagSet{cmd.Flags(), cmd.InheritedFlags()} {
		flag := set.Lookup(name)
		if !strings.HasPrefix(word, "--") {
			flag = nil
			if len(name) == 1 {
				flag = set.ShorthandLookup(name)
			}
		}
		if flag != nil {
			return flag
		}
	}
	return nil
}

// open values stand for something else.
func open(value string) bool {
	return strings.Contains(value, "$") || strings.Contains(value, openWord) || capitals.MatchString(value)
}

// openWord replaces <what a reader fills in>, which a shell would take for
// redirections.
const openWord = "OPEN"

// ShellCommand is a simple command of a script.
type ShellCommand struct {
	Line  int // from 1
	Words []string
}

// ShellCommands returns the simple commands of a bash script, also those in loops and in $(...). Their words have no
// quotes, and an expansion in them reads $OPEN.
func ShellCommands(script string) ([]ShellCommand, error) {
	script = placeholder.ReplaceAllStringFunc(script, func(text string) string {
		if strings.HasPrefix(text, "<with ") { // settings, which are flags and no argument
			return "$" + openWord
		}
		return openWord
	})
	file, err := syntax.NewParser().Parse(strings.NewReader(script), "")
	if err != nil {
		return nil, err
	}
	var commands []ShellCommand
	syntax.Walk(file, func(node syntax.Node) bool {
		if call, isCall := node.(*syntax.CallExpr); isCall && len(call.Args) > 0 {
			words := xslices.Map(call.Args, func(word *syntax.Word) string { return literal(word.Parts) })
			commands = append(commands, ShellCommand{int(call.Pos().Line()), words})
		}
		return true
	})
	return commands, nil
}

func literal(parts []syntax.WordPart) (text string) {
	for _, part := range parts {
		switch part := part.(type) {
		case *syntax.Lit:
			text += part.Value
		case *syntax.SglQuoted:
			text += part.Value
		case *syntax.DblQuoted:
			text += literal(part.Parts)
		default:
			text += "$" + openWord
		}
	}
	return text
}
