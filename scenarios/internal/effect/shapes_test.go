package effect

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestShapesOfProgramsAreJudged(t *testing.T) {
	const hole = "in 3; fetch a 0 2; out a 0 2"
	share := func(last int64) func(*Evidence) {
		return func(e *Evidence) {
			e.Shared, e.Acknowledgements = true, []Delivery{{Position{"in", 0, 0}, last, "a", epoch}}
		}
	}
	for _, c := range []struct {
		name, steps string
		change      func(*Evidence)
		says        string
	}{
		{"a dead letter", "in 3; out a 0 2 1; commit a 3", func(e *Evidence) { e.Outputs[2].Target = DeadLetter },
			"3 inputs (1 dead-lettered) and 2 outputs"},
		{"a dead letter beside the output", "in 1; out a 0 0; commit a 1", func(e *Evidence) {
			e.Expect, e.Outputs[1].Target = ExactlyOnce, DeadLetter
		}, "1 duplicated"},
		{"the same, at least once", "in 2; out a 0 0 0 1; commit a 2", func(e *Evidence) {
			e.Outputs[1].Target, e.Outputs[2].Target = DeadLetter, DeadLetter
		}, "1 duplicate that at-least-once allows"},
		{"a dead letter of an aborted input", "in 1; in 1 aborted; out a 0 1; commit a 2", func(e *Evidence) {
			e.Outputs[1].Target = DeadLetter
		}, "1 from aborted"},
		{"a key in two input topics", "in 3; out a 2 1 0", func(e *Evidence) {
			e.Ordered, e.Inputs[1].Topic = true, "other"
		}, "1 reordered (id 0)"},
		{"a crash from which a program with stages had recovered", "crash a; in 1; out a 0 0", func(e *Evidence) {
			e.Expect, e.Staged, e.Faults[0].Recovered = MinimalDuplicates, true, epoch.Add(time.Millisecond)
		}, "1 duplicated"},
		{"a dead-letter topic that was not named", hole + "; commit a 3", func(e *Evidence) {
			e.Elsewhere = map[string]string{"1": "dlq"}
		}, "pass --dead-letters dlq"},
		{"one of two outputs lacks it", "in 2; out a 0 1 0; commit a 2", func(e *Evidence) {
			e.Targets, e.Outputs[2].Target = []string{"out", "audit"}, 1
		}, "1 lost (id 1)"},
		{"a share consumer that holds a record", hole, share(0), "did not finish"},
		{"a share consumer that accepted it", hole, share(2), "1 lost (id 1)"},
		{"a service that accepted its last input", "in 2; out a 0", func(e *Evidence) { e.HandedBy = "by HTTP" }, "1 lost"},
	} {
		e := story(t, AtLeastOnce, c.steps)
		c.change(e)
		if v, err := Judge(e); err != nil || !strings.Contains(v.Summary(), c.says) {
			t.Errorf("%s: got %q, %v; expected %q", c.name, v.Summary(), err, c.says)
		}
	}
}

func TestALossIsBlamedOnTheLastFaultThatHitItsRecord(t *testing.T) {
	v, err := Judge(story(t, AtLeastOnce, "in 2; fetch a 0 1; produce-error a 0; rejection a 0; out a 1; commit a 2"))
	if err != nil || v.Violations[0].Fault.Class != Rejection {
		t.Errorf("%v, %v", v.Summary(), err)
	}
}

func TestEachPlantedBugIsNamedWithItsMend(t *testing.T) {
	mends := map[bug]string{
		commitsFirst: "commit the offset afterwards", ignoresErrors: "keep sending", notIdempotent: "idempotent",
		skipsOnRevoke: "revoked", offsetsOutside: "transaction", retryReorders: "one request in flight",
		readsAborted: "read_committed", skipsFilter: "--where", manglesIDs: "--dead-letters",
	}
	for _, a := range anomalies {
		v, err := Judge(model{inputs: 2000, faults: 80, expect: a.expect, bug: a.bug}.run().Evidence)
		if err != nil {
			t.Fatal(err)
		}
		count := 0
		for _, b := range v.Bugs {
			count += b.Count
		}
		isNamed := slices.ContainsFunc(v.Bugs, func(b Bug) bool { return strings.Contains(b.Mend, mends[a.bug]) })
		if !isNamed || count != len(v.Violations) {
			t.Errorf("%s: %+v", a.bug, v.Bugs)
		}
	}
	for _, d := range diagnoses {
		isEvident := slices.Contains([]Kind{AbortedEffect, FilteredEffect, UnknownID}, d.kind)
		if !isEvident && d.fits(symptom{fetches: -1}) {
			t.Errorf("this cause is given without any evidence: %s", d.cause)
		}
	}
}
