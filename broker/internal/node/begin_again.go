package node

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/adminapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// runningProbeTimeout bounds the question whether the process of a fenced node runs.
const runningProbeTimeout = time.Second

// beginAgain gives empty replicas to partitions whose replicas are all on fenced nodes (decision 78).
func (b *backend) beginAgain(ctx context.Context, im *metadata.Image, down []*adminapi.Recovery, dryRun bool) {
	if len(down) == 0 {
		return
	}
	// A node that reads its logs after a crash is fenced for as long as that takes, and is not lost.
	running := b.runningFenced(ctx, im)
	var lost []*adminapi.Recovery
	for _, r := range down {
		holder, isRunning := xslices.Find(im.Partition(r.Partition).Replicas, func(id model.NodeID) bool {
			return model.HasNode(running, id)
		})
		if !isRunning {
			lost = append(lost, r)
			continue
		}
		r.Refusal = refusal.New(refusal.UncleanRefused, r.Partition.String(),
			fmt.Sprintf("node %d has a replica and runs, but does not serve", holder),
			"wait until it is ready; if its disk is lost, stop it and repeat")
	}
	for some := range slices.Chunk(lost, metadata.PropagateMax) {
		leaders, err := b.decideBeginAgain(ctx, im, some, dryRun)
		for i, r := range some {
			switch {
			case refusal.As(err) != nil:
				r.Refusal = refusal.As(err)
			case err != nil:
				r.Refusal = refusal.New(refusal.OutcomeUnknown, r.Partition.String(), err.Error(), "repeat")
			case leaders[i] == model.NoNode:
				r.Refusal = refusal.New(refusal.UncleanRefused, r.Partition.String(),
					"the partition has changed meanwhile, or every broker that runs is being removed",
					"repeat; if that does not help, add a broker")
			default:
				r.Leader, r.End, r.IsEmpty = leaders[i], im.Partition(r.Partition).LogStart, true
				if !dryRun {
					r.IsDone = true
					b.n.logger.Warn("partition began again without its replicas on request",
						"partition", im.PartitionName(r.Partition), "node", int(r.Leader))
				}
			}
		}
	}
}

// decideBeginAgain returns the new leaders. A dry run decides on the image here, and writes nothing.
func (b *backend) decideBeginAgain(
	ctx context.Context, im *metadata.Image, lost []*adminapi.Recovery, dryRun bool,
) ([]model.NodeID, error) {
	// Probes that were cut short say nothing of the nodes.
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	command := &metadata.BeginAgain{
		Partitions: xslices.Map(lost, func(r *adminapi.Recovery) model.Partition { return r.Partition }),
		Outages:    xslices.Map(lost, func(r *adminapi.Recovery) metadata.Outage { return r.LeaderEpoch }),
	}
	var decision metadata.Decision
	var err error
	if dryRun {
		decision, err = metadata.Decide(im, command, metadata.Env{})
	} else {
		decision.Result, err = b.Propose(ctx, command)
	}
	if err != nil {
		return nil, err
	}
	return decision.Result.(*metadata.BeginAgainResult).Leaders, nil
}

// runningFenced lists the fenced nodes whose process answers. A new node at the address of an old one does not count.
func (b *backend) runningFenced(ctx context.Context, im *metadata.Image) []model.NodeID {
	ctx, cancel := context.WithTimeout(ctx, runningProbeTimeout)
	defer cancel()
	fenced := xslices.Filter(im.SortedNodes(), func(n *metadata.Node) bool { return n.Fenced && !n.Lost })
	running := make([]model.NodeID, len(fenced))
	var probes sync.WaitGroup
	for i, n := range fenced {
		probes.Go(func() {
			who, err := b.n.endpoint.Probe(ctx, peer.Target{Address: n.Endpoints.Raft})
			if err == nil && who.Incarnation == n.Incarnation {
				running[i] = n.ID
			}
		})
	}
	probes.Wait()
	return slices.DeleteFunc(running, func(id model.NodeID) bool { return id == model.NoNode })
}
