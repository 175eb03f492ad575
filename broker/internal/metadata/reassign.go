package metadata

import (
	"fmt"
	"maps"
	"slices"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

func init() {
	registerCommand(&Reassign{}, "reassign")
	registerCommand(&LowerDesiredReplicas{}, "lower_desired_replicas", Repeatable, ControllerOnly)
	registerResult(&ReassignResult{}, "reassign")
	registerRecord(&TopicResized{}, "topic_resized")
}

// Reassign has partitions moved to replicas that somebody chose. Each change is taken or refused
// by itself. A move that is under way is taken back first, whoever started it; one with the same
// aim goes on. Result: ReassignResult.
type Reassign struct {
	Actor   string         `json:"actor,omitempty"`
	Changes []Reassignment `json:"changes"`
	// KeepFactor refuses to change how many replicas a partition has.
	KeepFactor bool `json:"keep_factor,omitempty"`
	// OnlyReorder refuses to change which replicas a partition has, and to take a move back.
	OnlyReorder bool `json:"only_reorder,omitempty"`
}

// Reassignment is what one partition is to have.
type Reassignment struct {
	Partition model.Partition `json:"partition"`
	// To has the preferred leader first. None: the move under way is taken back and no other begun.
	To []model.NodeID `json:"to,omitempty"`
}

// ReassignResult has one refusal per change, in order; nil is success. Operation is 0 when
// nothing has to be moved.
type ReassignResult struct {
	Operation model.OperationID  `json:"operation,omitempty"`
	Refusals  []*refusal.Refusal `json:"refusals"`
}

// unfinished is a move that has not ended, with its operation.
type unfinished struct {
	operation *Operation
	move      *Move
}

// unfinishedMove finds the move of a partition among the live operations. The zero value says that there is none.
func unfinishedMove(live []*Operation, id model.Partition) (found unfinished) {
	for _, o := range live {
		// A planned move of an unload may give way to one of another operation. That one counts.
		m := o.Moves.Of(id)
		if m != nil && !m.State.Done() && (found.move == nil || found.operation.Yields(found.move)) {
			found = unfinished{operation: o, move: m}
		}
	}
	return found
}

func (c *Reassign) decide(im *Image, env Env) (Decision, error) {
	result := &ReassignResult{Refusals: make([]*refusal.Refusal, len(c.Changes))}
	d := Decision{Result: result}
	live := im.LiveOperations()
	var moves []*Move
	named := make(map[model.Partition]bool, len(c.Changes))
	started := &Operation{
		ID:        im.NextOperation,
		Kind:      OpReassign,
		State:     OpRunning,
		Actor:     c.Actor,
		Key:       fmt.Sprintf("reassign at revision %d", im.Revision+1),
		StartedAt: env.Now,
		UpdatedAt: env.Now,
		Revision:  im.Revision + 1,
	}
	more := map[model.NodeID]int{} // replicas that each node gets
	for i, change := range c.Changes {
		var records []Record
		var m *Move
		err := refusal.New(refusal.InvalidArgument, change.Partition.String(), "the request names this partition more than once", "name it once")
		if !named[change.Partition] {
			records, m, err = im.reassign(unfinishedMove(live, change.Partition), c, change, more, env)
		}
		named[change.Partition] = true
		if err != nil {
			result.Refusals[i] = err
			continue
		}
		d.Records = append(d.Records, records...)
		if m != nil {
			moves = append(moves, m)
		}
	}
	if len(moves) == 0 {
		return d, nil
	}
	started.Moves = NewMoveList(moves...)
	result.Operation = started.ID
	if t := im.Topics.Get(moves[0].Partition.Topic); im.onlyTopic(moves) {
		started.Subject = t.Name.String()
	}
	d.Records = append(d.Records, &OperationStarted{Operation: started})
	d.Records = append(d.Records, im.shrinkDesired(moves)...)
	d.Records = append(d.Records, forget(im)...)
	return d, nil
}

func (im *Image) onlyTopic(moves []*Move) bool {
	return !slices.ContainsFunc(moves, func(m *Move) bool { return m.Partition.Topic != moves[0].Partition.Topic })
}

// reassign gives the records that end the move under way, and the new move; neither when the
// partition is where it is to be, or on its way there.
func (im *Image) reassign(
	was unfinished, c *Reassign, change Reassignment, more map[model.NodeID]int, env Env,
) ([]Record, *Move, *refusal.Refusal) {
	p := im.Partition(change.Partition)
	if p == nil {
		return nil, nil, refusal.New(refusal.PartitionNotFound, change.Partition.String(), "the partition does not exist", "see `topics describe`")
	}
	if was.move != nil && was.operation.State != OpCancelling && len(change.To) > 0 && slices.Equal(was.move.To, change.To) {
		return nil, nil, nil // a repeated request
	}
	if c.OnlyReorder && (was.move != nil || !sameNodes(change.To, p.Replicas)) {
		return nil, nil, refusal.New(refusal.OperationConflict, p.ID.String(), "its replicas are changing", "try again")
	}
	reverts := was.move != nil && was.move.State != MoveSwitched && was.operation.IsReassignment(was.move)
	if len(change.To) == 0 && !reverts {
		return nil, nil, refusal.New(refusal.OperationNotFound, p.ID.String(), "no reassignment of the partition is under way", "")
	}
	var records []Record
	if was.move != nil && was.move.State != MoveSwitched {
		np, err := im.stopMove(was.move, p)
		if err != nil {
			return nil, nil, err
		}
		records = append(records, &MoveChanged{
			Operation: was.operation.ID, Partition: p.ID, State: MoveCancelled, Reason: string(refusal.OperationConflict), UpdatedAt: env.Now,
		})
		if np != p {
			records = append(records, &PartitionChanged{Partition: np})
			p = np
		}
	}
	if len(change.To) == 0 || slices.Equal(change.To, p.Replicas) {
		return records, nil, nil
	}
	m := &Move{Partition: p.ID, From: p.Replicas, To: change.To, State: MovePlanned}
	if c.KeepFactor && len(m.To) != len(m.From) {
		return nil, nil, refusal.New(refusal.InvalidReplicas, p.ID.String(),
			fmt.Sprintf("the partition has %d replicas and would have %d", len(m.From), len(m.To)), "keep their number, or allow the change")
	}
	if err := judgeTarget(im, OpReassign, p, m); err != nil {
		return nil, nil, refusal.As(err)
	}
	for _, id := range m.To {
		if !model.HasNode(p.Replicas, id) {
			more[id]++
		}
	}
	if err := judgeNodes(im, im.Topics.Get(p.ID.Topic).Name, more); err != nil {
		return nil, nil, refusal.As(err)
	}
	if was.move != nil && was.move.State == MoveSwitched {
		// Its replicas are in place. What is left is for nodes to give up their copies, which
		// the partition itself remembers.
		records = append(records, &MoveChanged{Operation: was.operation.ID, Partition: p.ID, State: MoveDone, UpdatedAt: env.Now})
	}
	return records, m, nil
}

// stopMove takes a move back before its switch: the partition with its old replicas, or the
// same one when nothing was done yet.
func (im *Image) stopMove(m *Move, p *Partition) (*Partition, *refusal.Refusal) {
	if m.State != MoveAdding {
		return p, nil
	}
	if im.propagate(im.Topics.Get(p.ID.Topic), p, im.Propagating()) != nil {
		return nil, refusal.New(refusal.NodeNotReady, p.ID.String(), "a change of a node has not reached the partition yet", "wait a moment")
	}
	np, err := revert(im, m, p)
	return np, refusal.As(err)
}

// JudgeShrink refuses to leave a topic so few replicas that its min ISR could not be met. Nobody can set that of an
// internal topic, so there it follows the replicas, as in a cluster that began small.
func JudgeShrink(t *Topic, replicas int) error {
	if replicas >= t.MinISR() || t.Name.IsInternal() {
		return nil
	}
	return refusal.New(refusal.InvalidReplicas, t.Name,
		fmt.Sprintf("%d replicas are fewer than min.insync.replicas, which is %d", replicas, t.MinISR()),
		fmt.Sprintf("lower that first: `topics alter %s --config %s=%d`", t.Name, KeyMinISR, replicas))
}

// shrinkDesired lowers the wanted replicas of topics that moves take replicas from, so that
// nobody heals what was taken away on purpose.
func (im *Image) shrinkDesired(moves []*Move) []Record {
	least := map[model.TopicID]int{}
	for _, m := range moves {
		id := m.Partition.Topic
		if had, ok := least[id]; len(m.To) < len(m.From) && (!ok || len(m.To) < had) {
			least[id] = len(m.To)
		}
	}
	maps.DeleteFunc(least, func(id model.TopicID, n int) bool { return n >= im.Topics.Get(id).DesiredReplicas })
	return desired(least)
}

// settleDesired makes the wanted replicas of topics what an operation that has ended left of
// them. More are still wanted than there are when nothing was taken away, unless the aim has a number.
func (im *Image) settleDesired(o *Operation, aim Aim) []Record {
	if aim.Replicas > 0 {
		return desired(map[model.TopicID]int{aim.Topic: aim.Replicas})
	}
	resized := map[model.TopicID]bool{} // and whether replicas were to be taken away
	for m := range o.Moves.All() {
		if len(m.To) != len(m.From) {
			id := m.Partition.Topic
			resized[id] = resized[id] || len(m.To) < len(m.From)
		}
	}
	out := map[model.TopicID]int{}
	for id, shrunk := range resized {
		t := im.Topics.Get(id)
		if t == nil {
			continue
		}
		least := ReplicasMax
		for _, p := range t.Partitions {
			if len(p.Target) > 0 {
				least = min(least, len(p.Target))
			} else {
				least = min(least, len(p.Replicas))
			}
		}
		if least != t.DesiredReplicas && (shrunk || least > t.DesiredReplicas) {
			out[id] = least
		}
	}
	return desired(out)
}

func desired(replicas map[model.TopicID]int) []Record {
	var out []Record
	for _, id := range slices.SortedFunc(maps.Keys(replicas), compareTopics) {
		out = append(out, &TopicResized{ID: id, DesiredReplicas: replicas[id]})
	}
	return out
}

// LowerDesiredReplicas has a topic want fewer replicas when no move says so, since it never had as many as it wants.
type LowerDesiredReplicas struct {
	Name     model.TopicName `json:"name"`
	Replicas int             `json:"replicas"`
	// PlacementRevision, when not zero, must be current. The name may be another topic's by now.
	PlacementRevision model.Revision `json:"placement_revision,omitempty"`
}

func (c *LowerDesiredReplicas) decide(im *Image, _ Env) (Decision, error) {
	t, err := im.named(model.TopicID{}, c.Name)
	if err != nil || c.Replicas < 1 || c.Replicas >= t.DesiredReplicas {
		return Decision{}, err
	}
	if err := im.CheckPlacement(c.PlacementRevision); err != nil {
		return Decision{}, err
	}
	return Decision{Records: desired(map[model.TopicID]int{t.ID: c.Replicas})}, nil
}

// TopicResized is how many replicas a topic wants for each partition.
type TopicResized struct {
	ID              model.TopicID `json:"id"`
	DesiredReplicas int           `json:"desired_replicas"`
}

func (r *TopicResized) apply(d *draft) {
	if t := d.ownTopic(r.ID); t != nil {
		t.DesiredReplicas = r.DesiredReplicas
		d.placementChanged()
	}
}

// IsReassignment reports a move that Kafka's clients see, and may cancel: one that changes the replicas of a
// partition, or their order where such a client asked for that.
func (o *Operation) IsReassignment(m *Move) bool {
	return m.ReplicasChange() || o.Kind == OpReassign
}
