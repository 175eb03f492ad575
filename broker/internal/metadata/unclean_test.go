package metadata

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
)

// uncleanWorld is one partition that does not sync, and what its replicas really hold.
type uncleanWorld struct {
	im    *Image
	whole []model.NodeID // those that have every committed record, and that the controller can know to have them
	story string
}

func (w uncleanWorld) partition() *Partition { return w.im.SortedPartitions()[0] }

// step returns the world after something has happened to a node, and after whatever can then be committed.
func (w uncleanWorld) step(t *testing.T, what string, id model.NodeID) uncleanWorld {
	n, p := w.im.Nodes[id], w.partition()
	do := func(cmd Command) { w.im = after(t, w.im, cmd, time.Unix(0, 0)) }
	switch what {
	case "is fenced":
		do(&FenceNode{ID: id, Epoch: n.Epoch})
	case "reports no harm":
		do(&ReportCopies{Node: id, Epoch: n.Epoch, Copies: []CopyReport{{Partition: p.ID}}})
	case "is elected":
		do(&ElectLeaders{Elections: []Election{{Partition: p.ID, Leader: id, MayBeEligible: true}}})
	case "catches up":
		if p.Leader == model.NoNode || n.Fenced {
			return w
		}
		change := ISRChange{Partition: p.ID, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch}
		for _, member := range append(model.WithoutNode(p.ISR, id), id) {
			change.ISR = append(change.ISR, ISRMember{Node: member, Epoch: w.im.Nodes[member].Epoch})
		}
		do(&AlterISR{Leader: p.Leader, Epoch: w.im.Nodes[p.Leader].Epoch, Changes: []ISRChange{change}})
		w.whole = model.SortNodes(append(model.WithoutNode(w.whole, id), id))
	default:
		w.im = restarted(t, w.im, id, what == "restarts")
		if what != "restarts" {
			w.whole = model.WithoutNode(w.whole, id)
		}
	}
	w.story += fmt.Sprintf("%d %s; ", id, what)
	p = w.partition()
	isLed := p.Leader != model.NoNode
	isAllUp := !slices.ContainsFunc(p.Replicas, func(id model.NodeID) bool { return !w.im.Unfenced(id) })
	switch {
	case isLed && len(w.whole) > 0 && !model.HasNode(w.whole, p.Leader):
		t.Fatalf("%snode %d leads, but only %v are whole", w.story, p.Leader, w.whole)
	case !isLed && (isAllUp || slices.ContainsFunc(w.whole, w.im.Unfenced)):
		t.Fatalf("%snobody leads: %+v", w.story, p)
	case isLed && (len(w.whole) == 0 || p.InSync() >= w.im.MinISR(p)):
		w.whole = p.ISR
	}
	return w
}

func restarted(t *testing.T, im *Image, id model.NodeID, isClean bool) *Image {
	n := im.Nodes[id]
	im = after(t, im, &RegisterNode{
		Levels: Supported, ID: id, Cluster: im.Cluster, Incarnation: n.Incarnation, Endpoints: n.Endpoints,
		Clean: isClean,
	}, time.Unix(0, 0))
	return after(t, im, &UnfenceNode{ID: id, Epoch: im.Nodes[id].Epoch}, time.Unix(0, 0))
}

func newUncleanWorld(t *testing.T, minISR string) uncleanWorld {
	all := []model.NodeID{1, 2, 3}
	im := formed(t, LevelNewest,
		NewNode{ID: 1, Levels: Supported}, NewNode{ID: 2, Levels: Supported}, NewNode{ID: 3, Levels: Supported})
	for _, id := range all {
		im = restarted(t, im, id, true)
	}
	d, err := Decide(im, &CreateTopic{
		Name: model.TopicName{Namespace: model.DefaultNamespace, Topic: "t"}, Partitions: 1, Replicas: 3,
		Config: map[string]string{KeyFlushPolicy: FlushOS, KeyMinISR: minISR},
	}, Env{NewUUID: func() [16]byte { return [16]byte{1} }})
	if err != nil {
		t.Fatal(err)
	}
	im, _ = im.Apply(Batch{Base: im.Revision, Records: d.Records})
	return uncleanWorld{im: im, whole: all, story: "min ISR " + minISR + ": "}
}

// The test visits every state that the steps can reach, with the epochs left out.
func TestReplicaThatMayHaveLostRecordsNeverLeadsBeforeAWholeOne(t *testing.T) {
	t.Parallel()
	for _, minISR := range []string{"1", "2", "3"} {
		seen := map[string]bool{}
		for queue := []uncleanWorld{newUncleanWorld(t, minISR)}; len(queue) > 0; queue = queue[1:] {
			w, p := queue[0], queue[0].partition()
			state := fmt.Sprint(p.Leader, p.ISR, p.Eligible, w.whole)
			for _, id := range p.Replicas {
				state += fmt.Sprint(w.im.Unfenced(id), p.Impairment(id) != nil)
			}
			if seen[state] {
				continue
			}
			seen[state] = true
			for _, what := range []string{"is fenced", "restarts", "loses power", "catches up", "reports no harm", "is elected"} {
				for _, id := range p.Replicas {
					queue = append(queue, w.step(t, what, id))
				}
			}
		}
	}
}

func TestLastLeaderLeadsWhenNoReplicaIsWhole(t *testing.T) {
	t.Parallel()
	for _, order := range [][]model.NodeID{{1, 2}, {2, 1}} {
		w := newUncleanWorld(t, "2").step(t, "is fenced", 3).step(t, "is fenced", 1).step(t, "is fenced", 2)
		for _, id := range order {
			w = w.step(t, "loses power", id)
		}
		if leader := w.partition().Leader; leader != 2 {
			t.Errorf("%snode %d leads, want node 2", w.story, leader)
		}
	}
}
