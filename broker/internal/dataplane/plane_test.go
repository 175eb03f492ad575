package dataplane

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/vfs"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

func TestProduceIsOnEveryReplicaAndReadBack(t *testing.T) {
	c := newCluster(t, 3, nil)
	id := c.topic("orders", nil, 1, 2, 3)
	for i := range 20 {
		if base := c.send(id, fmt.Sprint("a", i), fmt.Sprint("b", i)); base != model.Offset(2*i) {
			t.Fatalf("batch %d has base offset %d", i, base)
		}
	}
	if got := c.nodes[0].values(t, id, 0); len(got) != 40 || got[0] != "a0" || got[39] != "b19" {
		t.Fatalf("read %d records: %v", len(got), got)
	}
	for _, m := range c.nodes {
		eventually(t, "every replica holds all", func() bool { return m.plane.local(id).log.LogEnd() == 40 })
	}
	// Followers do not serve.
	wantRefusal(t, c.nodes[1].produce(id, dataapi.AcksAll, batch("x")).Err, refusal.NotLeader)
}

func TestAckWaitsForTheSlowestInSyncReplicaAndIsNotGivenTwice(t *testing.T) {
	c := newCluster(t, 3, func(cfg *Config) { cfg.LagMax = time.Hour })
	id := c.topic("orders", nil, 1, 2, 3)
	c.send(id, "first")
	c.nodes[2].endpoint.Close() // it neither fetches nor serves any more
	c.nodes[2].plane.FailWaiters()
	waiting := c.nodes[0].produceLater(id, dataapi.AcksAll, 200*time.Millisecond, batch("second"))
	result := <-waiting
	wantRefusal(t, result.Err, refusal.OutcomeUnknown)
	if got := c.nodes[0].values(t, id, 0); len(got) != 1 {
		t.Fatalf("an uncommitted record was read: %v", got)
	}
	// acks=1 needs the leader's own disk only.
	if result := c.nodes[0].produce(id, dataapi.AcksLeader, batch("third")); result.Err != nil || result.Base != 2 {
		t.Fatalf("acks=1: %+v", result)
	}
	c.must(&metadata.FenceNode{ID: 3, Epoch: c.nodes[2].epoch, Reason: "dead"})
	eventually(t, "the rest commits without it", func() bool { return len(c.nodes[0].values(t, id, 0)) == 3 })
}

// Its clients are served, and what all members of the ISR have is confirmed.
func TestLeaderGoesOnWithoutALeaseWhileItsFollowersDo(t *testing.T) {
	var disks []*hungFS
	patient := func(cfg *Config) { cfg.LagMax, cfg.FetchWait = time.Hour, 20*time.Second }
	c := newCluster(t, 3, hangable(&disks, patient))
	id := c.topic("orders", nil, 1, 2, 3)
	c.send(id, "first")
	c.nodes[2].endpoint.Close()
	c.nodes[2].plane.FailWaiters()
	release := disks[1].hang(t) // so that the record is committed only when the lease is out
	waiting := c.nodes[0].produceLater(id, dataapi.AcksAll, time.Hour, batch("second"))
	c.must(&metadata.FenceNode{ID: 3, Epoch: c.nodes[2].epoch, Reason: "dead"})
	c.awaitCarriedOut(c.nodes[0]) // Until then it misses a follower, and without a lease it lets its clients go.
	c.nodes[0].lease.Store(false)
	release()
	if err := (<-waiting).Err; err != nil {
		t.Fatalf("what was committed is not confirmed: %v", err)
	}
	for _, acks := range []dataapi.Acks{dataapi.AcksAll, dataapi.AcksLeader} {
		if err := c.nodes[0].produce(id, acks, batch("later")).Err; err != nil {
			t.Fatalf("acks=%v is refused although node 2 follows: %v", acks, err)
		}
	}
	if got := c.nodes[0].values(t, id, 0); len(got) != 4 {
		t.Fatalf("read %v", got)
	}
}

// Without a lease another node may lead. A record that only the leader has could be lost then.
func TestLeaderWithoutALeaseAcknowledgesNothingByItself(t *testing.T) {
	c := newCluster(t, 2, func(cfg *Config) { cfg.LagMax = time.Hour })
	id := c.topic("orders", map[string]string{"min.insync.replicas": "1"}, 1, 2)
	c.send(id, "first")
	c.nodes[0].lease.Store(false)
	c.nodes[1].endpoint.Close()
	c.nodes[1].plane.FailWaiters()
	if err := c.nodes[0].produce(id, dataapi.AcksLeader, batch("x")).Err; err == nil {
		t.Fatal("acks=1 was confirmed while nobody follows")
	}
}

// A leader that is cut off from the others hears of no successor. Its clients
// must hear of it, and not wait for their timeout, before they look for another.
func TestLeaderWhoseLeaseIsOutLetsItsClientsGo(t *testing.T) {
	c := newCluster(t, 3, func(cfg *Config) { cfg.LagMax = time.Hour })
	id := c.topic("orders", nil, 1, 2, 3)
	c.send(id, "first")
	for _, other := range c.nodes[1:] {
		other.endpoint.Close()
		other.plane.FailWaiters()
	}
	waiting := c.nodes[0].produceLater(id, dataapi.AcksAll, time.Hour, batch("second"))
	eventually(t, "it was appended", func() bool { return c.nodes[0].plane.local(id).waiting.Load() == 1 })
	c.nodes[0].lease.Store(false)
	select {
	case result := <-waiting:
		wantRefusal(t, result.Err, refusal.OutcomeUnknown)
	case <-time.After(time.Minute): // not for the hour that it would wait
		t.Fatal("its client is kept waiting")
	}
}

