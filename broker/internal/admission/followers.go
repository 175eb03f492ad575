package admission

import (
	"maps"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
)

// Pacing would keep a slow follower in the ISR for ever, and every producer at its pace. So a follower is excused if,
// for a whole lag limit, producers wait, they wait for this follower alone, and it is slow compared with the others.
// Admission does not wait for an excused follower, which then falls behind and leaves the ISR unless it can keep up.

const (
	// Producers wait for one follower alone if it is the only replica that lacks alonePercent of the bytes in flight.
	// That is not enough to excuse it: the whole queue stands before the slowest replica, however little slower it is.
	alonePercent = 70
	// A follower is slow if the others take their responses slowFactor times as fast.
	slowFactor = 2
	// What a follower alone lacks is sampled at ticks. For seconds these can fall early in each round, when no follower
	// has the bytes yet. So farAlonePercent is enough if the others are farFactor times as fast.
	farAlonePercent, farFactor = 10, 3
	// crawlBytesPerSecond is the bound instead when there is nothing to compare, as with a follower that hangs.
	crawlBytesPerSecond = 1 << 20
	// speedKeptFor is how long a speed counts without a new response. A large one takes a slow follower seconds.
	speedKeptFor = 5 * time.Second
	// busyFactor is how many times longer a follower is watched while this node's processors are busy. Its times then
	// also measure who got a processor.
	busyFactor = 3
	// An excuse lasts excusedLags lag limits, in which a follower that cannot keep up leaves the ISR.
	excusedLags = 3
	// A follower is named for namedLags after that, which covers the time until it is excused again.
	namedLags = busyFactor + 1
)

// follower is what a node knows of the pace of another that copies from it.
type follower struct {
	// Sums over the responses of this period. Their quotient is a speed in which each response counts by its size,
	// since a small response shows the latency of a link or a disk, and not its bandwidth.
	squaredBytes, byteSeconds float64
	speed                     int       // in bytes a second
	measuredAt                time.Time // the end of the latest period with a response
	// elsewhere is the bytes a second that it takes from other leaders and from producers, as it has told at toldAt.
	elsewhere int
	toldAt    time.Time

	suspectFor               time.Duration // without a break
	excusedUntil, namedUntil time.Time
}

// SlowFollower is a follower that is or lately was excused, and is still slow.
type SlowFollower struct {
	Node model.NodeID
	// BytesPerSecond is its speed, and OthersBytesPerSecond the median speed of the other followers.
	BytesPerSecond, OthersBytesPerSecond int
}

// Fetched notes how long a follower took from a response with batches until its next request.
func (c *Controller) Fetched(node model.NodeID, bytes int, took time.Duration) {
	f := c.follower(node)
	f.squaredBytes += float64(bytes) * float64(bytes)
	f.byteSeconds += float64(bytes) * max(took, time.Microsecond).Seconds()
}

// Doubted are the followers that producers wait for, and those that were excused lately. The caller asks them for
// TakesElsewhere. That begins a whole lag limit before a verdict, since the question queues on the full link.
func (c *Controller) Doubted() (nodes []model.NodeID) {
	for node, f := range c.followers {
		isAwaited := func(g *gate) bool { return g.watch.hasStandingQueue() && g.watch.alone[node] > 0 }
		if c.period.began.Before(f.namedUntil) || slices.ContainsFunc(c.ordered, isAwaited) {
			nodes = append(nodes, node)
		}
	}
	slices.Sort(nodes)
	return nodes
}

// TakesElsewhere notes the bytes a second that a follower takes from other leaders and from its own producers.
func (c *Controller) TakesElsewhere(now time.Time, node model.NodeID, bytesPerSecond int) {
	f := c.follower(node)
	f.elsewhere = bytesPerSecond
	f.toldAt = now
}

// Excused are the followers that admission does not wait for, as of the latest period. The caller abandons the bytes
// that only they lack, in partitions that keep min ISR without them. The slice is never changed.
func (c *Controller) Excused() []model.NodeID { return c.excused }

// SlowFollowers are those of the latest period, by node. The slice is never changed.
func (c *Controller) SlowFollowers() []SlowFollower { return c.slow }

func (c *Controller) follower(node model.NodeID) *follower {
	if c.followers[node] == nil {
		if c.followers == nil {
			c.followers = map[model.NodeID]*follower{}
		}
		c.followers[node] = &follower{}
	}
	return c.followers[node]
}

// judgeFollowers decides at the end of a period which followers are excused in the next.
func (c *Controller) judgeFollowers(now time.Time, facts Facts) {
	alone := map[model.NodeID]int{}
	for _, g := range c.ordered {
		if node, percent := g.watch.mostAwaited(); node != model.NoNode && node != facts.Self {
			alone[node] = max(alone[node], percent)
			c.follower(node)
		}
	}
	for _, f := range c.followers {
		f.measure(now)
	}
	c.excused = nil
	c.slow = nil
	for _, node := range slices.Sorted(maps.Keys(c.followers)) {
		c.judgeFollower(now, facts, node, alone[node])
	}
	maps.DeleteFunc(c.followers, func(_ model.NodeID, f *follower) bool {
		return !f.hasSpeed(now) && f.suspectFor == 0 && now.After(f.namedUntil)
	})
}

