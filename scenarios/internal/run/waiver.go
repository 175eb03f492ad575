package run

import (
	"maps"
	"slices"

	"github.com/ister-mq/ister/scenarios/internal/spec"
)

// countMax stands for a tally without bound, where a check is tried with other counts.
const countMax = int64(1) << 40

// expects reports whether the file waives a tally: a check of its own reads it, holds with the last read, and would
// not hold with some other count. To mention a tally is not enough.
func (e *engine) expects(w *workload, f tally) bool {
	for _, step := range w.verifiers {
		// valuesWith has the last read in the place of this one, with a count for the tally unless that is nil.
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

// excuse says why a tally that is not 0 may be no fault of the cluster, or is "". A file of the long form has not
// asked for these criteria, so they fail it only for what is certain.
func (w *workload) excuse(f tally, expected []tally, isShort bool) string {
	switch {
	case slices.Contains(expected, f):
		return "the file expects them"
	case f.follows && len(expected) > 0:
		return "they may follow from the " + expected[0].title + " that the file expects"
	case f.follows && w.restoredTo != nil && (f != total || !w.hasStrangers()):
		return "its topics came back from a backup"
	case isShort:
		return ""
	}
	return w.mayLose
}

// hasStrangers reports records in the last read that its own clients have not sent.
func (w *workload) hasStrangers() bool {
	return w.last["phantom_or_corrupt"] != nil && w.last["phantom_or_corrupt"] != int64(0)
}
