package app

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ister-mq/ister/scenarios/internal/effect"
	"github.com/ister-mq/ister/scenarios/internal/intercept"
)

func TestEveryGuaranteeGetsTransactionsAndALargeRecord(t *testing.T) {
	for _, expect := range append([]effect.Expectation{effect.SameResult}, effect.Expectations...) {
		c := Config{Expect: expect, Comparison: Comparison{TimeStep: time.Second}}
		if got := fmt.Sprint(played(t, c, 1)); !strings.Contains(got, string(effect.Aborted)) ||
			strings.Contains(got, string(effect.Unknown)) {
			t.Errorf("%s: the inputs are %s", expect, got)
		}
		tape, _, err := valid(c).compile()
		if err != nil {
			t.Fatal(err)
		}
		tape.load(map[string]int{"orders": 3})
		var hasCommitted, hasLarge bool
		for range 2 * rareEvery {
			inputs, err := tape.next()
			if err != nil {
				t.Fatal(err)
			}
			hasCommitted = hasCommitted || inputs[0].isCommitted
			for _, header := range inputs[0].record.Headers {
				hasLarge = hasLarge || len(header.Value) == largeBytes
			}
		}
		if !hasCommitted || !hasLarge {
			t.Errorf("%s: a committed input: %v; a large one: %v", expect, hasCommitted, hasLarge)
		}
	}
}

func TestInputsAreAbortedOnlyWhereThatIsJudged(t *testing.T) {
	for _, expect := range append([]effect.Expectation{effect.SameResult}, effect.Expectations...) {
		c := Config{Expect: expect, Comparison: Comparison{TimeStep: time.Second}}
		want := fmt.Sprint(played(t, c, 1))
		if expect != effect.SameResult && expect != effect.ExactlyOnce {
			want = strings.ReplaceAll(want, string(effect.Aborted), string(effect.Acknowledged))
		}
		for _, program := range []intercept.Traits{
			{Consumes: true}, {Consumes: true, ReadCommitted: true, Group: intercept.ShareProtocol},
		} {
			if got := fmt.Sprint(playedTo(t, program, c, 1)); got != want {
				t.Errorf("%s, %s: got the inputs %s, expected %s", expect, program, got, want)
			}
		}
	}
}

func TestAnAbortedInputMayHaveAnOutputUnlessTheProgramPromisesNone(t *testing.T) {
	for _, expect := range effect.Expectations {
		for _, isReadCommitted := range []bool{false, true} {
			e := &effect.Evidence{
				Expect: expect, Settled: true, Outputs: []effect.Output{{ID: "1"}},
				Inputs: []effect.Input{{ID: "1", Outcome: effect.Aborted, Want: effect.One}},
			}
			allowAborted(e, intercept.Traits{ReadCommitted: isReadCommitted})
			verdict, err := effect.Judge(e)
			if err != nil {
				t.Fatal(err)
			}
			if (len(verdict.Violations) > 0) != (isReadCommitted || expect == effect.ExactlyOnce) {
				t.Errorf("%s, read_committed %v: %+v", expect, isReadCommitted, verdict.Violations)
			}
		}
	}
}

func TestOnlyAFaultThatLastsTakesADuration(t *testing.T) {
	for name, want := range map[intercept.Kind]bool{
		"outage-for-5s": true, "cluster-outage-for-2m": true, "postgres-deadlock-lasting-at-insert-paid-for-30s": true,
		"kill-for-5s": false, "outage-for-ever": false, "nothing-for-5s": false,
	} {
		if c, got := Lookup(name); got != want || got && c.Kind != name {
			t.Errorf("%s: got %+v, %v", name, c, got)
		}
	}
}

func TestOutagesAreNamedLongestFirst(t *testing.T) {
	attempt := func(kind intercept.Kind, end intercept.Ending) Attempt {
		return Attempt{Outcome: intercept.Outcome{Kind: kind, Ending: end}}
	}
	c := Coverage{Attempts: []Attempt{
		attempt(Kill, intercept.Ending{}),
		attempt(intercept.ProduceOutage, intercept.Ending{Lasted: time.Second, Exited: true}),
		attempt(intercept.ClusterOutage, intercept.Ending{Lasted: 5 * time.Second}),
		attempt(intercept.ClusterOutage, intercept.Ending{Lasted: 50 * time.Second}),
	}}
	want := []string{"50s (cluster-outage)", "1s (produce-outage, until the copy exited)"}
	if got := c.Outages(); !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}
