package dataplane

import (
	"math"
	"time"

	"github.com/ister-mq/ister/broker/internal/bandwidth"
	"github.com/ister-mq/ister/broker/internal/model"
)

// copier bounds what one session sends to replicas outside the ISR. Only the session's methods use it.
type copier struct {
	pacer *pacer
	flow  bandwidth.Flow
	pass  copyPass
}

// copyPass is one look at the partitions of a session. It has at most one turn.
type copyPass struct {
	hasAsked, hasChaser bool
	left                int // of the turn
	background, exempt  int // bytes that were read
	batch               int // the largest first batch among them
	// wait is the time until the first bound that held a partition back has room; 0: none did.
	wait time.Duration
}

// laggard is a replica outside the ISR that lacks records.
type laggard struct {
	chase  *bandwidth.Chase
	quotas quotaPair
	// isNeeded says that the partition is below min ISR.
	isNeeded bool
	// isClose says that it lacks only what has come since its previous response. Commits may wait for it already.
	isClose bool
	// isMoved says that a move adds it. The controller has then found room for its live writes.
	isMoved bool
	// allowed is set by allow: the bytes that the bounds have room for, beside what producers have added.
	allowed int
}

// asLaggard takes in what producers have added. The result counts only outside the ISR. Under local.mu.
func (f *follow) asLaggard(inSync bool) laggard {
	l, s := f.local, f.session
	if inSync || l.assigned == nil || l.log == nil {
		f.chase = bandwidth.NewChase(l.appended.Load())
		f.place, f.placedAt = math.MaxInt64, time.Time{}
		return laggard{chase: &f.chase}
	}
	s.added += f.chase.Advance(l.appended.Load())
	g := laggard{
		chase:    &f.chase,
		quotas:   s.plane.quotas.Load().of(l.id, s.from.Node),
		isNeeded: len(l.assigned.ISR) < l.minISR,
		isClose:  f.offered >= 0 && f.position.Offset >= f.offered,
		isMoved:  model.HasNode(l.assigned.Adding, s.from.Node),
	}
	if time.Since(f.placedAt) >= placeKept {
		f.placedAt = time.Now()
		f.place = g.place(l.log.BytesBetween(f.position.Offset, l.released()), l.assigned.Replicas[0] == s.from.Node)
	}
	return g
}

// placeKept is how long a place holds. To find it costs a look at each segment.
const placeKept = time.Second

// A replica's place is the bytes that it lacks, times one of these.
const neededWeight, preferredWeight, otherWeight = 1, 256, 1024

// place has replicas catch up one after the other, so that each is of use as soon as it can be. Those go first that let
// writes resume, or that will take a leadership off this node. One that never catches up comes last in the end.
func (g *laggard) place(lacking int64, isPreferred bool) int64 {
	switch {
	case g.isNeeded:
		return lacking * neededWeight
	case isPreferred:
		return lacking * preferredWeight
	}
	return lacking * otherWeight
}

func (c *copier) buckets(g *laggard) [3]*throttle {
	return [...]*throttle{&c.pacer.throttle, g.quotas[0], g.quotas[1]}
}

func (c *copier) isBackground(g *laggard) bool { return !g.isNeeded && c.pacer.isAuto.Load() }

// allow is how many of want bytes a replica may have now.
func (c *copier) allow(g *laggard, want int) int {
	if g.isClose || want == 0 {
		return want
	}
	if c.isBackground(g) && !g.isMoved {
		// Of a broker that returns, only the first replica gets its live writes. All together could fill the link, and
		// bring none of them nearer to the ISR.
		if c.pass.hasChaser {
			g.chase.Spend(g.chase.Fresh())
		}
		c.pass.hasChaser = true
	}
	allowed, now := want, time.Now()
	for _, bucket := range c.buckets(g) {
		if bucket != nil && allowed > 0 {
			if allowed = bucket.take(allowed, now); allowed == 0 {
				c.hold(now, bucket.untilRefilled())
			}
		}
	}
	if allowed > 0 && c.isBackground(g) {
		c.askForTurn(g)
		allowed = min(allowed, max(0, c.pass.left))
	}
	g.allowed = allowed
	if allowed == 0 && g.chase.Fresh() < moveBytesMin {
		return 0 // A few new bytes are not worth a round.
	}
	return min(want, allowed+g.chase.Fresh())
}

// askForTurn asks the budget once in a pass. The first replica gives the session its class.
func (c *copier) askForTurn(g *laggard) {
	if c.pass.hasAsked {
		return
	}
	c.pass.hasAsked = true
	c.pacer.locked(func(b *bandwidth.Budget, now time.Time) {
		c.pacer.partner(c.flow.To).copyingAt = now
		c.flow.Class = bandwidth.Restore
		if g.isMoved {
			c.flow.Class = bandwidth.Move
		}
		// Live writes are no part of the turn, since the follower's offer must not hold them back.
		bytes, wait := b.Turn(now, &c.flow, 0)
		if bytes == 0 {
			c.hold(now, wait)
		}
		c.pass.left = bytes
	})
}

func (c *copier) hold(now time.Time, wait time.Duration) {
	if c.pass.wait == 0 || wait < c.pass.wait {
		c.pass.wait = wait
	}
	c.pacer.plane.admitter.noteThrottled(now)
	c.pacer.plane.metrics.ReplicateThrottled.Inc()
}

// spend takes off what was read for a replica.
func (c *copier) spend(g *laggard, batches []byte) {
	bytes := len(batches)
	live := bytes
	if g.allowed > 0 {
		live = min(bytes, g.chase.Fresh())
	}
	g.chase.Spend(live)
	for _, bucket := range c.buckets(g) {
		if bucket != nil {
			bucket.spend(bytes - live)
		}
	}
	if !c.isBackground(g) {
		c.pass.exempt += bytes
		return
	}
	c.pass.exempt += live
	c.pass.background += bytes - live
	c.pass.left -= bytes - live
	c.pass.batch = max(c.pass.batch, firstBatchBytes(batches))
}

// endPass tells the budget what was read. It returns when a partition that was held back may go on, or 0.
func (c *copier) endPass() (wait time.Duration) {
	pass := c.pass
	c.pass = copyPass{}
	if pass.background+pass.exempt == 0 {
		return pass.wait
	}
	c.pacer.users.noteCopies(pass.background+pass.exempt, 0)
	c.pacer.locked(func(b *bandwidth.Budget, now time.Time) {
		c.pacer.partner(c.flow.To).copyingAt = now
		b.SentTo(c.flow.To, pass.exempt)
		if pass.background > 0 {
			b.Took(now, &c.flow, pass.background, pass.batch)
		}
	})
	return pass.wait
}