// judgeFollower is given the percentage of the bytes in flight that this follower alone lacks.
func (c *Controller) judgeFollower(now time.Time, facts Facts, node model.NodeID, alone int) {
	f, othersSpeed := c.followers[node], c.speedOfOthers(now, node)
	isOutpaced := f.hasSpeed(now) && othersSpeed >= slowFactor*c.wholeSpeed(now, node) && othersSpeed > 0
	isFarSlower := isOutpaced && othersSpeed >= farFactor*c.wholeSpeed(now, node) && !c.period.isBusy()
	isAwaited := alone >= alonePercent || isFarSlower && alone >= farAlonePercent
	isProvenFast := !isOutpaced && othersSpeed > 0 && f.measuredAt.Equal(now)
	isSlow := isOutpaced || c.takenBy(now, node) < crawlBytesPerSecond
	switch {
	case isProvenFast:
		*f = follower{speed: f.speed, measuredAt: f.measuredAt, elsewhere: f.elsewhere, toldAt: f.toldAt}
	case now.Before(f.excusedUntil):
		// It has left an ISR and is as slow as before. It must not set the pace whenever it joins one again.
		if isOutpaced && c.copiedTo(node) > 0 {
			f.excuse(now, facts)
		}
	case isAwaited && isSlow:
		watched := now.Sub(c.period.began)
		if c.period.isBusy() {
			watched /= busyFactor
		}
		f.suspectFor += watched
		if f.suspectFor >= facts.LagMax {
			f.excuse(now, facts)
		}
	default:
		f.suspectFor = 0
	}
	if now.Before(f.excusedUntil) {
		c.excused = append(c.excused, node)
	}
	if isOutpaced && now.Before(f.namedUntil) {
		c.slow = append(c.slow, SlowFollower{Node: node, BytesPerSecond: f.speed, OthersBytesPerSecond: othersSpeed})
	}
}

// wholeSpeed is a follower's speed, or what it takes from all leaders and producers together if that is more. A follower
// whose link is shared by three leaders gives each a third of its speed, and is sound.
func (c *Controller) wholeSpeed(now time.Time, node model.NodeID) int {
	f := c.followers[node]
	if now.Sub(f.toldAt) > speedKeptFor {
		return f.speed
	}
	return max(f.speed, min(f.speed, c.takenBy(now, node))+f.elsewhere)
}

func (f *follower) measure(now time.Time) {
	if f.byteSeconds > 0 {
		f.speed = int(f.squaredBytes / f.byteSeconds)
		f.measuredAt = now
	}
	f.squaredBytes = 0
	f.byteSeconds = 0
}

func (f *follower) hasSpeed(now time.Time) bool { return now.Sub(f.measuredAt) <= speedKeptFor }

func (f *follower) excuse(now time.Time, facts Facts) {
	f.suspectFor = 0
	f.excusedUntil = now.Add(excusedLags * facts.LagMax)
	f.namedUntil = f.excusedUntil.Add(namedLags * facts.LagMax)
}

// speedOfOthers is the median speed of all followers but one, or 0 if none of them has a speed.
func (c *Controller) speedOfOthers(now time.Time, but model.NodeID) int {
	var speeds []int
	for node, f := range c.followers {
		if node != but && f.hasSpeed(now) {
			speeds = append(speeds, f.speed)
		}
	}
	if len(speeds) == 0 {
		return 0
	}
	slices.Sort(speeds)
	return speeds[len(speeds)/2]
}

// mostAwaited is the replica that a saturated route has waited for most in this period, or none, and the share of the
// bytes in flight that it alone has lacked.
func (w *watch) mostAwaited() (_ model.NodeID, percent int) {
	node, held := largest(w.alone), 0
	for _, bytes := range w.held {
		held += bytes
	}
	if !w.wasSaturated || held == 0 {
		return model.NoNode, 0
	}
	return node, 100 * w.alone[node] / held
}

// takenBy is a follower's bytes a second in this period. A follower that is busy with many routes, or with catching up,
// is slow on each of them, and healthy.
func (c *Controller) takenBy(now time.Time, node model.NodeID) int {
	bytes := c.copiedTo(node)
	for _, g := range c.ordered {
		if model.HasNode(g.route.isr, node) {
			bytes += g.watch.confirmed
		}
	}
	return c.perSecond(now, bytes)
}

// copiedTo is what a follower has got in this period for partitions in which it is not in sync.
func (c *Controller) copiedTo(node model.NodeID) (bytes int) {
	for _, g := range c.ordered {
		bytes += g.headroom.copied[node]
	}
	return bytes
}
