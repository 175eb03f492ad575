package verdict

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/ister-mq/ister/scenarios/internal/history"
)

func TestCoverageHasExactlyThePartitionsWithASendInFlight(t *testing.T) {
	t.Parallel()
	const end = 100
	for seed := range uint64(300) {
		rng, h := rand.New(rand.NewPCG(seed, 0)), &history.History{Until: 2 * end}
		for range rng.IntN(20) {
			s := history.Send{Load: "load", Call: rng.Int64N(end), Outcome: history.Pending}
			s.Slot = history.Slot{Topic: "orders", Partition: rng.Int32N(4)}
			if rng.IntN(10) > 0 {
				s.Return, s.Outcome = s.Call+rng.Int64N(15), history.OK
			}
			h.Sends = append(h.Sends, s)
		}
		coverage := CoverageOf(h)
		for from := int64(1); from < end; from++ {
			to := from + rng.Int64N(5)
			want := map[history.Slot]bool{}
			for _, s := range h.Sends {
				if s.Call <= to && (s.Return >= from || s.Outcome == history.Pending) {
					want[s.Slot] = true
				}
			}
			got := coverage.Between(from, to)
			if !slices.Equal(got.Partitions, sortedSlots(want)) || got.Count() != len(want) {
				t.Fatalf("seed %d, from %d to %d: got %v, want %v", seed, from, to, got, want)
			}
		}
		if gap, _ := coverage.LongestGap(); gap.MS != Observe(h, "load", 0, 0, 0).ProduceGapMS {
			t.Fatalf("seed %d: the longest gap %v is not that of the whole run", seed, gap)
		}
	}
}

func TestFoldedSendsCountAsTraffic(t *testing.T) {
	t.Parallel()
	coverage := CoverageOf(&history.History{
		Sends:   []history.Send{{Load: "load", Call: 1, Return: 2, Outcome: history.OK}},
		Periods: []history.Period{{Load: "load", From: 10, To: 20, Acked: 5, ProduceGapMS: 7}},
	})
	gap, _ := coverage.LongestGap()
	if coverage.Between(12, 13).IsNone() || !coverage.Between(21, 0).IsNone() || gap.MS != 7 {
		t.Errorf("within: %v, after: %v, gap: %v", coverage.Between(12, 13), coverage.Between(21, 0), gap)
	}
}
