package metadata

import (
	"slices"
	"testing"

	"github.com/ister-mq/ister/broker/internal/model"
)

// Partitions 0 and 1 have lost their replicas, the second of them during a move. Partition 2 has one left.
func TestOnlyPartitionsWithoutAReplicaBeginAgain(t *testing.T) {
	im := Empty()
	im.Cluster, im.Level = "c", Level4
	for id := model.NodeID(1); id <= 4; id++ {
		im.Nodes[id] = &Node{ID: id, State: NodeActive, Fenced: id <= 2}
	}
	topic := &Topic{ID: model.TopicID{1}, Name: model.OffsetsTopic, DesiredReplicas: 2}
	var ids []model.Partition
	for index, replicas := range [][]model.NodeID{{1, 2}, {2, 1}, {1, 3}} {
		id := model.Partition{Topic: topic.ID, Index: int32(index)}
		ids = append(ids, id)
		topic.Partitions = append(topic.Partitions, &Partition{
			ID: id, Replicas: replicas, ISR: replicas[:1], LeaderEpoch: 4, LogStart: 7,
		})
	}
	moving := topic.Partitions[1]
	moving.Target, moving.Removing, moving.Operation = []model.NodeID{2}, []model.NodeID{1}, 1
	im.Topics = im.Topics.With(topic.ID, topic)
	im.Operations[1] = &Operation{ID: 1, State: OpBlocked, Moves: NewMoveList(&Move{Partition: ids[1], State: MoveAdding})}

	for _, accepted := range []model.LeaderEpoch{3, 4} {
		for _, c := range []Command{
			&BeginAgain{Partitions: ids[:1], Outages: []Outage{&accepted}},
			&ElectLeaders{Elections: []Election{{Partition: ids[2], Leader: 3, Outage: &accepted}}, AcceptLoss: true},
		} {
			if d, err := Decide(im, c, Env{}); err != nil || (len(d.Records) > 0) != (accepted == 4) {
				t.Errorf("%T for the outage of epoch %d writes %d records in epoch 4: %v", c, accepted, len(d.Records), err)
			}
		}
	}

	d, err := Decide(im, &BeginAgain{Partitions: append(ids, ids[0])}, Env{})
	if err != nil {
		t.Fatal(err)
	}
	want := []model.NodeID{3, 4, model.NoNode, model.NoNode}
	if got := d.Result.(*BeginAgainResult).Leaders; !slices.Equal(got, want) {
		t.Fatalf("the leaders are %v, expected %v", got, want)
	}
	after, _ := im.Apply(Batch{Base: im.Revision, Records: d.Records})
	for i, id := range ids[:2] {
		p := after.Partition(id)
		isNew := sameNodes(p.Replicas, want[:2]) && slices.Equal(p.ISR, want[i:i+1]) && len(p.Target)+len(p.Retiring) == 0
		if !isNew || p.LeaderEpoch != 5 || p.LossEpoch != 5 || p.LogStart != 7 {
			t.Errorf("partition %d is %+v", i, p)
		}
	}
	if state := after.Operations[1].Moves.At(0).State; state != MoveFailed {
		t.Errorf("the move is %s", state)
	}
}