// It is cut off from the cluster, not from its clients, and another node leads.
func TestLeaderWhoseLeaseIsOutSaysNothingOfNewerRecords(t *testing.T) {
	c := newCluster(t, 3, nil)
	id := c.topic("orders", nil, 1, 2, 3)
	for i := range 5 {
		c.send(id, fmt.Sprint("v", i))
	}
	old := c.nodes[0]
	old.frozen.Store(c.image())
	old.lease.Store(false)
	c.must(&metadata.FenceNode{ID: 1, Epoch: old.epoch, Reason: "no heartbeat"})
	eventually(t, "node 2 leads", func() bool { return c.nodes[1].plane.local(id).leads.Load() })
	for i := range 5 {
		c.send(id, fmt.Sprint("w", i))
	}
	eventually(t, "its followers have left", func() bool { return !old.plane.Leads(id) })
	fetch := func(offset model.Offset, last model.LeaderEpoch) dataapi.FetchResult {
		return old.plane.Fetch(t.Context(), &dataapi.FetchRequest{MaxBytes: 1 << 20, Partitions: []dataapi.FetchPartition{{
			ID: id, Offset: offset, LeaderEpoch: model.NoEpoch, LastFetchedEpoch: last, MaxBytes: 1 << 20,
		}}}).Partitions[0]
	}
	for _, offset := range []model.Offset{5, 8, 10} {
		wantRefusal(t, fetch(offset, model.NoEpoch).Err, refusal.LeaseExpired)
	}
	wantRefusal(t, fetch(8, c.image().Partition(id).LeaderEpoch).Err, refusal.UnknownLeaderEpoch)
	// For a moment after a pause of the process it serves nothing; see mayServe.
	eventually(t, "what was committed is served", func() bool {
		got := fetch(0, model.NoEpoch)
		return got.Err == nil && len(got.Records) > 0
	})
	for _, at := range []int64{dataapi.TimestampLatest, dataapi.TimestampMax, time.Now().UnixMilli()} {
		got := old.plane.ListOffsets(t.Context(), []dataapi.OffsetQuery{{ID: id, Timestamp: at, LeaderEpoch: model.NoEpoch}})
		wantRefusal(t, got[0].Err, refusal.LeaseExpired)
	}
	newest := c.image().Partition(id).LeaderEpoch
	epochs := old.plane.OffsetForLeaderEpoch(t.Context(), []dataapi.EpochQuery{{ID: id, CurrentEpoch: model.NoEpoch, Epoch: newest}})
	wantRefusal(t, epochs[0].Err, refusal.UnknownLeaderEpoch)
}

// A leader that is alone in the ISR can have a successor: the replica that left below min ISR. Clients do not look for
// it after NOT_ENOUGH_REPLICAS, and they jump to another offset after OFFSET_OUT_OF_RANGE.
func TestLastInSyncLeaderWithoutALeaseSendsItsClientsOn(t *testing.T) {
	c := newCluster(t, 2, nil)
	id, old := c.topic("orders", map[string]string{metadata.KeyMinISR: "2"}, 1, 2), c.nodes[0]
	c.send(id, "first")
	c.crash(c.nodes[1], 1)
	eventually(t, "the leader knows that it is alone", func() bool { return old.plane.image.Load().Partition(id).InSync() == 1 })
	old.lease.Store(false)
	eventually(t, "it stops acting as the leader", func() bool { return !old.plane.Leads(id) })
	wantRefusal(t, old.produce(id, dataapi.AcksAll, batch("second")).Err, refusal.LeaseExpired)
	wantRefusal(t, old.fetchFrom(t, id, "", 5, 0, model.NoEpoch).Err, refusal.LeaseExpired)
}

func TestLeaderMovesAndNothingIsLost(t *testing.T) {
	c := newCluster(t, 3, nil)
	id := c.topic("orders", nil, 1, 2, 3)
	var sent []string
	for i := range 30 {
		value := fmt.Sprint("v", i)
		c.send(id, value)
		sent = append(sent, value)
		if i%5 == 4 {
			to := model.NodeID(i/5%3 + 1)
			c.elect(id, to)
		}
	}
	last := c.leader(id)
	eventually(t, "all of it is committed", func() bool { return len(last.values(t, id, 0)) == len(sent) })
	if got := last.values(t, id, 0); strings.Join(got, " ") != strings.Join(sent, " ") {
		t.Fatalf("read %v", got)
	}
}

func TestWaitersFailWhenTheLeaderStepsDown(t *testing.T) {
	c := newCluster(t, 3, func(cfg *Config) { cfg.LagMax = time.Hour })
	id := c.topic("orders", nil, 1, 2, 3)
	c.send(id, "first")
	c.nodes[2].endpoint.Close()
	c.nodes[2].plane.FailWaiters()
	waiting := c.nodes[0].produceLater(id, dataapi.AcksAll, time.Hour, batch("second"))
	c.elect(id, 2)
	wantRefusal(t, (<-waiting).Err, refusal.NotLeader)
}

// At a hand-over a client can be sent to the new leader before the image is there.
func TestProduceThatComesBeforeTheNewsIsServedInOrder(t *testing.T) {
	c := newCluster(t, 3, nil)
	id := c.topic("orders", nil, 1, 2, 3)
	c.send(id, "v0")
	build := func(sequence int32) record.Checked {
		return checked(record.Build(record.BuildOptions{Producer: &record.Producer{ID: 7, Epoch: 0, Sequence: sequence}}, record.Rec{Timestamp: 1, Value: []byte("v")}))
	}
	var waiting []chan dataapi.ProduceResult
	for i := range int32(20) {
		waiting = append(waiting, c.nodes[1].produceLater(id, dataapi.AcksAll, time.Hour, build(i)))
		if i == 10 {
			c.must(&metadata.ElectLeaders{Elections: []metadata.Election{{Partition: id, Leader: 2}}})
		}
	}
	for i, w := range waiting {
		if r := <-w; r.Err != nil || r.Base != model.Offset(i+1) {
			t.Fatalf("produce %d: %+v", i, r)
		}
	}
}

