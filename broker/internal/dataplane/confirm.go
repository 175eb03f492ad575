package dataplane

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// A write is safe by its commit, but a read is answered by the leader alone. To say what the newest state is, a leader
// must know that no successor has changed it since the read arrived. The lease says so. Without it the followers are
// asked, as in raft's ReadIndex: each one that could be elected gets a response, and its next request shows that it
// still followed afterwards. A request that is merely recent shows nothing, since it may have waited in a socket.

// standing is what was known when a read arrived.
type standing struct {
	since     time.Time
	hadLease  bool
	hasWoken  bool // the process has stood still a moment ago; set for fetches only
	asksStart bool // the answer depends on the log start
}

// confirmations are the reads that wait for followers.
type confirmations struct {
	waiting atomic.Int32
	asked   sleep.Signal // a follower's request came while reads waited

	// isLeaving says that this node has asked for others to lead its partitions.
	isLeaving atomic.Bool
	// tickedAt and wokeAt are when clockLoop last ran, and when it last found that the process had stood still.
	tickedAt, wokeAt atomic.Pointer[time.Time]
}

// leadsByNewest reports that the newest image has no other leader than this replica, and has had none since the
// replica's epoch. The lease vouches for that image, which reconcile may not have carried out yet. Under mu.
func (l *local) leadsByNewest() bool {
	if l.assigned == nil {
		return false
	}
	state := l.plane.control.Image().Partition(l.id)
	return state != nil && state.Leader == l.assigned.Leader && state.LeaderEpoch <= l.assigned.LeaderEpoch+1
}

// mayBeDropped reports that the controller may at any moment choose another leader and take this one out of the ISR,
// without waiting for its lease. Under mu.
func (l *local) mayBeDropped() bool {
	state := l.assigned
	isMoved := model.HasNode(state.Removing, state.Leader) &&
		!slices.ContainsFunc(state.Adding, func(id model.NodeID) bool { return !l.replica.MayBeInSync(id) })
	isNew := model.HasNode(state.Adding, state.Leader) // Its move may be cancelled.
	return isMoved || isNew || l.mayCountAsStalled() || l.plane.confirmations.isLeaving.Load()
}

// mayCountAsStalled reports that the controller has a report of this leader's stall, or may get one. Under mu.
func (l *local) mayCountAsStalled() bool {
	listed, until := l.assigned.Impairment(l.assigned.Leader), l.yieldsUntil.Load()
	isListed := listed != nil && listed.State == metadata.CopyStalled
	isOnItsWay := until != nil && time.Now().Before(*until)
	return l.condition.state == metadata.CopyStalled || isListed || isOnItsWay
}

// noteYielding is called before a stall is reported. The stall may be over before the controller's decision has come
// here, so the lease is not trusted for as long as the report may take, and then until every older lease has ended.
func (l *local) noteYielding() {
	p := l.plane
	self, _ := p.control.Self()
	lease := max(p.followedFor(), p.control.Image().LongestLease(self))
	l.yieldsUntil.Store(new(time.Now().Add(proposeTimeout + lease)))
}

// wasDeleting reports that followers may have had a later log start at a time than this leader has now. Under mu.
func (l *local) wasDeleting(at time.Time) bool {
	before, isPending := l.replica.Deletion()
	return isPending && before > l.replica.LogStart() && !l.deletion.since.After(at)
}

// unconfirmed lists the followers that have to confirm this leader for a read, and have not. Under mu, on the leader.
func (l *local) unconfirmed(s standing) (nodes []model.NodeID) {
	hasLease := s.hadLease || l.plane.control.LeaseValid()
	// A successor can commit nothing while this replica is in the ISR, but it shows its own log start at once.
	isStartInDoubt := s.asksStart && l.wasDeleting(s.since)
	if hasLease && !l.mayBeDropped() && !isStartInDoubt {
		return nil
	}
	for _, id := range l.assigned.Replicas {
		// With the lease this leader knows who is fenced. An eligible replica that is not may succeed it (decision 127).
		mayBeUp := !hasLease || l.plane.control.Image().Unfenced(id)
		matters := l.replica.MayBeInSync(id) || mayBeUp && l.assigned.Member(id)
		if id != l.assigned.Leader && matters && !slices.ContainsFunc(l.follows, func(f *follow) bool {
			return f.session.from.Node == id && f.position.LeaderEpoch == l.replica.LeaderEpoch() &&
				f.session.askedAfter(s.since)
		}) {
			nodes = append(nodes, id)
		}
	}
	return nodes
}

