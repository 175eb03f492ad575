package controlplane

import (
	"context"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/broker/internal/quorum"
)

// What the control plane does about links that stay slow (decision 75). Package peer extends the timeout of each call
// by itself. This file has the waits for the quorum, the silence that a slow node is allowed, and its longer lease.

const (
	// commitTrips is how many round trips of the quorum a decision may take: a proof of leadership, a commit behind
	// another one, and the news of it.
	commitTrips = 6
	// commitSyncs is how many syncs it may take: the leader's and then a follower's, behind those of another commit.
	commitSyncs = 4
	// silentTrips is how many round trips may pass between two heartbeats of a node that has to connect anew.
	silentTrips = 5
	// leaseMax bounds a longer lease.
	leaseMax = 30 * time.Second
)

// otherAddresses are the raft addresses of the nodes that this one has to talk to.
func (p *Plane) otherAddresses() []string {
	id := p.store.get()
	var all []string
	if id.State != StateMember {
		all = slices.Clone(p.cfg.SeedNodes)
	}
	add := func(node model.NodeID) {
		if address, isKnown := p.raftAddress(node); isKnown && node != id.Node {
			all = append(all, address)
		}
	}
	for _, other := range id.OtherNodes {
		add(other.Node)
	}
	for node := range p.Image().Nodes {
		add(node)
	}
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(address string) bool { return address == p.cfg.Endpoints.Raft })
}

// memberRoundTrip implements quorum.RoundTrips.
func (p *Plane) memberRoundTrip(m quorum.Member) (time.Duration, bool) {
	if address, isKnown := p.raftAddress(m.Node); isKnown {
		return p.peer.RoundTrip(address)
	}
	return p.peer.RoundTrip(m.Address)
}

// quorumRoundTrip is the round trip to the controller, or to the majority that it needs. It is zero on a fast network.
func (p *Plane) quorumRoundTrip() time.Duration {
	if q := p.quorum.Load(); q != nil {
		return q.RoundTrip()
	}
	return 0
}

// commitDelay is what slow links and a slow disk add to a decision. This node's disk stands in for those of the voters.
func (p *Plane) commitDelay() time.Duration {
	return commitTrips*p.quorumRoundTrip() + commitSyncs*p.SyncTime()
}

// SyncTime is how long the latest syncs of the metadata took on this node. It is zero on a fast disk.
func (p *Plane) SyncTime() time.Duration {
	if q := p.quorum.Load(); q != nil {
		return q.SyncTime()
	}
	return 0
}

// withCommitTimeout bounds a wait for the quorum that takes at most usual on a fast network and fast disks.
func (p *Plane) withCommitTimeout(ctx context.Context, usual time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, usual+p.commitDelay())
}

// withAskTimeout bounds a request to the controller. The deadline of ctx, or else askTimeout, is for a fast network.
func (p *Plane) withAskTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, hasDeadline := ctx.Deadline(); !hasDeadline {
		return p.withCommitTimeout(ctx, askTimeout)
	}
	return peer.Extend(ctx, p.commitDelay())
}

// leaseLength is what a term knows of the length of one node's leases. The zero value grants the usual lease.
//
// The invariant is that no lease is longer than what the metadata records for its node, since a successor waits for
// that. So a longer lease is recorded before it is granted, and a shorter one is recorded only when the long ones have
// run out.
type leaseLength struct {
	granted     time.Duration // zero: the usual lease
	shortened   time.Time     // when granted was last lowered; zero: never
	isRecording bool          // a SetLease is being decided
}

// wantedLease is the lease that a node can renew in time over a round trip, or zero if the usual one will do. It is a
// multiple of the usual one, so that it seldom changes.
func wantedLease(usual, roundTrip time.Duration) time.Duration {
	needed := silentTrips*roundTrip + usual/3
	if needed <= usual {
		return 0
	}
	return min((needed + usual - 1).Truncate(usual), leaseMax)
}

// leaseOf is the length of the leases that this term grants to a node. term.mu is held.
func (term *controllerTerm) leaseOf(n *metadata.Node) time.Duration {
	return max(term.plane.timing.Lease, min(term.contact(n.ID).lease.granted, n.Lease))
}

// slack is how much longer than the usual lease a node may be silent. It covers every lease that the node can hold.
// term.mu is held.
func (term *controllerTerm) slack(n *metadata.Node) time.Duration {
	// Raft sends its heartbeats less often when the quorum is slow, also to a node that is near.
	measured := silentTrips*term.roundTrip(n) + term.plane.quorumRoundTrip()
	longest := max(n.Lease, term.contact(n.ID).lease.granted) // n may be older than the latest grant
	return max(measured, longest-term.plane.timing.Lease)
}

// roundTrip is that of the link to a node.
func (term *controllerTerm) roundTrip(n *metadata.Node) time.Duration {
	roundTrip, _ := term.plane.peer.RoundTrip(n.Endpoints.Raft)
	return roundTrip
}

// adjustLease fits the length of a node's leases to its link and to the quorum, whose proofs they rest on.
func (term *controllerTerm) adjustLease(ctx context.Context, n *metadata.Node) {
	if !term.plane.Image().IsServed() {
		return
	}
	wanted := wantedLease(term.plane.timing.Lease, max(term.roundTrip(n), term.plane.quorumRoundTrip()))
	term.mu.Lock()
	defer term.mu.Unlock()
	c := term.contact(n.ID)
	// The image is read under the lock, so that it has whatever the latest recordLease has written.
	if n = term.plane.Image().Nodes[n.ID]; n == nil || c.lease.isRecording {
		return
	}
	// An earlier controller granted its last lease before this term first looked for the node.
	hasLongLease := time.Since(later(c.since, c.lease.shortened)) <= n.Lease
	isHeard := !c.heard.IsZero() && !c.gone
	switch {
	case wanted > c.lease.granted && isHeard:
		term.recordLease(ctx, n.ID, max(wanted, n.Lease), wanted)
	case wanted < c.lease.granted && wanted <= c.lease.granted/2:
		c.lease.granted = wanted
		c.lease.shortened = time.Now()
	case c.lease.granted < n.Lease && !hasLongLease:
		term.recordLease(ctx, n.ID, c.lease.granted, c.lease.granted)
	}
}

// recordLease writes a lease to the metadata, beside the watch, and then grants one that is no longer. term.mu is held.
func (term *controllerTerm) recordLease(ctx context.Context, node model.NodeID, recorded, granted time.Duration) {
	term.contact(node).lease.isRecording = true
	term.wait.Go(func() {
		ctx, cancel := term.plane.withCommitTimeout(ctx, commitTimeout)
		defer cancel()
		err := term.submit(ctx, &metadata.SetLease{ID: node, Lease: recorded}).err
		if err == nil {
			term.plane.log.Info("lease of a node was fitted to its links",
				"node", node, "timeout", max(recorded, term.plane.timing.Lease))
		}
		term.mu.Lock()
		defer term.mu.Unlock()
		lease := &term.contact(node).lease
		lease.isRecording = false
		if err == nil { // Otherwise the next look tries again.
			lease.granted = granted
		}
	})
}

// longestLease is the longest that any node may hold.
func (p *Plane) longestLease() time.Duration {
	longest := p.timing.Lease
	for _, n := range p.Image().Nodes {
		longest = max(longest, n.Lease)
	}
	return longest
}