func TestOldLeaderRefusesAtOnce(t *testing.T) {
	c := newCluster(t, 2, nil)
	id := c.topic("orders", nil, 1, 2)
	c.send(id, "first")
	c.elect(id, 2)
	l := c.nodes[0].plane.local(id)
	eventually(t, "node 1 steps down", func() bool { return !l.leads.Load() && l.steppedDown.Load() != 0 })
	answered := false
	request := &dataapi.ProduceRequest{Acks: dataapi.AcksAll, Partitions: []dataapi.ProducePartition{{ID: id, Batch: batch("x")}}, Results: make([]dataapi.ProduceResult, 1)}
	c.nodes[0].plane.Produce(request, func() { answered = true })
	if !answered {
		t.Fatal("the client of an old leader is kept waiting")
	}
	wantRefusal(t, request.Results[0].Err, refusal.NotLeader)
}

// Nobody else can be elected.
func TestOnlyMemberOfTheISRNeedsNoLease(t *testing.T) {
	c := newCluster(t, 1, nil)
	id := c.topic("orders", nil, 1)
	c.nodes[0].lease.Store(false)
	c.send(id, "first")
	if got := c.nodes[0].values(t, id, 0); len(got) != 1 {
		t.Fatalf("read %v", got)
	}
}

func TestLaggardLeavesTheISRAndComesBack(t *testing.T) {
	c := newCluster(t, 3, nil)
	id := c.topic("orders", nil, 1, 2, 3)
	c.send(id, "first")
	c.crash(c.nodes[2], 1)
	c.isr(id, 1, 2)
	c.send(id, "second")
	c.start(c.nodes[2], false)
	c.isr(id, 1, 2, 3)
	eventually(t, "it holds all", func() bool { return c.nodes[2].plane.local(id).log.LogEnd() == 2 })
}

func TestWholeClusterCrashKeepsWhatWasAcknowledged(t *testing.T) {
	for seed := range uint64(5) {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			c := newCluster(t, 3, nil)
			id := c.topic("orders", nil, 1, 2, 3)
			for i := range 10 {
				c.send(id, fmt.Sprint("v", i))
			}
			c.leader(id).produceLater(id, dataapi.AcksAll, time.Hour, batch("perhaps"))
			for i, m := range c.nodes {
				c.crash(m, seed*10+uint64(i))
			}
			for _, m := range c.nodes {
				c.start(m, false)
			}
			// Copies that were cut are reported a moment after the start, which may change the leader once more.
			var got []string
			var base model.Offset
			eventually(t, "a leader takes a record", func() bool {
				p := c.image().Partition(id)
				if p.Leader == model.NoNode {
					return false
				}
				result := c.nodes[p.Leader-1].produce(id, dataapi.AcksAll, batch("after"))
				base = result.Base
				return result.Err == nil
			})
			eventually(t, "a leader serves it", func() bool {
				p := c.image().Partition(id)
				if p.Leader == model.NoNode {
					return false
				}
				got, _ = c.nodes[p.Leader-1].valuesOrRefusal(t, id, 0) // A refusal gives no values.
				return model.Offset(len(got)) > base
			})
			if len(got) <= 10 || base != model.Offset(len(got)-1) || got[base] != "after" {
				t.Fatalf("the next record has offset %d in %q", base, got)
			}
			for i := range 10 {
				if got[i] != fmt.Sprint("v", i) {
					t.Fatalf("record %d is %q", i, got[i])
				}
			}
		})
	}
}

func TestCleanStopLeavesTheMarker(t *testing.T) {
	c := newCluster(t, 1, nil)
	id := c.topic("orders", nil, 1)
	c.send(id, "first")
	c.stop(c.nodes[0])
	c.start(c.nodes[0], true)
	eventually(t, "it leads again", func() bool { return c.nodes[0].plane.local(id).leads.Load() })
	if got := c.nodes[0].values(t, id, 0); len(got) != 1 {
		t.Fatalf("read %v", got)
	}
}

func TestLongPollWakesOnCommitAndOnLeaderChange(t *testing.T) {
	c := newCluster(t, 2, nil)
	id := c.topic("orders", nil, 1, 2)
	fetch := func(from model.Offset) chan dataapi.FetchResult {
		out := make(chan dataapi.FetchResult, 1)
		go func() {
			response := c.nodes[0].plane.Fetch(context.Background(), &dataapi.FetchRequest{
				MaxWait: time.Hour, MinBytes: 1, MaxBytes: 1 << 20,
				Partitions: []dataapi.FetchPartition{{ID: id, Offset: from, LeaderEpoch: model.NoEpoch, LastFetchedEpoch: model.NoEpoch, MaxBytes: 1 << 20}},
			})
			out <- response.Partitions[0]
		}()
		l := c.nodes[0].plane.local(id)
		eventually(t, "the poll waits", func() bool { l.mu.Lock(); defer l.mu.Unlock(); return len(l.polls) == 1 })
		return out
	}
	waiting := fetch(0)
	c.send(id, "first")
	if got := <-waiting; got.Err != nil || len(got.Records) == 0 || got.HighWatermark != 1 {
		t.Fatalf("got %+v", got)
	}
	waiting = fetch(1)
	c.elect(id, 2)
	wantRefusal(t, (<-waiting).Err, refusal.NotLeader)
}

