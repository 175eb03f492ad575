package catalog

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
)

var (
	gapOutput = regexp.MustCompile(`^(produce_gap|consume_gap|pause)_ms$`)
	namesTime = regexp.MustCompile(`\b(during|while|meanwhile|at|after|when|until)\b`)
)

// A title that names no time promises the whole aspect, and one that names a join promises all steps of that.
func TestABoundOnAGapCoversWhatItsTitleSays(t *testing.T) {
	t.Parallel()
	files, _ := filepath.Glob("../../*/scenario.yaml")
	bounds := 0
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		s, err := spec.ParseIncluding(file, source, verb.Registry{}, spec.Sources{Shipped: Source})
		if err != nil {
			t.Fatal(err)
		}
		for _, a := range s.Aspects {
			for _, c := range a.Criteria {
				for _, ref := range c.Metric.Reads() {
					if !gapOutput.MatchString(ref.Output) {
						continue
					}
					bounds++
					if missed := missedBy(c.Title, ref.Step, spec.Flatten(a.Steps)); missed != "" {
						t.Errorf("%s: %q of %s misses step %s", s.ID, c.Title, a.ID, missed)
					}
				}
			}
		}
	}
	if bounds == 0 {
		t.Fatal("no bound was found")
	}
}

// missedBy is a step that a title promises and that the measuring step leaves out, or "".
func missedBy(title, measuring string, steps []*spec.Step) string {
	indexOf := func(id string) int { return slices.IndexFunc(steps, func(s *spec.Step) bool { return s.ID == id }) }
	first, last := 0, indexOf(measuring)
	with := steps[last].With
	if step := with["step"]; step != nil {
		first = indexOf(step.String())
		last = first
	}
	if from := with["gaps_from"]; from != nil {
		first = indexOf(from.String())
	}
	isWhole := !namesTime.MatchString(strings.ReplaceAll(title, "while a send waited", ""))
	for i, s := range steps {
		isOfJoin := strings.Contains(title, "join") && slices.Contains([]string{"cluster.add_node", "broker.join"}, s.Use)
		if (isWhole && s.Verb.Risk != spec.ReadOnly || isOfJoin) && (i < first || i > last) {
			return s.ID
		}
	}
	return ""
}
