package placement

import (
	"fmt"
	"slices"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement/tuning"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// plan turns the changed partitions into ordered moves, bounded by maxMoves
// (0: no bound), and the notes taken on the way into findings.
func (s *state) plan(kind metadata.OperationKind, subject string, about model.NodeID, order orderBy, maxMoves int) Plan {
	changed := xslices.Filter(s.parts, (*part).isChanged)
	chosen := s.sequence(changed, order, maxMoves)
	if cut := len(changed) - len(chosen); cut > 0 {
		s.find(PlanTruncated, SeverityInfo, wholeCluster,
			fmt.Sprintf("%s left for another plan, since at most %d were asked for", plural.Phrase(cut, "move is", "moves are"), maxMoves),
			"plan again when these have finished")
	}
	plan := Plan{
		Kind: kind, Subject: subject, Node: about, MovesLeft: len(changed) - len(chosen),
		Before: MeasureWorld(s.world), After: s.measure(about), PlacementRevision: s.image.PlacementRevision,
	}
	for _, p := range chosen {
		plan.Moves = append(plan.Moves, p.move())
		if p.leader != p.Leader {
			plan.LeaderMoves++
		}
		for _, r := range p.arrivals() {
			plan.ReplicaMoves++
			plan.BytesMoved += p.toCopy
			s.noteDisk(s.byID.get(r))
		}
	}
	if kind == metadata.OpRebalance && len(chosen) > 0 {
		plan.Goals = map[model.Partition]Goal{}
		for _, p := range chosen[:min(len(chosen), tuning.FirstMoves)] {
			plan.Goals[p.ID] = p.goal
		}
	}
	s.noteFull()
	s.findings.Sort()
	plan.Findings = s.findings
	return plan
}

// move is the change of one partition: the wanted leader first, the rest in the
// order they had.
func (p *part) move() *metadata.Move {
	to := slices.Clone(p.replicas)
	if p.leader != model.NoNode {
		to = append([]model.NodeID{p.leader}, model.WithoutNode(p.replicas, p.leader)...)
	}
	m := &metadata.Move{Partition: p.ID, From: slices.Clone(p.Replicas), To: to, State: metadata.MovePlanned}
	if p.leader != p.Leader {
		m.Leader = p.leader
	}
	return m
}

// arrivals are the nodes that will get a copy; departures those that give one up.
func (p *part) arrivals() []model.NodeID {
	return slices.DeleteFunc(slices.Clone(p.replicas), func(n model.NodeID) bool { return model.HasNode(p.Replicas, n) })
}

func (p *part) departures() []model.NodeID {
	return slices.DeleteFunc(slices.Clone(p.Replicas), p.on)
}

func (s *state) revert(p *part) {
	for _, in := range p.arrivals() {
		s.place(p, in, model.NoNode)
	}
	for _, out := range slices.Clone(p.Replicas) {
		if !p.on(out) {
			s.place(p, model.NoNode, out)
		}
	}
	p.replicas = slices.Clone(p.Replicas)
	s.lead(p, p.Leader)
}

// orderBy is what decides which move comes next.
type orderBy int

const (
	byGain orderBy = iota // the move that evens out the most; a cut prefix is useful by itself
	byLoad                // the move whose nodes have been used least so far
)

// touches are the nodes that p's move puts work on: those that get a copy and
// the old and new leader.
func (p *part) touches() []model.NodeID {
	out := append(p.arrivals(), p.departures()...)
	if p.leader != p.Leader {
		for _, n := range []model.NodeID{p.Leader, p.leader} {
			if !model.HasNode(out, n) {
				out = append(out, n)
			}
		}
	}
	return out
}

// wholeCluster is the object of findings about a plan as a whole.
var wholeCluster = refusal.Object{Name: "cluster"}

// find notes a finding. A conflict is with one of the operations under way.
func (s *state) find(code refusal.Reason, severity Severity, object refusal.Object, message, remedy string) {
	if f := s.findings.Add(severity, code, object, message, remedy); code == refusal.OperationConflict {
		f.Next.Do = refusal.ListOperations
	}
}

// noteDisk warns once per node that is used without knowing its disk.
func (s *state) noteDisk(n *node) {
	if d := s.world.Disk[n.ID]; d.Known && d.TotalBytes > 0 {
		return
	}
	object := refusal.OfNode(n.ID)
	if !slices.ContainsFunc(s.findings, func(f Finding) bool { return f.Code == refusal.UnknownHealth && f.Of() == object }) {
		s.find(refusal.UnknownHealth, SeverityWarning, object,
			fmt.Sprintf("the disk of node %d is unknown, so nothing shows that its new replicas fit", n.ID), "wait for its report, or check the disk by hand")
	}
}

// noteFull warns about nodes that were passed over because of their disk.
func (s *state) noteFull() {
	for _, n := range s.nodes {
		if n.full {
			s.find(refusal.DiskFull, SeverityWarning, refusal.OfNode(n.ID),
				fmt.Sprintf("node %d was passed over for some replicas: %s", n.ID, n.disk.shortage()), "free or add disk space")
		}
	}
}

// eachTopic visits the topics by name with their partitions.
func (s *state) eachTopic(visit func(*metadata.Topic, []*part)) {
	for _, t := range s.topics {
		visit(t.parts[0].topic, t.parts)
	}
}

func object(n model.NodeID) string { return "node " + n.String() }
