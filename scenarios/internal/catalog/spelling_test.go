package catalog

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
)

// CI jobs and agents rely on the ids and titles of broker-scaling, which name its JUnit test cases and MCP tools.
// The file in testdata has all of it in one piece, and in the other spelling of steps. Whoever changes one of its
// parts on purpose makes the same change there.
func TestBothSpellingsOfBrokerScalingMeanTheSame(t *testing.T) {
	t.Parallel()
	const file = "testdata/broker-scaling-spelled-out.yaml"
	source, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	spelledOut, err := spec.Parse(file, source, verb.Registry{})
	if err != nil {
		t.Fatal(err)
	}
	shipped, err := Shipped("broker-scaling")
	if err != nil {
		t.Fatal(err)
	}

	want, got := meaningOf(spelledOut), meaningOf(shipped)
	for i := range min(len(want), len(got)) {
		if got[i] != want[i] {
			t.Fatalf("the shipped file has\n%s\nwhere %s has\n%s", got[i], file, want[i])
		}
	}
	if len(got) != len(want) {
		t.Fatalf("the shipped file has %d parts, and %s has %d", len(got), file, len(want))
	}
}

// meaningOf describes a scenario without its spelling, in one line for each parameter, aspect, step and check.
func meaningOf(s *spec.Scenario) []string {
	lines := []string{fmt.Sprintf("scenario %s %q %q risk=%s setups=%v deadline=%s brokers=%d short=%t",
		s.ID, s.Title, s.Description, s.Risk, s.Setups, s.Deadline, s.Brokers, s.Short)}
	byName := func(a, b spec.Field) int { return strings.Compare(a.Name, b.Name) }
	for _, param := range slices.SortedFunc(slices.Values(s.Params), byName) {
		lines = append(lines, fmt.Sprintf("param %s %s default=%v", param.Name, param.Type, param.Default))
	}
	addSteps := func(stage string, steps []*spec.Step) {
		for _, step := range spec.Flatten(steps) {
			lines = append(lines, stage+": "+stepMeaning(step))
		}
	}
	addSteps("setup", s.Setup)
	for _, aspect := range s.Aspects {
		lines = append(lines, fmt.Sprintf("aspect %s %q needs=%v", aspect.ID, aspect.Title, aspect.Needs))
		addSteps(aspect.ID, aspect.Steps)
		for _, check := range slices.Concat(aspect.Guards, aspect.Criteria) {
			lines = append(lines, aspect.ID+": "+checkMeaning(check))
		}
	}
	addSteps("on_failure", s.OnFailure)
	addSteps("always", s.Always)
	return lines
}

func stepMeaning(step *spec.Step) string {
	line := fmt.Sprintf("step %s %q %s feature=%q otherwise=%q",
		step.ID, step.Title, step.Use, step.Feature, step.Otherwise)
	for _, name := range slices.Sorted(maps.Keys(step.With)) {
		value := step.With[name].String()
		// Until the last aspect starts a second load, the load of the setup is the only one and need not be named.
		if isOnlyLoad := name == "load" && value == "${load.id}"; !isOnlyLoad {
			line += " " + name + "=" + value
		}
	}
	timeout := step.Timeout
	if until := step.Until; until != nil {
		line += fmt.Sprintf(" until %s %s %s every=%s within=%s stable=%d",
			bare(until.Path), until.Op, bare(until.Value), until.Every, until.Within, until.Stable)
		if step.TimeoutGrows {
			timeout -= until.Within // The short spelling adds the wait to the default timeout.
		}
	}
	return line + " timeout=" + timeout.String()
}

func checkMeaning(check *spec.Check) string {
	line := fmt.Sprintf("check %s %q: %s %s %s guard=%t timed=%t feature=%q", check.ID, check.Title,
		bare(check.Metric), check.Op, bare(check.Value), check.Guard, check.Timed, check.Feature)
	if check.Detail != nil {
		line += " detail=" + check.Detail.String()
	}
	return line
}

// bare is one side of a comparison. The key `value` puts an expression inside ${}, and a condition in text does not.
func bare(side *spec.Template) string {
	expression, isWrapped := strings.CutPrefix(side.String(), "${")
	if !isWrapped {
		return side.String()
	}
	return strings.TrimSuffix(expression, "}")
}
