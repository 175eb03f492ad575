package effect

import (
	"strings"
	"testing"
)

func TestAPassAccountsForInputsWithoutOutputs(t *testing.T) {
	for _, c := range []struct {
		expect      Expectation
		steps, want string
	}{
		{ExactlyOnce, "in 2; out a 0 1; commit a 2", "2 inputs and 2 outputs, with no duplicates"},
		{AtLeastOnce, "in 1; out a 0 0; commit a 1", "1 input and 2 outputs, with 1 duplicate that at-least-once allows; " +
			"no fault explains 1 of them, so if an input has several outputs, " + nameTheOutputs},
		{ExactlyOnce, "in 1; in 2 aborted; out a 0; commit a 3", "3 inputs (2 aborted) and 1 output, with no duplicates"},
		{
			ExactlyOnce, "in 1 aborted; in 2 none; in 1; out a 3; commit a 4",
			"4 inputs (1 aborted, 2 filtered out) and 1 output, with no duplicates",
		},
		{
			AtLeastOnce, "in 2 optional; in 1 unknown; out a 0; commit a 3",
			"3 inputs (1 filtered out, 1 unacknowledged) and 1 output, with no duplicates",
		},
	} {
		if got := mustJudge(t, story(t, c.expect, c.steps)).Summary(); got != c.want {
			t.Errorf("%s: got %q, want %q", c.steps, got, c.want)
		}
	}
}

func TestACrashMayLeaveOneTruncatedRow(t *testing.T) {
	for _, c := range []struct {
		expect      Expectation
		steps, want string
	}{
		{AtLeastOnce, "in 1; out - /; crash a; out - 0; commit b 1", "with no duplicates; 1 line was cut short by a crash"},
		{MinimalDuplicates, "in 1; out - /; exit a; out - 0; commit b 1", "1 line was cut short by a crash"},
		{AtLeastOnce, "in 1; out - /; crash a; commit b 1", "1 lost"},
		{AtLeastOnce, "in 1; out - / /; crash a; out - 0; commit b 1", "1 without a known id"},
		{AtLeastOnce, "in 1; out - /; rebalance -; out - 0; commit b 1", "1 without a known id"},
		{ExactlyOnce, "in 1; out - /; crash a; out - 0; commit b 1", "1 without a known id"},
	} {
		e := story(t, c.expect, c.steps)
		for i := range e.Outputs {
			e.Outputs[i].Truncated = e.Outputs[i].ID == ""
		}
		v := mustJudge(t, e)
		if got := v.Summary(); !strings.Contains(got, c.want) {
			t.Errorf("%s, %s: got %q, want %q", c.expect, c.steps, got, c.want)
		}
		for _, x := range v.Violations {
			if x.Kind != UnknownID {
				continue
			}
			if !strings.Contains(x.Message, "is cut short") {
				t.Errorf("%s: the message is %q", c.steps, x.Message)
			}
			if got := v.History(x); !strings.Contains(last(got).Text, "an output without an id") {
				t.Errorf("%s: the history is %+v", c.steps, got)
			}
		}
	}
}

func TestOnlyAFilterIsSaidToFilter(t *testing.T) {
	for _, why := range []Waiver{Deleted, BeforeStart, Poison} {
		e := story(t, AtLeastOnce, "in 1 optional; in 1; out a 1; commit a 2")
		e.Inputs[0].Waiver = why
		want := "2 inputs (1 " + string(why) + ") and 1 output, with no duplicates"
		if got := mustJudge(t, e).Summary(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestARunThatIsCutShortTellsWhatIsCertain(t *testing.T) {
	e := story(t, ExactlyOnce, "in 3; fetch a 0 2; out a 0 0; commit a 3; running")
	e.IsCutShort, e.Inputs[1].IsSettled = true, true
	e.Stalls = []Stall{{Kind: Stalled, What: "no progress"}}
	const want = "found before the run was cut short: 1 lost (id 1); 1 duplicated (id 0); " +
		"the program stalled: no progress"
	if got := mustJudge(t, e).Summary(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAPassTellsOfExits(t *testing.T) {
	e := story(t, AtLeastOnce, "in 3; out a 0 1 2; commit a 3; exit a; exit a")
	if got := mustJudge(t, e).Summary(); !strings.Contains(got, "exited by itself 2 times") {
		t.Error(got)
	}
}

func TestNoPassIfTheProgramGivesUpMostInputsWithoutAFault(t *testing.T) {
	const steps = "in 3; out a 0 1 2; commit a 3; rejection a; in 6; out a 3 4 5 6 7 8; commit a 9"
	for letters, passes := range map[string]bool{"0": true, "01": true, "345678": true, "01345": false} {
		e := story(t, AtLeastOnce, steps)
		for o, out := range e.Outputs {
			if strings.Contains(letters, out.ID) {
				e.Outputs[o].Target = DeadLetter
			}
		}
		if v := mustJudge(t, e); (v.Doubt == "") != passes || !passes && !strings.Contains(v.Doubt, "--sample") {
			t.Errorf("with the dead letters %s: %s", letters, v.Summary())
		}
	}
}

func TestNoPassIfALossCannotBeToldFromTheFilter(t *testing.T) {
	for _, c := range []struct {
		want, handedBy string
		varies, passes bool
	}{
		{"optional", "", false, true},
		{"optional", "", true, false},
		{"optional", "by HTTP", false, false},
		{"none", "by HTTP", false, true},
	} {
		e := story(t, AtLeastOnce, "in 1 "+c.want+"; in 1; out a 1; commit a 2")
		e.HandedBy, e.FilterVaries = c.handedBy, c.varies
		if v := mustJudge(t, e); (v.Doubt == "") != c.passes || !c.passes && !strings.Contains(v.Doubt, "--where") {
			t.Errorf("%+v: %s", c, v.Summary())
		}
	}
}
