package placement

import (
	"testing"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

func TestTieredReplicaCopiesItsTailAndNeedsRoomForItsLocalLog(t *testing.T) {
	s := newStage(t)
	for id := range model.NodeID(2) {
		s.node(id+1, func(*metadata.Node) {})
	}
	id := s.topic("orders", [][]model.NodeID{{1}}, func(*metadata.Topic) {}).Partitions[0].ID
	w := s.world
	w.Bytes = map[model.Partition]int64{id: 100 << 30}
	w.Tails = map[model.Partition]Tail{id: {Bytes: 4 << 20}}
	w.Disk = map[model.NodeID]Disk{2: {TotalBytes: 10 << 30, FreeBytes: 9 << 30, Known: true}}
	if plan, err := Unload(w, 1); err != nil || plan.ReplicaMoves != 0 {
		t.Fatalf("the whole log does not fit: %+v, %v", plan, err)
	}
	w.Disk[2] = Disk{TotalBytes: 200 << 30, FreeBytes: 190 << 30, RegrowthBytes: 100 << 30, Known: true}
	if plan, err := Unload(w, 1); err != nil || plan.ReplicaMoves != 0 {
		t.Fatalf("replicas that came earlier will take the room: %+v, %v", plan, err)
	}
	w.Disk[2] = Disk{TotalBytes: 200 << 30, FreeBytes: 190 << 30, RegrowthBytes: 10 << 30, Known: true}
	plan, err := Unload(w, 1)
	if err != nil || plan.BytesMoved != 4<<20 || plan.After.Nodes[0].Disk.FreeBytes != 80<<30 {
		t.Errorf("the whole log fits: %+v, %v", plan, err)
	}
}
