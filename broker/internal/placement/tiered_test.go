package placement

import (
	"testing"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

func TestTieredReplicaNeedsRoomOnlyForItsTail(t *testing.T) {
	s := newStage(t)
	for id := range model.NodeID(2) {
		s.node(id+1, func(*metadata.Node) {})
	}
	id := s.topic("orders", [][]model.NodeID{{1}}, func(*metadata.Topic) {}).Partitions[0].ID
	w := s.world
	w.Bytes = map[model.Partition]int64{id: 100 << 30}
	w.Disk = map[model.NodeID]Disk{2: {TotalBytes: 10 << 30, FreeBytes: 9 << 30, Known: true}}
	if plan, err := Unload(w, 1); err != nil || plan.ReplicaMoves != 0 {
		t.Fatalf("the whole log does not fit: %+v, %v", plan, err)
	}
	w.Tails = map[model.Partition]Tail{id: {Bytes: 4 << 20}}
	if plan, err := Unload(w, 1); err != nil || plan.ReplicaMoves != 1 || plan.BytesMoved != 4<<20 {
		t.Errorf("the tail fits: %+v, %v", plan, err)
	}
}
