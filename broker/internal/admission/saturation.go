package admission

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
)

const (
	// periodLength is the time over which saturation is judged.
	periodLength = time.Second
	// standingTicks is after how many ticks in a row with waiters a queue is no mere burst.
	standingTicks = 2
	// reportedFor is how long a report stays after the last saturated period, so that health does not flicker.
	reportedFor = 3 * time.Second
	// A report names usersMax clients, and none that has less than one part in usersPart of what the heaviest has.
	usersMax, usersPart = 5, 20
	// lateFrom is the mean lateness of timers from which the processors are the bottleneck.
	lateFrom = 5 * time.Millisecond
)

// Facts are what a tick needs to know of the node.
type Facts struct {
	Self model.NodeID
	// LagMax is how long a follower may be behind before it leaves the ISR.
	LagMax time.Duration
	// RoundTrip is that of the slowest link to another node.
	RoundTrip time.Duration
	// Lateness is how long after its time this tick has run.
	Lateness time.Duration
	// HasBackground says that moves or old reads share the node's bandwidth.
	HasBackground bool
}

// Resource is what a saturated node is short of.
type Resource string

// The resources.
const (
	CPU         Resource = "cpu"
	Disk        Resource = "disk"        // the node's own
	Replication Resource = "replication" // a follower, or the link to it
)

// Report says whether a node is saturated. The zero value says that it is not.
type Report struct {
	By Resource
	// Follower is the slowest one, with Replication.
	Follower model.NodeID
	// Since is the beginning of the saturation, and Until the end of its latest period.
	Since, Until time.Time
	// BytesPerSecond were admitted in that period, and Users have asked for the most, the heaviest first.
	BytesPerSecond int
	Users          []Usage
}

// Usage is what the connections of a principal with one client id were admitted.
type Usage struct {
	Principal, ID  string
	BytesPerSecond int
}

// period is what the ticks have seen since it began.
type period struct {
	began    time.Time
	ticks    int
	lateness time.Duration // summed
}

// isBusy reports that the node's processors have been the bottleneck.
func (p *period) isBusy() bool { return p.lateness >= lateFrom*time.Duration(p.ticks) }

// watch is what a route has seen in the current period.
type watch struct {
	confirmed   int // bytes
	queuedTicks int
	// held sums the bytes in flight at those ticks by the replica that was furthest behind, and alone the part of them
	// that all others had.
	held, alone map[model.NodeID]int

	// These outlast the period.
	queuedInRow  int
	wasSaturated bool
}

func (w *watch) hasStandingQueue() bool { return w.wasSaturated || w.queuedInRow >= standingTicks }

// NeedsObserving reports that somebody waits. Observe is then to be called for each partition before the next Tick.
func (c *Controller) NeedsObserving() bool {
	return slices.ContainsFunc(c.ordered, func(g *gate) bool { return g.queue.isWaiting() })
}

// Observe notes the bytes in flight of one partition, the replica that is furthest behind, and how many of the bytes
// only that replica lacks.
func (c *Controller) Observe(route *Route, slowest model.NodeID, bytes, alone int) {
	g := c.gates[route.key]
	if g == nil || !g.queue.isWaiting() {
		return
	}
	w := &g.watch
	if w.held == nil {
		w.held = map[model.NodeID]int{}
		w.alone = map[model.NodeID]int{}
	}
	w.held[slowest] += bytes
	w.alone[slowest] += alone
}

// Tick lets time pass, about ten times a second. It reports whether a period has ended, and so Report may be new.
func (c *Controller) Tick(now time.Time, f Facts) bool {
	if c.period.began.IsZero() {
		c.period.began = now
	}
	c.period.ticks++
	c.period.lateness += f.Lateness
	for _, g := range c.ordered {
		g.reclaim(now)
		// New tokens may empty the queue for a moment.
		waitedForTokens := g.headroom.isUsedUp() && g.queue.isWaiting()
		g.headroom.refill(now)
		g.serve(now)
		g.window.tick(now, f, g.queue.isWaiting())
		if waitedForTokens || g.queue.isWaiting() {
			g.watch.queuedTicks++
			g.watch.queuedInRow++
		} else {
			g.watch.queuedInRow = 0
		}
	}
	if now.Sub(c.period.began) < periodLength {
		return false
	}
	c.endPeriod(now, f)
	return true
}

