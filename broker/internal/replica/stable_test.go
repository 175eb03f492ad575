package replica

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/segment"
	"github.com/ister-mq/ister/broker/internal/vfs"
)

// stablePair is a leader and its follower.
type stablePair struct {
	t        *testing.T
	disks    [2]*vfs.Memory
	replicas [2]*Replica
	leader   int
	epoch    model.LeaderEpoch
}

func (p *stablePair) check(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

func (p *stablePair) restart(i int) {
	cfg := Config{Self: model.NodeID(i + 1)}
	if old := p.replicas[i]; old != nil {
		cfg.HighWatermark = old.HighWatermark()
		p.check(old.log.Close(true))
	}
	log, _, err := segment.Open(segment.Config{FS: p.disks[i], Dir: "log", SegmentBytes: 2 << 10})
	p.check(err)
	p.replicas[i] = New(cfg, model.Partition{}, log)
}

func (p *stablePair) elect(i int) {
	p.leader = i
	p.epoch++
	both := []model.NodeID{1, 2}
	state := &metadata.Partition{Replicas: both, ISR: both, Leader: both[i], LeaderEpoch: p.epoch}
	for _, r := range p.replicas {
		_, err := r.Assign(state, map[model.NodeID]model.NodeEpoch{1: 1, 2: 1}, time.Time{})
		p.check(err)
	}
}

// fetch copies one batch.
func (p *stablePair) fetch() {
	follower := p.replicas[1-p.leader]
	from, _ := follower.FetchPosition()
	from.NodeEpoch, from.MaxBytes = 1, 1
	data, err := p.replicas[p.leader].LeaderFetch(from, time.Time{})
	p.check(err)
	_, err = follower.FollowerAppend(data, time.Time{})
	p.check(err)
}

// stableByReading finds the last stable offset from the committed records alone.
func (p *stablePair) stableByReading(r *Replica) model.Offset {
	stable := r.HighWatermark()
	open := map[model.ProducerID]model.Offset{}
	for at := range stable {
		batch, err := r.log.Read(at, 1, stable, true)
		p.check(err)
		h, _, err := record.Parse(batch)
		p.check(err)
		open[h.ProducerID] = at
		if h.IsControl() {
			delete(open, h.ProducerID)
		}
	}
	for _, first := range open {
		stable = min(stable, first)
	}
	return stable
}

func TestLastStableOffsetFollowsFromCommittedRecordsAlone(t *testing.T) {
	for seed := range uint64(30) {
		random := rand.New(rand.NewPCG(seed, 0))
		p := &stablePair{t: t, disks: [2]*vfs.Memory{vfs.NewMemory(), vfs.NewMemory()}}
		p.restart(0)
		p.restart(1)
		p.elect(0)
		for step := range model.ProducerID(150) {
			leader := p.replicas[p.leader]
			open := leader.log.SilentTransactions(0)
			switch draw := random.IntN(16); {
			case draw < 2:
				options := record.BuildOptions{Transactional: true, Producer: &record.Producer{ID: step}}
				_, err := leader.Produce(record.BuildChecked(options, record.Rec{}), true, time.Time{})
				p.check(err)
			case draw < 5 && len(open) > 0:
				marker := record.Marker{Producer: open[random.IntN(len(open))].Producer, Commit: draw == 2}
				_, err := leader.EndTransaction(marker, true, time.Time{})
				p.check(err)
			case draw == 5:
				p.restart(random.IntN(2))
				p.elect(random.IntN(2))
			case draw == 6:
				p.elect(1 - p.leader)
			default:
				p.fetch()
			}
			for _, r := range p.replicas {
				if got, want := r.LastStable(), p.stableByReading(r); got != want {
					t.Fatalf("seed %d, step %d: %v: the last stable offset is %d, want %d", seed, step, r, got, want)
				}
			}
		}
	}
}