// A move changes the leader epoch of a partition also when its leader stays. Consumers
// that have not heard of it are served until every node has.
func TestReadersGoOnWhenAMoveLeavesTheirLeader(t *testing.T) {
	c := newCluster(t, 4, func(cfg *Config) { cfg.EpochGrace = time.Hour })
	id := c.topic("orders", nil, 1, 2, 3)
	c.elect(id, 2)
	c.send(id, "before")
	known, plane := c.image().Partition(id).LeaderEpoch, c.nodes[1].plane
	polled := make(chan dataapi.FetchResult, 1)
	go func() {
		polled <- plane.Fetch(t.Context(), &dataapi.FetchRequest{
			MaxWait: time.Hour, MinBytes: 1, MaxBytes: 1 << 20,
			Partitions: []dataapi.FetchPartition{{ID: id, Offset: 1, LeaderEpoch: known, LastFetchedEpoch: known, MaxBytes: 1 << 20}},
		}).Partitions[0]
	}()
	l := plane.local(id)
	eventually(t, "the poll waits", func() bool { l.mu.Lock(); defer l.mu.Unlock(); return len(l.polls) == 1 })

	c.must(&metadata.AdvanceMove{Operation: c.startMoveLedBy(id, 2), Partition: id, To: metadata.MoveSwitched})
	eventually(t, "the leader has heard of its new epoch", func() bool { return plane.heardEpoch(id) > known })
	c.send(id, "after")
	if got := <-polled; got.Err != nil || len(got.Records) == 0 {
		t.Errorf("the poll that waited over the move got %+v, want the record that came after it", got)
	}
	latest := dataapi.OffsetQuery{ID: id, LeaderEpoch: known, Timestamp: dataapi.TimestampLatest}
	if got := plane.ListOffsets(t.Context(), []dataapi.OffsetQuery{latest})[0]; got.Err != nil || got.Offset != 2 {
		t.Errorf("the latest offset: got %+v, want 2", got)
	}
	ended := dataapi.EpochQuery{ID: id, CurrentEpoch: known, Epoch: known}
	if got := plane.OffsetForLeaderEpoch(t.Context(), []dataapi.EpochQuery{ended})[0]; got.Err != nil || got.End != 1 {
		t.Errorf("the end of epoch %d: got %+v, want 1", known, got)
	}

	plane.cfg.EpochGrace = 0
	late := plane.OffsetForLeaderEpoch(t.Context(), []dataapi.EpochQuery{ended})[0]
	wantRefusal(t, late.Err, refusal.FencedLeaderEpoch)
	plane.cfg.EpochGrace = time.Hour

	c.elect(id, 3)
	c.elect(id, 2)
	got := plane.OffsetForLeaderEpoch(t.Context(), []dataapi.EpochQuery{ended})[0]
	wantRefusal(t, got.Err, refusal.FencedLeaderEpoch) // another node led in between
}

func TestFetchAnswersBeyondTheLogAndForStaleEpochs(t *testing.T) {
	c := newCluster(t, 1, nil)
	id := c.topic("orders", nil, 1)
	c.send(id, "first")
	c.stop(c.nodes[0])
	c.start(c.nodes[0], true) // the second epoch
	eventually(t, "it leads again", func() bool { return c.nodes[0].plane.local(id).leads.Load() })
	epoch := c.image().Partition(id).LeaderEpoch
	for _, q := range []struct {
		offset model.Offset
		epoch  model.LeaderEpoch
		want   refusal.Reason
	}{
		{2, model.NoEpoch, refusal.OffsetOutOfRange},
		{0, epoch - 1, refusal.FencedLeaderEpoch},
		{0, epoch + 1, refusal.UnknownLeaderEpoch},
	} {
		got := c.nodes[0].plane.Fetch(context.Background(), &dataapi.FetchRequest{MaxBytes: 100, Partitions: []dataapi.FetchPartition{{
			ID: id, Offset: q.offset, LeaderEpoch: q.epoch, LastFetchedEpoch: model.NoEpoch, MaxBytes: 100,
		}}})
		wantRefusal(t, got.Partitions[0].Err, q.want)
	}
	unknown := c.nodes[0].plane.Fetch(context.Background(), &dataapi.FetchRequest{Partitions: []dataapi.FetchPartition{{LeaderEpoch: model.NoEpoch}}})
	wantRefusal(t, unknown.Partitions[0].Err, refusal.NotLeader)
}

func TestListOffsets(t *testing.T) {
	c := newCluster(t, 1, nil)
	id := c.topic("orders", nil, 1)
	for _, at := range []int64{1000, 3000, 2000} {
		b := checked(record.Build(record.BuildOptions{}, record.Rec{Timestamp: at, Value: []byte("v")}))
		if r := c.nodes[0].produce(id, dataapi.AcksAll, b); r.Err != nil {
			t.Fatal(r.Err)
		}
	}
	for _, q := range []struct {
		at   int64
		want model.Offset
	}{{dataapi.TimestampEarliest, 0}, {dataapi.TimestampLatest, 3}, {dataapi.TimestampMax, 1}, {1500, 1}, {9999, -1}} {
		got := c.nodes[0].plane.ListOffsets(context.Background(), []dataapi.OffsetQuery{{ID: id, Timestamp: q.at, LeaderEpoch: model.NoEpoch}})[0]
		if got.Err != nil || got.Offset != q.want {
			t.Errorf("at %d: got %+v, want offset %d", q.at, got, q.want)
		}
	}
}

