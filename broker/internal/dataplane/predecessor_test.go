package dataplane

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/sim/simnet"
)

// outdatingWork would make the answers of node 1 old. It is done under a later leader of the replicas 1, 2 and 3.
var outdatingWork = map[string]func(*testing.T, *cluster, model.Partition) error{
	"a commit": func(_ *testing.T, c *cluster, id model.Partition) error {
		return (<-c.leader(id).produceLater(id, dataapi.AcksAll, time.Minute, batch("b"))).Err
	},
	"a deletion": func(t *testing.T, c *cluster, id model.Partition) error {
		return c.leader(id).deleteRecords(t.Context(), id, 1).Err
	},
	"a move away from it": func(_ *testing.T, c *cluster, id model.Partition) error {
		move := &metadata.Move{
			Partition: id, From: []model.NodeID{1, 2, 3}, To: []model.NodeID{4, 2, 3}, State: metadata.MovePlanned,
		}
		op := c.must(&metadata.StartOperation{
			Kind: metadata.OpMoveTopic, Key: "move", PlacementRevision: c.image().PlacementRevision,
			Moves: []*metadata.Move{move},
		}).(*metadata.OperationResult)
		c.must(&metadata.AdvanceMove{Operation: op.ID, Partition: id, To: metadata.MoveAdding})
		eventually(c.t, "node 4 is in sync", func() bool { return model.HasNode(c.image().Partition(id).ISR, 4) })
		c.must(&metadata.AdvanceMove{Operation: op.ID, Partition: id, To: metadata.MoveSwitched})
		return nil
	},
}

// A leader that has missed its replacement answers by its lease. So no successor outdates it while that lease may last,
// however short the lag limit is, and however often the leader changes. Afterwards the work is done.
func TestSuccessorsWaitForTheLeaseOfAnUnawareLeader(t *testing.T) {
	t.Parallel()
	for name, work := range outdatingWork {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(16) {
				synctest.Test(t, func(t *testing.T) { workAgainstUnawareLeader(t, seed, work) })
			}
		})
	}
}

func workAgainstUnawareLeader(t *testing.T, seed uint64, work func(*testing.T, *cluster, model.Partition) error) {
	const slack = 2 * time.Second
	draw := rand.New(rand.NewPCG(seed, 0))
	lagMax := time.Duration(1+draw.IntN(4)) * 500 * time.Millisecond
	recorded := time.Duration(draw.IntN(2)*(2+draw.IntN(19))) * metadata.UsualLease
	successors := []model.NodeID{2, 3, 2}[:1+draw.IntN(3)]
	lease := max(recorded, metadata.UsualLease)

	network := &virtualNetwork{machine: simnet.New(1).PowerOn("10.0.0.1")}
	c := newClusterOn(t, network, metadata.LevelNewest, 4, func(cfg *Config) { cfg.FetchWait, cfg.LagMax = 0, lagMax })
	id, old := c.topic("orders", nil, 1, 2, 3), c.nodes[0]
	c.send(id, "a")
	c.pass(time.Second) // A successor deletes only what it knows to be committed.
	c.must(&metadata.SetLease{ID: old.id, Lease: recorded})
	leaseEnd := c.handOverUnnoticed(id, successors...).Add(lease)
	latest := time.Now().Add(max(lease, lagMax) + slack)

	err := work(t, c, id)
	if now := time.Now(); err != nil || now.Before(leaseEnd) || now.After(latest) {
		t.Errorf("seed %d, lag limit %v, lease %v, successors %v: it ends %v after the lease: %v",
			seed, lagMax, lease, successors, now.Sub(leaseEnd), err)
	}
}

// handOverUnnoticed has some nodes lead in turn, and returns since when the present leader has heard nothing.
func (c *cluster) handOverUnnoticed(id model.Partition, successors ...model.NodeID) time.Time {
	c.leader(id).frozen.Store(c.image())
	since := time.Now()
	for _, next := range successors {
		c.must(&metadata.ElectLeaders{Elections: []metadata.Election{{Partition: id, Leader: next}}})
		eventually(c.t, "the successor leads", func() bool { return c.nodes[next-1].plane.Leads(id) })
	}
	return since
}

func TestTieredDeletionWaitsForTheLeaseOfAnUnawareLeader(t *testing.T) {
	t.Parallel()
	for name, deletes := range map[string]func(*testing.T, *cluster, model.Partition){
		"a command": func(t *testing.T, c *cluster, id model.Partition) {
			if err := c.leader(id).deleteRecords(t.Context(), id, 1).Err; err != nil {
				t.Error(err)
			}
		},
		"retention": func(_ *testing.T, c *cluster, id model.Partition) {
			c.must(&metadata.AlterTopic{ID: id.Topic, Set: map[string]string{"retention.bytes": "1"}})
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, _, id := newTieredCluster(t, 1, 2)
			c.storeChunks(id, 3)
			since := c.handOverUnnoticed(id, 2)
			deletes(t, c, id)
			eventually(t, "the records are deleted", func() bool { return c.image().Head(id).Start > 0 })
			if took := time.Since(since); took < metadata.UsualLease {
				t.Errorf("records were deleted %v after the hand-over", took)
			}
		})
	}
}

// The controller takes a new replica out of the ISR as soon as its move is cancelled.
func TestLeaderWhoseMoveIsCancelledAnswersNothingFromThePast(t *testing.T) {
	c := newCluster(t, 4, longPolls)
	id, added := c.topic("orders", nil, 1, 2, 3), c.nodes[3]
	c.send(id, "a")
	op := c.startMove(id)
	c.must(&metadata.ElectLeaders{Elections: []metadata.Election{{Partition: id, Leader: added.id}}})
	eventually(t, "the new replica leads", func() bool { return added.plane.Leads(id) })
	c.send(id, "b")
	added.frozen.Store(c.image())
	c.must(&metadata.AdvanceMove{Operation: op, Partition: id, To: metadata.MoveCancelled})
	eventually(t, "another node leads", func() bool { return c.leader(id).plane.Leads(id) })
	c.send(id, "c")
	wantRefusal(t, added.offset(t, id, dataapi.TimestampLatest).Err, refusal.LeaseExpired)
}
