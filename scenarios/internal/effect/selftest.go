package effect

import (
	"fmt"

	"github.com/ister-mq/ister/scenarios/internal/verdict"
)

// anomaly is a bug of the model program, with the weakest expectation that forbids it and the violation that it gives.
type anomaly struct {
	bug    bug
	expect Expectation
	want   Kind
}

var anomalies = []anomaly{
	{commitsFirst, AtLeastOnce, Lost},
	{ignoresErrors, AtLeastOnce, Lost},
	{notIdempotent, MinimalDuplicates, Duplicated},
	{skipsOnRevoke, MinimalDuplicates, Duplicated},
	{offsetsOutside, ExactlyOnce, Duplicated},
	{retryReorders, AtLeastOnce, Reordered},
	{readsAborted, ExactlyOnce, AbortedEffect},
	{skipsFilter, AtLeastOnce, FilteredEffect},
	{manglesIDs, AtLeastOnce, UnknownID},
}

// SelfTest plants each bug into a model program, where it must be caught and blamed on the fault that made it show.
// It also judges so many runs of the correct program, which must pass.
func SelfTest(legal int) verdict.SelfTestResult {
	result := verdict.SelfTestResult{Legal: legal}
	for _, a := range anomalies {
		result.Rows = append(result.Rows, a.try(0))
	}
	for seed := range uint64(legal) {
		m := model{seed: seed, inputs: 100, faults: 5, expect: Expectations[seed%3], rows: seed%4 == 0, blind: seed%5 == 0}
		v, err := Judge(m.run().Evidence)
		switch {
		case err != nil:
			result.FalseAlarms = append(result.FalseAlarms, fmt.Sprintf("program, seed %d: %v", seed, err))
		case len(v.Violations) > 0 || v.Doubt != "":
			result.FalseAlarms = append(result.FalseAlarms, fmt.Sprintf("program, seed %d: %s", seed, v.Summary()))
		}
	}
	return result
}

func (a anomaly) try(seed uint64) verdict.SelfTestRow {
	row := verdict.SelfTestRow{Anomaly: "a program: " + string(a.bug), Want: string(a.want)}
	s := model{seed: seed, inputs: 2000, faults: 80, expect: a.expect, bug: a.bug}.run()
	v, err := Judge(s.Evidence)
	if err != nil {
		row.Got = err.Error()
		return row
	}
	row.Got, row.Caught = v.Summary(), v.Counts[a.want] > 0
	for _, x := range v.Violations {
		needsFault := x.Kind == Lost || x.Kind == Duplicated || x.Kind == Reordered
		if needsFault && (!x.Tied || x.Fault.Step != s.causes[x.ID]) {
			row.Got, row.Caught = fmt.Sprintf("%s: blamed on %+v instead of %s", x.Message, x.Fault, s.causes[x.ID]), false
		}
	}
	return row
}
