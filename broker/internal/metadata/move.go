package metadata

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

func init() {
	registerCommand(&AdvanceMove{}, "advance_move", ControllerOnly)
	registerCommand(&AdvanceMoves{}, "advance_moves", ControllerOnly)
	registerRecord(&MoveChanged{}, "move_changed")
}

// AdvanceMove takes one move one stage on: planned -> adding (or the hand-over),
// adding -> switched (one record; needs every adding node in the ISR and
// |ISR minus removing| >= min ISR), switched -> done (when Retiring is empty).
// Refused, unchanged, when the conditions do not hold.
type AdvanceMove struct {
	Operation model.OperationID `json:"operation"`
	Partition model.Partition   `json:"partition"`
	To        MoveState         `json:"to"` // adding, switched, done, cancelled or failed
	Reason    string            `json:"reason,omitempty"`
}

func (c *AdvanceMove) decide(im *Image, env Env) (Decision, error) {
	return c.advance(im, im.Propagating(), env)
}

// AdvanceMoves takes many moves one stage on in one revision. It leaves out each move that would be refused alone, and
// is refused only if that leaves nothing to write.
type AdvanceMoves struct {
	Moves []*AdvanceMove `json:"moves"`
}

func (c *AdvanceMoves) decide(im *Image, env Env) (Decision, error) {
	var all Decision
	var refused error
	propagating := im.Propagating()
	named := make(map[model.Partition]bool, len(c.Moves))
	for _, one := range c.Moves {
		// All are decided on the same image, so a second change of a partition would overwrite the first.
		if one == nil || named[one.Partition] {
			continue
		}
		named[one.Partition] = true
		d, err := one.advance(im, propagating, env)
		if err != nil {
			refused = err
			continue
		}
		all.Records = append(all.Records, d.Records...)
	}
	if len(all.Records) == 0 {
		return Decision{}, refused
	}
	return all, nil
}

func (c *AdvanceMove) advance(im *Image, propagating []*Node, env Env) (Decision, error) {
	o := im.Operations[c.Operation]
	if o == nil {
		return Decision{}, operationNotFound(c.Operation)
	}
	m := o.Moves.Of(c.Partition)
	if m == nil {
		return Decision{}, refusal.New(refusal.PartitionNotFound, c.Partition.String(), fmt.Sprintf("%s has no move of it", o.ID), "")
	}
	if m.State == c.To {
		return Decision{}, nil
	}
	p := im.Partition(c.Partition)
	if p == nil {
		c.To = MoveCancelled
	} else if im.propagate(im.Topics.Get(p.ID.Topic), p, propagating) != nil {
		return Decision{}, refusal.New(refusal.NodeNotReady, c.Partition.String(), "a change of a node has not reached the partition yet", "wait a moment")
	}
	moved := &MoveChanged{Operation: o.ID, Partition: m.Partition, State: c.To, Reason: c.Reason, UpdatedAt: env.Now}
	np, err := advanced(im, o, m, p, c.To)
	if err != nil {
		return Decision{}, err
	}
	d := Decision{Records: []Record{moved}}
	if np != nil {
		d.Records = append(d.Records, &PartitionChanged{Partition: np})
	}
	return d, nil
}

// advanced is the partition after the stage, nil when it does not change.
func advanced(im *Image, o *Operation, m *Move, p *Partition, to MoveState) (*Partition, error) {
	switch {
	case p == nil && !m.State.Done():
		return nil, nil
	case m.State == MovePlanned && (to == MoveCancelled || to == MoveFailed):
		return nil, nil
	case m.State == MovePlanned && to == MoveDone:
		return handOver(im, m, p)
	case m.State == MovePlanned && to == MoveAdding:
		return startAdding(im, o, m, p)
	case m.State == MoveAdding && to == MoveSwitched:
		return switchOver(im, m, p)
	case m.State == MoveAdding && (to == MoveCancelled || to == MoveFailed):
		return revert(im, m, p)
	case m.State == MoveSwitched && to == MoveDone:
		for _, id := range p.Retiring {
			if im.Unfenced(id) {
				return nil, refusal.New(refusal.NodeHoldsReplicas, id,
					fmt.Sprintf("node %d has not given up its copy of %s", id, p.ID), "wait")
			}
		}
		return nil, nil
	}
	return nil, refusal.New(refusal.OperationPastCancel, m.Partition.String(),
		fmt.Sprintf("a move cannot go from %s to %s", m.State, to), "")
}

