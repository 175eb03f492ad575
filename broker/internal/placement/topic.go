package placement

import (
	"fmt"
	"slices"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// MoveTopic plans to hand a topic's leadership to another in-sync replica
// (replicas false), or to relocate replica data so that node to holds and leads
// every partition (replicas true). To 0 is the best other node: with replicas
// one that holds none of the partition, otherwise the in-sync replica that leads
// least. A relocation takes the place of the present leader's replica unless
// racks forbid it. Refused: an unknown topic or node, a node that cannot lead.
func MoveTopic(w World, topic model.TopicName, to model.NodeID, replicas bool) (Plan, error) {
	t := w.Image.Topic(topic)
	if t == nil {
		return Plan{}, refusal.New(refusal.TopicNotFound, refusal.OfTopic(topic),
			fmt.Sprintf("topic %s does not exist", topic), "see `topics list`").Then(refusal.ListTopics)
	}
	s := newState(w)
	if to != model.NoNode {
		if err := checkNode(w.Image, to); err != nil {
			return Plan{}, err
		}
		switch n := s.byID.get(to); {
		case n.State == metadata.NodeActive && n.Fenced:
			return Plan{}, refusal.New(refusal.NodeUnreachable, refusal.OfNode(to),
				fmt.Sprintf("node %d cannot take topic %s: it is fenced", to, topic),
				"wait until it answers the controller, or choose another node")
		case n.isUnreachable:
			return Plan{}, refusal.New(refusal.NodeUnreachable, refusal.OfNode(to),
				fmt.Sprintf("node %d cannot lead topic %s: clients cannot reach its advertised address", to, topic),
				"correct that address, or choose another node")
		case !n.target:
			return Plan{}, refusal.New(refusal.NodeStateConflict, refusal.OfNode(to),
				fmt.Sprintf("node %d cannot take topic %s: it is %s", to, topic, n.State),
				"choose a node that is active and reachable")
		}
	}
	for _, p := range s.parts {
		if p.topic != t {
			continue
		}
		switch {
		case p.locked:
			s.find(refusal.OperationConflict, SeverityWarning, p.object(),
				"an operation under way changes this partition", "wait for it, or cancel it, then plan again")
		case p.sourceless():
			s.find(refusal.NotInSync, SeverityError, p.object(),
				"the partition is offline: no replica in sync is alive", "bring back a node that was in sync")
		case replicas:
			s.relocateTo(p, to)
		default:
			s.handOverTo(p, to)
		}
	}
	return s.plan(metadata.OpMoveTopic, topic.String(), model.NoNode, byLoad, 0), nil
}

func (s *state) handOverTo(p *part, to model.NodeID) {
	if to == p.leader {
		return
	}
	switch {
	case to == model.NoNode:
		if next := s.bestLeader(p, p.leader, true); next != model.NoNode {
			s.lead(p, next)
			return
		}
		s.find(refusal.NotInSync, SeverityError, p.object(),
			fmt.Sprintf("no replica in sync other than node %d may lead", p.leader), "wait for followers to catch up, or relocate the replicas")
	case !p.on(to):
		s.find(refusal.NotInSync, SeverityError, p.object(),
			fmt.Sprintf("node %d holds no replica to hand leadership to", to),
			fmt.Sprintf("move the replicas as well: `topics move %s --to %d --replicas`", p.topic.Name, to))
	case !s.mayLead(p, to, false):
		s.find(refusal.NotInSync, SeverityError, p.object(),
			fmt.Sprintf("the replica on node %d is not in sync", to), "wait until it is in the ISR")
	default:
		s.lead(p, to)
	}
}

func (s *state) relocateTo(p *part, to model.NodeID) {
	if to != model.NoNode && p.on(to) {
		s.handOverTo(p, to)
		return
	}
	outs := []model.NodeID{p.leader}
	for _, r := range slices.Backward(p.replicas) {
		if r != p.leader {
			outs = append(outs, r)
		}
	}
	why := refusal.NoPlacement
	for _, out := range outs {
		in := to
		if to == model.NoNode {
			if home := s.home(p, out); home != nil {
				in = home.ID
			}
		}
		if in == model.NoNode {
			continue
		}
		if r := s.mayHold(p, out, in); r != allowed {
			why = r
			continue
		}
		endangered := p.endangered() && model.HasNode(p.ISR, out)
		s.relocate(p, out, in)
		if s.mayLead(p, in, false) {
			s.lead(p, in)
		}
		if endangered {
			s.find(refusal.MinISRAtRisk, SeverityWarning, p.object(),
				fmt.Sprintf("the partition is at min ISR and out of sync on %s; the move waits until that has changed", named(OutOfSync(p.Partition))),
				fmt.Sprintf("bring back or unload %s first", named(OutOfSync(p.Partition))))
		}
		return
	}
	target := "any other node"
	if to != model.NoNode {
		target = object(to)
	}
	s.find(why, SeverityError, p.object(), fmt.Sprintf("its data cannot move to %s: %s", target, s.homesLeft(p.leader)), s.remedy(why))
}
