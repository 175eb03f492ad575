package apptest

import (
	"slices"
	"testing"

	"github.com/ister-mq/ister/scenarios/internal/effect"
)

func TestAnExpectationChangesOnlyTheOrderOfTheDefaultFaults(t *testing.T) {
	want := slices.Sorted(slices.Values(usualFaults))
	for _, expect := range effect.Expectations {
		if plan := usualOrder(expect); !slices.Equal(slices.Sorted(slices.Values(plan)), want) {
			t.Errorf("%s: %v", expect, plan)
		}
	}
	plan := usualOrder(effect.ExactlyOnce)
	if slices.Index(plan, "kill-before-commit") > slices.Index(plan, "kill-after-commit") {
		t.Errorf("exactly-once looks for losses before duplicates: %v", plan)
	}
}
