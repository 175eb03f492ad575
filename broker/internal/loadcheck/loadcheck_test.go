package loadcheck

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

const mib, gib = 1 << 20, 1 << 30

// clusterOf has one topic, with a partition for each of the rates, in MiB/s. Its three replicas lie round robin on the
// first used nodes. Each partition holds 1 GiB, and each disk 100.
func clusterOf(t *testing.T, nodes, used int, rates ...int64) Cluster {
	t.Helper()
	w := placement.World{
		Bytes:   map[model.Partition]int64{},
		Traffic: map[model.Partition]placement.Traffic{},
		Disk:    map[model.NodeID]placement.Disk{},
	}
	name, err := model.ParseTopicName("/default/orders")
	if err != nil {
		t.Fatal(err)
	}
	topic := &metadata.Topic{ID: model.TopicID{1}, Name: name, Dispatch: metadata.Reliable, DesiredReplicas: 3}
	held := map[model.NodeID]int64{}
	for i, written := range rates {
		p := &metadata.Partition{ID: model.Partition{Topic: topic.ID, Index: int32(i)}}
		for k := range 3 {
			p.Replicas = append(p.Replicas, model.NodeID((i+k)%used+1))
			held[p.Replicas[k]] += gib
		}
		p.Leader, p.ISR = p.Replicas[0], slices.Sorted(slices.Values(p.Replicas))
		topic.Partitions = append(topic.Partitions, p)
		w.Bytes[p.ID], w.Traffic[p.ID] = gib, placement.Traffic{Written: written * mib}
	}
	var records []metadata.Record
	for id := model.NodeID(1); int(id) <= nodes; id++ {
		n := &metadata.Node{ID: id, Epoch: 1, State: metadata.NodeActive}
		records = append(records, &metadata.NodeChanged{Node: n})
		w.Disk[id] = placement.Disk{TotalBytes: 100 * gib, FreeBytes: 100*gib - held[id], Known: true}
	}
	empty := metadata.Empty()
	records = append(records, &metadata.TopicCreated{Topic: topic})
	w.Image, _ = empty.Apply(metadata.Batch{Base: empty.Revision, Records: records})
	return Cluster{World: w}
}

var even, idle = slices.Repeat([]int64{1}, 12), make([]int64, 12)

func (c Cluster) saturated(ids ...model.NodeID) Cluster {
	c.Saturated = ids
	return c
}

func (c Cluster) unmeasured() Cluster {
	c.Unmeasured = map[model.Partition]bool{c.Image.SortedPartitions()[0].ID: true}
	return c
}

func (c Cluster) disks(total, free int64, ids ...model.NodeID) Cluster {
	for _, id := range ids {
		c.Disk[id] = placement.Disk{TotalBytes: total * gib, FreeBytes: free * gib, Known: true}
	}
	return c
}

func (c Cluster) changed(change func(*metadata.Node), ids ...model.NodeID) Cluster {
	for _, id := range ids {
		change(c.Image.Nodes[id])
	}
	return c
}

// loneRack has one node in rack a, and two each in racks b and c.
func loneRack(t *testing.T) Cluster {
	t.Helper()
	c := clusterOf(t, 5, 3, even...)
	for id, n := range c.Image.Nodes {
		n.Rack = " abcbc"[id : id+1]
	}
	_, plan := c.diagnosed(t)
	for _, m := range plan.Moves {
		p := c.Image.Partition(m.Partition)
		p.Leader, p.Replicas, p.ISR = m.To[0], m.To, slices.Sorted(slices.Values(m.To))
	}
	return c
}

func limited(replicas int) func(*metadata.Node) {
	return func(n *metadata.Node) { n.ReplicasMax = replicas }
}

