package replica

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/segment"
	"github.com/ister-mq/ister/broker/internal/vfs"
)

// keyedBatches makes the batches of a log in leader epoch 0. Each list of keys is one batch.
func keyedBatches(valueBytes int, keys ...[]int) (batches [][]byte) {
	next := model.Offset(0)
	for _, list := range keys {
		var records []record.Rec
		for _, key := range list {
			records = append(records, record.Rec{Key: fmt.Append(nil, key), Value: make([]byte, valueBytes)})
		}
		batch := record.Build(record.BuildOptions{}, records...)
		record.Stamp(batch, next, 0)
		batches = append(batches, batch)
		next += model.Offset(len(list))
	}
	return batches
}

// logOf returns a log with one closed segment for each batch.
func logOf(t *testing.T, batches [][]byte) *segment.Log {
	t.Helper()
	now := func() time.Time { return someTime }
	log, _, err := segment.Open(segment.Config{FS: vfs.NewMemory(), Dir: "/p", Now: now, SegmentBytes: 200})
	mustWork(t, err)
	for _, batch := range batches {
		_, err := log.AppendFollower(bytes.Clone(batch))
		mustWork(t, err)
		_, err = log.Roll(0)
		mustWork(t, err)
	}
	mustWork(t, log.Sync())
	return log
}

func batchesOf(t *testing.T, log *segment.Log) (batches [][]byte) {
	t.Helper()
	for at := log.LogStart(); at < log.LogEnd(); {
		batch, err := log.Read(at, 1, log.LogEnd(), true)
		mustWork(t, err)
		h, _, err := record.Parse(batch)
		mustWork(t, err)
		batches = append(batches, batch)
		at = h.NextOffset()
	}
	return batches
}

// lastOffsets returns the offset of the last record of each key.
func lastOffsets(t *testing.T, log *segment.Log) map[string]model.Offset {
	t.Helper()
	last := map[string]model.Offset{}
	for _, batch := range batchesOf(t, log) {
		mustWork(t, record.EachKeyed(batch, 1<<30, func(k record.Keyed) bool {
			last[string(k.Key)] = k.Offset
			return true
		}))
	}
	return last
}

var errStopped = errors.New("the compaction was stopped")

// compactAround compacts a log, and calls between after a number of exchanges, unless the compaction ends before.
// Its error stops the compaction.
func compactAround(t *testing.T, log *segment.Log, exchanges int, between func() error) {
	t.Helper()
	changesLeft := exchanges + 1 // The first one begins the compaction.
	_, err := log.Compact(segment.Compaction{
		UpTo: log.LogEnd(), MapBytes: 1 << 16,
		Spend: func(int) error { return nil },
		Own: func(change func() error) error {
			changesLeft--
			if changesLeft == -1 {
				if err := between(); err != nil {
					return err
				}
			}
			return change()
		},
	})
	if !errors.Is(err, errStopped) {
		mustWork(t, err)
	}
}

func stop() error { return errStopped }

// recovery is a partition that node 2 leads after an accepted loss, and that node 1 led before.
type recovery struct {
	t                *testing.T
	follower, leader *Replica
	copied           int // bytes
}

func newRecovery(t *testing.T, old, survivor *segment.Log) *recovery {
	t.Helper()
	partition := &metadata.Partition{
		Leader: 2, LeaderEpoch: 1, LossEpoch: 1, Replicas: []model.NodeID{1, 2}, ISR: []model.NodeID{2},
	}
	assigned := func(self model.NodeID, log *segment.Log) *Replica {
		r := New(Config{Self: self, FlushSync: true}, model.Partition{}, log)
		_, err := r.Assign(partition, map[model.NodeID]model.NodeEpoch{1: 1, 2: 1}, someTime)
		mustWork(t, err)
		return r
	}
	return &recovery{t: t, follower: assigned(1, old), leader: assigned(2, survivor)}
}