// Report is the state at the end of the latest period.
func (c *Controller) Report() Report { return c.report }

func (c *Controller) endPeriod(now time.Time, f Facts) {
	held, isSaturated := map[model.NodeID]int{}, false
	for _, g := range c.ordered {
		g.watch.wasSaturated = 2*g.watch.queuedTicks >= c.period.ticks
		if g.watch.wasSaturated {
			isSaturated = true
			for node, bytes := range g.watch.held {
				held[node] += bytes
			}
		}
	}
	c.judgeFollowers(now, f)
	c.judgeHeadroom(now)
	if isSaturated {
		c.report = c.describe(now, f, largest(held))
	} else if now.Sub(c.report.Until) > reportedFor {
		c.report = Report{}
	}
	c.period = period{began: now}
	c.ordered = slices.DeleteFunc(c.ordered, func(g *gate) bool {
		g.beginPeriod(now)
		isIdle := len(g.queue.members) == 0 && g.regular+g.express == 0
		if isIdle {
			delete(c.gates, g.route.key)
		}
		return isIdle
	})
}

func (g *gate) beginPeriod(now time.Time) {
	g.window.relax(now)
	g.queue.forget(now)
	for _, principal := range g.queue.members {
		for _, client := range principal.members {
			client.used = 0
		}
	}
	g.watch.confirmed = 0
	g.watch.queuedTicks = 0
	clear(g.watch.held)
	clear(g.watch.alone)
	clear(g.headroom.copied)
}

func (c *Controller) perSecond(now time.Time, bytes int) int {
	return int(float64(bytes) / now.Sub(c.period.began).Seconds())
}

// largest is the node with the most bytes, or none if no node has any.
func largest(bytes map[model.NodeID]int) model.NodeID {
	found := model.NoNode
	for _, node := range slices.Sorted(maps.Keys(bytes)) {
		if bytes[node] > bytes[found] {
			found = node
		}
	}
	return found
}

// describe is the report on a saturated period, in which the replica on one node was most often the last.
func (c *Controller) describe(now time.Time, f Facts, slowest model.NodeID) Report {
	r := Report{Since: c.report.Since, Until: now}
	if r.Since.IsZero() {
		r.Since = c.period.began
	}
	switch {
	case c.period.isBusy():
		r.By = CPU
	case slowest == f.Self || slowest == model.NoNode: // A partition cannot be observed while a write to it hangs.
		r.By = Disk
	default:
		r.By = Replication
		r.Follower = slowest
	}
	demands := c.demands(now)
	for _, d := range demands {
		r.BytesPerSecond += d.BytesPerSecond
	}
	r.Users = heaviest(demands)
	return r
}

// demand is what a user has asked for in this period.
type demand struct {
	Usage
	// bytes were admitted or still wait. In a period that one slow sync fills, the heaviest are admitted nothing.
	bytes int
}

// demands are those of all users that have one, the largest first.
func (c *Controller) demands(now time.Time) (all []demand) {
	used, asked := map[Usage]int{}, map[Usage]int{}
	for _, g := range c.ordered {
		for _, principal := range g.queue.members {
			for _, client := range principal.members {
				user := Usage{Principal: client.who.Principal, ID: client.who.ID}
				used[user] += client.used
				asked[user] += client.used
				for _, w := range client.waiters {
					asked[user] += w.bytes
				}
			}
		}
	}
	for user, bytes := range asked {
		if bytes > 0 {
			user.BytesPerSecond = c.perSecond(now, used[user])
			all = append(all, demand{user, bytes})
		}
	}
	slices.SortFunc(all, func(a, b demand) int {
		return cmp.Or(
			cmp.Compare(b.bytes, a.bytes),
			strings.Compare(a.Principal, b.Principal),
			strings.Compare(a.ID, b.ID),
		)
	})
	return all
}

// heaviest returns the users that a report names, of demands that are sorted.
func heaviest(demands []demand) (named []Usage) {
	for _, d := range demands[:min(len(demands), usersMax)] {
		if d.bytes >= demands[0].bytes/usersPart {
			named = append(named, d.Usage)
		}
	}
	return named
}
