package command

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/cli"
	"github.com/ister-mq/ister/internal/leaf/practice"
	"github.com/ister-mq/ister/scenarios/internal/catalog"
	"github.com/ister-mq/ister/scenarios/internal/verb"
)

// Every command that a skill or a verb tells people to type is one that the
// command tree has, with flags that it has.
func TestCommandsThatPeopleAreToldExist(t *testing.T) {
	t.Parallel()
	root := cli.NewCommand()
	root.PersistentFlags().Bool(practice.Flag, false, "") // The binary adds it.
	admin := regexp.MustCompile(`ister admin ([a-z][^|#;&)\x60\n]*)`)
	for _, name := range catalog.Names() {
		data, err := os.ReadFile("../../" + name + "/SKILL.md")
		if err != nil {
			t.Fatal(err)
		}
		steps, err := os.ReadFile("../../" + name + "/references/steps.md")
		if err != nil {
			t.Fatal(err)
		}
		found := admin.FindAllStringSubmatch(string(data)+string(steps), -1)
		if len(found) == 0 {
			t.Errorf("%s: no commands were found", name)
		}
		for _, match := range found {
			checkCommand(t, name, root, strings.TrimSuffix(match[1], "\\"))
		}
	}
	for _, name := range (verb.Registry{}).Names() {
		v, _ := verb.Lookup(name)
		line := v.CommandLine(func(input string) (string, bool) { // every optional part
			if f, ok := v.Inputs.Field(input); ok && len(f.Enum) > 0 {
				return f.Enum[0], true
			}
			if name == "admin" && input == "command" {
				return "cluster status", true
			}
			return "true", true
		})
		for _, match := range admin.FindAllStringSubmatch(line, -1) { // one line may hold several commands
			checkCommand(t, name, root, match[1])
		}
	}
}

func checkCommand(t *testing.T, where string, root *cobra.Command, line string) {
	t.Helper()
	words := strings.Fields(line)
	cmd, _, err := root.Find(words)
	isGroup := err == nil && cmd.HasSubCommands() && !cmd.LocalNonPersistentFlags().HasFlags() // it only holds others
	if err != nil || isGroup {
		t.Errorf("%s: no command `%s`: %v", where, line, err)
		return
	}
	for _, word := range words {
		flag, isFlag := strings.CutPrefix(word, "--")
		flag, _, _ = strings.Cut(flag, "=")
		if isFlag && cmd.Flags().Lookup(flag) == nil && cmd.InheritedFlags().Lookup(flag) == nil {
			t.Errorf("%s: `%s` has no flag --%s", where, line, flag)
		}
	}
}
