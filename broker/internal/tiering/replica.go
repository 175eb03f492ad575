package tiering

import (
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
)

// Replica is what one replica of a tiered partition remembers between its actions. None of it is durable: after a
// restart the same facts lead to the same deletions, at the cost of a few requests.
type Replica struct {
	node *Node
	// prefix is that of the objects which the fields below are about.
	prefix string

	term  term
	round round
	// trimTo is a start of the head below which its manifest may still list chunks, or 0.
	trimTo model.Offset

	// damage is nil unless the store has failed to give records whole.
	damage *Damage
	// mayRebuild reports damage that ends when the leader uploads all records again.
	mayRebuild bool
	noRebuild  noRebuild
	yields     yields
	// isUnreadable reports that an audit has found the store missing or refusing, and that none has worked since.
	isUnreadable bool
	// auditEnd is when followers stop, or stopped, to wait for the latest audit.
	auditEnd time.Time
}

// NewReplica makes the state of a replica on a node.
func NewReplica(node *Node) *Replica { return &Replica{node: node} }

// Next returns what is to be done now in some lanes, in which no action may be running. It gives an action again
// until Done is told of it, so a caller that had to wait for its turn asks again with newer facts.
func (r *Replica) Next(f *Facts, lanes Lanes, now time.Time) []Action {
	if r.prefix != "" && r.prefix != f.Prefix {
		// Tiering was switched off and on again. What was known is about objects that are being purged.
		*r = Replica{node: r.node}
	}
	r.prefix = f.Prefix

	var actions []Action
	add := func(a Action) {
		if a != nil {
			actions = append(actions, a)
		}
	}
	if lanes&RollLane != 0 {
		actions = f.rolls()
	}
	if lanes&DropLane != 0 && r.Droppable(f, nil, now) > f.Start {
		add(Drop{})
	}
	if lanes&VouchLane != 0 {
		add(r.nextVouch(f))
	}
	if lanes&RetentionLane != 0 {
		add(r.nextRetention(f, now))
	}
	if lanes&UploadLane != 0 {
		add(r.nextUpload(f, now))
	}
	return actions
}

// Done takes the outcome of an action that Next has given.
func (r *Replica) Done(a Action, out Outcome, now time.Time) {
	switch a.Lane() {
	case RetentionLane:
		r.retentionDone(a, out)
	case UploadLane:
		r.uploadDone(a, out, now)
	default: // The facts show what has come of the others.
	}
}