// handOver reorders the replicas and elects the wanted leader.
func handOver(im *Image, m *Move, p *Partition) (*Partition, error) {
	if m.ReplicasChange() || len(p.Target) > 0 || !sameNodes(m.To, p.Replicas) {
		return nil, refusal.New(refusal.StaleRevision, p.ID.String(), "the partition's replicas are not those of the plan", "plan again")
	}
	leader := m.Leader
	if leader == model.NoNode {
		leader = p.Leader
	} else if !model.HasNode(p.ISR, leader) || !im.Unfenced(leader) || !p.mayLead(leader) {
		return nil, refusal.New(refusal.NotInSync, leader, fmt.Sprintf("node %d is not an in-sync replica of %s", leader, p.ID), "wait until it has caught up")
	}
	np := im.elected(p, leader)
	np.Replicas = m.To
	return im.tidy(np), nil
}

func startAdding(im *Image, o *Operation, m *Move, p *Partition) (*Partition, error) {
	if len(p.Target) > 0 || !sameNodes(m.From, p.Replicas) {
		return nil, refusal.New(refusal.StaleRevision, p.ID.String(), "the partition's replicas are not those of the plan", "plan again")
	}
	np := p.clone()
	np.Target, np.Operation = m.To, o.ID
	np.Adding, np.Removing = nil, nil
	for _, id := range m.To {
		if model.HasNode(p.Replicas, id) {
			continue
		}
		if !im.CanPlace(id) {
			return nil, refusal.New(refusal.NoPlacement, id, fmt.Sprintf("node %d is not active and alive", id), "wait for it, or cancel")
		}
		if model.HasNode(p.Retiring, id) {
			return nil, refusal.New(refusal.NodeHoldsReplicas, id,
				fmt.Sprintf("node %d is still giving up an earlier copy of %s", id, p.ID), "wait")
		}
		np.Adding = append(np.Adding, id)
	}
	np.Replicas = slices.Clone(m.To)
	for _, id := range p.Replicas {
		if !model.HasNode(m.To, id) {
			np.Removing = append(np.Removing, id)
			np.Replicas = append(np.Replicas, id)
		}
	}
	return np, nil
}

// switchOver is the one record by which a replica set changes.
func switchOver(im *Image, m *Move, p *Partition) (*Partition, error) {
	isr := slices.Clone(p.ISR)
	for _, id := range p.Removing {
		isr = model.WithoutNode(isr, id)
	}
	for _, id := range p.Adding {
		if plantRemoveEarly {
			continue
		}
		if !model.HasNode(p.ISR, id) || !im.Unfenced(id) || !p.mayLead(id) {
			return nil, refusal.New(refusal.NotInSync, id, fmt.Sprintf("node %d has not caught up with %s", id, p.ID), "wait")
		}
	}
	if plantRemoveEarly && len(isr) == 0 {
		isr = model.SortNodes(slices.Clone(p.Target))
	}
	whole := slices.DeleteFunc(slices.Clone(isr), func(id model.NodeID) bool { return !p.mayLead(id) })
	if need := min(im.MinISR(p), len(p.Target)); len(whole) < need && !PlantSwitchWithoutMinISR {
		return nil, refusal.New(refusal.MinISRAtRisk, p.ID.String(),
			fmt.Sprintf("%d of the replicas that stay are in sync, %d are needed", len(whole), need), "wait until they have caught up")
	}
	np := p.clone()
	np.Replicas, np.ISR = p.Target, isr
	np.Retiring = p.Retiring
	for _, id := range p.Removing {
		if !model.HasNode(np.Retiring, id) {
			np.Retiring = append(slices.Clone(np.Retiring), id)
		}
	}
	np.Target, np.Adding, np.Removing, np.Operation = nil, nil, nil, 0
	leader := cmp.Or(m.Leader, p.Leader)
	if !model.HasNode(isr, leader) || !im.Unfenced(leader) || !p.mayLead(leader) || im.IsUnreachable(leader) {
		leader = im.ChooseLeader(np)
	}
	np.Leader = leader
	// Always a new epoch, so that no removed replica can be taken into the ISR
	// by a proposal made under the old one.
	np.LeaderEpoch++
	return im.tidy(np), nil
}

