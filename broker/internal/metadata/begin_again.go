package metadata

import (
	"slices"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

func init() {
	registerCommand(&BeginAgain{}, "begin_again", Everywhere)
	registerResult(&BeginAgainResult{}, "begin_again")
}

// BeginAgain gives partitions whose replicas are all down an empty log, in a new LossEpoch. A person asks for it,
// since all their records are lost. The old replicas are not Retiring, so a node that returns does not delete its own.
// Result: BeginAgainResult.
type BeginAgain struct {
	Partitions []model.Partition `json:"partitions"`
	// Outages is empty, or has one for each partition.
	Outages []Outage `json:"outages,omitempty"`
}

// BeginAgainResult has the new leader of each partition, in order. It is NoNode for one that stays as it was.
type BeginAgainResult struct {
	Leaders []model.NodeID `json:"leaders"`
}

// AreReplicasDown reports a partition that has no leader, and no replica on an unfenced node.
func (im *Image) AreReplicasDown(p *Partition) bool {
	return p != nil && p.Leader == model.NoNode && !slices.ContainsFunc(p.Replicas, im.Unfenced)
}

func (c *BeginAgain) decide(im *Image, env Env) (Decision, error) {
	result := &BeginAgainResult{Leaders: make([]model.NodeID, len(c.Partitions))}
	d := Decision{Result: result}
	// Each partition is placed with the earlier ones counted, so that they spread over the nodes.
	draft := NewDraft(im)
	for i, id := range c.Partitions {
		now := draft.Image()
		p := now.Partition(id)
		isLaterOutage := i < len(c.Outages) && !p.IsInOutage(c.Outages[i])
		if isLaterOutage || !now.AreReplicasDown(p) || len(now.staying()) == 0 {
			continue
		}
		empty := now.beginAgain(p)
		if empty.Leader == model.NoNode {
			continue
		}
		changed := &PartitionChanged{Partition: empty}
		draft.Apply(Batch{Base: now.Revision, Records: []Record{changed}})
		d.Records = append(d.Records, changed)
		result.Leaders[i] = empty.Leader
		if o := im.Operations[p.Operation]; o != nil {
			// A move under way would otherwise switch to its target, or go back to the lost replicas.
			d.Records = append(d.Records, &MoveChanged{
				Operation: o.ID, Partition: id, State: MoveFailed, Reason: string(refusal.NodeUnreachable),
				UpdatedAt: env.Now,
			})
		}
	}
	return d, nil
}
