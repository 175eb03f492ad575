package controlplane

import (
	"slices"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

func TestLeadershipOfManyPartitionsGoesBackAfterOneWait(t *testing.T) {
	t.Parallel()
	const partitions, wait = 450, 10 * time.Second
	inVirtualTime(t, 3, func(t *testing.T, _ *wires, nodes []*node) {
		c := controllerOf(t, nodes...)
		_, err := c.Propose(t.Context(), &metadata.CreateTopic{
			Name:       model.TopicName{Namespace: model.DefaultNamespace, Topic: "wide"},
			Assignment: slices.Repeat([][]model.NodeID{{1, 2, 3}}, partitions),
		})
		check(t, err)
		away := xslices.Map(c.Image().SortedPartitions(), func(p *metadata.Partition) metadata.Election {
			return metadata.Election{Partition: p.ID, Leader: 2}
		})
		returned := func() int {
			return xslices.Count(c.Image().SortedPartitions(), func(p *metadata.Partition) bool { return p.Leader == 1 })
		}
		for range 2 { // The second outage has its own wait.
			_, err = c.Propose(t.Context(), &metadata.ElectLeaders{Elections: away})
			check(t, err)
			time.Sleep(wait - time.Second) // virtual
			early := returned()
			time.Sleep(wait) // virtual
			if early != 0 || returned() != partitions {
				t.Fatalf("of %d leaders, %d returned before the wait ended, and %d after it", partitions, early, returned())
			}
		}
	}, func(c *Config) { c.Timing.Prefer = wait })
}

func TestLeadershipGoesBackWhenTheNextNodeOfARollingRestartStops(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, 3, func(t *testing.T, _ *wires, nodes []*node) {
		c := controllerOf(t, nodes...)
		others := xslices.Filter(nodes, func(n *node) bool { return n != c })
		returned, _ := others[0].Self()
		standIn, _ := c.Self()
		_, err := c.Propose(t.Context(), &metadata.CreateTopic{
			Name:       model.TopicName{Namespace: model.DefaultNamespace, Topic: "one"},
			Assignment: [][]model.NodeID{{returned, standIn}},
		})
		check(t, err)
		id := c.Image().SortedPartitions()[0].ID
		_, err = c.Propose(t.Context(), &metadata.ElectLeaders{Elections: []metadata.Election{{Partition: id, Leader: standIn}}})
		check(t, err)
		time.Sleep(5 * time.Second) // virtual
		before := c.Image().Partition(id).Leader
		check(t, others[1].StepDown(t.Context()))
		time.Sleep(2 * time.Second) // virtual
		if after := c.Image().Partition(id).Leader; before != standIn || after != returned {
			t.Errorf("node %d led before the stop and node %d after it, expected %d and %d", before, after, standIn, returned)
		}
	}, func(c *Config) { c.Timing.Prefer = time.Minute })
}

// Replicas catch up one after the other. The later ones must not put off the leadership of the first.
func TestWaitForLeadershipIsThatOfTheNode(t *testing.T) {
	im := &metadata.Image{Nodes: map[model.NodeID]*metadata.Node{2: {ID: 2}}}
	var back preference
	for _, step := range []struct {
		second int64
		epoch  model.NodeEpoch
		inSync []int32
		want   int
	}{
		{0, 1, []int32{0}, 0}, {20, 1, []int32{0, 1}, 0}, {30, 1, []int32{0, 1}, 2}, {31, 1, nil, 0}, {40, 1, []int32{2}, 1},
		{41, 1, []int32{2}, 0}, {71, 1, []int32{2}, 1}, // It did not keep that one.
		{72, 2, []int32{3}, 0},                   // It has restarted,
		{80, 2, nil, 0}, {105, 2, []int32{3}, 0}, // and has left the ISR once.
	} {
		im.Nodes[2].Epoch = step.epoch
		var possible []metadata.Election
		for _, index := range step.inSync {
			possible = append(possible, metadata.Election{Partition: model.Partition{Index: index}, Leader: 2})
		}
		if due := back.due(im, possible, time.Unix(step.second, 0), 30*time.Second); len(due) != step.want {
			t.Errorf("%+v: %d elections are due", step, len(due))
		}
	}
}
