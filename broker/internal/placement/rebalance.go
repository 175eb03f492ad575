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

// Rebalance plans to even out the nodes that may take replicas, goal by goal. It refuses a negative MaxMoves. When
// nothing is worth a move the plan is empty.
func Rebalance(w World, opts Options) (Plan, error) {
	if err := opts.check(); err != nil {
		return Plan{}, err
	}
	s := newState(w)
	s.rebalance(opts)
	s.explainSkipped()
	s.explainGuesses()
	s.explainUneven()
	for _, n := range s.targets() {
		if isNew := n.ID == opts.Filled || n.replicasBefore == 0; isNew && !w.Foreign.Closed[n.ID] {
			s.explainShare(n)
		}
	}
	if s.isTired {
		s.find(PlanTruncated, SeverityInfo, wholeCluster, "with so many partitions a plan holds only the first changes", "the rebalance plans the rest when these have finished")
	}
	plan := s.plan(metadata.OpRebalance, "", model.NoNode, byGain, opts.MaxMoves)
	for _, m := range plan.Moves {
		if preferred := m.From[0]; s.isAway(preferred) && !m.ReplicasChange() { // It leads again when it is back.
			m.To = append([]model.NodeID{preferred}, model.WithoutNode(m.To, preferred)...)
		}
	}
	return plan, nil
}

// rebalance ends with a pass that finds nothing. That pass is what the next plan would do, so the next plan is empty.
func (s *state) rebalance(opts Options) {
	for pass := range tuning.Few {
		b := s.newPass(opts)
		b.isThorough = pass < tuning.Few/2 && slices.ContainsFunc(s.parts, (*part).relocated)
		if opts.GoesOn && pass == 0 {
			b.progress = begun
		}
		b.run()
		if b.hasChanged && pass == 0 {
			b.redoWithDormant(opts)
		}
		if !b.hasChanged || s.isTired {
			return
		}
		for _, p := range xslices.Filter(s.parts, (*part).isChanged) {
			p.base, p.baseLeader = p.move().To, p.leader
			copy(p.replicas, p.base)
		}
	}
}

func (s *state) newPass(opts Options) *balancer {
	b := newBalancer(s)
	b.isUnasked = opts.IsUnasked
	b.forbid(func(st step) bool {
		if st.from.ID != opts.Filled {
			return false
		}
		return st.isCopy && st.p.held(st.from.ID) || st.p.Leader == st.from.ID && !st.from.isUnreachable
	})
	return b
}

func leads(p *part, n model.NodeID) int {
	if p.leader == n {
		return 1
	}
	return 0
}

// relocate moves a replica and, when it led, chooses the least loaded of the
// others to lead.
func (s *state) relocate(p *part, from, to model.NodeID) {
	s.place(p, from, to)
	if p.leader == from {
		s.lead(p, s.bestLeader(p, from, true))
	}
}

func arrives(p *part, n model.NodeID) int {
	if model.HasNode(p.Replicas, n) {
		return 0
	}
	return 1
}

// explainSkipped says why partitions were left out.
func (s *state) explainSkipped() {
	s.eachTopic(func(t *metadata.Topic, parts []*part) {
		offline, endangered := 0, 0
		var behind []model.NodeID
		for _, p := range parts {
			switch {
			case p.locked:
			case p.sourceless():
				offline++
			case p.endangered():
				endangered++
				behind = withNodes(behind, OutOfSync(p.Partition))
			}
		}
		if offline > 0 {
			s.find(refusal.NotInSync, SeverityWarning, refusal.OfTopic(t.Name),
				fmt.Sprintf("%s offline and not moved", plural.Phrase(offline, "partition is", "partitions are")),
				"bring back a node that was in sync")
		}
		if endangered > 0 {
			s.find(refusal.MinISRAtRisk, SeverityWarning, refusal.OfTopic(t.Name),
				fmt.Sprintf("%s at min ISR and out of sync on %s, and not moved now", plural.Phrase(endangered, "partition is", "partitions are"), named(behind)),
				fmt.Sprintf("bring back or unload %s, then plan again", named(behind)))
		}
	})
}

// explainUneven says whether the spread is still wide.
func (s *state) explainUneven() {
	all := s.gauged()
	if len(all.of[leaderCount].nodes) == 0 {
		return
	}
	var worst *gauge
	worstFill := 1 + 2*tuning.Tolerance
	for _, g := range []*gauge{all.of[trafficOut], all.of[trafficIn]} {
		if _, most := g.extremes(); g.matters() && g.fill(most) > worstFill {
			worst, worstFill = g, g.fill(most)
		}
	}
	if worst != nil {
		s.explainBusiest(worst)
	}
	explainCount := func(name string, g *gauge) {
		least, most := g.extremes()
		isClose := all.isLoaded() && g.fill(most)-g.fill(least) <= 2*tuning.Tolerance
		if g.load(most)-g.load(least) >= 2 && !isClose {
			s.find(Uneven, SeverityInfo, wholeCluster,
				fmt.Sprintf("%s stay uneven: node %d has %.0f, node %d has %.0f, and no change that keeps every goal evens them out",
					name, most.ID, g.load(most), least.ID, g.load(least)), "")
		}
	}
	if !all.isInDeadBand() {
		explainCount("replicas", all.of[replicaCount])
	}
	explainCount("leaders", all.of[leaderCount])
}

func (s *state) explainBusiest(g *gauge) {
	_, n := g.extremes()
	busiest := &part{}
	for _, p := range s.parts {
		if p.loadsNode(n, g.kind) && p.load[g.kind] > busiest.load[g.kind] {
			busiest = p
		}
	}
	message := fmt.Sprintf("traffic stays uneven: node %d has %.2f times the mean", n.ID, g.fill(n))
	switch alone := busiest.load[g.kind] / g.mean; {
	case alone >= g.fill(n)/3:
		remedy := "give busy topics more partitions, or their producers more keys"
		if busiest.topic.Name.IsInternal() {
			remedy = "have the clients that use it commit less often"
		}
		s.find(Uneven, SeverityInfo, refusal.OfTopic(busiest.topic.Name),
			fmt.Sprintf("%s; partition %d alone has %.2f", message, busiest.ID.Index, alone), remedy)
	case n.isRackBound && n.Rack != "" && g.kind == trafficIn:
		s.find(Uneven, SeverityInfo, refusal.OfNode(n.ID),
			fmt.Sprintf("%s, and its replicas cannot leave rack %s", message, n.Rack), "add a node to that rack")
	case g.kind == trafficOut && float64(n.rackReads) > g.load(n)/2:
		s.find(Uneven, SeverityInfo, refusal.OfNode(n.ID),
			fmt.Sprintf("%s, mostly for consumers in rack %s", message, n.Rack), "add a node to that rack")
	default:
		s.find(Uneven, SeverityInfo, refusal.OfNode(n.ID), message, "")
	}
}

// isAway reports a node that is down and expected back. Kafka can elect only the first replica, so there it is false.
func (s *state) isAway(id model.NodeID) bool {
	n := s.byID.get(id)
	return n != nil && n.Fenced && n.State == metadata.NodeActive && n.Stays() && !s.world.Foreign.ElectsFirstOnly
}
