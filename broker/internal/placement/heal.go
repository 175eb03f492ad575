package placement

import (
	"fmt"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// Heal plans more replicas for topics that hold fewer than they desire, as after
// a cluster of one has grown. A partition that grows is spread over the racks in the
// same move. What still lacks a home is a warning.
func Heal(w World) (Plan, error) {
	s := newState(w)
	racks, departing := s.targetsByRack(), s.departing()
	s.eachTopic(func(t *metadata.Topic, parts []*part) {
		short, offline := 0, 0
		for _, p := range parts {
			switch {
			case p.locked || len(p.replicas) >= t.DesiredReplicas:
			case p.sourceless():
				offline++
			default:
				if s.grow(p, min(t.DesiredReplicas, s.replicasKept(p, departing))); p.relocated() {
					s.spreadPartition(p, racks)
				}
				if len(p.replicas) < t.DesiredReplicas {
					short++
				}
			}
		}
		if offline > 0 {
			s.find(refusal.NotInSync, SeverityWarning, refusal.OfTopic(t.Name),
				fmt.Sprintf("%s offline and cannot be copied",
					plural.Phrase(offline, "partition is", "partitions are")),
				"bring back a node that was in sync")
		}
		if short > 0 {
			s.find(refusal.NoPlacement, SeverityWarning, refusal.OfTopic(t.Name),
				fmt.Sprintf("%s fewer than the desired %s: %s",
					plural.Phrase(short, "partition has", "partitions have"),
					plural.Count(t.DesiredReplicas, "replica"), s.homesLeft(model.NoNode)),
				"add or activate a node")
		}
	})
	return s.plan(metadata.OpHeal, "", model.NoNode, byLoad, 0), nil
}

// departing are the nodes that are being decommissioned, or will be once their successor is active.
func (s *state) departing() (out []model.NodeID) {
	for _, n := range s.nodes {
		if !n.Stays() {
			out = append(out, n.ID)
		}
		if n.Replaces != model.NoNode {
			out = append(out, n.Replaces)
		}
	}
	return out
}

// replicasKept is how many replicas p can have once the departing nodes are gone. With more, one of those would be left
// with a replica that has no other home.
func (s *state) replicasKept(p *part, departing []model.NodeID) int {
	return xslices.Count(s.nodes, func(n *node) bool {
		return (n.target || p.on(n.ID)) && !model.HasNode(departing, n.ID)
	})
}

func (s *state) grow(p *part, desired int) {
	for len(p.replicas) < desired {
		home := s.home(p, model.NoNode)
		if home == nil {
			return
		}
		s.place(p, model.NoNode, home.ID)
	}
}
