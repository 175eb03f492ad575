package leader

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/kafka"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/share"
	"github.com/ister-mq/ister/broker/internal/trie"
)

// coordinator answers with an error, or keeps everything.
type coordinator struct {
	mu  sync.Mutex // guards err
	err error
}

func (c *coordinator) fail(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.err = err
}

func (c *coordinator) failure() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err
}

func (c *coordinator) Shared(context.Context, *group.ShareRequest) (group.Shared, error) {
	return group.Shared{}, c.failure()
}
func (c *coordinator) KeepShared(context.Context, *group.ShareRequest) error { return c.failure() }

func (*coordinator) OnShareReset(func(group.ID, []model.Partition)) {}

// control is node 1, which leads the only partition.
type control struct {
	Control
	epoch model.LeaderEpoch
}

func (*control) Self() (model.NodeID, model.NodeEpoch) { return 1, 1 }

func (*control) LeaseValid() bool { return true }

func (c *control) Image() *metadata.Image {
	im := *metadata.Empty()
	im.Topics = trie.From(map[model.TopicID]*metadata.Topic{
		{}: {Partitions: []*metadata.Partition{{Leader: 1, LeaderEpoch: c.epoch}}},
	})
	return &im
}

// A move begins a new leader epoch even when the leader stays. Members must not get their records twice for that.
func TestLocksLastAsLongAsTheLeaderStays(t *testing.T) {
	node := &control{epoch: 4}
	s := &Sharing{cfg: Config{Control: node, States: &coordinator{}}, partitions: map[key]*partition{}}
	s.ctx, s.ticking = t.Context(), true
	defer s.work.Wait()
	open := func(epoch model.LeaderEpoch) *partition {
		node.epoch = epoch
		p, err := s.open(kafka.ShareMember{Group: "g", Member: "m"}, model.Partition{})
		if err != nil || p.ready(t.Context()) != nil {
			t.Fatalf("open in epoch %d: %v", epoch, err)
		}
		return p
	}
	read := dataapi.FetchResult{Records: record.Build(record.BuildOptions{}, record.Rec{})}
	first := open(4)
	if got := first.lock(time.Now(), "m", 0, read, 10, true); len(got.Locked) != 1 {
		t.Fatalf("the first fetch got %+v", got)
	}
	for _, epoch := range []model.LeaderEpoch{5, 6} {
		if got := open(epoch).lock(time.Now(), "m", 0, read, 10, true); len(got.Locked) > 0 || got.Err != nil {
			t.Errorf("in epoch %d, while the record is locked: %v, error %v", epoch, got.Locked, got.Err)
		}
	}
	// Another node may have led in epoch 7.
	if got := open(8).lock(time.Now(), "m", 0, read, 10, true); len(got.Locked) != 1 {
		t.Errorf("after another leader: %+v", got)
	}
	if got := first.lock(time.Now(), "m", 0, read, 10, true); !refusal.Is(got.Err, refusal.NotLeader) {
		t.Errorf("a fetch that has waited since epoch 4 goes on beside the new ones: %+v", got)
	}
}

// A leader whose disk hangs may have been replaced long ago: what it would deliver others have accepted.
func TestLeaderThatItsCoordinatorDoesNotAnswerDeliversNothing(t *testing.T) {
	kept := &coordinator{}
	s := &Sharing{cfg: Config{Control: &control{}, States: kept}, ctx: t.Context(), partitions: map[key]*partition{}}
	defer s.work.Wait()
	p := &partition{key: key{group: "g", id: model.Partition{}}, owner: s, waiting: map[*waiter]struct{}{}, confirmed: time.Now()}
	p.state = share.New(share.Limits{Deliveries: 5, LocksMax: 100}, share.State{})
	ask := func() error {
		return confirmAll(t.Context(), []*partition{p}, []dataapi.FetchResult{{Records: []byte("some")}}, true)[0]
	}
	kept.err = errors.New("no answer")
	if err := ask(); err != nil {
		t.Errorf("just after an answer: %v", err)
	}
	old := time.Now().Add(-2 * confirmedMax)
	p.confirmed = old
	if err := ask(); !refusal.Is(err, refusal.CoordinatorUnavailable) {
		t.Errorf("long after the last answer: %v", err)
	}
	kept.err = nil
	if err := ask(); err != nil || !p.confirmed.After(old) {
		t.Errorf("once it answers: %v", err)
	}
}
