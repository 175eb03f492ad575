package metadata

import (
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
)

// The coordinator retires the producer ids of the records before LossEpoch, when it loads the log in a new epoch.
func TestTransactionLogRecordsALossOnceAllItsReplicasAreRestored(t *testing.T) {
	t.Parallel()
	for _, replicas := range [][]model.NodeID{{1}, {1, 2}, {3, 2, 1}} {
		for _, isRestored := range []bool{true, false} {
			im := newUncleanWorld(t, "2").im
			create := &CreateTopic{Name: model.TransactionsTopic, Assignment: [][]model.NodeID{replicas}}
			d, err := Decide(im, create, Env{NewUUID: func() [16]byte { return [16]byte{2} }})
			if err != nil {
				t.Fatal(err)
			}
			im, _ = im.Apply(Batch{Base: im.Revision, Records: d.Records})
			for i, id := range replicas {
				before := im.Topic(model.TransactionsTopic).Partitions[0]
				im = after(t, im, &ReportCopies{
					Node: id, Epoch: im.Nodes[id].Epoch, IsRestored: isRestored,
					Copies: []CopyReport{{Partition: before.ID, State: CopyCut, End: 7}},
				}, time.Unix(0, 0))

				p := im.Partition(before.ID)
				isRecorded := p.LossEpoch > before.LeaderEpoch && p.LossEpoch == p.LeaderEpoch
				if isRecorded != (isRestored && i == len(replicas)-1) || p.Leader == model.NoNode {
					t.Errorf("replicas %v, restored %v: after the report of node %d: %+v", replicas, isRestored, id, p)
				}
			}
		}
	}
}