// isConfirmed reports that no other leader has changed the partition before a read arrived.
func (l *local) isConfirmed(s standing) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.serving(model.NoEpoch) == nil && l.leadsByNewest() && len(l.unconfirmed(s)) == 0
}

// askFollowers has a response sent to those that have not confirmed, and reports whether they are worth waiting for.
func (l *local) askFollowers(s standing) (waits bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.serving(model.NoEpoch) != nil || !l.leadsByNewest() {
		return false
	}
	nodes := l.unconfirmed(s)
	for _, id := range nodes {
		if !l.followedBy(id, time.Now(), l.plane.followedFor()) {
			return false
		}
	}
	for _, f := range l.follows {
		if model.HasNode(nodes, f.session.from.Node) && !f.session.answeredAfter(s.since) {
			f.isAwaited.Store(true)
			f.session.mark(f, true)
		}
	}
	return len(nodes) > 0
}

// confirm begins a read of n partitions. It returns at once while the lease is enough, and otherwise when the followers
// have confirmed this leader or are silent. isConfirmed then tells which.
func (p *Plane) confirm(ctx context.Context, n int, partition func(i int) model.Partition) standing {
	return p.confirmFor(ctx, standing{}, n, partition)
}

// confirmFor is confirm for a read that s describes.
func (p *Plane) confirmFor(ctx context.Context, s standing, n int, partition func(i int) model.Partition) standing {
	s.since, s.hadLease = time.Now(), p.control.LeaseValid()
	ask := func() (waits bool) {
		for i := range n {
			if l := p.local(partition(i)); l != nil && l.askFollowers(s) {
				waits = true
			}
		}
		return waits
	}
	if !ask() {
		return s
	}
	c := &p.confirmations
	c.waiting.Add(1)
	defer c.waiting.Add(-1)
	ctx, cancel := context.WithTimeout(ctx, p.followedFor())
	defer cancel()
	for next := c.asked.C(); ask(); next = c.asked.C() {
		select {
		case <-next:
		case <-time.After(tickInterval): // The lease may be back, or a session has ended.
		case <-ctx.Done():
			return s
		case <-p.ctx.Done():
			return s
		}
	}
	return s
}

// confirmFetch is confirm for a fetch, which names many partitions and is frequent. It trusts the lease alone.
func (p *Plane) confirmFetch(ctx context.Context, request *dataapi.FetchRequest) standing {
	s, hasWoken := standing{hadLease: p.control.LeaseValid()}, p.confirmations.wokeLately(p.cfg.followedFor())
	if !s.hadLease {
		s = p.confirm(ctx, len(request.Partitions), func(i int) model.Partition { return request.Partitions[i].ID })
	}
	s.hasWoken = hasWoken
	return s
}

// mayServe reports whether a leader answers a fetch. What is committed is served also by one that is not confirmed, so
// that it can be read while the other brokers are away. But a process that has just woken may have slept through a
// deletion, and will soon know.
func (l *local) mayServe(s standing, isCommitted bool) bool {
	return isCommitted && !s.hasWoken || (s.hadLease || l.isConfirmed(s)) && l.plane.mayAct(l)
}

// standstill is from how long a pause between two ticks on the process is taken to have stood still.
const standstill = time.Second

// tick notes that the process runs.
func (c *confirmations) tick() {
	now := time.Now()
	if last := c.tickedAt.Load(); last != nil && now.Sub(*last) > standstill {
		c.wokeAt.Store(&now)
	}
	c.tickedAt.Store(&now)
}

// wokeLately reports that the process has stood still within a time. That may be before the tick which notes it.
func (c *confirmations) wokeLately(within time.Duration) bool {
	ticked := c.tickedAt.Load()
	woke := c.wokeAt.Load()
	return ticked != nil && time.Since(*ticked) > standstill || woke != nil && time.Since(*woke) < within
}

// Leaving tells the plane that its node is about to ask for others to lead its partitions.
func (p *Plane) Leaving() { p.confirmations.isLeaving.Store(true) }

// Leads reports whether this node leads a partition, and no other has changed it before the call. Without the lease it
// waits for a round trip to the followers.
func (p *Plane) Leads(id model.Partition) bool {
	l := p.local(id)
	return l != nil && l.leads.Load() && l.isConfirmed(p.confirm(p.ctx, 1, func(int) model.Partition { return id }))
}

// answeredAfter reports that a response was begun at a time or later.
func (s *session) answeredAfter(t time.Time) bool { return s.answered.Load() > int64(t.Sub(s.began)) }

// askedAfter reports that the follower has made a request after a response that was begun later than a time.
func (s *session) askedAfter(t time.Time) bool { return s.confirmed.Load() > int64(t.Sub(s.began)) }
