package realnode

import (
	"fmt"
	"strings"
	"testing"
)

// Each fault is the only one of its run, so that the operator does nothing but start the node.
func TestNewAddressesClonesAndSnapshotsLoseNothing(t *testing.T) {
	// The two lowest bits of a fault's seed choose its variant.
	for name, variants := range map[string][]uint64{"new-addresses": {0}, "clone": {0}, "snapshot": {2, 3}} {
		for _, variant := range variants {
			t.Run(fmt.Sprint(name, "/", variant), func(t *testing.T) {
				setup := Setup{Kinds: []string{name}, Parts: []string{rollingPart}}
				for p := draw(setup); p.nodes != 3 || p.faults[0].seed%4 != variant; p = draw(setup) {
					setup.Seed++
				}
				if r := Run(t, setup); r.Violation != nil || r.Counts.Acked == 0 {
					t.Errorf("%s\nseed %d: %v; %v", strings.Join(r.Trace, "\n"), r.Seed, r.Violation, r.Counts)
				}
			})
		}
	}
}