func (c Cluster) diagnosed(t *testing.T) (found refusal.Findings, plan placement.Plan) {
	t.Helper()
	plan, err := placement.Rebalance(c.World, placement.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return c.Diagnose(plan.Before, func() Relief { return Relief{plan.Before, plan.After} }), plan
}

// expect wants one finding that has all of the words, or none without words.
func expect(t *testing.T, name string, found refusal.Findings, words ...string) {
	t.Helper()
	said := fmt.Sprint(found)
	isMissing := func(word string) bool { return !strings.Contains(said, word) }
	if len(found) != min(1, len(words)) || slices.ContainsFunc(words, isMissing) {
		t.Errorf("%s: got %s, want %q", name, said, words)
	}
}

func TestEachCauseHasItsOwnAdvice(t *testing.T) {
	check := func(name string, c Cluster, words ...string) {
		found, _ := c.diagnosed(t)
		expect(t, name, found, words...)
	}
	check("even", clusterOf(t, 3, 3, even...))
	check("idle", clusterOf(t, 6, 3, idle...))
	check("uneven", clusterOf(t, 6, 3, even...).saturated(1, 2, 3), "TRAFFIC_UNEVEN", "info", "brokers rebalance")
	check("uneven for want of room", clusterOf(t, 6, 3, even...).saturated(1, 2, 3).disks(1, 0, 4, 5, 6))
	check("unknown", clusterOf(t, 6, 3, even...).saturated(1, 2, 3).unmeasured())
	check("one partition", clusterOf(t, 3, 3, 9).saturated(1), "PARTITION_HOT", "info", "add-partitions")
	check("one key", clusterOf(t, 3, 3, 1, 30, 1).saturated(1, 2), "PARTITION_HOT", "partition 1 ", "other keys")
	check("all busy", clusterOf(t, 3, 3, even...).saturated(1, 2), "BROKERS_BUSY", "info", "add a broker")
	check("alone in its rack", loneRack(t), "RACK_BUSY", "info", "add a broker in rack a")
	check("one is slow", clusterOf(t, 3, 3, even...).saturated(1))
	check("a small disk", clusterOf(t, 6, 3, idle...).disks(17, 5, 1), "DISKS_UNEVEN", "info", "71 %")
	check("a disk that is not full yet", clusterOf(t, 6, 3, idle...).disks(30, 18, 1), "DISKS_UNEVEN", "40 %")
	check("a small disk that has to hold all", clusterOf(t, 3, 3, idle...).disks(17, 5, 1))
	check("few files", clusterOf(t, 4, 4, idle...).changed(limited(9), 4), "REPLICAS_AT_LIMIT", "info")
	check("no new topic", clusterOf(t, 3, 3, idle...).changed(limited(12), 3), "REPLICAS_AT_LIMIT", "warning")
}

func TestAnEvenClusterCostsNoPlan(t *testing.T) {
	c := clusterOf(t, 4, 4, even...).saturated(1, 2, 3, 4)
	c.Diagnose(placement.MeasureWorld(c.World), func() Relief {
		t.Error("a rebalance was planned")
		return Relief{}
	})
}

func TestLoadIsOnlyInformationAndARebalanceIsAdvisedOnlyWithMoves(t *testing.T) {
	advised := 0
	for seed := range uint64(100) {
		r := rand.New(rand.NewPCG(seed, 0))
		rates := make([]int64, 1+r.IntN(20))
		for i := range rates {
			rates[i] = 40 / (1 + r.Int64N(60))
		}
		used := 3 + r.IntN(3)
		found, plan := clusterOf(t, used+r.IntN(3), used, rates...).saturated(1, 2, 3).diagnosed(t)
		for _, f := range found {
			isRebalance := strings.Contains(f.Remedy, "rebalance")
			if isRebalance {
				advised++
			}
			contradicts := f.Code == BrokersBusy && len(found) > 1
			if f.Severity != refusal.SeverityInfo || isRebalance && plan.Empty() || contradicts {
				t.Errorf("seed %d: %v, with %d moves", seed, found, len(plan.Moves))
			}
		}
	}
	if advised == 0 {
		t.Error("no cluster was advised to rebalance")
	}
}

func TestARemovalWarnsOfWhatTheOthersCannotCarry(t *testing.T) {
	four := func() Cluster { return clusterOf(t, 4, 4, even...) }
	six := func(used int) Cluster { return clusterOf(t, 6, used, even...) }
	cordon := func(n *metadata.Node) { n.State = metadata.NodeCordoned }
	leave := func(n *metadata.Node) { n.Goal = metadata.GoalLeave }
	expect(t, "room to spare", four().RemovalWarnings(4))
	expect(t, "saturated", four().saturated(1).RemovalWarnings(4), "warning", "cannot carry")
	expect(t, "by stages", four().saturated(1).changed(cordon, 4).RemovalWarnings(4), "cannot carry")
	expect(t, "unknown", four().saturated(1).unmeasured().RemovalWarnings(4), "saturated already")
	expect(t, "one of three idle ones", six(3).saturated(1).RemovalWarnings(6))
	expect(t, "all idle ones", six(3).saturated(1).RemovalWarnings(4, 5, 6), "cannot carry")
	expect(t, "half", six(6).RemovalWarnings(4, 5, 6), "may not carry")
	expect(t, "half, one by one", six(6).changed(leave, 4, 5).RemovalWarnings(6), "may not carry")
	expect(t, "disks", four().disks(13, 4, 1, 2, 3).RemovalWarnings(4), "disk capacity", "85 % full")
	expect(t, "a rack", loneRack(t).disks(13, 7, 2).RemovalWarnings(4), "of rack b lack the disk capacity")
	expect(t, "another rack", loneRack(t).disks(13, 7, 2).RemovalWarnings(5))
	tiered, shared := four().disks(13, 4, 1, 2, 3), four()
	tiered.Tails = map[model.Partition]placement.Tail{}
	for id := range tiered.Bytes {
		tiered.Tails[id] = placement.Tail{Bytes: mib}
	}
	expect(t, "tiered", tiered.RemovalWarnings(4), "disk capacity")
	for id := range shared.Disk {
		shared.Disk[id] = placement.Disk{TotalBytes: 2000 * gib, FreeBytes: 20 * gib, OtherBytes: 1971 * gib, Known: true}
	}
	expect(t, "disks that other programs use", shared.RemovalWarnings(4))
	expect(t, "files", four().changed(limited(11), 1, 2, 3).RemovalWarnings(4), "9 more replicas", "allow 6")
	expect(t, "leaders only", clusterOf(t, 3, 3, even...).disks(14, 2, 1, 2).RemovalWarnings(3))
}

func TestAForecastSpreadsTheLoadAndChangesNothing(t *testing.T) {
	for _, one := range []struct {
		nodes   int
		joining *metadata.Node
		leaving []model.NodeID
		want    string
	}{
		{3, &metadata.Node{ID: 4}, nil, "1:9 2:9 3:9 4:9 "},
		{3, &metadata.Node{ID: 4}, []model.NodeID{2}, "1:12 3:12 4:12 "},
		{5, nil, []model.NodeID{4, 5, 77}, "1:12 2:12 3:12 "},
	} {
		c := clusterOf(t, one.nodes, one.nodes, even...)
		plan, err := Forecast(c.World, one.joining, one.leaving...)
		got := ""
		for _, n := range plan.After.Nodes {
			got += fmt.Sprintf("%d:%d ", n.Node, n.In/mib)
		}
		if err != nil || got != one.want || len(plan.Before.Nodes) != one.nodes {
			t.Errorf("got %q and %v, want %q", got, err, one.want)
		}
		if !reflect.DeepEqual(c.Image.Nodes, clusterOf(t, one.nodes, one.nodes, even...).Image.Nodes) {
			t.Error("the nodes of the image have changed")
		}
	}
}

func TestAJoinThatRelievesOneRackSaysSo(t *testing.T) {
	check := func(name string, c Cluster, rack string, words ...string) {
		joining := &metadata.Node{ID: 9, Rack: rack}
		plan, err := Forecast(c.World, joining)
		if err != nil {
			t.Fatal(err)
		}
		expect(t, name, c.JoinWarnings(joining, plan), words...)
	}
	ownRack := func(n *metadata.Node) { n.Rack = " abcd"[n.ID : n.ID+1] }
	three := clusterOf(t, 3, 3, even...).changed(ownRack, 1, 2, 3)
	check("a fourth in three racks", three, "a", "RACKS_UNEVEN", "only rack a", "b, c")
	check("a new rack", three, "d")
	check("more racks than replicas", clusterOf(t, 4, 4, even...).changed(ownRack, 1, 2, 3, 4), "a")
	check("the last of three", loneRack(t), "a")
	check("no racks", clusterOf(t, 3, 3, even...), "")
}
