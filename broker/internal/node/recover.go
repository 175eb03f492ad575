package node

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/adminapi"
	"github.com/ister-mq/ister/broker/internal/claim"
	"github.com/ister-mq/ister/broker/internal/dataplane"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

const (
	reachCall = "copies.reach"
	// reachTimeout bounds the wait for what one node holds.
	reachTimeout = 5 * time.Second
	// returnWait is how long a broker that has just been started gets to register, before its partition is recovered
	// without it.
	returnWait = 5 * time.Second
)

// handleReach tells other nodes how far copies here reach.
func (n *Node) handleReach() {
	n.endpoint.Handle(reachCall, peer.MembersOnly, peer.Decoded(func(_ context.Context, _ peer.Identity, ids []model.Partition) (any, error) {
		return n.data.Reach(ids), nil
	}))
}

// Recover implements adminapi.Backend.
func (b *backend) Recover(ctx context.Context, recoveries []adminapi.Recovery, dryRun bool) {
	im := b.awaitReplicas(ctx, recoveries)
	copies := b.reach(ctx, im, recoveries)
	progress := b.Observations().Progress
	var elections []metadata.Election
	var at []int
	var down []*adminapi.Recovery
	for i := range recoveries {
		r := &recoveries[i]
		p := im.Partition(r.Partition)
		if !p.IsInOutage(r.LeaderEpoch) {
			r.Refusal = refusal.New(refusal.StaleRevision, r.Partition.String(), "the partition has had a leader meanwhile, or is gone", "look at a dry run again")
			continue
		}
		for _, one := range progress[r.Partition] {
			if r.KnownEnd == nil || one.LeaderLogEnd > *r.KnownEnd {
				end := one.LeaderLogEnd
				r.KnownEnd = &end
			}
		}
		best := farthest(p, copies[r.Partition])
		if home := im.HomeFromStore(p); best == model.NoNode && home != model.NoNode {
			r.IsEmpty = true
			if r.Leader, r.End = home, im.Head(p.ID).End; !dryRun {
				command := &metadata.RecoverFromStore{Partition: p.ID, Outage: r.LeaderEpoch}
				if _, err := b.Propose(withSteps(ctx, recoveries), command); err != nil {
					r.Refusal = refusalOf(err)
				}
				r.IsDone = r.Refusal == nil
			}
			continue
		}
		if r.MayBeginAgain && im.AreReplicasDown(p) {
			down = append(down, r)
			continue
		}
		if best == model.NoNode {
			r.Refusal = errNoReplica(im, p)
			continue
		}
		r.Leader, r.End = best, copies[r.Partition][best].End
		if copies[r.Partition][best].Lacks > 0 {
			r.KnownEnd = nil // The two ends would suggest that nothing is lost.
		}
		elections = append(elections, metadata.Election{Partition: r.Partition, Leader: best, Outage: r.LeaderEpoch})
		at = append(at, i)
	}
	b.beginAgain(withSteps(ctx, recoveries), im, down, dryRun)
	if dryRun || len(at) == 0 {
		return
	}
	for first := 0; first < len(at); first += metadata.PropagateMax {
		end := min(first+metadata.PropagateMax, len(at))
		b.electLossy(withSteps(ctx, recoveries), recoveries, elections[first:end], at[first:end])
	}
}

// withSteps gives the receipt of a request the recoveries as they are before a command.
func withSteps(ctx context.Context, recoveries []adminapi.Recovery) context.Context {
	if c := claim.Of(ctx); c == nil || c.Seal == nil {
		return ctx
	}
	return claim.WithPlan(ctx, slices.Clone(recoveries))
}

// errNoReplica is for a partition of which no node has offered a replica.
func errNoReplica(im *metadata.Image, p *metadata.Partition) *refusal.Refusal {
	const message = "no copy that can be used is on a node that answers"
	running := xslices.Filter(p.Replicas, im.Unfenced)
	if len(running) == 0 {
		return refusal.New(refusal.UncleanRefused, p.ID.String(), message, "start one of the nodes "+fmt.Sprint(p.Replicas))
	}
	return refusal.New(refusal.UncleanRefused, p.ID.String(), message,
		fmt.Sprintf("restart the nodes %v, which do not offer theirs; if their disks are lost, stop them and repeat", running))
}

// awaitReplicas returns the image by which to recover. It waits a moment while a partition would go on without any of
// its replicas, and has one on a broker that nobody has given up.
func (b *backend) awaitReplicas(ctx context.Context, recoveries []adminapi.Recovery) *metadata.Image {
	ctx, cancel := context.WithTimeout(ctx, returnWait)
	defer cancel()
	for {
		im := b.Image()
		mayReturn := func(id model.NodeID) bool { n := im.Nodes[id]; return n != nil && n.Goal != metadata.GoalLeave }
		waits := slices.ContainsFunc(recoveries, func(r adminapi.Recovery) bool {
			p := im.Partition(r.Partition)
			needsNoReplica := im.HomeFromStore(p) != model.NoNode || r.MayBeginAgain && im.AreReplicasDown(p)
			return needsNoReplica && !r.HasWaited && slices.ContainsFunc(p.Replicas, mayReturn)
		})
		if !waits || sleep.For(ctx, returnWait/100) != nil {
			return im
		}
	}
}

// electLossy has the controller decide a part of them, which fits one change. at has their places in
// recoveries.
func (b *backend) electLossy(ctx context.Context, recoveries []adminapi.Recovery, elections []metadata.Election, at []int) {
	result, err := b.Propose(ctx, &metadata.ElectLeaders{Elections: elections, AcceptLoss: true})
	decided, _ := result.(*metadata.ElectResult)
	for k, i := range at {
		r := &recoveries[i]
		switch {
		case err != nil || decided == nil:
			r.Refusal = refusalOf(err)
		case decided.Refusals[k] != "":
			r.Refusal = refusal.New(refusal.Reason(decided.Refusals[k]), r.Partition.String(), "the partition has changed meanwhile", "look again")
		default:
			r.IsDone = true
			b.n.logger.Warn("a copy that may lack acknowledged records leads on request", "partition", r.Partition.String(), "node", int(r.Leader), "log_end", int64(r.End))
		}
	}
}

// farthest is the live copy that holds most: the later leader epoch, then the higher end, then fewer holes.
func farthest(p *metadata.Partition, copies map[model.NodeID]dataplane.Reach) model.NodeID {
	best := model.NoNode
	for _, id := range p.Replicas {
		c, known := copies[id]
		if !known {
			continue
		}
		b := copies[best]
		order := cmp.Or(cmp.Compare(c.Epoch, b.Epoch), cmp.Compare(c.End, b.End), cmp.Compare(b.Lacks, c.Lacks))
		if best == model.NoNode || order > 0 {
			best = id
		}
	}
	return best
}

// reach asks every live node with a replica what it holds.
func (b *backend) reach(ctx context.Context, im *metadata.Image, recoveries []adminapi.Recovery) map[model.Partition]map[model.NodeID]dataplane.Reach {
	held := map[model.NodeID][]model.Partition{}
	for _, r := range recoveries {
		if p := im.Partition(r.Partition); p != nil && p.Leader == model.NoNode {
			for _, id := range p.Replicas {
				held[id] = append(held[id], r.Partition)
			}
		}
	}
	return gather(ctx, b, im, reachTimeout, reachCall, held,
		func(_ context.Context, ids []model.Partition) []dataplane.Reach { return b.n.data.Reach(ids) },
		func(r dataplane.Reach) model.Partition { return r.Partition })
}
