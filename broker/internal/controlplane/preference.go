package controlplane

import (
	"context"
	"maps"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// preference has the nodes to which leaderships could be handed back, or lately were.
type preference struct {
	nodes map[model.NodeID]*preferredNode
	// isHurried ends the waits, since another node has been stopped. In a rolling restart, the leaders of several nodes
	// would otherwise pile up on the rest.
	isHurried bool
}

type preferredNode struct {
	epoch         model.NodeEpoch
	since, seenAt time.Time // when it first and last could have had one
	handed        map[model.Partition]bool
}

// prefer hands leadership back to the preferred nodes.
func (term *controllerTerm) prefer(ctx context.Context, u *upkeep, back *preference) {
	back.isHurried = term.hasStop.Swap(false)
	im := term.plane.Image()
	elections := back.due(im, u.preferredElections(im, term.disks()), time.Now(), term.plane.timing.Prefer)
	if len(elections) == 0 {
		return
	}
	term.proposeAll(ctx, []metadata.Command{&metadata.ElectLeaders{Elections: elections}})
	term.plane.log.Info("leadership was handed back to preferred nodes", "partitions", len(elections))
}

// due are the elections of the nodes that could have led something for the whole wait. That shows a node to be stable,
// so its other partitions follow as they catch up. A restart, or a partition that it did not keep, begins another wait.
func (p *preference) due(
	im *metadata.Image, possible []metadata.Election, now time.Time, wait time.Duration,
) []metadata.Election {
	if p.nodes == nil {
		p.nodes = map[model.NodeID]*preferredNode{}
	}
	for _, e := range possible {
		n, epoch := p.nodes[e.Leader], im.Nodes[e.Leader].Epoch
		if n == nil || n.epoch != epoch || n.handed[e.Partition] {
			n = &preferredNode{epoch: epoch, since: now, handed: map[model.Partition]bool{}}
			p.nodes[e.Leader] = n
		}
		n.seenAt = now
		if p.isHurried {
			n.since = now.Add(-wait)
		}
	}
	maps.DeleteFunc(p.nodes, func(_ model.NodeID, n *preferredNode) bool {
		isInterrupted := len(n.handed) == 0 && n.seenAt.Before(now)
		return isInterrupted || now.Sub(n.seenAt) > wait
	})
	due := xslices.Filter(possible, func(e metadata.Election) bool { return now.Sub(p.nodes[e.Leader].since) >= wait })
	for _, e := range due {
		p.nodes[e.Leader].handed[e.Partition] = true
	}
	return due
}
