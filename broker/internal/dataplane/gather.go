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
	roundAt time.Time // when it begins at the latest; zero: nothing waits for it
	sharing sharing
	delayed int64 // rounds that were put off

	timer   *time.Timer // for the earlier of roundAt and sharing.until
	timerAt time.Time   // zero: it is not set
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

func (g *gathering) requested(now time.Time, l load) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.cadence.requested(now, l)
}

func (g *gathering) answered(took time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.cadence.answered(took)
}

// earlier takes the zero time for never.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// setTimer follows each change of roundAt or sharing. Under mu.
func (g *gathering) setTimer(now time.Time) {
	at := earlier(g.roundAt, g.sharing.until)
	switch {
	case at.Equal(g.timerAt):
	case at.IsZero():
		g.timer.Stop()
	default:
		g.timer.Reset(at.Sub(now))
	}
	g.timerAt = at
}

// catchUp does what was put off and whose time is over.
func (p *Plane) catchUp() {
	g := &p.gathering
	g.mu.Lock()
	now := time.Now()
	isDue := func(at time.Time) bool { return !at.IsZero() && !at.After(now) }
	begins := isDue(g.roundAt)
	g.timerAt = time.Time{}
	g.mu.Unlock()
	var syncs []segment.SyncRequest
	if begins {
		syncs = g.share(p.release(nil), nil)
	}
	g.mu.Lock()
	if isDue(g.sharing.until) {
		syncs = g.sharing.take(syncs)
	}
	g.setTimer(time.Now())
	g.mu.Unlock()
	p.flusher.Help(syncs)
}

// beginRoundSoon follows the appends of a request.
func (p *Plane) beginRoundSoon(l load, isPipelined bool) {
	g := &p.gathering
	g.mu.Lock()
	now := time.Now()
	wait := g.cadence.wait(now, l, isPipelined)
	if wait > 0 && len(g.locals) > 0 {
		if g.roundAt.IsZero() {
			g.delayed++
		}
		g.roundAt = earlier(g.roundAt, now.Add(wait))
		g.setTimer(now)
	}
	g.mu.Unlock()
	if wait == 0 {
		p.beginRound()
	}
}

func (p *Plane) beginRound() {
	var space [8]segment.SyncRequest
	p.flusher.RequestAll(p.gathering.share(p.release(space[:0]), nil))
}

// joinRound is given the syncs of a fetcher, and returns those that it has to ask for. If this node's own round is nearly
// due, it begins now and shares them. That also brings the rounds of the nodes into step.
func (p *Plane) joinRound(f *fetcher, syncs []segment.SyncRequest, bytes int) []segment.SyncRequest {
	if len(syncs) == 0 {
		return syncs
	}
	g := &p.gathering
	g.mu.Lock()
	now := time.Now()
	g.cadence.count(now, load{len(syncs), bytes})
	isDue := !g.roundAt.IsZero() && now.Sub(g.cadence.began) >= g.roundAt.Sub(now)
	g.mu.Unlock()
	if isDue {
		syncs = p.release(syncs)
	}
	return g.share(syncs, f)
}

// share returns the syncs that are to be asked for now. f brought them, unless it is nil.
func (g *gathering) share(syncs []segment.SyncRequest, f *fetcher) []segment.SyncRequest {
	g.mu.Lock()
	defer g.mu.Unlock()
	now, period := time.Now(), g.cadence.period(true)
	if f == nil || f == f.lanes.quick {
		if f != nil {
			g.sharing.came(f, now, period)
		}
		syncs = g.sharing.add(syncs, now, period)
	}
	g.setTimer(now)
	return syncs
}

// release gives what has gathered to the followers, and appends its syncs. The caller has to share them.
func (p *Plane) release(syncs []segment.SyncRequest) []segment.SyncRequest {
	g, now := &p.gathering, time.Now()
	g.mu.Lock()
	locals := g.locals
	g.locals, g.roundAt = nil, time.Time{}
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