func TestMoveCopiesSwitchesAndGivesUp(t *testing.T) {
	c := newCluster(t, 4, func(cfg *Config) { cfg.RetiredGrace = time.Millisecond })
	id := c.topic("orders", nil, 1, 2, 3)
	for i := range 50 {
		c.send(id, fmt.Sprint("v", i))
	}
	op := c.startMove(id)
	c.must(&metadata.AdvanceMove{Operation: op, Partition: id, To: metadata.MoveSwitched})
	eventually(t, "node 1 reports that it gave the copy up", func() bool {
		r := c.nodes[0].plane.Report()
		return len(r.Retired) == 1 && r.Retired[0] == id
	})
	c.must(&metadata.ReplicaRetired{Node: 1, Epoch: c.nodes[0].epoch, Partitions: []model.Partition{id}})
	eventually(t, "the report ends when the metadata knows", func() bool { return len(c.nodes[0].plane.Report().Retired) == 0 })
	eventually(t, "the directory is purged", func() bool {
		names, err := c.nodes[0].memory.List("/data/logs")
		return err == nil && len(names) == 0
	})
	eventually(t, "the target leads", func() bool { return c.nodes[3].plane.local(id).leads.Load() })
	c.send(id, "after")
	if got := c.leader(id).values(t, id, 0); len(got) != 51 || got[50] != "after" {
		t.Fatalf("read %d records", len(got))
	}
}

func TestMoveThrottleBoundsOnlyReplicasOutsideTheISR(t *testing.T) {
	c := newCluster(t, 3, func(cfg *Config) { cfg.MoveBytesPerSecond = 40_000 })
	id := c.topic("orders", nil, 1, 2)
	big := strings.Repeat("x", 10_000)
	for range 5 {
		c.send(id, big) // replicas in the ISR are not held up
	}
	op := c.must(&metadata.StartOperation{
		Kind: metadata.OpMoveTopic, Key: "move", PlacementRevision: c.image().PlacementRevision,
		Moves: []*metadata.Move{{Partition: id, From: []model.NodeID{1, 2}, To: []model.NodeID{1, 3}, State: metadata.MovePlanned}},
	}).(*metadata.OperationResult)
	started := time.Now()
	c.must(&metadata.AdvanceMove{Operation: op.ID, Partition: id, To: metadata.MoveAdding})
	c.isr(id, 1, 2, 3)
	if took := time.Since(started); took < 300*time.Millisecond {
		t.Fatalf("50 kB at 40 kB/s took %v", took)
	}
}

func TestDeletedTopicGoesAndUnknownDirectoriesStay(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.RetiredGrace = time.Millisecond })
	id := c.topic("orders", nil, 1)
	c.send(id, "first")
	c.stop(c.nodes[0])
	stray := model.Partition{Topic: model.TopicID{9, 9}, Index: 3}
	if err := c.nodes[0].memory.MkdirAll("/data/logs/" + stray.String()); err != nil {
		t.Fatal(err)
	}
	c.start(c.nodes[0], true)
	names, err := c.nodes[0].memory.List("/data/logs")
	if err != nil {
		t.Fatal(err)
	}
	if got := strings.Join(names, " "); !strings.Contains(got, stray.String()+".quarantined-") || !strings.Contains(got, id.String()) {
		t.Fatalf("directories %s", got)
	}
	c.must(&metadata.DeleteTopic{ID: id.Topic})
	eventually(t, "the topic's directory is purged, the quarantined one kept", func() bool {
		names, err := c.nodes[0].memory.List("/data/logs")
		return err == nil && len(names) == 1 && strings.HasPrefix(names[0], stray.String())
	})
	wantRefusal(t, c.nodes[0].produce(id, dataapi.AcksAll, batch("x")).Err, refusal.NotLeader)
}

// A node that was away learns from the metadata that the data may go.
func TestTopicDeletedWhileANodeWasDownGoesThereToo(t *testing.T) {
	c := newCluster(t, 2, func(cfg *Config) { cfg.RetiredGrace = time.Millisecond })
	id := c.topic("orders", map[string]string{metadata.KeyMinISR: "1"}, 1, 2)
	c.send(id, "first")
	c.isr(id, 1, 2)
	c.stop(c.nodes[1])
	c.must(&metadata.DeleteTopic{ID: id.Topic})
	eventually(t, "only node 2 has data of it", func() bool {
		nodes := c.image().Deleted.Get(id.Topic)
		return len(nodes) == 1 && nodes[0] == 2
	})
	c.start(c.nodes[1], true)
	for _, m := range c.nodes {
		eventually(t, "the directory is purged", func() bool {
			names, err := m.memory.List("/data/logs")
			return err == nil && len(names) == 0
		})
	}
	eventually(t, "the metadata forgets the topic", func() bool { return c.image().Deleted.Len() == 0 })
}

// A log that is corrupt in the middle must not lead, although the ISR still lists
// its node: what was acknowledged would be gone.
func TestCorruptReplicaIsSetAsideAndRebuiltBeforeItMayLead(t *testing.T) {
	c := newCluster(t, 3, nil)
	id := c.topic("orders", map[string]string{metadata.KeySegmentBytes: "16384"}, 1, 2, 3)
	big := strings.Repeat("x", 6000)
	for range 12 {
		c.send(id, big)
	}
	eventually(t, "node 3 holds all", func() bool { return c.nodes[2].plane.local(id).log.LogEnd() == 12 })
	c.crash(c.nodes[2], 1)
	damageFirstSegment(t, c.nodes[2].memory, "/data/logs/"+id.String())
	c.start(c.nodes[2], false)
	eventually(t, "its copy is rebuilt", func() bool {
		l := c.nodes[2].plane.local(id)
		l.mu.Lock()
		defer l.mu.Unlock()
		return !l.condition.state.Suspect() && l.log != nil && l.log.LogEnd() == 12
	})
	c.isr(id, 1, 2, 3)
	c.elect(id, 3)
	eventually(t, "it leads with all records", func() bool {
		return c.nodes[2].plane.local(id).leads.Load() && len(c.nodes[2].values(t, id, 0)) == 12
	})
}

