package realnode

import (
	"strings"
	"testing"
)

// Each setup has one kind of what tiering has to outlast, beside faults of the store.
func TestTieredTopicsKeepTheirRecordsUnderFaults(t *testing.T) {
	for _, one := range []struct {
		seed   uint64
		kinds  []string
		proves string
	}{
		{1, []string{"store-late", "tiered-move"}, "replicas started at the head"},
		{1, []string{"store-away", "tiered-topic"}, "tiered topics deleted"},
		{1, []string{"store-garbles", shortLeaderKind}, "leaders that were behind the store"},
		{1, []string{"store-forgets", oldMetadataKind}, "clusters recovered with old metadata"},
	} {
		t.Run(one.kinds[1], func(t *testing.T) {
			r := Run(t, Setup{Seed: one.seed, Parts: []string{tierPart}, Kinds: one.kinds})
			if r.Violation != nil {
				t.Fatalf("%s\n%v\n%s", strings.Join(r.Trace, "\n"), r.Violation, strings.Join(r.Faults, "\n"))
			}
			for _, what := range []string{"objects uploaded", "reads of objects", "tiered records read", one.proves} {
				if r.Counts.Named[what] == 0 {
					t.Errorf("no %s: %v", what, r.Counts)
				}
			}
		})
	}
}
