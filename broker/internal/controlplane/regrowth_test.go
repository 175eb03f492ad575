package controlplane

import (
	"testing"

	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
)

// Node 2 has got a replica of 30 bytes. It read its free space, and later sent its report, at any point of the copy.
func TestAReplicaThatHasArrivedTakesItsRoomOnce(t *testing.T) {
	const size, total = 30, 100
	topic := &metadata.Topic{ID: model.TopicID{1}, Name: model.TopicName{Namespace: "default", Topic: "t"}}
	id, both := model.Partition{Topic: topic.ID}, []model.NodeID{1, 2}
	topic.Partitions = []*metadata.Partition{{ID: id, Leader: 1, Replicas: both, ISR: both}}
	image, _ := metadata.Empty().Apply(metadata.Batch{Records: []metadata.Record{
		&metadata.NodeChanged{Node: &metadata.Node{ID: 1, State: metadata.NodeActive}},
		&metadata.NodeChanged{Node: &metadata.Node{ID: 2, State: metadata.NodeActive}},
		&metadata.TopicCreated{Topic: topic},
	}})
	for atReport := range int64(size + 1) {
		for atReading := range atReport + 1 {
			report := membership.Report{Known: true, Disk: membership.Disk{HeldBytes: &atReading}}
			if atReport > 0 {
				report.Bytes = map[model.Partition]int64{id: atReport}
			}
			var target contact
			target.takeReport(report)
			w := placement.World{
				Image: image, Bytes: map[model.Partition]int64{id: size},
				Disk: map[model.NodeID]placement.Disk{2: {Known: true, TotalBytes: total, FreeBytes: total - atReading}},
			}
			addRegrowth(&w, map[model.NodeID]*contact{2: &target})
			if free := w.Disk[2].Room().Free; free != total-size {
				t.Fatalf("with %d bytes at the reading and %d in the report, %d count as free", atReading, atReport, free)
			}
		}
	}
}