// A client knows of a new leader before the new leader does: what it asks waits
// for the news.
func TestReadsWaitForTheNewsOfTheirLeaderEpoch(t *testing.T) {
	c := newCluster(t, 2, func(cfg *Config) { cfg.NewsWait = 30 * time.Second })
	id := c.topic("orders", map[string]string{metadata.KeyMinISR: "1"}, 1, 2)
	c.send(id, "x")
	c.isr(id, 1, 2)
	next := c.image().Partition(id).LeaderEpoch + 1
	node := c.nodes[1].plane
	outcomes := make(chan error, 3)
	go func() {
		outcomes <- node.OffsetForLeaderEpoch(t.Context(), []dataapi.EpochQuery{{ID: id, CurrentEpoch: next, Epoch: next - 1}})[0].Err
	}()
	go func() {
		outcomes <- node.ListOffsets(t.Context(), []dataapi.OffsetQuery{{ID: id, LeaderEpoch: next, Timestamp: dataapi.TimestampEarliest}})[0].Err
	}()
	go func() {
		outcomes <- node.Fetch(t.Context(), &dataapi.FetchRequest{MaxBytes: 1 << 20, Partitions: []dataapi.FetchPartition{{
			ID: id, LeaderEpoch: next, LastFetchedEpoch: model.NoEpoch, MaxBytes: 1 << 20,
		}}}).Partitions[0].Err
	}()
	c.elect(id, 2)
	for range 3 {
		if err := <-outcomes; err != nil {
			t.Errorf("refused: %v", err)
		}
	}
	if got := c.image().Partition(id).LeaderEpoch; got != next {
		t.Fatalf("leader epoch %d, want %d", got, next)
	}
}

func TestReadsOfAnEpochThatNeverComesAreRefused(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.NewsWait = time.Millisecond })
	id := c.topic("orders", nil, 1)
	err := c.nodes[0].plane.OffsetForLeaderEpoch(t.Context(), []dataapi.EpochQuery{{ID: id, CurrentEpoch: 99, Epoch: 1}})[0].Err
	wantRefusal(t, err, refusal.UnknownLeaderEpoch)
}

// All nodes lost power at once, so that the ISR lists all of them, and somebody
// removed the directory of a log meanwhile. Its node leads by the rules; an empty
// copy that leads would make the others drop what is committed.
func TestCopyThatLostCommittedRecordsLeadsNothing(t *testing.T) {
	// A checkpoint of the node's own, which is not synced, could take the place of the test's.
	c := newCluster(t, 3, func(cfg *Config) { cfg.CheckpointInterval = time.Hour })
	id := c.topic("orders", nil, 3, 1, 2)
	for range 12 {
		c.send(id, "x")
	}
	c.isr(id, 1, 2, 3)
	lost := c.nodes[2]
	if err := lost.plane.writeMarks(true); err != nil {
		t.Fatal(err)
	}
	for i, m := range c.nodes {
		c.cutPower(m, uint64(i))
	}
	if err := lost.memory.RemoveAll("/data/logs/" + id.String()); err != nil {
		t.Fatal(err)
	}
	for _, m := range []*testNode{lost, c.nodes[0], c.nodes[1]} {
		c.start(m, false)
	}
	eventually(t, "a node with all records leads", func() bool {
		leader := c.image().Partition(id).Leader
		return leader != model.NoNode && leader != lost.id && c.nodes[leader-1].plane.local(id).leads.Load() && len(c.nodes[leader-1].values(t, id, 0)) == 12
	})
	c.isr(id, 1, 2, 3)
	c.elect(id, 3)
	c.holds(t, id, 12) // the copy that was made anew
}

// damageFirstSegment flips a byte in the oldest log file of a directory, and has the next
// start read that file.
func damageFirstSegment(t *testing.T, fs vfs.FS, dir string) {
	t.Helper()
	names, err := fs.List(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if !strings.HasSuffix(name, ".log") {
			continue
		}
		f, err := fs.Open(dir + "/" + name)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		b := make([]byte, 1)
		if _, err := f.ReadAt(b, 5000); err != nil {
			t.Fatal(err)
		}
		b[0] ^= 0xff
		if _, err := f.WriteAt(b, 5000); err != nil {
			t.Fatal(err)
		}
		index := dir + "/" + strings.TrimSuffix(name, ".log") + ".index"
		if err := fs.Remove(index); err != nil && !vfs.IsNotExist(err) {
			t.Fatal(err)
		}
		if err := f.Sync(); err != nil {
			t.Fatal(err)
		}
		return
	}
	t.Fatalf("no segment in %v", names)
}

func TestSyncErrorTakesOneReplicaOfflineAndHandsItOver(t *testing.T) {
	c := newCluster(t, 3, nil)
	broken, fine := c.topic("broken", nil, 1, 2, 3), c.topic("fine", nil, 1, 2, 3)
	c.send(broken, "first")
	c.send(fine, "first")
	c.isr(broken, 1, 2, 3)
	c.nodes[0].fs.Fail(func(op vfs.Op, name string) error {
		if (op == vfs.OpSync || op == vfs.OpWrite) && strings.Contains(name, broken.String()) {
			return syscall.EIO
		}
		return nil
	})
	if r := c.nodes[0].produce(broken, dataapi.AcksAll, batch("second")); r.Err == nil {
		t.Fatal("a batch that could not be written was acknowledged")
	}
	eventually(t, "another node leads", func() bool {
		return c.nodes[1].plane.local(broken).leads.Load() || c.nodes[2].plane.local(broken).leads.Load()
	})
	c.isr(broken, 2, 3)
	c.send(broken, "third")
	if r := c.nodes[0].produce(fine, dataapi.AcksAll, batch("second")); r.Err != nil {
		t.Fatalf("another replica of the node suffers: %v", r.Err)
	}
}

