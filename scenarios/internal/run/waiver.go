package run

import (
	"maps"
	"slices"

	"github.com/ister-mq/ister/scenarios/internal/spec"
)

// countMax stands for a finding without bound, where a check is tried with other counts.
const countMax = int64(1) << 40

// expects reports whether the file waives a finding: a check of its own reads it, holds with the last read, and would
// not hold with some other count. To mention a finding is not enough.
func (e *engine) expects(w *workload, f finding) bool {
	for _, step := range w.verifiers {
		// valuesWith has the last read in the place of this one, with a count for the finding unless that is nil.
		valuesWith := func(count any) spec.Values {
			values := e.proven()
			earlier, _ := values[step.ID].(map[string]any)
			last := map[string]any{}
			maps.Copy(last, earlier) // for the outputs that the engine adds
			maps.Copy(last, w.last)
			if count != nil {
				last[f.output], last[total.output] = count, count
			}
			values[step.ID] = last
			return values
		}
		reads := func(ref spec.Ref) bool {
			return ref.Step == step.ID && (ref.Output == f.output || ref.Output == total.output)
		}
		for _, c := range checksOf(e.options.Scenario.Aspects) {
			if !slices.ContainsFunc(c.Reads(), reads) || e.lacks(c.Feature) != "" {
				continue
			}
			asRead := valuesWith(nil)
			couldFail := slices.ContainsFunc([]any{int64(0), w.last["acked"], countMax}, func(count any) bool {
				return !holdsIn(c, valuesWith(count))
			})
			if holdsAsMeant(c, asRead) && couldFail {
				return true
			}
		}
	}
	return false
}

// excuse says why a finding that is not 0 may be no fault of the cluster, or is "". A file of the long form has not
// asked for these criteria, so they fail it only for what is certain.
func (w *workload) excuse(f finding, expected []finding, isShort bool) string {
	hasStrangers := w.last["phantom_or_corrupt"] != nil && w.last["phantom_or_corrupt"] != int64(0)
	switch {
	case slices.Contains(expected, f):
		return "the file expects them"
	case f.follows && len(expected) > 0:
		return "they may follow from the " + expected[0].title + " that the file expects"
	case f.follows && w.restoredTo != nil && (f != total || !hasStrangers):
		return "its topics came back from a backup"
	case isShort:
		return ""
	case f == total && hasStrangers:
		return "another program may have written to its topics"
	}
	return w.mayLose
}
