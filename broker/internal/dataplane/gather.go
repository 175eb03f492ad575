package dataplane

import (
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/segment"
)

// gathering has the partitions whose newest batches wait for the next round. Neither followers nor the flusher are told
// of those, which delays their commit and changes nothing else.
type gathering struct {
	mu      sync.Mutex // guards the fields below; no other lock is taken under it
	cadence cadence
	locals  []*local
	timer   *time.Timer // begins the round
	isTimed bool
}

// gather notes that a leader has appended from an offset on. Under l.mu. The caller has to see to a round.
func (l *local) gather(from model.Offset, bytes int) {
	g := &l.plane.gathering
	g.mu.Lock()
	defer g.mu.Unlock()
	g.cadence.bytes += bytes
	if !l.isGathered {
		l.isGathered, l.gatheredFrom = true, from
		g.locals = append(g.locals, l)
	}
}

// released is the end of what followers and the flusher are given. Under mu.
func (l *local) released() model.Offset {
	if l.isGathered {
		return min(l.gatheredFrom, l.replica.LogEnd())
	}
	return l.replica.LogEnd()
}

func (g *gathering) requested(now time.Time, batches int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.cadence.requested(now, batches)
}

func (g *gathering) answered(took time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.cadence.answered(took)
}

// beginRoundSoon follows the appends of a request.
func (p *Plane) beginRoundSoon(isPipelined bool) {
	g := &p.gathering
	g.mu.Lock()
	wait := g.cadence.wait(time.Now(), isPipelined)
	if wait > 0 && len(g.locals) > 0 && !g.isTimed {
		g.isTimed = true
		g.timer.Reset(wait)
	}
	g.mu.Unlock()
	if wait == 0 {
		p.beginRound()
	}
}

func (p *Plane) beginRound() {
	var space [8]segment.SyncRequest
	p.flusher.RequestAll(p.release(space[:0]))
}

// joinRound is given the syncs of a follower. If this node's own round is nearly due, it begins now and shares them. That
// also brings the rounds of the nodes into step.
func (p *Plane) joinRound(syncs []segment.SyncRequest) []segment.SyncRequest {
	g, now := &p.gathering, time.Now()
	g.mu.Lock()
	g.cadence.copied(now, len(syncs))
	isDue := g.isTimed && now.Sub(g.cadence.began) >= g.cadence.period()/2
	g.mu.Unlock()
	if isDue && len(syncs) > 0 {
		return p.release(syncs)
	}
	return syncs
}

// release gives what has gathered to the followers, and appends the syncs that the caller has to ask for.
func (p *Plane) release(syncs []segment.SyncRequest) []segment.SyncRequest {
	g, now := &p.gathering, time.Now()
	g.mu.Lock()
	locals := g.locals
	if g.isTimed {
		g.timer.Stop()
	}
	g.locals, g.isTimed = nil, false
	g.cadence.begin(now)
	g.mu.Unlock()
	for _, l := range locals {
		l.mu.Lock()
		l.isGathered = false
		for _, f := range l.follows {
			f.session.mark(f, true)
		}
		if !l.dropped && l.offline == nil && l.settings.Load().flushSync && l.wantFlush(now) {
			syncs = append(syncs, segment.SyncRequest{Log: l.log, End: l.log.LogEnd(), Done: l.flushDone})
		}
		l.mu.Unlock()
	}
	return syncs
}
