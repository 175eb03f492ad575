package realnode

import (
	"strings"
	"testing"
)

// Five consecutive seeds have every ending, and every layout.
func TestStandbysEqualTheirSourcesUnderFaults(t *testing.T) {
	var sum Counts
	for seed := range uint64(len(standbyEndings)) {
		r := Run(t, Setup{Seed: seed + 1, Parts: []string{standbyPart, rollingPart}})
		if r.Violation != nil {
			t.Errorf("%s\nseed %d: %v\n%s", strings.Join(r.Trace, "\n"), r.Seed, r.Violation,
				strings.Join(r.Faults, "\n"))
		}
		sum.Add(r.Counts)
	}
	for _, what := range []string{"promotions", "lags told", "records in standbys", "positions in standbys"} {
		if sum.Named[what] == 0 {
			t.Errorf("no %s: %v", what, sum)
		}
	}
}
