package kafkaops

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/planner"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// drawMoves has copies of up to 150 GiB among 30 brokers, to the last few of them.
func drawMoves(seed uint64, count, targets int) (partitions []planner.Partition, moves []Move) {
	random := rand.New(rand.NewPCG(seed, 1))
	for i := range count {
		source, target := random.Int32N(30), 29-random.Int32N(int32(targets))
		if source == target {
			source = (source + 1) % 30
		}
		id := partitionID{Topic: "t", Index: int32(i)}
		bytes := int64(min(150, math.Exp(random.NormFloat64()*2.2)*0.5) * (1 << 30))
		partitions = append(partitions, planner.Partition{PartitionID: id, Leader: source, Bytes: bytes})
		moves = append(moves, Move{PartitionID: id, From: []int32{source}, To: []int32{target}})
	}
	return partitions, moves
}

func TestTheWindowKeepsTheBusiestBrokerBusy(t *testing.T) {
	for seed, targets := range []int{1, 3, 6, 10, 30} {
		partitions, moves := drawMoves(uint64(seed), 600, targets)
		bytes := map[string]int64{}
		var most int64
		for i, m := range moves {
			for _, link := range []string{fmt.Sprint("from", m.From), fmt.Sprint("to", m.To)} {
				bytes[link] += partitions[i].Bytes
				most = max(most, bytes[link])
			}
		}
		bound := time.Duration(most/DefaultThrottle) * time.Second
		if took := estimate(partitions, moves, Options{}); took < bound || took > bound*13/10 {
			t.Errorf("to %d brokers it takes %s, and its bound is %s", targets, took, bound)
		}
	}
}

func TestTheWindowHoldsItsBoundsAndRunsEveryMoveOnce(t *testing.T) {
	partitions, moves := drawMoves(1, 300, 10)
	o := Options{Window: 2, Batch: 15}
	w, random := newWindow(partitions, moves, o), rand.New(rand.NewPCG(1, 1))
	var running []Move
	done := map[partitionID]bool{}
	for running = w.admit(); len(running) > 0; running = append(running, w.admit()...) {
		for _, m := range running {
			sent := xslices.Count(running, func(other Move) bool { return other.From[0] == m.From[0] })
			received := xslices.Count(running, func(other Move) bool { return other.To[0] == m.To[0] })
			if max(sent, received) > o.Window || len(running) > o.Batch || done[m.PartitionID] {
				t.Fatalf("these run at once: %+v", running)
			}
		}
		at := random.IntN(len(running))
		done[running[at].PartitionID] = true
		w.release(running[at].PartitionID)
		running = slices.Delete(running, at, at+1)
	}
	if len(done) != len(moves) || w.hasWaiting() {
		t.Errorf("%d of %d moves have run", len(done), len(moves))
	}
}

// The estimate is of the scheduler alone. This holds it to the loop, which has one copy that is much the largest.
func TestTheLoopTakesAsLongAsItsEstimate(t *testing.T) {
	try(t, decommission, func(tr *trial) {
		options := tr.slow()
		tr.Partitions[0].Bytes *= 3
		began := time.Now()
		result := must(tr.cluster.Run(tr.t.Context(), tr.goal, options))
		if ratio := time.Since(began).Seconds() / float64(result.Plan.Seconds); ratio < 0.9 || ratio > 1.1 {
			t.Errorf("it took %s, and the estimate was %d s", time.Since(began), result.Plan.Seconds)
		}
	})
}
