package adminapi

import (
	"testing"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// An earlier command of the request has recovered partition 0, this one recovers 1, and another request has recovered 2.
func TestAReceiptHasOnlyTheRecoveriesOfItsRequest(t *testing.T) {
	topic := &metadata.Topic{ID: model.TopicID{1}}
	var steps []Recovery
	for index := range int32(3) {
		id := model.Partition{Topic: topic.ID, Index: index}
		topic.Partitions = append(topic.Partitions, &metadata.Partition{ID: id, Leader: 7, LeaderEpoch: 1, LossEpoch: 1})
		steps = append(steps, Recovery{Partition: id, IsDone: index == 0})
	}
	empty := metadata.Empty()
	after, _ := empty.Apply(metadata.Batch{
		Base: empty.Revision, Records: []metadata.Record{&metadata.TopicCreated{Topic: topic}},
	})
	own, others := steps[1].Partition, steps[2].Partition
	for _, d := range []metadata.Decided{
		{Command: &metadata.RecoverFromStore{Partition: own}},
		{
			Command: &metadata.BeginAgain{Partitions: []model.Partition{own, others}},
			Result:  &metadata.BeginAgainResult{Leaders: []model.NodeID{7, model.NoNode}},
		},
		{
			Command: &metadata.ElectLeaders{Elections: []metadata.Election{{Partition: own}, {Partition: others}}},
			Result:  &metadata.ElectResult{Refusals: []string{"", "refused"}},
		},
	} {
		d.After, d.Plan = after, steps
		if done := doneSteps(d); len(done) != 2 || done[others].IsDone || done[own].Leader != 7 {
			t.Errorf("%T: got %+v", d.Command, done)
		}
	}
}