func TestFullDiskRefusesAppendsAndRecovers(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.DiskReserveBytes = 1 << 20 })
	id := c.topic("orders", nil, 1)
	c.send(id, "first")
	c.nodes[0].memory.SetFree(1000)
	eventually(t, "appends are refused", func() bool {
		return refusal.Is(c.nodes[0].produce(id, dataapi.AcksAll, batch("x")).Err, refusal.DiskFull)
	})
	if got := c.nodes[0].values(t, id, 0); len(got) == 0 {
		t.Fatal("reads do not work on a full disk")
	}
	c.nodes[0].memory.SetFree(1 << 30)
	eventually(t, "appends work again", func() bool { return c.nodes[0].produce(id, dataapi.AcksAll, batch("y")).Err == nil })
}

// Records carry any time that a client likes. One from the future must not keep all that
// follow it, and old ones must not go at once.
func TestRetentionByTimeGoesByTheBrokersClock(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.RetentionInterval = 10 * time.Millisecond })
	send := func(id model.Partition, at time.Time) {
		for range 5 {
			rec := record.Rec{Timestamp: at.UnixMilli(), Value: make([]byte, 6000)}
			if r := c.nodes[0].produce(id, dataapi.AcksAll, checked(record.Build(record.BuildOptions{}, rec))); r.Err != nil {
				t.Fatal(r.Err)
			}
		}
	}
	ahead := c.topic("ahead", map[string]string{metadata.KeySegmentBytes: "16384", metadata.KeyRetentionMs: "100"}, 1)
	behind := c.topic("behind", map[string]string{metadata.KeySegmentBytes: "16384", metadata.KeyRetentionMs: "3600000"}, 1)
	send(behind, time.Now().AddDate(-10, 0, 0))
	send(ahead, time.Now().AddDate(10, 0, 0))
	start := func(id model.Partition) model.Offset { return c.nodes[0].plane.local(id).log.LogStart() }
	eventually(t, "retention deletes records from the future", func() bool { return start(ahead) > 0 })
	if at := start(behind); at != 0 {
		t.Errorf("records from the past are deleted up to %d", at)
	}
}

func TestRetentionDeletesWholeSegmentsOnEveryReplica(t *testing.T) {
	c := newCluster(t, 2, func(cfg *Config) { cfg.RetentionInterval = 10 * time.Millisecond })
	id := c.topic("orders", map[string]string{metadata.KeySegmentBytes: "16384", metadata.KeyRetentionBytes: "40000"}, 1, 2)
	big := strings.Repeat("x", 6000)
	for range 30 {
		c.send(id, big)
	}
	for _, m := range c.nodes {
		eventually(t, "the log start moves", func() bool {
			log := m.plane.local(id).log
			return log.LogStart() > 10 && log.Bytes() < 80_000
		})
	}
	got := c.nodes[0].plane.Fetch(context.Background(), &dataapi.FetchRequest{MaxBytes: 100, Partitions: []dataapi.FetchPartition{{
		ID: id, LeaderEpoch: model.NoEpoch, LastFetchedEpoch: model.NoEpoch, MaxBytes: 100,
	}}})
	wantRefusal(t, got.Partitions[0].Err, refusal.OffsetOutOfRange)
	if start := got.Partitions[0].LogStart; start <= 10 {
		t.Fatalf("log start %d is not told with the refusal", start)
	}
}

// A replica's lock is not held over the disk: who only reads does not wait for it.
func TestReadersDoNotWaitForTheDiskOfRetention(t *testing.T) {
	c := newCluster(t, 1, func(cfg *Config) { cfg.RetentionInterval = 10 * time.Millisecond })
	id := c.topic("orders", map[string]string{metadata.KeySegmentBytes: "16384", metadata.KeyRetentionBytes: "40000"}, 1)
	m := c.nodes[0]
	reached, release := make(chan struct{}), make(chan struct{})
	var once sync.Once
	m.fs.Fail(func(op vfs.Op, name string) error {
		if op == vfs.OpRename && strings.Contains(name, id.String()+"/checkpoint") {
			once.Do(func() { close(reached); <-release })
		}
		return nil
	})
	var last chan dataapi.ProduceResult
	for i := 0; ; i++ {
		last = make(chan dataapi.ProduceResult, 1)
		go func() { last <- m.produce(id, dataapi.AcksAll, batch(strings.Repeat("x", 6000))) }()
		select {
		case r := <-last:
			if r.Err != nil {
				t.Fatal(r.Err)
			}
			continue
		case <-reached:
		}
		break
	}
	if got := m.highWatermark(id); got == 0 {
		t.Errorf("the high watermark is %d", got)
	}
	if got := m.plane.Report(); got.Bytes[id] == 0 {
		t.Errorf("the report says %v", got.Bytes)
	}
	close(release)
	if r := <-last; r.Err != nil {
		t.Errorf("a produce that waited: %v", r.Err)
	}
}

