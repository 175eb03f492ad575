package metadata

import (
	"fmt"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

func init() {
	registerCommand(&RemoveNode{}, "remove_node", Repeatable, ControllerOnly)
	registerResult(&RemoveResult{}, "remove")
	registerRecord(&NodeRemoved{}, "node_removed")
}

// RemoveNode tombstones a node. Refused while it holds a replica, leads, is retiring a copy or has a live operation.
// The caller repeats the command while the result has RemoveResult.Unfinished set. PlacementRevision, when not zero,
// must be current.
type RemoveNode struct {
	ID                model.NodeID   `json:"id"`
	PlacementRevision model.Revision `json:"placement_revision,omitempty"`
	Reason            string         `json:"reason,omitempty"`
}

// mustBeEmpty keeps the log from ever listing a replica on a node that is gone. The controller has already checked the
// removal (package membership), and reported every blocker and its remedy.
func (im *Image) mustBeEmpty(n *Node) error {
	load := im.NodeLoad(n.ID)
	drain := fmt.Sprintf("run `brokers unload --broker-id %d --wait` first", n.ID)
	switch {
	case load.Leaders > 0:
		return refusal.New(refusal.NodeHoldsLeaders, n.ID, fmt.Sprintf("node %d leads %d partitions", n.ID, load.Leaders), drain)
	case load.Replicas > 0:
		return refusal.New(refusal.NodeHoldsReplicas, n.ID, fmt.Sprintf("node %d holds %d replicas", n.ID, load.Replicas), drain)
	}
	for _, o := range im.LiveOperations() {
		for m := range o.Moves.Unfinished() {
			if model.HasNode(m.To, n.ID) || model.HasNode(m.From, n.ID) {
				return refusal.New(refusal.NodeHasMoves, n.ID,
					fmt.Sprintf("node %d takes part in moves of %s", n.ID, o.ID), "wait for it, or cancel it")
			}
		}
	}
	// Retiring replicas block the removal only of an unfenced node, since a fenced node cannot confirm that it has
	// given them up.
	if load.Retiring > 0 && !n.Fenced {
		return refusal.New(refusal.NodeHoldsReplicas, n.ID,
			fmt.Sprintf("node %d is still giving up %d copies", n.ID, load.Retiring), "wait a moment and repeat")
	}
	return nil
}

func (c *RemoveNode) decide(im *Image, env Env) (Decision, error) {
	n := im.Nodes[c.ID]
	if n == nil {
		if im.Tombstones[c.ID] != nil {
			return Decision{}, nil
		}
		return Decision{}, nodeNotFound(c.ID)
	}
	if err := im.CheckPlacement(c.PlacementRevision); err != nil {
		return Decision{}, err
	}
	if len(im.Nodes) == 1 {
		return Decision{}, refusal.New(refusal.LastVoter, c.ID.String(), "the last node cannot be removed", "stop it instead")
	}
	if err := im.mustBeEmpty(n); err != nil {
		return Decision{}, err
	}
	d := Decision{Records: im.cleared(c.ID, im.DeletedOn(c.ID))}
	for _, p := range partitionsOf(im.TopicsOn(c.ID)) {
		if !model.HasNode(p.Retiring, c.ID) {
			continue
		}
		if len(d.Records) >= PropagateMax {
			d.Result = &RemoveResult{Unfinished: true}
			return d, nil
		}
		np := p.clone()
		np.Retiring = model.WithoutNode(p.Retiring, c.ID)
		d.Records = append(d.Records, &PartitionChanged{Partition: np})
	}
	d.Records = append(d.Records, &NodeRemoved{Tombstone: &Tombstone{
		ID: n.ID, Incarnation: n.Incarnation, RemovedAt: env.Now, Reason: c.Reason,
		// An unfinished removal leaves at least one retiring replica to its last step, so Retiring is 0 only if the
		// node itself gave up every replica. A lost node may have replicas that the recovered metadata does not list.
		Emptied: !n.Lost && im.NodeLoad(n.ID).Retiring == 0,
	}})
	return d, nil
}

// RemoveResult reports that the node is not removed yet, because it had more replicas than one metadata change can
// clear.
type RemoveResult struct {
	Unfinished bool `json:"unfinished"`
}

// NodeRemoved retires a node id for ever.
type NodeRemoved struct {
	Tombstone *Tombstone `json:"tombstone"`
}

func (r *NodeRemoved) apply(d *draft) {
	im := d.image
	delete(own(&d.nodes, &im.Nodes), r.Tombstone.ID)
	own(&d.tombstones, &im.Tombstones)[r.Tombstone.ID] = r.Tombstone
	if im.BrokerConfig[r.Tombstone.ID] != nil {
		(&BrokersConfigured{Node: r.Tombstone.ID}).apply(d)
	}
	d.placementChanged()
}
