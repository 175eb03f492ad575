package coordinator

import (
	"testing"

	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/model"
)

func TestUnreadPartitionsByKindOfGroup(t *testing.T) {
	im := newWorld(t).Image()
	end := model.Offset(10)
	for kind, want := range map[group.Kind]int{group.Classic: 4, group.Consumer: 4, group.Share: 1} {
		o := group.Overview{Positions: []group.Position{
			{TopicPartition: group.TopicPartition{Topic: "t", Partition: 2},
				Committed: &group.Offset{Offset: 4}, Start: new(model.Offset), End: &end},
		}}
		o.Kind = kind
		addUnread(im, &o)
		if len(o.Positions) != want {
			t.Errorf("%s: %d positions, want %d", kind, len(o.Positions), want)
		}
		// No leader has answered for the unread partitions, so a sum would be too low.
		if lag, known := o.Lag(); known != (kind == group.Share) || known && lag != 6 {
			t.Errorf("%s: lag %d, known %v", kind, lag, known)
		}
	}
}