// revert undoes a move before its switch. The old replicas are back, except where that would
// leave fewer than min ISR in sync: then new copies that are in sync stay in the place of old ones
// that are not. So going back never takes a record below the copies it was acknowledged on, and a
// cancel never has to wait for a dead node.
func revert(im *Image, m *Move, p *Partition) (*Partition, error) {
	if p.InSync() == 0 {
		return nil, refusal.New(refusal.NotInSync, p.ID.String(),
			"no replica is known to hold every record, so none can be given up", "wait until the partition has a leader: see `topics describe`")
	}
	np := p.clone()
	np.Replicas = im.setAfterCancel(m, p)
	np.ISR = slices.DeleteFunc(slices.Clone(p.ISR), func(id model.NodeID) bool { return !model.HasNode(np.Replicas, id) })
	for _, id := range p.Replicas {
		if !model.HasNode(np.Replicas, id) && !model.HasNode(np.Retiring, id) {
			np.Retiring = append(slices.Clone(np.Retiring), id)
		}
	}
	np.Target, np.Adding, np.Removing, np.Operation = nil, nil, nil, 0
	if !model.HasNode(np.ISR, np.Leader) || !im.Unfenced(np.Leader) {
		np.Leader = im.ChooseLeader(np)
	}
	np.LeaderEpoch++
	return im.tidy(np), nil
}

// setAfterCancel is the replica set to which a move that has not switched goes back.
func (im *Image) setAfterCancel(m *Move, p *Partition) []model.NodeID {
	set, missing := slices.Clone(m.From), min(im.MinISR(p), len(m.From))
	var spare []model.NodeID // new copies in sync, the leader's first
	for _, id := range p.ISR {
		switch {
		case !p.inSync(id):
		case !model.HasNode(p.Adding, id):
			missing--
		case id == p.Leader:
			spare = append([]model.NodeID{id}, spare...)
		default:
			spare = append(spare, id)
		}
	}
	for _, id := range spare[:max(0, min(missing, len(spare)))] {
		set[im.leastUseful(p, set)] = id
	}
	return set
}

// leastUseful is the place of the replica in set that can be given up most easily: one outside the
// ISR before one that holds every committed record, and a dead one before a live one.
func (im *Image) leastUseful(p *Partition, set []model.NodeID) int {
	use := func(id model.NodeID) int {
		switch {
		case model.HasNode(p.ISR, id) && p.inSync(id):
			return 4
		case model.HasNode(p.ISR, id):
			return 3
		case model.HasNode(p.Eligible, id):
			return 2
		case im.Unfenced(id):
			return 1
		}
		return 0
	}
	least := 0
	for i, id := range set {
		if use(id) < use(set[least]) {
			least = i
		}
	}
	return least
}

// MoveChanged is one move's new stage.
type MoveChanged struct {
	Operation model.OperationID `json:"operation"`
	Partition model.Partition   `json:"partition"`
	State     MoveState         `json:"state"`
	Reason    string            `json:"reason,omitempty"`
	UpdatedAt time.Time         `json:"updated_at"`
}

func (r *MoveChanged) apply(d *draft) {
	if o := d.ownOperation(r.Operation); o != nil {
		o.setMove(r)
	}
}

func (o *Operation) setMove(r *MoveChanged) {
	if i, isFound := o.Moves.Position(r.Partition); isFound {
		changed := *o.Moves.At(i)
		changed.State, changed.Reason = r.State, r.Reason
		o.Moves = o.Moves.with(i, &changed)
		o.UpdatedAt = r.UpdatedAt
	}
}
