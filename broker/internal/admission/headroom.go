package admission

import (
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// A saturated route admits what its in-sync followers take. A new or restarted replica that is as fast as they are
// would never catch up, so the route then admits only admittedPercent of what that replica takes. This is how
// background work keeps its fifth where the replica's own link is the limit (decision 121).
const admittedPercent = 80

// Between these percentages of the rate of its routes, a replica gains by that. A slower one is sick and must not hold
// the others back, and a faster one needs no help.
const helpFromPercent, helpBelowPercent = 70, 125

// leftPeriodsMax is after how many periods with headroom a route has one without, to measure its rate anew.
const leftPeriodsMax = 10

// headroom is the part of a route's rate that it leaves to replicas which catch up.
type headroom struct {
	copied map[model.NodeID]int // bytes in the current period
	// latestRate is the bytes a second of the latest period without headroom. freeRate is the higher of the latest two,
	// since a pause in one would make a sick replica look fast.
	latestRate, freeRate int
	isLeft               bool
	rate                 int // that is admitted while isLeft
	leftPeriods          int // in a row
	// tokens may be granted while isLeft. The last grant may exceed them.
	tokens     int
	refilledAt time.Time
}

// CatchesUp notes bytes that were sent to a replica outside the ISR of a route.
func (c *Controller) CatchesUp(route *Route, follower model.NodeID, bytes int) {
	g := c.gates[route.key]
	if g == nil {
		return
	}
	if g.headroom.copied == nil {
		g.headroom.copied = map[model.NodeID]int{}
	}
	g.headroom.copied[follower] += bytes
}

func (h *headroom) isUsedUp() bool { return h.isLeft && h.tokens <= 0 }

func (h *headroom) spend(bytes int) {
	if h.isLeft {
		h.tokens -= bytes
	}
}

// refill saves up no more than one tick's tokens, so that no burst follows a pause.
func (h *headroom) refill(now time.Time) {
	earned := int(now.Sub(h.refilledAt).Seconds() * float64(h.rate))
	h.refilledAt = now
	if h.isLeft {
		h.tokens = min(h.tokens+earned, earned)
	}
}

// judgeHeadroom decides at the end of a period which routes leave headroom in the next.
func (c *Controller) judgeHeadroom(now time.Time) {
	returning := map[model.NodeID]bool{}
	for _, g := range c.ordered {
		h := &g.headroom
		if h.isLeft {
			h.leftPeriods++
		} else {
			rate := c.perSecond(now, g.watch.confirmed)
			h.freeRate = max(rate, h.latestRate)
			h.latestRate = rate
			h.leftPeriods, h.tokens = 0, 0
		}
		h.isLeft = false
		h.rate = h.freeRate * admittedPercent / 100
		for follower := range h.copied {
			returning[follower] = true
		}
	}
	for follower := range returning {
		// The partitions in which it is in sync again use the same link and disk.
		involved := xslices.Filter(c.ordered, func(g *gate) bool {
			return g.headroom.copied[follower] > 0 || model.HasNode(g.route.isr, follower)
		})
		freeRate := 0
		for _, g := range involved {
			freeRate += g.headroom.freeRate
		}
		percent := 100 * c.takenBy(now, follower) / max(freeRate, 1)
		gains := percent >= helpFromPercent && percent < helpBelowPercent
		for _, g := range involved {
			h := &g.headroom
			mayLeave := g.watch.wasSaturated && h.freeRate > 0 && h.leftPeriods < leftPeriodsMax
			if gains && mayLeave {
				h.isLeft = true
				h.rate = min(h.rate, h.freeRate*percent/100*admittedPercent/100)
			}
		}
	}
}
