package kafkaops

import (
	"slices"

	"github.com/ister-mq/ister/broker/planner"
)

// withoutCordon is the advice for a broker that leaves, and on which Kafka may still put new partitions.
const withoutCordon = "stop it before you make topics, or repeat the command just before you stop it"

// facts adds what the executor knows of a cluster, and the planner does not.
func (l *findings) facts(v *View, goal Goal, moves []Move) {
	for _, b := range v.Brokers {
		object := brokerResource(b.ID).String()
		for _, d := range v.Dirs[b.ID] {
			if d.IsFailed {
				l.add(SeverityWarning, reasonUnknown, object, failedDir(d), replaceDisk)
			}
		}
		if !b.Down && v.Dirs[b.ID] == nil {
			why := v.silenceOf(b.ID)
			l.add(SeverityWarning, why.Code, object, why.Message+"; no copy to it starts until it has", why.Remedy)
		}
		if goal.empties(b.ID) && !b.Down && v.Dirs[b.ID] != nil && !v.canCordon[b.ID] {
			l.add(SeverityWarning, "NODE_STATE_CONFLICT", object,
				"Kafka before 4.3 cannot cordon it, so new topics may land on it",
				withoutCordon)
		}
		if slices.Contains(v.unseen, b.ID) {
			l.add(SeverityWarning, reasonUnknown, object,
				"it is either down or not registered, which Kafka before 4.0 tells only when it is unregistered", "check the id")
		}
	}
	l.unplaceable(v, moves)
}

// unplaceable warns of the first copy to each broker that none of its log directories could take.
func (l *findings) unplaceable(v *View, moves []Move) {
	var named []string
	for _, m := range moves {
		p := find(v.Partitions, m.PartitionID)
		if p == nil || unknownOf(v, m, p) != nil {
			continue
		}
		if _, _, full := newLedger(v, nil).reserve(m, p.Bytes); full != nil && !slices.Contains(named, full.Object) {
			named = append(named, full.Object)
			l.add(SeverityWarning, full.Code, full.Object, full.Message, full.Remedy)
		}
	}
}

// assumeDown enters the brokers of a decommission that Kafka before 4.0 cannot show: it lists only live brokers, and
// the others only as replicas. So one that has been emptied and stopped is unseen, although it is still registered.
func (v *View) assumeDown(goal Goal) {
	for _, id := range goal.Brokers {
		if _, isKnown := v.Broker(id); !isKnown && goal.empties(id) && !v.showsFenced {
			v.Brokers = append(v.Brokers, planner.Broker{ID: id, Down: true})
			v.unseen = append(v.unseen, id)
		}
	}
	v.sortBrokers()
}
