package group

import (
	"math/rand/v2"
	"testing"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/share"
)

// The lag is what one gets by counting the records of the log that the group has still to read.
func TestLagAgainstCounting(t *testing.T) {
	for seed := range uint64(2000) {
		r := rand.New(rand.NewPCG(seed, 5))
		end := model.Offset(r.IntN(20))
		start, committed := model.Offset(r.Int64N(int64(end)+1)), model.Offset(r.IntN(23))
		p := Position{Committed: &Offset{Offset: committed}}
		isDone := map[model.Offset]bool{}
		switch r.IntN(3) {
		case 0:
			p, committed = Position{Unread: true}, 0
		case 1:
			shared := ShareStart{Start: committed}
			for at := committed + 1; at < end; at += 1 + model.Offset(r.IntN(4)) {
				run := share.Range{First: at, Last: min(end-1, at+model.Offset(r.IntN(3)))}
				for shared.Done = append(shared.Done, run); at <= run.Last; at++ {
					isDone[at] = true
				}
			}
			p = shared.Position()
		}
		var want int64
		for at := start; at < end; at++ {
			if at >= committed && !isDone[at] {
				want++
			}
		}
		p.Start, p.End = &start, &end
		if got, isKnown := p.Lag(); got != want || isKnown != (committed <= end || p.IsShared) {
			t.Fatalf("seed %d: at %d in %d to %d with %v done, the lag is %d (known: %v), want %d",
				seed, committed, start, end, p.DoneRuns, got, isKnown, want)
		}
		if p.Start = nil; committed < end {
			if _, isKnown := (Overview{Positions: []Position{p}}).Lag(); isKnown {
				t.Fatalf("seed %d: the lag is known without the log start", seed)
			}
		}
	}
}
