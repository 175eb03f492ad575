package leader

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/kafka"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/share"
)

// sparseLog has a record at each of its offsets. Each is in a segment of its own, so that a read returns one.
type sparseLog struct {
	Log
	t       *testing.T
	offsets []model.Offset
	reads   int
}

func (l *sparseLog) Fetch(_ context.Context, r *dataapi.FetchRequest) dataapi.FetchResponse {
	if l.reads++; l.reads > 100 {
		l.t.Fatalf("the log is read again and again at offset %d", r.Partitions[0].Offset)
	}
	for _, at := range l.offsets {
		if at >= r.Partitions[0].Offset {
			batch := record.BuildChecked(record.BuildOptions{}, record.Rec{})
			batch.Stamp(at, 1)
			return dataapi.FetchResponse{Partitions: []dataapi.FetchResult{{Records: batch.Bytes()}}}
		}
	}
	return dataapi.FetchResponse{Partitions: []dataapi.FetchResult{{Err: refusal.New(refusal.OffsetOutOfRange, "", "", "")}}}
}

// fetchFrom has a member fetch once, for a group in this state, from a log with records at these offsets.
func fetchFrom(t *testing.T, state share.State, offsets ...model.Offset) []kafka.SharePartition {
	cfg := Config{Control: &control{}, States: &coordinator{}, Log: &sparseLog{t: t, offsets: offsets}}
	s := &Sharing{cfg: cfg, ctx: t.Context(), ticking: true, partitions: map[key]*partition{}}
	defer s.work.Wait()
	who := kafka.ShareMember{Group: "g", Member: "m"}
	p, err := s.open(who, model.Partition{})
	if err != nil || p.ready(t.Context()) != nil {
		t.Fatalf("open: %v", err)
	}
	p.state = share.New(p.limits(), state)
	request := &kafka.ShareFetch{Partitions: []model.Partition{{}}, MaxWait: time.Second, RecordsMax: 10}
	return s.FetchShares(t.Context(), who, request).Partitions
}

// The records 0 and 2 were released, and compaction removed them before they were delivered again.
func TestGroupGoesOnWhenCompactionTookReleasedRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		got := fetchFrom(t, share.State{Runs: []share.Run{
			{First: 0, Last: 0, Deliveries: 1}, {First: 1, Last: 1, Fate: share.Done},
			{First: 2, Last: 2, Deliveries: 1}, {First: 3, Last: 3, Fate: share.Done},
		}}, 1, 3, 4)
		if len(got) != 1 || len(got[0].Locked) != 1 || got[0].Locked[0].First != 4 {
			t.Errorf("the member got %+v, want the record 4", got)
		}
	})
}

// An operator can set the start of a group beyond the log end. The log refuses such a read without waiting.
func TestGroupBeyondTheLogEndWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if got := fetchFrom(t, share.State{Start: 100}, 0); len(got) > 0 {
			t.Errorf("the member got %+v", got)
		}
	})
}

// resetCoordinator has a position that an operator changes without the leader being told.
type resetCoordinator struct {
	coordinator
	kept group.Shared
}

func (c *resetCoordinator) Shared(context.Context, *group.ShareRequest) (group.Shared, error) {
	return c.kept, nil
}

func (c *resetCoordinator) KeepShared(_ context.Context, r *group.ShareRequest) error {
	if r.Version != c.kept.Version {
		return refusal.New(refusal.FencedShareState, "", "", "")
	}
	return nil
}

func TestNewMemberBeginsAtAPositionThatItsLeaderWasNotToldOf(t *testing.T) {
	for _, held := range []model.Offset{1, 100} { // Nothing is to be read at the second.
		synctest.Test(t, func(t *testing.T) {
			states := &resetCoordinator{kept: group.Shared{State: share.State{Start: held}}}
			cfg := Config{Control: &control{}, States: states, Log: &sparseLog{t: t, offsets: []model.Offset{0, 1}}}
			s := &Sharing{cfg: cfg, ctx: t.Context(), ticking: true, partitions: map[key]*partition{}}
			defer s.work.Wait()
			request := &kafka.ShareFetch{Partitions: []model.Partition{{}}, MaxWait: time.Second, RecordsMax: 10}
			p, err := s.open(kafka.ShareMember{Group: "g", Member: "former"}, model.Partition{})
			if err != nil || p.ready(t.Context()) != nil {
				t.Fatalf("open: %v", err)
			}
			states.kept = group.Shared{Version: 1}
			got := s.FetchShares(t.Context(), kafka.ShareMember{Group: "g", Member: "m"}, request).Partitions
			if len(got) != 1 || len(got[0].Locked) != 1 || got[0].Locked[0].First != 0 {
				t.Errorf("while the leader held %d the member got %+v, want the record 0", held, got)
			}
		})
	}
}
