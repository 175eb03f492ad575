package dataplane

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// longPolls keep a follower from hearing of a deletion by chance.
func longPolls(cfg *Config) { cfg.FetchWait = 20 * time.Second }

func (m *testNode) deleteRecords(ctx context.Context, id model.Partition, before model.Offset) dataapi.Deletion {
	deletions := []dataapi.Deletion{{ID: id, Before: before}}
	m.plane.DeleteRecords(ctx, deletions)
	return deletions[0]
}

func (m *testNode) offset(t *testing.T, id model.Partition, timestamp int64) dataapi.OffsetAnswer {
	query := dataapi.OffsetQuery{ID: id, Timestamp: timestamp, LeaderEpoch: model.NoEpoch}
	return m.plane.ListOffsets(t.Context(), []dataapi.OffsetQuery{query})[0]
}

// wantDeleted asks every running node, as the leader and as a follower, for the record before start.
func (c *cluster) wantDeleted(t *testing.T, id model.Partition, start model.Offset) {
	t.Helper()
	for _, m := range c.nodes {
		if m.plane == nil || start == 0 {
			continue
		}
		got := m.fetchFrom(t, id, fmt.Sprint("rack-", m.id), start-1, 0, model.NoEpoch)
		if len(got.Records) > 0 {
			t.Fatalf("node %d serves offset %d, and the records before %d are deleted", m.id, start-1, start)
		}
		for _, timestamp := range []int64{dataapi.TimestampEarliest, 0, dataapi.TimestampMax} {
			if got := m.offset(t, id, timestamp); got.Err == nil && got.Offset >= 0 && got.Offset < start {
				t.Fatalf("node %d gives offset %d for time %d, after the start %d", m.id, got.Offset, timestamp, start)
			}
		}
	}
}

// Each seed deletes by request and by retention, inside batches and at their ends, while replicas are away, come back,
// are elected at once, and lose their power together.
func TestDeletedRecordsNeverReturn(t *testing.T) {
	for seed := range uint64(8) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			random := rand.New(rand.NewPCG(seed, 37))
			c := newCluster(t, 3, longPolls)
			id := c.topic("orders", map[string]string{metadata.KeyRetentionBytes: "0"}, 1, 2, 3)
			var start, end model.Offset
			for range 6 {
				for range 1 + random.IntN(3) {
					end = c.send(id, "a", "b", "c", "d") + 4
				}
				leader := c.leader(id)
				follower := c.nodes[(int(leader.id)+random.IntN(2))%3]
				isAway := random.IntN(3) > 0
				if isAway {
					c.crash(follower, random.Uint64())
				}
				if random.IntN(3) == 0 {
					leader.plane.local(id).retain()
					eventually(t, "retention is seen", func() bool {
						return leader.offset(t, id, dataapi.TimestampEarliest).Offset == end
					})
					start = end
				} else {
					start += 1 + model.Offset(random.Int64N(int64(end-start)))
					if got := leader.deleteRecords(t.Context(), id, start); got.Err != nil || got.Start != start {
						t.Fatalf("delete before %d: %+v", start, got)
					}
				}
				c.wantDeleted(t, id, start)
				if isAway {
					c.start(follower, false)
					c.wantDeleted(t, id, start)
				}
				c.elect(id, follower.id)
				c.wantDeleted(t, id, start)
				if random.IntN(3) == 0 {
					c.restartAll(random)
				}
				c.isr(id, 1, 2, 3)
				eventually(t, "the rest is there", func() bool {
					return c.leader(id).offset(t, id, dataapi.TimestampLatest).Offset == end
				})
				c.wantDeleted(t, id, start)
				if got := c.leader(id).offset(t, id, dataapi.TimestampEarliest); got.Offset != start {
					t.Fatalf("the earliest offset is %+v, want %d", got, start)
				}
			}
		})
	}
}

func (c *cluster) restartAll(random *rand.Rand) {
	for _, m := range c.nodes {
		c.cutPower(m, random.Uint64())
	}
	for _, m := range c.nodes {
		c.must(&metadata.FenceNode{ID: m.id, Epoch: m.epoch, Reason: "crashed"})
	}
	for _, i := range random.Perm(len(c.nodes)) {
		c.start(c.nodes[i], false)
	}
}

// stopAndFence stops a node in order, so that it stays eligible.
func (c *cluster) stopAndFence(m *testNode) {
	c.stop(m)
	c.must(&metadata.FenceNode{ID: m.id, Epoch: m.epoch, Reason: "stopped"})
}

func TestEligibleReplicaThatMissedADeletionLeadsWithoutTheRecords(t *testing.T) {
	c := newCluster(t, 2, longPolls)
	id := c.topic("orders", map[string]string{metadata.KeyMinISR: "2"}, 1, 2)
	c.send(id, "a", "b", "c")
	c.stopAndFence(c.nodes[1])
	if got := c.nodes[0].deleteRecords(t.Context(), id, 2); got.Err != nil || got.Start != 2 {
		t.Fatalf("got %+v", got)
	}
	c.stopAndFence(c.nodes[0])
	c.start(c.nodes[1], true)
	eventually(t, "it leads", func() bool { return c.nodes[1].plane.Leads(id) })
	if got := c.nodes[1].offset(t, id, dataapi.TimestampEarliest); got.Offset != 2 {
		t.Errorf("the earliest offset is %+v, want 2", got)
	}
}

