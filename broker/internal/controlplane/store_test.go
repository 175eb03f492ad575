package controlplane

import (
	"maps"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
)

func TestReportsOfManyTieredReplicasCarryOnlyNews(t *testing.T) {
	state := membership.Report{
		Known: true, Bytes: map[model.Partition]int64{}, Tails: map[model.Partition]placement.Tail{},
	}
	for i := range int32(10_000) {
		id := model.Partition{Index: i}
		state.Bytes[id], state.Tails[id] = 1<<30, placement.Tail{Bytes: 1000, LocalStart: 5}
	}
	var sender told
	var controller membership.Report
	now := time.Now()
	send := func() (tails int) {
		now = now.Add(time.Second)
		r := sender.next(now, 0, 0, func() membership.Report { return state })
		if r == nil {
			return 0
		}
		sender.took(*r, now)
		controller = controller.Merge(*r)
		return len(r.Tails)
	}
	if first, second := send(), send(); first != reportReplicasMax || second != reportReplicasMax {
		t.Fatalf("the first reports had %d and %d tails", first, second)
	}
	state.Tails[model.Partition{Index: 1}] = placement.Tail{Bytes: 1000, LocalStart: 6}
	state.Tails[model.Partition{Index: 2}] = placement.Tail{Bytes: 8 << 20, LocalStart: 5}
	delete(state.Tails, model.Partition{Index: 3})
	if n := send(); n != 3 || !maps.Equal(controller.Tails, state.Tails) {
		t.Errorf("three changes took %d tails, or did not arrive", n)
	}
	for id, tail := range state.Tails {
		tail.Bytes += 4096
		state.Tails[id] = tail
	}
	if n := send(); n != 0 {
		t.Errorf("a trickle into every partition took %d tails", n)
	}
}

func TestBacklogGrowsFromTheBeginningOfTheOutage(t *testing.T) {
	var b backlog
	start := time.Now()
	at := func(second int64) time.Time { return start.Add(time.Duration(second) * time.Second) }
	for second := range int64(1001) {
		tails := map[model.Partition]placement.Tail{{}: {Bytes: 1<<30 + max(0, second-900)*5000}}
		b.note(membership.Report{Tails: tails}, &metadata.Tier{Purges: []string{"topics/a/"}}, at(second))
	}
	got := b.since(at(900), at(1000))
	if got.BytesPerSecond == nil || *got.BytesPerSecond != 5000 || got.Purges["topics/a/"] != 1000*time.Second {
		t.Errorf("after 100 s: %+v", got)
	}
	if got := b.since(at(999), at(1000)); got.BytesPerSecond != nil || len(b.samples) > backlogSamples {
		t.Errorf("after 1 s: %+v, with %d samples", got, len(b.samples))
	}
}
