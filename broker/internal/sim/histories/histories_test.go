package histories

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/admin/cli"
	"github.com/ister-mq/ister/broker/internal/sim/realnode"
)

// commandPaths are the commands of `ister admin` that do something.
func commandPaths(c *cobra.Command) (paths []string) {
	if !c.HasSubCommands() || c.HasAvailableLocalFlags() && c.HasParent() {
		paths = append(paths, strings.TrimPrefix(c.CommandPath(), "admin "))
	}
	for _, sub := range c.Commands() {
		paths = append(paths, commandPaths(sub)...)
	}
	return paths
}

func TestEveryCommandIsDrawnOrExcused(t *testing.T) {
	paths := commandPaths(cli.NewCommand())
	for _, path := range paths {
		if isExcused := excusedCommands[path] != ""; isDrawn(path) == isExcused {
			t.Errorf("`%s` is drawn: %v, and excused: %v; give it either a step or a reason", path, isExcused, isExcused)
		}
	}
	named := slices.Clone(readingCommands)
	for path := range excusedCommands {
		named = append(named, path)
	}
	for _, st := range steps {
		named = append(named, st.commands...)
	}
	for _, path := range named {
		if !slices.Contains(paths, path) {
			t.Errorf("there is no command `%s`", path)
		}
	}
}

func TestEverySettingIsDrawnOrExcused(t *testing.T) {
	known := map[string]bool{}
	for kind, keys := range settingKeys() {
		for _, k := range keys {
			if known[k.Name] = true; valuesOf(k) == nil && excusedSettings[k.Name] == "" {
				t.Errorf("the %s setting %s needs values in tellingValues, or a reason in excusedSettings", kind, k.Name)
			}
		}
	}
	for name := range tellingValues {
		if !known[name] {
			t.Errorf("there is no setting %s", name)
		}
	}
}

// Only a worker repeats a seed exactly and pauses a process, so `make sim` judges more histories than this.
func TestAHistoryHoldsAndProvesSomething(t *testing.T) {
	features := []string{string(tiering), string(deletion), string(standbys), string(backups), string(moves)}
	r := Run(t, realnode.Setup{Seed: 1, Histories: true, Parts: features})
	if r.Violation != nil {
		t.Fatalf("%s\n%v\n%s", strings.Join(r.Trace, "\n"), r.Violation, strings.Join(r.Faults, "\n"))
	}
	covered := Coverage{}
	covered.Add(r.Covered)
	if r.Counts.Named["records compared"] == 0 || covered["pair standbys tiering"] == 0 {
		t.Errorf("the history proves nothing: %v\n%v", r.Counts, covered)
	}
}