func TestSuccessorFinishesTheDeletionThatItsLeaderBegan(t *testing.T) {
	c := newCluster(t, 3, longPolls)
	id := c.topic("orders", map[string]string{metadata.KeyMinISR: "3"}, 1, 2, 3)
	c.send(id, "a", "b", "c")
	first, second, last := c.nodes[0], c.nodes[1], c.nodes[2]
	c.stop(last)
	leader := first.plane.local(id)
	leader.own()
	leader.beginDeletion(2, false)
	leader.mu.Unlock()
	eventually(t, "the follower has deleted", func() bool { return second.plane.local(id).log.LogStart() == 2 })
	c.stopAndFence(first)
	c.must(&metadata.FenceNode{ID: last.id, Epoch: last.epoch, Reason: "stopped"})
	eventually(t, "the start is noted", func() bool { return c.image().Partition(id).LogStart == 2 })
	c.stopAndFence(second)
	c.start(last, true)
	eventually(t, "it leads", func() bool { return last.plane.Leads(id) })
	if got := last.offset(t, id, dataapi.TimestampEarliest); got.Offset != 2 {
		t.Errorf("the earliest offset is %+v, want 2", got)
	}
}

// The survivor ends before the records that were deleted.
func TestRecoveredPartitionGoesOnAfterItsDeletedRecords(t *testing.T) {
	c := newCluster(t, 2, longPolls)
	id, short := c.topic("orders", map[string]string{metadata.KeyMinISR: "1"}, 1, 2), c.nodes[1]
	c.send(id, "a")
	c.stopAndFence(short)
	c.isr(id, 1)
	c.send(id, "b", "c", "d")
	if got := c.nodes[0].deleteRecords(t.Context(), id, 3); got.Err != nil {
		t.Fatal(got.Err)
	}
	c.stopAndFence(c.nodes[0])
	c.start(short, true)
	c.must(&metadata.ElectLeaders{Elections: []metadata.Election{{Partition: id, Leader: 2}}, AcceptLoss: true})
	eventually(t, "it leads", func() bool { return short.plane.Leads(id) })
	if at := c.send(id, "e"); at != 3 || !slices.Equal(short.values(t, id, 3), []string{"e"}) {
		t.Errorf("the next record got offset %d, want 3", at)
	}
	c.wantDeleted(t, id, 3)
}

// The leader before has failed when only this one had deleted, and the client asks again.
func TestRepeatedDeletionReachesTheReplicasThatMissedIt(t *testing.T) {
	c := newCluster(t, 2, longPolls)
	id, leader := c.topic("orders", nil, 1, 2), c.nodes[0]
	c.send(id, "a", "b", "c")
	c.stopAndFence(c.nodes[1])
	if err := leader.plane.LogOf(id).DeleteTo(2); err != nil {
		t.Fatal(err)
	}
	if got := leader.deleteRecords(t.Context(), id, 2); got.Err != nil || c.image().Partition(id).LogStart != 2 {
		t.Errorf("got %+v, and the metadata has %+v", got, c.image().Partition(id))
	}
}

// A new replica is given the whole batch in which the log starts.
func TestNewReplicaLeadsWithoutTheDeletedPartOfABatch(t *testing.T) {
	c := newCluster(t, 4, longPolls)
	id := c.topic("orders", nil, 1, 2, 3)
	c.send(id, "a", "b", "c", "d")
	if got := c.leader(id).deleteRecords(t.Context(), id, 3); got.Err != nil {
		t.Fatal(got.Err)
	}
	c.must(&metadata.AdvanceMove{Operation: c.startMove(id), Partition: id, To: metadata.MoveSwitched})
	eventually(t, "node 4 leads", func() bool { return c.nodes[3].plane.Leads(id) })
	c.wantDeleted(t, id, 3)
	if got := c.image().Partition(id).LogStart; got != 0 {
		t.Errorf("the metadata has the start %d, although no replica had missed the deletion", got)
	}
}

// Nothing but time tells the leader that it has waited long enough for a silent follower.
func TestDeletionOutlastsASilentFollower(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2, func(cfg *Config) { cfg.LagMax = time.Hour })
	id := c.topic("orders", nil, 1, 2)
	c.send(id, "a", "b", "c")
	c.stop(c.nodes[1])
	leader := c.nodes[0].plane.local(id)
	leader.own()
	leader.beginDeletion(2, false)
	leader.deletion.since = time.Now().Add(3*deletionRetry - time.Hour)
	leader.mu.Unlock()
	leader.pursueDeletion()
	eventually(t, "the leader has deleted", func() bool { return leader.log.LogStart() == 2 })
}
