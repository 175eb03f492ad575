package operation

import (
	"maps"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
)

const (
	// lagPeriod is the time over which what a node copies is compared with what producers write.
	lagPeriod = 15 * time.Second
	// A node falls behind if it copies less than losingPace of that. One that only fails to gain gets patienceMax.
	losingPace = 0.95
	// A node may fall behind for as long as it had copied before, within these bounds. So a burst of writes does not
	// undo hours of copying.
	patienceMin, patienceMax = 3 * lagPeriod, 30 * time.Minute
	// doubtFactor lengthens patienceMin where a leader may be the cause.
	doubtFactor = 4
	// slowKept is how long a verdict counts, unless the node restarts.
	slowKept = time.Hour
)

// LagReports is what the nodes have last said.
type LagReports struct {
	// Behind has the followers outside the ISR, as their leaders see them.
	Behind    []membership.Progress
	Saturated map[model.NodeID]bool
	// Capacity is the bytes a second that a node can receive, where that is known.
	Capacity map[model.NodeID]int64
	// World is called at most once in a period.
	World func() placement.World
}

// Lags finds the nodes whose moves cannot end, since they take in less than producers write. The zero value is ready
// for use.
type Lags struct {
	began  time.Time // the present period
	copies map[Copy]copyLag
	nodes  map[model.NodeID]nodeLag
	slow   SlowNodes
}

// copyLag is one follower in the present period. Its sums are in bytes, by the mean size of the records.
type copyLag struct {
	latest          membership.Progress
	copied, written float64
}

// nodeLag is since when a node has copied, and when it last kept pace.
type nodeLag struct {
	since, keptPaceAt time.Time
	// Its lag was lowest at nearestAt, and has grown by lost bytes since.
	nearestAt time.Time
	lost      float64
	// unfit counts the periods in a row in which its planned writes were above its capacity.
	unfit int
}

func newNodeLag(now time.Time) nodeLag { return nodeLag{since: now, keptPaceAt: now, nearestAt: now} }

// add takes in a period.
func (lag *nodeLag) add(in *intake, now time.Time) {
	if !in.isLosing() {
		lag.keptPaceAt = now
	}
	lag.lost += in.written - in.copied
	if lag.lost < 0 {
		lag.nearestAt = now
		lag.lost = 0
	}
}

// intake sums up the copies of one node in a period.
type intake struct {
	copied, written float64
	partitions      map[model.Partition]bool
	leaders         map[model.NodeID]bool
}

func (in *intake) isLosing() bool { return in != nil && in.copied < losingPace*in.written }

func (in *intake) gainsNothing() bool { return in != nil && in.copied <= in.written }

// Note takes in the reports, several times in a period, with a monotonic clock. The result is never changed.
func (l *Lags) Note(im *metadata.Image, reports LagReports, now time.Time) SlowNodes {
	copies := make(map[Copy]copyLag, len(reports.Behind))
	for _, one := range reports.Behind {
		at := Copy{one.Partition, one.Node}
		c, isKnown := l.copies[at]
		if isKnown {
			c.add(one)
		}
		c.latest = one
		copies[at] = c
	}
	l.copies = copies
	if now.Sub(l.began) >= lagPeriod {
		l.judge(im, reports, now)
		l.began = now
		for at, c := range l.copies {
			l.copies[at] = copyLag{latest: c.latest}
		}
	}
	return l.slow
}

func (c *copyLag) add(next membership.Progress) {
	recordBytes := float64(next.BytesBehind) / float64(max(1, next.LeaderLogEnd-next.LogEnd))
	from := max(c.latest.LogEnd, next.LogStart) // What retention has deleted was skipped, not copied.
	c.copied += recordBytes * float64(max(0, next.LogEnd-from))
	c.written += recordBytes * float64(max(0, next.LeaderLogEnd-c.latest.LeaderLogEnd))
}

// intakes leaves out the copies that wait for their turn, and those that an operator has throttled.
func (l *Lags) intakes(im *metadata.Image) map[model.NodeID]*intake {
	out := map[model.NodeID]*intake{}
	if im.MoveThrottle.Mode == metadata.ThrottleFixed {
		return out
	}
	for at, c := range l.copies {
		p := im.Partition(at.Partition)
		if p == nil || c.copied == 0 || !im.Unfenced(at.Node) || im.IsThrottled(p, at.Node) {
			continue
		}
		if out[at.Node] == nil {
			out[at.Node] = &intake{partitions: map[model.Partition]bool{}, leaders: map[model.NodeID]bool{}}
		}
		in := out[at.Node]
		in.copied += c.copied
		in.written += c.written
		in.partitions[p.ID] = true
		in.leaders[p.Leader] = true
	}
	return out
}

// judge ends a period.
func (l *Lags) judge(im *metadata.Image, reports LagReports, now time.Time) {
	intakes := l.intakes(im)
	slow := SlowNodes{}
	for id, s := range l.slow {
		if n := im.Nodes[id]; n != nil && n.Epoch == s.epoch && now.Sub(s.at) < slowKept {
			s.isLosing = s.isLosing && intakes[id].gainsNothing()
			slow[id] = s
		}
	}
	world := sync.OnceValue(reports.World)
	nodes := map[model.NodeID]nodeLag{}
	for id, in := range intakes {
		lag, isKnown := l.nodes[id]
		if !isKnown {
			lag = newNodeLag(l.began)
		}
		lag.add(in, now)
		fallsBehind := now.Sub(lag.keptPaceAt) >= lag.patience(mayBeLeaders(id, intakes, reports.Saturated))
		isStuck := fallsBehind || in.gainsNothing() && now.Sub(lag.nearestAt) >= patienceMax
		var s slowNode
		if isStuck {
			s = newSlowNode(world(), im.Nodes[id], in, 0, now)
		} else if capacity := reports.Capacity[id]; capacity > 0 {
			// A few moves at a time all gain, until they have filled the link.
			s = newSlowNode(world(), im.Nodes[id], in, capacity, now)
		}
		lag.unfit++
		if s.asked <= s.takes {
			lag.unfit = 0
		}
		if len(s.excess) > 0 && (isStuck || lag.unfit >= int(patienceMin/lagPeriod)) {
			slow[id] = s
			lag = newNodeLag(now)
		}
		nodes[id] = lag
	}
	l.nodes = nodes
	l.slow = slow
}

func (lag nodeLag) patience(isInDoubt bool) time.Duration {
	least := patienceMin
	if isInDoubt {
		least *= doubtFactor
	}
	return min(max(least, lag.keptPaceAt.Sub(lag.since)), patienceMax)
}

// mayBeLeaders reports that each leader of a node's copies is saturated, or leaves another node behind too.
func mayBeLeaders(node model.NodeID, intakes map[model.NodeID]*intake, saturated map[model.NodeID]bool) bool {
	failsOthers := map[model.NodeID]bool{}
	for id, other := range intakes {
		if id != node && other.isLosing() {
			maps.Copy(failsOthers, other.leaders)
		}
	}
	for leader := range intakes[node].leaders {
		if !saturated[leader] && !failsOthers[leader] {
			return false
		}
	}
	return true
}
