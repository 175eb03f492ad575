package coordinator

import (
	"slices"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/record"
)

// After a replay, a group whose only offsets are pending does not exist until the marker comes. If that happens while
// a snapshot is written, the snapshot must hold the group, because the records of the transaction are deleted after it.
func TestSnapshotHoldsAGroupThatAMarkerCreatesMeanwhile(t *testing.T) {
	now, in := time.Unix(1000, 0), group.Transaction{Producer: 1, Number: 1}
	_, out, err := group.New(group.DefaultLimits()).CommitInTransaction(now, &group.CommitRequest{
		Caller:  group.Caller{Group: "g", Generation: -1},
		Offsets: []group.Commit{{TopicPartition: group.TopicPartition{Topic: "t"}}},
	}, in)
	if err != nil {
		t.Fatal(err)
	}
	p := newPartition(group.DefaultLimits, nil)
	if err := p.Replay(record.BuildChecked(inTransaction(in), out.Records...).Header(), out.Records[0]); err != nil {
		t.Fatal(err)
	}
	keys := p.Keys()
	p.state.EndTransaction(now, record.Marker{Producer: 1, Decision: 1, Commit: true})
	if len(p.state.Snapshot("g")) != 1 || !slices.Contains(keys, groupKey+"g") {
		t.Errorf("the snapshot writes %v, and the group has %v", keys, p.state.Offsets("g"))
	}
}

// A snapshot holds no markers. The next coordinator still knows that an old one does not end what is pending.
func TestOldMarkerEndsNothingAfterASnapshot(t *testing.T) {
	now, before := time.Now(), group.New(group.DefaultLimits())
	if _, _, err := before.CommitInTransaction(now, &group.CommitRequest{
		Caller:  group.Caller{Group: "g", Generation: -1},
		Offsets: []group.Commit{{TopicPartition: group.TopicPartition{Topic: "t"}}},
	}, group.Transaction{Producer: 1, Number: 7}); err != nil {
		t.Fatal(err)
	}
	in, records := before.TransactionSnapshot(1)
	p := newPartition(group.DefaultLimits, nil)
	if err := p.Replay(record.BuildChecked(inTransaction(in), records...).Header(), records[0]); err != nil {
		t.Fatal(err)
	}
	for _, number := range []int64{6, 7} {
		p.state.EndTransaction(now, record.Marker{Producer: 1, Decision: number, Commit: true})
		if isPending := p.state.IsPending("g", nil); isPending != (number < 7) {
			t.Errorf("after marker %d, transaction 7 is pending: %v", number, isPending)
		}
	}
}
