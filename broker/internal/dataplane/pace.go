package dataplane

import (
	"sync/atomic"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
)

const (
	// paceInterval is how often the bound on moves is looked at.
	paceInterval = 500 * time.Millisecond
	// paceLeast is what moves get however long producers wait, in bytes per second, so that
	// every move ends; paceMost is where the bound ends when the node has none.
	paceLeast = 8 << 20
	paceMost  = 1 << 30
	// Producers suffer when they wait so many times longer than without moves, and longer
	// than suffersFrom.
	suffersTimes = 4
	suffersFrom  = 50 * time.Millisecond
	// A move is harmless while they wait at most so many times longer, or harmlessBy more.
	harmlessTimes = 2
	harmlessBy    = 2 * time.Millisecond
)

// movePace has the throttle of moves follow the waits of producers, unless the metadata
// says otherwise.
type movePace struct {
	produces meanWait     // that were confirmed
	bytes    atomic.Int64 // given to replicas outside the ISR since the last look
	given    atomic.Int64 // bytes per second by the last look

	// Only the clock's:
	at     time.Time
	usual  time.Duration // wait of a produce while nothing is moved
	chosen int64         // bytes per second; 0: none was chosen yet
	risen  int64         // the same, above the node's floor
}

// meanWait adds up waits until somebody takes their mean.
type meanWait struct{ count, sum atomic.Int64 }

func (m *meanWait) add(took time.Duration) {
	m.count.Add(1)
	m.sum.Add(int64(took))
}

// take begins anew. Without waits it returns 0.
func (m *meanWait) take() time.Duration {
	count := m.count.Swap(0)
	return time.Duration(m.sum.Swap(0) / max(count, 1))
}

func (p *movePace) gave(n int) { p.bytes.Add(int64(n)) }

// paceBulkWork sets the pace of compaction and the throttle of moves anew when it is time.
func (p *Plane) paceBulkWork(now time.Time) {
	since := now.Sub(p.pace.at)
	if since < paceInterval {
		return
	}
	p.pace.at = now
	wait, bytes := p.pace.produces.take(), p.pace.bytes.Swap(0)
	p.compactionHarm.judge(now, wait)
	given := int64(float64(bytes) / since.Seconds())
	p.pace.given.Store(given)
	auto := p.pace.choose(p.cfg.MoveBytesPerSecond, wait, given)
	if p.cfg.MovesMayRise {
		auto = p.pace.rise(auto, p.cfg.MoveBytesPerSecond, wait, given)
	}
	switch t := p.image.Load().MoveThrottle; t.Mode {
	case metadata.ThrottleFixed:
		p.throttle.rate.Store(t.BytesPerSecond)
	case metadata.ThrottleOff:
		p.throttle.rate.Store(0)
	default:
		p.throttle.rate.Store(auto)
	}
}

// choose is the bound for the next interval, in bytes per second, at most the node's own
// (0: none). It is halved while producers suffer from moves, and rises by a quarter while
// they do not. Wait is 0 when nothing was produced.
func (p *movePace) choose(most int64, wait time.Duration, given int64) int64 {
	if most <= 0 {
		most = paceMost
	}
	least := min(paceLeast, most)
	if p.chosen == 0 {
		p.chosen = most
	}
	switch {
	case given == 0:
		if p.usual == 0 {
			p.usual = wait
		} else if wait > 0 {
			p.usual = (7*p.usual + wait) / 8
		}
		p.chosen *= 2
	case given >= least/2 && wait > suffersFrom && wait > suffersTimes*p.usual:
		p.chosen = min(p.chosen, given) / 2
	default:
		p.chosen += p.chosen / 4
	}
	p.chosen = min(max(p.chosen, least), most)
	return p.chosen
}

// rise lifts what choose gave above the floor: it doubles the bound while moves use it up and are harmless, and halves
// it when they are not. Each move begins at the floor.
func (p *movePace) rise(chosen, floor int64, wait time.Duration, given int64) int64 {
	switch {
	case chosen < floor || given == 0:
		p.risen = 0
		return chosen
	case wait > max(harmlessTimes*p.usual, p.usual+harmlessBy):
		p.risen = min(p.risen, given) / 2
	case given >= max(p.risen, floor)*2/3:
		p.risen = min(2*max(p.risen, floor), paceMost)
	}
	return max(p.risen, floor)
}
