package app

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ister-mq/ister/scenarios/internal/effect"
	"github.com/ister-mq/ister/scenarios/internal/intercept"
)

func TestTheShardsTakeEachCaseOnce(t *testing.T) {
	cases := append(Table(), intercept.Case{Kind: "postgres-deadlock-at-insert-paid"})
	late := intercept.Case{Kind: "postgres-deadlock-at-update-paid"}
	for count := 1; count <= shardsMax; count++ {
		taken := map[intercept.Kind]int{}
		for number := 1; number <= count; number++ {
			s := selector{shard: Shard{number, count}}
			own := s.pick(cases)
			if len(own) > len(cases)/count+2 {
				t.Errorf("shard %d/%d has %d of %d cases", number, count, len(own), len(cases))
			}
			for _, c := range own {
				taken[c.Kind]++
			}
			if !slices.Contains(s.pick(append(slices.Clone(cases), late)), late) {
				t.Errorf("shard %d/%d drops a case that it alone may have found", number, count)
			}
		}
		for _, c := range cases {
			if taken[c.Kind] != 1 {
				t.Errorf("%d of %d shards take %s", taken[c.Kind], count, c.Kind)
			}
		}
	}
}

func TestLeavingAFaultOutLeavesOutNoOther(t *testing.T) {
	for _, skipped := range Table() {
		s := selector{Selection: Selection{SkipFaults: []string{string(skipped.Kind)}}, shard: Shard{1, 1}}
		s.pick(nil) // All cases are late, then.
		want := slices.DeleteFunc(Table(), func(c intercept.Case) bool {
			return c.Kind == skipped.Kind || c.Kind == skipped.Kind+"-lasting"
		})
		if left := s.pick(Table()); !slices.Equal(left, want) || s.takes(skipped.Kind+"-at-commit") {
			t.Errorf("without %s, %d of %d cases are left", skipped.Kind, len(left), len(Table()))
		}
	}
}

func TestARunBelowItsFloorProvesTooLittle(t *testing.T) {
	cases := Table()[:71]
	for i := range cases {
		cases[i].Cost = 3 * time.Second
	}
	after := func(hits int, more ...intercept.Outcome) Coverage {
		var attempts []Attempt
		for _, c := range cases[1 : 1+hits] {
			more = append(more, intercept.Outcome{Kind: c.Kind, Hit: true})
		}
		for _, outcome := range more {
			attempts = append(attempts, Attempt{Outcome: outcome})
		}
		return CoverageOf(slices.Clone(cases), attempts)
	}
	first := cases[0].Kind
	short := Floor{Fixed: []string{string(first)}, IsShort: true}
	long, essential := Floor{Budget: 150 * time.Second}, Floor{Essential: []string{string(first), "kill"}}
	for name, c := range map[string]struct {
		floor    Floor
		coverage Coverage
		says     string
	}{
		"7 of 71":            {long, after(7), "only 7 cases fired, under a fifth of the 50"},
		"a fifth":            {long, after(10), ""},
		"a short budget":     {Floor{Budget: 40 * time.Second}, after(5), ""},
		"no floor":           {Floor{}, after(0), ""},
		"essential, missed":  {essential, after(60, intercept.Outcome{Kind: first}), "default,-" + string(first)},
		"essential, untried": {essential, after(60), "never fired"},
		"hit the next time":  {essential, after(0, intercept.Outcome{Kind: first}, intercept.Outcome{Kind: first, Hit: true}), ""},
		"it proved nothing":  {essential, after(0, intercept.Outcome{Kind: first, Hit: true, IsMoot: true}), "never fired"},
		"fixed, missed":      {short, after(60, intercept.Outcome{Kind: first}), "default,-" + string(first)},
		"fixed, no time":     {short, after(60), ""},
		"it does not apply":  {essential, after(0, intercept.Outcome{Kind: first, Inapplicable: true}), ""},
	} {
		if got := c.floor.Shortfall(c.coverage); !strings.Contains(got, c.says) || (got == "") != (c.says == "") {
			t.Errorf("%s: got %q, expected %q", name, got, c.says)
		}
	}
}

func TestMistakesInKnownFailuresAreNamed(t *testing.T) {
	const head = "apiVersion: known-failures/v1\nfailures:\n- "
	for content, says := range map[string]string{
		head + "{kind: lost, fault: kill, reason: a ticket}": "",
		head + "{kind: aborted}":                             "",
		"failures: []":                                       "expected known-failures/v1",
		head + "{kind: lots, fault: kill}":                   "failure 1: its kind is lots",
		head + "{kind: lost}":                                "names no fault",
		head + "{kind: lost, faults: kill}":                  "faults",
		head + "{kind: lost, fault: kill, cause: luck}":      "is no cause",
		head + "{kind: lost, fault: kill, at_most: -1}":      "at_most",
		head + "{kind: gone, fault: kill, at_most: 1}":       "a stall has only",
	} {
		_, err := parseKnown([]byte(content), effect.AtLeastOnce)
		if (err == nil) != (says == "") || err != nil && !strings.Contains(err.Error(), says) {
			t.Errorf("%s: got %v, expected %q", content, err, says)
		}
	}
	if _, err := parseKnown([]byte(head+"{kind: lost, fault: kill}"), effect.SameResult); err == nil {
		t.Error("a wrong result is accepted, though it hides all later ones")
	}
}
