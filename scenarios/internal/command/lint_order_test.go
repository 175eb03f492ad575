package command

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ister-mq/ister/scenarios/internal/catalog"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
)

// Each mistake is made in every shipped scenario that has a place for it. Lint has to refuse it, at its line.
func TestLintRefusesWhatCannotRun(t *testing.T) {
	t.Parallel()
	// This file has the spellings that no shipped one uses.
	spelledOut, err := os.ReadFile("../catalog/testdata/broker-scaling-spelled-out.yaml")
	if err != nil {
		t.Fatal(err)
	}
	sources := map[string][]byte{"spelled-out": spelledOut}
	for _, name := range catalog.Names() {
		sources[name], _ = catalog.Source(name)
	}
	for _, mistake := range []struct {
		name, pattern, with string
		isElsewhere         bool // The problem is at the step that needs what is gone.
	}{
		{name: "a folded operator", pattern: `(?m)^( +op:) .*$`, with: "$1 >"},
		{name: "an operator that is a tag", pattern: `(?m)^( +op:) .*$`, with: "$1 !="},
		{name: "an operator that is no YAML", pattern: `(?m)^( +op:) .*$`, with: "$1 >="},
		{name: "a tag in a flow", pattern: `(, op:) "[^"]*",`, with: "$1 != ,"},
		{name: "an empty operator", pattern: `( op:) "[^"]*"`, with: `$1 ""`},
		{name: "an empty risk", pattern: `(?m)^risk: .*$`, with: `risk: ""`},
		{name: "a null title", pattern: `(?m)^title: .*$`, with: `title: null`},
		{name: "an empty verb", pattern: `use: load\.verify`, with: `use: ""`},
		{name: "a null default", pattern: `(type: string, default:) [^,]*,`, with: "$1 null,"},
		{name: "an unknown load", pattern: `(with: \{load:) "\$\{[^}]*\}"`, with: "$1 nosuch"},
		{name: "an unknown stream", pattern: `(message\.consume: \{stream: [a-z]+)`, with: "${1}x"},
		{name: "a broker by its id", pattern: `([{ ]broker:) "\$\{[^}]*\}"`, with: `$1 "2"`},
		{name: "a topic without its slash", pattern: `(name: "?)/default/([a-z]+"?[,}])`, with: "${1}default/$2"},
		{name: "no cluster", pattern: `use: cluster\.start`, with: "use: cluster.status", isElsewhere: true},
	} {
		tried := 0
		for name, shipped := range sources {
			pattern, source := regexp.MustCompile(mistake.pattern), string(shipped)
			at := pattern.FindStringSubmatchIndex(source)
			if at == nil {
				continue
			}
			tried++
			head := source[:at[0]] + string(pattern.ExpandString(nil, mistake.with, source, at))
			line := 1 + strings.Count(head, "\n")
			_, problems := LintSource(name, []byte(head+source[at[1]:]))
			if !slices.ContainsFunc(problems, func(p spec.Problem) bool { return p.Line == line || mistake.isElsewhere }) {
				t.Errorf("%s in line %d of %s: got %v", mistake.name, line, name, problems)
			}
		}
		if tried == 0 {
			t.Errorf("no scenario has a place for %s", mistake.name)
		}
	}
}

// Without the step that starts something, a later step that uses it is refused.
func TestLintMissesEveryStarter(t *testing.T) {
	t.Parallel()
	starters := []string{"cluster.start", "load.start", "message.produce", "groups.start", "queue.start",
		"transactions.start", "kafka.start", "schemas.start", "build.find", "epochs.watch"}
	for _, starter := range starters {
		isMissed := false
		for _, name := range catalog.Names() {
			source, _ := catalog.Source(name)
			s := catalog.Parse(name, source).Scenario
			if problems := verb.CheckOrder(s); len(problems) > 0 {
				t.Fatalf("%s as it is shipped: %v", name, problems)
			}
			isStarter := func(step *spec.Step) bool { return step.Use == starter }
			s.Setup = slices.DeleteFunc(s.Setup, isStarter)
			for _, a := range s.Aspects {
				a.Steps = slices.DeleteFunc(a.Steps, isStarter)
			}
			if isMissed = strings.Contains(verb.CheckOrder(s).Error(), starter); isMissed {
				break
			}
		}
		if !isMissed {
			t.Errorf("no scenario is refused without %s", starter)
		}
	}
}
