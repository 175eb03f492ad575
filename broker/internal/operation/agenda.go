package operation

import (
	"encoding/binary"
	"maps"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// agenda is what a Stepper remembers of one operation, so that a step visits only the moves whose next step may differ
// from the last time. Moves are named by their positions in the operation.
type agenda struct {
	moves      metadata.MoveList // as of the last step
	conditions conditions

	// due are the moves that the next step visits whether or not they change.
	due []int
	// lanes hold the moves that wait only for a slot, ascending. If the first of a lane finds no slot, none does.
	lanes  map[lane][]int
	laneOf map[int]lane
	waits  map[int]wait
	shown  *wait // caches blockedBy for waits

	// The operation had no move left, and found nothing to do at this revision and time.
	idleRevision model.Revision
	idleAt       time.Time
}

// conditions are what the steps of all moves of an operation depend on, beside the nodes.
type conditions struct {
	isCancelling, giveUp, outdated, ended bool
	overdue                               model.NodeID
	judgedAt                              time.Time // of the slow nodes
}

// lane names the nodes whose slots a move needs.
type lane string

func newLane(leader model.NodeID, adding []model.NodeID) lane {
	key := binary.BigEndian.AppendUint32(make([]byte, 0, 16), uint32(leader))
	for _, id := range adding {
		key = binary.BigEndian.AppendUint32(key, uint32(id))
	}
	return lane(key)
}

// update makes the moves due that a change of the image concerns. It sets v.outdated, which can cost the whole plan,
// and changes only with the plan or the nodes.
func (a *agenda) update(v *mover, change metadata.Change) {
	changed, isSamePlan := v.op.Moves.ChangedSince(a.moves)
	concernsAll := !isSamePlan || len(change.Nodes) > 0
	v.outdated = a.conditions.outdated
	if concernsAll {
		v.outdated = outdated(v.image, v.op)
	}
	now := conditions{
		v.op.State == metadata.OpCancelling, v.giveUp, v.outdated, v.ended, v.obs.Overdue, v.obs.Slow.judgedAt(),
	}
	if concernsAll || now != a.conditions {
		a.reset(v.op.Moves, now)
		return
	}
	a.moves = v.op.Moves
	a.due = append(a.due, changed...)
	for _, id := range change.Partitions {
		a.makeDue(id)
	}
	for _, topic := range change.Configured { // Its min ISR may differ.
		for m := range a.moves.OfTopic(topic) {
			a.makeDue(m.Partition)
		}
	}
}

func (a *agenda) reset(moves metadata.MoveList, now conditions) {
	*a = agenda{moves: moves, conditions: now, lanes: map[lane][]int{}, laneOf: map[int]lane{}, waits: map[int]wait{}}
	for m := range moves.Unfinished() {
		a.makeDue(m.Partition)
	}
}

func (a *agenda) makeDue(id model.Partition) {
	if position, isFound := a.moves.Position(id); isFound {
		a.due = append(a.due, position)
	}
}

// run visits the moves that are due and the first of each lane. It goes in the order of the plan, so that slots go to
// the same moves as in a pass over all of them.
func (a *agenda) run(v *mover) (commands []metadata.Command, visits int) {
	// A move stops waiting when an older operation takes its partition in this step, which no image shows.
	for id := range v.slots.taken {
		a.makeDue(id)
	}
	queue := a.due
	a.due = nil
	for _, positions := range a.lanes {
		queue = append(queue, positions[0])
	}
	slices.Sort(queue)
	queue = slices.Compact(queue)
	for ; len(queue) > 0; visits++ {
		position := queue[0]
		queue = queue[1:]
		next := a.visit(v, position)
		if next.command != nil {
			commands = append(commands, next.command)
		}
		a.setWait(position, next.wait)
		if successor, hasSuccessor := a.setLane(position, next.lane); hasSuccessor {
			queue = withSorted(queue, successor)
		}
	}
	return commands, visits
}

// visit finds the next step of one move, and keeps the move due if that step can change while the image does not.
func (a *agenda) visit(v *mover, position int) step {
	m := a.moves.At(position)
	if m.State.Done() {
		return step{}
	}
	if v.slots.taken[m.Partition] { // by another operation, in this step
		a.due = append(a.due, position)
		return step{}
	}
	next := v.next(m)
	if next.command != nil {
		v.slots.taken[m.Partition] = true
	}
	// A command may be refused or lost, and a replica that copies may stall.
	if next.command != nil || m.State == metadata.MoveAdding {
		a.due = append(a.due, position)
	}
	return next
}

// setLane puts a move into a lane, or into none for "". If the move leaves a lane, it returns the move behind it there.
func (a *agenda) setLane(position int, to lane) (successor int, hasSuccessor bool) {
	from := a.laneOf[position]
	if from == to {
		return 0, false
	}
	delete(a.laneOf, position)
	if to != "" {
		a.laneOf[position] = to
		a.lanes[to] = withSorted(a.lanes[to], position)
	}
	if from == "" {
		return 0, false
	}
	rest := a.lanes[from]
	i, _ := slices.BinarySearch(rest, position)
	// Moves mostly leave at the front, so the gap is closed from there.
	copy(rest[1:], rest[:i])
	rest = rest[1:]
	a.lanes[from] = rest
	if len(rest) == 0 {
		delete(a.lanes, from)
	}
	if i == len(rest) {
		return 0, false
	}
	return rest[i], true
}

func (a *agenda) setWait(position int, w *wait) {
	was, didWait := a.waits[position]
	switch {
	case w == nil && didWait:
		delete(a.waits, position)
		a.shown = nil
	case w != nil && *w != was:
		a.waits[position] = *w
		a.shown = nil
	}
}

// blocker is the wait to show if every unfinished move waits, or nil. At least one move is unfinished.
func (a *agenda) blocker() *wait {
	if len(a.waits) < a.moves.CountUnfinished() {
		return nil
	}
	if a.shown == nil {
		var waits []*wait
		for _, position := range slices.Sorted(maps.Keys(a.waits)) {
			waits = append(waits, new(a.waits[position]))
		}
		a.shown = blockedBy(waits)
	}
	return a.shown
}

// withSorted adds a number to an ascending list, unless the list has it.
func withSorted(list []int, n int) []int {
	i, isFound := slices.BinarySearch(list, n)
	if isFound {
		return list
	}
	return slices.Insert(list, i, n)
}
