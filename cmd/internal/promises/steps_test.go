//go:build promises

package promises

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"
)

var stepPlace = regexp.MustCompile(`^Step \d+ of ([a-z0-9-]+), stage [\w-]+(?:, after (\w+))?\. `)

// stepTool is where the description of a step's tool places it.
type stepTool struct {
	scenario, after, description string
}

func stepToolsOf(t *testing.T, binary string) map[string]stepTool {
	t.Helper()
	var tools map[string]struct{ Description string }
	check(t, json.Unmarshal([]byte(must(output("", binary, "mcp", "--list-tools", "--toolsets", "all"))(t)), &tools))
	steps := map[string]stepTool{}
	for name, tool := range tools {
		if place := stepPlace.FindStringSubmatch(tool.Description); place != nil {
			steps[name] = stepTool{scenario: place[1], after: place[2], description: tool.Description}
		}
	}
	if len(steps) < 100 {
		t.Fatalf("%s has only %d step tools", binary, len(steps))
	}
	return steps
}

// A program calls the step tools of a release in their order. Each must still be taken after the one before it.
func TestStepToolsKeepTheirOrder(t *testing.T) {
	now := stepToolsOf(t, current)
	eachRelease(t, func(t *testing.T, r *release) {
		for name, before := range stepToolsOf(t, r.binary) {
			step, exists := now[name]
			doesThoseBetween := strings.Contains(step.description, "Called after "+before.after+", ")
			switch {
			case !exists:
				t.Errorf("%s is gone", name)
			case step.after != before.after && !doesThoseBetween:
				t.Errorf("%s came after %q and now comes after %q: add it to releasedAfter in package mcp", name, before.after, step.after)
			}
		}
	})
}

// No call of such a program would do a step that follows its last one, so its run would not end.
func TestScenariosKeepTheirLastSteps(t *testing.T) {
	before, now := stepToolsOf(t, releases[len(releases)-1].binary), stepToolsOf(t, current)
	followed := func(steps map[string]stepTool) map[string]bool {
		names := map[string]bool{}
		for _, step := range steps {
			names[strings.ReplaceAll(step.scenario, "-", "_")+"_"+step.after] = true
		}
		return names
	}
	wasFollowed, isFollowed := followed(before), followed(now)
	for name := range before {
		if isFollowed[name] && !wasFollowed[name] {
			t.Errorf("%s was the last step of its scenario: insert new ones before it", name)
		}
	}
}
