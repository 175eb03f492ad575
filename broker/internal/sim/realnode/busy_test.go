package realnode

import (
	"strings"
	"testing"
)

func TestBusyClusterDelaysRoundsAndLosesNothing(t *testing.T) {
	r := Run(t, Setup{Seed: 2, Kinds: []string{"power"}, Keep: []int{1, 2}, Parts: []string{busyPart, rollingPart}})
	if r.Violation != nil || r.Counts.Named["delayed rounds"] == 0 || r.Counts.Faults != 2 {
		t.Errorf("%s\n%v\n%v", strings.Join(r.Trace, "\n"), r.Violation, r.Counts)
	}
}
