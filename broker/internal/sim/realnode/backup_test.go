package realnode

import (
	"strings"
	"testing"
)

func TestWhatIsRestoredEqualsItsSource(t *testing.T) {
	for seed := range uint64(seedsHere) {
		r := Run(t, Setup{Seed: seed + 1, Parts: []string{backupPart}})
		if r.Violation != nil {
			t.Errorf("%s\nseed %d: %v\n%s", strings.Join(r.Trace, "\n"), r.Seed, r.Violation, strings.Join(r.Faults, "\n"))
		} else if r.Counts.Named["backups"] == 0 || r.Counts.Named["restores"] != 1 {
			t.Errorf("seed %d proves nothing: %v", r.Seed, r.Counts)
		}
	}
}