// fetch is one round trip. It reports whether the follower has caught up.
func (c *recovery) fetch() (isDone bool) {
	c.t.Helper()
	mustWork(c.t, c.follower.log.Sync())
	from, _ := c.follower.FetchPosition()
	from.MaxBytes, from.NodeEpoch = 1<<20, 1
	data, err := c.leader.LeaderFetch(from, someTime)
	mustWork(c.t, err)
	_, err = c.follower.FollowerAppend(data, someTime)
	mustWork(c.t, err)
	c.copied += len(data.Batches)
	return !data.Diverging && len(data.Batches) == 0
}

func (c *recovery) catchUp() {
	c.t.Helper()
	for range 1000 {
		if c.fetch() {
			return
		}
	}
	c.t.Fatalf("the follower does not catch up: %s", c.follower)
}

func (c *recovery) requireSameKeys() {
	c.t.Helper()
	if got, want := lastOffsets(c.t, c.follower.log), lastOffsets(c.t, c.leader.log); !maps.Equal(got, want) {
		c.t.Fatalf("the follower has the keys at %v, the leader at %v", got, want)
	}
}

// Key 0 has its first record in the part that survives, and its last in the part that is given up.
func TestAcceptedLossRestoresWhatACompactionHasRemoved(t *testing.T) {
	batches := keyedBatches(100, []int{0}, []int{1}, []int{0}, []int{2})
	for name, history := range map[string]func(*testing.T) *segment.Log{
		"the compaction did not end": func(t *testing.T) *segment.Log {
			log := logOf(t, batches)
			compactAround(t, log, 1, stop)
			return log
		},
		"the log was copied from a compacted one": func(t *testing.T) *segment.Log {
			source := logOf(t, batches)
			compactAround(t, source, 100, stop)
			return logOf(t, batchesOf(t, source))
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newRecovery(t, history(t), logOf(t, batches[:2]))
			c.catchUp()
			c.requireSameKeys()
		})
	}
}

// Whenever a compaction stops or meets the truncation, the follower ends with the leader's last record of each key. It
// copies nothing if it had all records that survive.
func TestAcceptedLossLeavesTheSameKeys(t *testing.T) {
	for seed := range uint64(200) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 1))
			keys, keyCount := make([][]int, 2+random.IntN(8)), 2+random.IntN(30)
			for i := range keys {
				for range 1 + random.IntN(3) {
					keys[i] = append(keys[i], random.IntN(keyCount))
				}
			}
			batches := keyedBatches(100, keys...)
			kept := batches[:1+random.IntN(len(batches)-1)]
			old, survivor := logOf(t, batches), logOf(t, kept)

			var c *recovery
			rejoin := func() error {
				isWhole := bytes.HasPrefix(bytes.Join(batchesOf(t, old), nil), bytes.Join(kept, nil))
				c = newRecovery(t, old, survivor)
				c.catchUp()
				if isWhole && c.copied > 0 {
					t.Errorf("a follower that lacked nothing has copied %d bytes", c.copied)
				}
				return nil
			}
			switch exchanges := random.IntN(len(batches)); random.IntN(3) {
			case 0:
				compactAround(t, old, exchanges, rejoin)
			case 1:
				compactAround(t, old, exchanges, stop)
			case 2:
				compactAround(t, old, exchanges, stop)
				old = logOf(t, batchesOf(t, old))
			}
			if c == nil {
				mustWork(t, rejoin())
			}
			c.requireSameKeys()
		})
	}
}

// A long log is searched in several steps. A compaction between two of them may remove what the first has seen.
func TestAcceptedLossSearchesALongLogInSteps(t *testing.T) {
	batches := keyedBatches(searchStepBytes, []int{0}, []int{1}, []int{2}, []int{0}, []int{3})
	for _, isCompacted := range []bool{false, true} {
		old := logOf(t, batches)
		c := newRecovery(t, old, logOf(t, batches[:3]))
		c.fetch()
		if old.LogEnd() != 5 {
			t.Fatalf("one step has decided: %s", c.follower)
		}
		if isCompacted {
			compactAround(t, old, 1, stop)
		}
		c.catchUp()
		c.requireSameKeys()
		if hasCopied := c.copied > 0; hasCopied != isCompacted {
			t.Errorf("compacted: %v, but the follower has copied %d bytes", isCompacted, c.copied)
		}
	}
}
