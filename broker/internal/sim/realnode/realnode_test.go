package realnode

import (
	"slices"
	"strings"
	"testing"
)

// seedsHere is what a plain `go test` simulates; `make sim` does more.
const seedsHere = 3

func TestClustersOfRealNodesHoldUnderFaults(t *testing.T) {
	for seed := range uint64(seedsHere) {
		r := Run(t, Setup{Seed: seed + 1, Parts: allParts})
		if r.Violation != nil {
			t.Errorf("%s\nseed %d: %v\n%s", strings.Join(r.Trace, "\n"), r.Seed, r.Violation, strings.Join(r.Faults, "\n"))
		}
		if r.Counts.Acked == 0 || r.Counts.Consumed == 0 || r.Counts.Commits == 0 || r.Counts.Transactions == 0 || r.Counts.Shared == 0 {
			t.Errorf("seed %d proves nothing: %v", r.Seed, r.Counts)
		}
	}
}

func TestSameSeedSamePlan(t *testing.T) {
	for seed := range uint64(50) {
		setup := Setup{Seed: seed, Long: seed%2 == 0}
		a, b := draw(setup), draw(setup)
		if a.nodes != b.nodes || !slices.Equal(a.faults, b.faults) {
			t.Fatalf("seed %d: %v, then %v", seed, a, b)
		}
		setup.Keep = []int{2}
		if kept := draw(setup).faults; len(kept) > 0 && kept[0] != a.faults[slices.IndexFunc(a.faults, func(f fault) bool { return f.number == 2 })] {
			t.Fatalf("seed %d: taking faults away changed the one that stays: %v", seed, kept)
		}
	}
}

func TestShrinkKeepsTheFaultsThatMatter(t *testing.T) {
	runs := 0
	setup, failure, ok := Shrink(Setup{Seed: 1, Keep: []int{1, 2, 3, 4, 5}}, func(s Setup) Result {
		if runs++; runs%2 == 0 && slices.Contains(s.Keep, 2) && slices.Contains(s.Keep, 5) {
			return Result{Violation: &Violation{Invariant: "acked-kept"}}
		}
		return Result{}
	})
	if !ok || !slices.Equal(setup.Keep, []int{2, 5}) || failure.Violation == nil {
		t.Errorf("kept %v of the faults, %v", setup.Keep, failure)
	}
}
