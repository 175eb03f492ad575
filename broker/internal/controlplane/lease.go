package controlplane

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
)

// A lease tells a node that it has not been fenced without knowing it. Three rules make that true, however long any
// process is paused (decision 37):
//
//   - It counts from before the heartbeat was sent, and a controller counts a node's silence from the arrival.
//   - It counts from no later than the controller's latest proof that it leads. A successor is elected after that, and
//     waits a whole lease before it fences a silent node. The same goes for the latest time that it reached the node.
//   - It begins only when the node has applied the metadata that the controller had, which may hold its fence.
//
// On slow links a lease is longer than usual, and the metadata tells a successor how long: see latency.go.

// grant is a lease that begins when the node's image has a revision.
type grant struct {
	revision model.Revision
	end      time.Duration // since Plane.born
}

// grants are those that have not begun.
type grants struct {
	mu      sync.Mutex // guards waiting, and every change of Plane.lease
	waiting []grant
}

// LeaseValid reports whether this node may act as a partition leader now: its image has all that a controller had
// decided less than a lease ago (monotonic clock), and no controller fences it for silence before the lease ends.
func (p *Plane) LeaseValid() bool {
	if int64(time.Since(p.born)) < p.lease.Load() {
		return true
	}
	p.takeGrants()
	return int64(time.Since(p.born)) < p.lease.Load()
}

// takeGrants adds grants, and extends the lease by all those whose revision is here.
func (p *Plane) takeGrants(more ...grant) {
	p.grants.mu.Lock()
	defer p.grants.mu.Unlock()
	revision, now := p.Image().Revision, time.Since(p.born)
	p.grants.waiting = slices.DeleteFunc(append(p.grants.waiting, more...), func(g grant) bool {
		if g.revision <= revision {
			p.lease.Store(max(p.lease.Load(), int64(g.end)))
		}
		return g.revision <= revision || g.end <= now
	})
}

// dropLease ends the lease at once.
func (p *Plane) dropLease() {
	p.grants.mu.Lock()
	defer p.grants.mu.Unlock()
	p.grants.waiting = nil
	p.lease.Store(0)
}

// proofAge is how long ago this controller last provably led, but at most the longest lease.
func (term *controllerTerm) proofAge() time.Duration {
	return min(time.Since(term.quorum.LedAt(term.number)), max(leaseMax, term.plane.timing.Lease))
}

// recentProof divides the lease: how old the proof of a controller may be that answers a request.
const recentProof = 3

// awaitProof keeps a controller that was paused or cut off from answering out of its old image. Requests that write
// nothing, and refusals, would never meet raft otherwise.
func (term *controllerTerm) awaitProof(ctx context.Context) error {
	lease := term.plane.timing.Lease
	since := time.Now().Add(-lease / recentProof)
	isProven := func() bool { return term.quorum.LedAt(term.number).After(since) }
	if isProven() {
		return nil
	}
	ctx, cancel := term.plane.withCommitTimeout(ctx, lease)
	defer cancel()
	// Verify proves the present term, which may be a later one than this.
	if term.quorum.Verify(ctx) != nil || !isProven() {
		return term.plane.notController()
	}
	return nil
}
