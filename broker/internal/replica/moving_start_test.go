package replica

import (
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/segment"
	"github.com/ister-mq/ister/broker/internal/vfs"
)

// A deletion runs without the replica's lock. These tests let it take effect after each read of a fetch in turn.

// movingLog deletes the records before an offset after a number of reads.
type movingLog struct {
	t         *testing.T
	log       *segment.Log
	to        model.Offset
	readsLeft int
}

func (m *movingLog) countRead() {
	m.readsLeft--
	if m.readsLeft == 0 {
		mustWork(m.t, m.log.DeleteTo(m.to))
	}
}

func (m *movingLog) LogStart() model.Offset {
	defer m.countRead()
	return m.log.LogStart()
}

func (m *movingLog) LogEnd() model.Offset {
	defer m.countRead()
	return m.log.LogEnd()
}

func (m *movingLog) EndOffsetFor(epoch model.LeaderEpoch) (model.LeaderEpoch, model.Offset) {
	defer m.countRead()
	return m.log.EndOffsetFor(epoch)
}

func (m *movingLog) EpochAt(off model.Offset) model.LeaderEpoch {
	defer m.countRead()
	return m.log.EpochAt(off)
}

// racedFetch is a fetch of node 2 while its leader, node 1, deletes.
type racedFetch struct {
	epochs   []model.LeaderEpoch // of the leader's records, by offset
	from, to model.Offset        // the leader's log start before and after
	// isTold says that the followers are told of the deletion. They are not if the leader only frees its disk.
	isTold bool
	fetch  FetchFrom
}

// batchOfProducer is the batch of one idempotent producer whose sequences are its offsets.
func batchOfProducer(off model.Offset) []byte {
	options := record.BuildOptions{Producer: &record.Producer{ID: 7, Sequence: int32(off)}}
	return record.Build(options, record.Rec{Value: []byte("x")})
}

// replicaOn returns a replica with the first records of the leader, all of them committed.
func (c racedFetch) replicaOn(t *testing.T, self model.NodeID, end model.Offset) *Replica {
	t.Helper()
	now := func() time.Time { return someTime }
	log, _, err := segment.Open(segment.Config{FS: vfs.NewMemory(), Dir: "/p", Now: now})
	mustWork(t, err)
	for off := range end {
		batch := batchOfProducer(off)
		record.Stamp(batch, off, c.epochs[off])
		_, err := log.AppendFollower(batch)
		mustWork(t, err)
	}
	mustWork(t, log.DeleteTo(c.from))
	mustWork(t, log.Sync())
	r := New(Config{Self: self, FlushSync: true, HighWatermark: end}, model.Partition{}, log)
	both := []model.NodeID{1, 2}
	partition := &metadata.Partition{Leader: 1, LeaderEpoch: heldEpoch, Replicas: both, ISR: both}
	_, err = r.Assign(partition, map[model.NodeID]model.NodeEpoch{1: 1, 2: 1}, someTime)
	mustWork(t, err)
	return r
}

// answers returns the leader's answer for each moment of the deletion. The first is that after a whole deletion, and
// the last that without one.
func (c racedFetch) answers(t *testing.T) (all []FetchData) {
	t.Helper()
	c.fetch.Node, c.fetch.NodeEpoch, c.fetch.LeaderEpoch = 2, 1, heldEpoch
	for reads := 0; ; reads++ {
		leader := c.replicaOn(t, 1, model.Offset(len(c.epochs)))
		if c.isTold {
			leader.BeginDeletion(c.to)
		}
		if reads == 0 {
			mustWork(t, leader.DeleteTo(c.to))
		}
		log := &movingLog{t: t, log: leader.log, to: c.to, readsLeft: reads}
		answer, err := leader.answerFetch(log, c.fetch, someTime)
		mustWork(t, err)
		all = append(all, answer)
		if log.readsLeft > 0 {
			return all
		}
	}
}

// followers returns a follower that has taken each of the answers.
func (c racedFetch) followers(t *testing.T) (all []*Replica) {
	t.Helper()
	for _, answer := range c.answers(t) {
		follower := c.replicaOn(t, 2, c.fetch.Offset)
		_, err := follower.FollowerAppend(answer, someTime)
		mustWork(t, err)
		all = append(all, follower)
	}
	return all
}

func TestFollowerThatADeletionOvertakesKeepsItsProducers(t *testing.T) {
	c := racedFetch{epochs: []model.LeaderEpoch{4, 4, 4, 4}, from: 1, to: 3}
	c.fetch = FetchFrom{Offset: 2, LastFetchedEpoch: 4}
	for reads, follower := range c.followers(t) {
		last := follower.LogEnd() - 1
		retry, _, err := record.Parse(batchOfProducer(last))
		mustWork(t, err)
		if isDuplicate, _, err := follower.log.CheckSequence(retry); !isDuplicate {
			t.Errorf("deleted after %d reads: %s does not know a retry of offset %d: %v", reads, follower, last, err)
		}
	}
}

// The leader's own epoch has written nothing, so the deletion leaves no epoch that the follower has.
func TestFollowerInSyncKeepsItsEndWhileTheLeaderDeletesAll(t *testing.T) {
	c := racedFetch{epochs: []model.LeaderEpoch{4, 4, 4, 4}, from: 1, to: 4}
	c.fetch = FetchFrom{Offset: 4, LastFetchedEpoch: 4}
	for reads, follower := range c.followers(t) {
		if follower.LogEnd() != 4 || follower.HighWatermark() != 4 {
			t.Errorf("deleted after %d reads: got %s, expected it to end at 4", reads, follower)
		}
	}
}

func TestAnswerToAFetchIsBuiltFromOneLogStart(t *testing.T) {
	for seed := range uint64(500) {
		c := drawRacedFetch(rand.New(rand.NewPCG(seed, 0)))
		answers := c.answers(t)
		after, before := answers[0], answers[len(answers)-1]
		for reads, got := range answers {
			if !reflect.DeepEqual(got, before) && !reflect.DeepEqual(got, after) {
				t.Fatalf("seed %d, %+v, deleted after %d reads:\ngot %+v\nexpected %+v\nor %+v",
					seed, c, reads, got, before, after)
			}
		}
	}
}

func drawRacedFetch(dice *rand.Rand) (c racedFetch) {
	between := func(low, high model.Offset) model.Offset { return low + model.Offset(dice.Int64N(int64(high-low+1))) }
	end, epoch := between(1, 6), model.LeaderEpoch(0)
	for range end {
		epoch = min(epoch+model.LeaderEpoch(dice.IntN(3)), heldEpoch-1)
		c.epochs = append(c.epochs, epoch)
	}
	c.from = between(0, end-1)
	c.to = between(c.from+1, end)
	c.isTold = dice.IntN(2) == 0
	c.fetch.Offset = between(0, end+1)
	c.fetch.LastFetchedEpoch = model.NoEpoch + model.LeaderEpoch(dice.IntN(int(heldEpoch)+1))
	if isPrefix := dice.IntN(2) == 0; isPrefix && c.fetch.Offset > 0 && c.fetch.Offset <= end {
		c.fetch.LastFetchedEpoch = c.epochs[c.fetch.Offset-1]
	}
	if !c.isTold {
		stored := between(c.to, end)
		c.fetch.Stored = &metadata.Head{End: stored, Epoch: c.epochs[stored-1]}
		c.fetch.SkipTo = stored * between(0, 1)
	}
	return c
}
