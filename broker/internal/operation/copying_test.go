package operation

import (
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
)

func (w *world) tick(n int) {
	for range n {
		w.now = w.now.Add(time.Second)
		w.step()
		w.serve()
	}
}

// A move to a node that has died waits for it; another operation ends meanwhile.
func TestABlockedOperationHoldsUpNoOther(t *testing.T) {
	w := newWorld(t, 4)
	w.topic("a", [][]model.NodeID{{1, 2}})
	w.topic("b", [][]model.NodeID{{1, 2}})
	w.serve()
	move := func(topic string, to model.NodeID) model.OperationID {
		t.Helper()
		p, err := placement.MoveTopic(w.plan(), model.TopicName{Namespace: "default", Topic: topic}, to, true)
		if err != nil {
			t.Fatal(err)
		}
		id, err := w.begin(p)
		if err != nil {
			t.Fatal(err)
		}
		return id
	}
	first := move("a", 3)
	w.kill(3)
	second := move("b", 4)
	w.tick(10)
	if o := w.image.Operations[first]; o.State != metadata.OpBlocked || o.Reason == "" {
		t.Errorf("the first is %s %s", o.State, o.Reason)
	}
	if o := w.image.Operations[second]; o.State != metadata.OpSucceeded {
		t.Errorf("the second is %s %s %s", o.State, o.Reason, o.Message)
	}
}

// A node that is alive and copies nothing loses its part of an unload to another.
func TestAStalledCopyGoesElsewhere(t *testing.T) {
	w := newWorld(t, 4)
	w.topic("a", [][]model.NodeID{{1, 2}})
	w.serve()
	p, err := placement.Unload(w.plan(), 1)
	if err != nil || len(p.Moves) != 1 {
		t.Fatalf("%+v %v", p, err)
	}
	target := arriving(p.Moves[0])[0]
	w.stuck = map[model.NodeID]bool{target: true}
	id, err := w.begin(p)
	if err != nil {
		t.Fatal(err)
	}
	w.tick(40)
	if o := w.image.Operations[id]; o.State != metadata.OpRunning {
		t.Errorf("after 40 seconds it is %s already", o.State)
	}
	w.tick(80)
	o := w.image.Operations[id]
	if replicas := w.image.SortedPartitions()[0].Replicas; o.State != metadata.OpSucceeded || model.HasNode(replicas, target) || model.HasNode(replicas, 1) {
		t.Errorf("%s %s %s: node %d copies nothing, and the replicas are %v\n%s", o.State, o.Reason, o.Message, target, replicas, w.describe())
	}
}

// A low throttle may leave minutes between two batches. Whoever set it wants the move to be slow, not taken back.
func TestAThrottledCopyIsNotTakenForStalled(t *testing.T) {
	w := newWorld(t, 4)
	w.topic("a", [][]model.NodeID{{1, 2}})
	w.serve()
	w.must(&metadata.ConfigureBrokers{Set: map[string]string{metadata.BrokerFollowerRate: "10"}})
	w.must(&metadata.AlterTopic{
		ID: w.image.SortedTopics()[0].ID, Set: map[string]string{metadata.KeyFollowerThrottled: "*"},
	})
	p, err := placement.Unload(w.plan(), 1)
	if err != nil {
		t.Fatal(err)
	}
	target := arriving(p.Moves[0])[0]
	w.stuck = map[model.NodeID]bool{target: true}
	id, err := w.begin(p)
	if err != nil {
		t.Fatal(err)
	}
	w.tick(120)
	o, adding := w.image.Operations[id], w.image.SortedPartitions()[0].Adding
	if o.State != metadata.OpRunning || !model.HasNode(adding, target) {
		t.Errorf("the operation is %s and adds %v, want it to go on with node %d", o.State, adding, target)
	}
}
