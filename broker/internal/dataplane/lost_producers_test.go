package dataplane

import (
	"fmt"
	"slices"
	"testing"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// withDeletedProducer makes a topic whose records of producer 7, at offsets 0 to 2, are deleted on every replica.
func (c *cluster) withDeletedProducer(t *testing.T, nodes ...model.NodeID) model.Partition {
	t.Helper()
	id := c.topic("orders", nil, nodes...)
	for sequence := range int32(3) {
		if got := c.leader(id).produceAs(id, 7, sequence); got.Err != nil {
			t.Fatal(got.Err)
		}
	}
	c.send(id, "from another producer")
	if got := c.leader(id).deleteRecords(t.Context(), id, 3); got.Err != nil {
		t.Fatal(got.Err)
	}
	c.awaitWhole(t, id, 3, 4)
	return id
}

func (c *cluster) awaitWhole(t *testing.T, id model.Partition, start, end model.Offset) {
	t.Helper()
	eventually(t, "every replica is whole", func() bool {
		return !slices.ContainsFunc(c.nodes, func(m *testNode) bool { return !c.isWhole(m, id, start, end) })
	})
}

// leadWithAll has a node lead, and waits until the others follow it.
func (c *cluster) leadWithAll(t *testing.T, m *testNode, id model.Partition) {
	t.Helper()
	eventually(t, "it leads, and all follow it", func() bool {
		// The election is refused while the replica is impaired, and the next round asks again.
		_, _ = c.propose(&metadata.ElectLeaders{Elections: []metadata.Election{{Partition: id, Leader: m.id}}})
		return m.isFollowedByAll(id)
	})
}

func (c *cluster) loseSnapshots(t *testing.T, id model.Partition, moment int, nodes []*testNode) {
	moments[moment].run(c, id, nodes, func(m *testNode) {
		f := m.files(t, id)
		f.remove(f.named(".producers")...)
	})
}

func TestReplicaThatHasLostItsProducerSnapshotsStillKnowsARetry(t *testing.T) {
	victims := [][]int{{0}, {1}, {0, 1}} // The first node leads.
	for i := range len(victims) * len(moments) {
		who, moment := victims[i/len(moments)], i%len(moments)
		t.Run(fmt.Sprintf("%s/nodes %v", moments[moment].name, who), func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, 3, nil)
			id := c.withDeletedProducer(t, 1, 2, 3)
			c.loseSnapshots(t, id, moment, xslices.Map(who, func(i int) *testNode { return c.nodes[i] }))
			c.awaitWhole(t, id, 3, 4)
			for _, m := range c.nodes {
				c.leadWithAll(t, m, id)
				for sequence := range int32(3) {
					if got := m.produceAs(id, 7, sequence); got.Err != nil || got.Base != model.Offset(sequence) {
						t.Fatalf("node %d answers the retry of sequence %d with %+v", m.id, sequence, got)
					}
				}
				if names, _ := m.memory.List("/data/logs"); len(names) != 1 {
					t.Errorf("node %d has set its log aside: %v", m.id, names)
				}
			}
		})
	}
}

func TestProducerSnapshotsThatAreLostWhileTheBrokerRunsAreWrittenAgain(t *testing.T) {
	c := newCluster(t, 1, nil)
	id, m := c.withDeletedProducer(t, 1), c.nodes[0]
	c.loseSnapshots(t, id, 2, c.nodes)
	eventually(t, "there is a snapshot", func() bool { return len(m.files(t, id).named(".producers")) > 0 })
	moments[1].run(c, id, c.nodes, func(*testNode) {})
	c.leadWithAll(t, m, id)
	if got := m.produceAs(id, 7, 2); got.Err != nil || got.Base != 2 {
		t.Errorf("the retry is answered with %+v", got)
	}
}

// No record is lost, so nobody has to accept anything.
func TestPartitionGoesOnWhenNoReplicaHasItsProducerSnapshots(t *testing.T) {
	for _, nodes := range [][]model.NodeID{{1}, {1, 2, 3}} {
		c := newCluster(t, len(nodes), nil)
		id := c.withDeletedProducer(t, nodes...)
		c.loseSnapshots(t, id, 1, c.nodes)
		c.awaitWhole(t, id, 3, 4)
		c.leadWithAll(t, c.nodes[0], id)
		c.send(id, "after")
		c.awaitWhole(t, id, 3, 5)
	}
}
