package dataplane

import (
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// The followers' last requests are recent and still parked at the old leader, so nothing there shows that they have
// left.
func TestReplacedLeaderAnswersNothingFromThePast(t *testing.T) {
	for name, doubt := range map[string]func(*testNode){
		"without a lease": func(m *testNode) { m.lease.Store(false) },
		"leaving":         func(m *testNode) { m.plane.Leaving() },
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, 3, func(cfg *Config) { cfg.FetchWait, cfg.LagMax = 20*time.Second, time.Minute })
			id, old := c.topic("orders", nil, 1, 2, 3), c.nodes[0]
			c.send(id, "a", "b")
			doubt(old)
			if got := old.offset(t, id, dataapi.TimestampLatest); got.Offset != 2 || !old.plane.Leads(id) {
				t.Fatalf("its followers confirm it, and it answers %+v", got)
			}
			old.frozen.Store(c.image())
			c.must(&metadata.FenceNode{ID: 1, Epoch: old.epoch, Reason: "no heartbeat"})
			eventually(t, "node 2 leads", func() bool { return c.nodes[1].plane.Leads(id) })
			c.send(id, "c")
			for _, timestamp := range []int64{dataapi.TimestampLatest, dataapi.TimestampEarliest} {
				wantRefusal(t, old.offset(t, id, timestamp).Err, refusal.LeaseExpired)
			}
			wantRefusal(t, old.deleteRecords(t.Context(), id, dataapi.BeforeHighWatermark).Err, refusal.LeaseExpired)
			if old.plane.Leads(id) {
				t.Error("its coordinators would answer")
			}
		})
	}
}

// The controller takes a stalled leader out of the ISR without waiting for its lease.
func TestLeaderWhoseStallHasEndedAnswersNothingFromThePast(t *testing.T) {
	c := newCluster(t, 3, longPolls)
	id, old := c.topic("orders", nil, 1, 2, 3), c.nodes[0]
	c.send(id, "a", "b")
	old.frozen.Store(c.image())
	old.plane.reportStuck([]*local{old.plane.local(id)})
	eventually(t, "node 2 leads", func() bool { return c.nodes[1].plane.Leads(id) })
	c.send(id, "c")
	wantRefusal(t, old.offset(t, id, dataapi.TimestampLatest).Err, refusal.LeaseExpired)
}

// While all replicas are stalled the leader stays, until the first of them reports that it has recovered.
func TestLeaderThatIsListedAsStalledAnswersNothingFromThePast(t *testing.T) {
	c := newCluster(t, 2, longPolls)
	id, old, next := c.topic("orders", map[string]string{metadata.KeyMinISR: "2"}, 1, 2), c.nodes[0], c.nodes[1]
	c.send(id, "a")
	report := func(m *testNode, state metadata.CopyState) {
		m.unheard.Store(true) // It would take the report back.
		copies := []metadata.CopyReport{{Partition: id, State: state, Epoch: model.NoEpoch}}
		c.must(&metadata.ReportCopies{Node: m.id, Epoch: m.epoch, Copies: copies})
	}
	report(next, metadata.CopyStalled)
	report(old, metadata.CopyStalled)
	c.awaitCarriedOut(old)
	old.frozen.Store(c.image())
	report(next, metadata.CopyWhole)
	eventually(t, "node 2 leads", func() bool { return next.plane.Leads(id) })
	wantRefusal(t, old.offset(t, id, dataapi.TimestampLatest).Err, refusal.LeaseExpired)
}

// Followers delete first, so a successor shows the new log start without any word from the old leader.
func TestReplacedLeaderTellsNoStartThatItsFollowersHaveDeleted(t *testing.T) {
	c := newCluster(t, 2, longPolls)
	id, old, next := c.topic("orders", nil, 1, 2), c.nodes[0], c.nodes[1]
	c.send(id, "a", "b", "c")
	old.frozen.Store(c.image())
	c.must(&metadata.ElectLeaders{Elections: []metadata.Election{{Partition: id, Leader: 2}}})
	eventually(t, "node 2 leads", func() bool { return next.plane.Leads(id) })
	// The old leader cannot tell this from a deletion that has reached the follower just before the election.
	leader := old.plane.local(id)
	leader.own()
	leader.beginDeletion(2, false)
	leader.mu.Unlock()
	wantRefusal(t, old.offset(t, id, dataapi.TimestampEarliest).Err, refusal.LeaseExpired)
}

// The controller may elect an eligible replica that is up, although it is outside the ISR.
func TestStalledLeaderThatAnEligibleReplicaHasSucceededTellsNoOldStart(t *testing.T) {
	c := newCluster(t, 2, longPolls)
	id, old, next := c.topic("orders", map[string]string{metadata.KeyMinISR: "2"}, 1, 2), c.nodes[0], c.nodes[1]
	c.send(id, "a", "b")
	c.stopAndFence(next)
	c.isr(id, 1)
	old.unheard.Store(true) // It would take the follower into the ISR.
	c.start(next, true)
	c.awaitCarriedOut(old)
	old.frozen.Store(c.image())
	old.plane.local(id).noteYielding()
	c.must(&metadata.ElectLeaders{Elections: []metadata.Election{{Partition: id, Leader: 2, MayBeEligible: true}}})
	eventually(t, "node 2 leads", func() bool { return next.plane.Leads(id) })
	wantRefusal(t, old.offset(t, id, dataapi.TimestampEarliest).Err, refusal.LeaseExpired)
}

func TestLeaderThatHasJustWokenServesNoRecordsUnconfirmed(t *testing.T) {
	c := newCluster(t, 2, longPolls)
	id, old := c.topic("orders", nil, 1, 2), c.nodes[0]
	c.send(id, "a")
	old.frozen.Store(c.image())
	old.lease.Store(false)
	c.stop(c.nodes[1])
	now := time.Now()
	old.plane.confirmations.wokeAt.Store(&now)
	wantRefusal(t, old.fetchFrom(t, id, "", 0, 0, model.NoEpoch).Err, refusal.LeaseExpired)
}
