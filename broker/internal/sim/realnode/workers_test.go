package realnode

import (
	"reflect"
	"slices"
	"testing"
)

// All runs compete for the processors at once, so that none has the timing of another.
func TestSameSeedSameTrace(t *testing.T) {
	t.Parallel()
	worker, err := LinkWorker(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	setup := Setup{Seed: 2, Parts: allParts, Traced: true}
	long := Setup{Seed: 20319, Long: true, Keep: []int{1, 2, 3, 5}, Traced: true}
	other := setup
	other.Schedule = 1
	setups := []Setup{setup, setup, long, long, other}
	results := make([]chan Result, len(setups))
	for i, s := range setups {
		results[i] = make(chan Result, 1)
		go func() { results[i] <- worker.Run(s) }()
	}
	first := <-results[0]
	wantSame(t, first, <-results[1])
	wantSame(t, <-results[2], <-results[3])
	if r := <-results[4]; r.Traffic == first.Traffic || slices.Equal(r.Trace, first.Trace) {
		t.Error("another schedule gave the same run")
	}
}

func wantSame(t *testing.T, a, b Result) {
	t.Helper()
	if a.Violation != nil || a.Counts.Acked == 0 || len(a.Trace) == 0 {
		t.Errorf("seed %d: %v, %v, %d lines of trace", a.Seed, a.Violation, a.Counts, len(a.Trace))
	}
	for i := range min(len(a.Trace), len(b.Trace)) {
		if a.Trace[i] != b.Trace[i] {
			t.Errorf("seed %d, line %d of its trace:\n%s\n%s", a.Seed, i+1, a.Trace[i], b.Trace[i])
			return
		}
	}
	if !reflect.DeepEqual(a, b) {
		t.Errorf("seed %d: traffic %08x and %08x, counts\n%v\n%v", a.Seed, a.Traffic, b.Traffic, a.Counts, b.Counts)
	}
}