func TestIdempotentRetryAfterLeaderChangeIsADuplicate(t *testing.T) {
	c := newCluster(t, 3, nil)
	id := c.topic("orders", nil, 1, 2, 3)
	build := func(sequence int32) record.Checked {
		return checked(record.Build(record.BuildOptions{Producer: &record.Producer{ID: 7, Epoch: 0, Sequence: sequence}}, record.Rec{Timestamp: 1, Value: []byte("v")}))
	}
	for i := range int32(3) {
		if r := c.nodes[0].produce(id, dataapi.AcksAll, build(i)); r.Err != nil || r.Base != model.Offset(i) {
			t.Fatalf("batch %d: %+v", i, r)
		}
	}
	c.elect(id, 2)
	eventually(t, "node 2 leads", func() bool { return c.nodes[1].plane.local(id).leads.Load() })
	if r := c.nodes[1].produce(id, dataapi.AcksAll, build(2)); r.Err != nil || r.Base != 2 {
		t.Fatalf("a retry got %+v, want the offset of the first", r)
	}
	wantRefusal(t, c.nodes[1].produce(id, dataapi.AcksAll, build(5)).Err, refusal.OutOfOrderSequence)
}

func TestProducerIDsAreUniqueOverNodes(t *testing.T) {
	c := newCluster(t, 2, nil)
	seen := map[model.ProducerID]bool{}
	for range producerBlock + 5 {
		for _, m := range c.nodes {
			id, err := m.plane.AllocateProducerID(context.Background())
			if err != nil || seen[id] {
				t.Fatalf("id %d: %v, seen before: %v", id, err, seen[id])
			}
			seen[id] = true
		}
	}
}

// startMove begins to move a partition of three replicas from node 1 to node 4 and
// brings it to the switch.
func (c *cluster) startMove(id model.Partition) model.OperationID {
	c.t.Helper()
	return c.startMoveLedBy(id, 4)
}

// startMoveLedBy is startMove with the leader that the partition gets at the switch.
func (c *cluster) startMoveLedBy(id model.Partition, leader model.NodeID) model.OperationID {
	c.t.Helper()
	op := c.must(&metadata.StartOperation{
		Kind: metadata.OpMoveTopic, Key: "move", PlacementRevision: c.image().PlacementRevision,
		Moves: []*metadata.Move{{Partition: id, From: []model.NodeID{1, 2, 3}, To: []model.NodeID{4, 2, 3}, Leader: leader, State: metadata.MovePlanned}},
	}).(*metadata.OperationResult)
	c.must(&metadata.AdvanceMove{Operation: op.ID, Partition: id, To: metadata.MoveAdding})
	c.isr(id, 1, 2, 3, 4)
	return op.ID
}

func TestCopyIsReportedRetiredOnlyOnceItsDirectoryIsRenamed(t *testing.T) {
	c := newCluster(t, 4, nil)
	id := c.topic("orders", nil, 1, 2, 3)
	c.send(id, "first")
	op := c.startMove(id)
	failed := make(chan struct{}, 1)
	c.nodes[0].fs.Fail(func(called vfs.Op, name string) error {
		if called == vfs.OpRename && strings.Contains(name, id.String()) {
			sleep.Wake(failed)
			return syscall.EIO
		}
		return nil
	})
	c.must(&metadata.AdvanceMove{Operation: op, Partition: id, To: metadata.MoveSwitched})
	<-failed
	<-failed // and again
	if r := c.nodes[0].plane.Report(); len(r.Retired) != 0 {
		t.Fatalf("reported retired: %v", r.Retired)
	}
	c.nodes[0].fs.Fail(nil)
	eventually(t, "it is given up after all", func() bool { return len(c.nodes[0].plane.Report().Retired) == 1 })
}

func TestCopyMovedAwayWhileTheNodeWasDownIsGivenUpAtItsStart(t *testing.T) {
	c := newCluster(t, 4, nil)
	id := c.topic("orders", nil, 1, 2, 3)
	c.send(id, "first")
	op := c.startMove(id)
	c.elect(id, 4)
	c.crash(c.nodes[0], 1)
	c.must(&metadata.AdvanceMove{Operation: op, Partition: id, To: metadata.MoveSwitched})
	c.start(c.nodes[0], false)
	if r := c.nodes[0].plane.Report(); len(r.Retired) != 1 || r.Retired[0] != id {
		t.Fatalf("reported retired: %v", r.Retired)
	}
	names, err := c.nodes[0].memory.List("/data/logs")
	if err != nil || len(names) != 1 || !strings.Contains(names[0], ".deleted-") {
		t.Fatalf("directories %v, %v", names, err)
	}
}

// A follower can hear of a new leader before the leader itself does.
func TestFollowerAheadOfItsLeaderIsAnsweredWhenTheNewsArrives(t *testing.T) {
	c := newCluster(t, 2, nil)
	id := c.topic("orders", nil, 1, 2)
	c.send(id, "first")
	epoch := c.image().Partition(id).LeaderEpoch
	s, err := c.nodes[0].plane.OpenSession(peer.Identity{Node: 2, Epoch: c.nodes[1].epoch})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	answer := make(chan peer.FetchResponse, 1)
	go func() {
		var response peer.FetchResponse
		_ = s.Begin(&peer.FetchRequest{MaxBytes: 1 << 20, MaxWait: time.Hour, Changed: []peer.FetchPosition{{
			Partition: id, LeaderEpoch: epoch + 2, LastFetchedEpoch: model.NoEpoch, MaxBytes: 1 << 20,
		}}}, &response)
		for s.Collect(&response, false) == nil && len(response.Partitions) == 0 {
			<-s.News()
		}
		answer <- response
	}()
	l := c.nodes[0].plane.local(id)
	eventually(t, "the session waits for the news", func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		for _, f := range l.follows {
			if f.ahead {
				return true
			}
		}
		return false
	})
	c.elect(id, 2)
	c.elect(id, 1)
	if got := <-answer; len(got.Partitions) != 1 || got.Partitions[0].Reason != "" || len(got.Partitions[0].Batches) == 0 {
		t.Fatalf("got %+v", got)
	}
}
