package placement

import (
	"fmt"
	"math"
	"slices"

	"github.com/ister-mq/ister/broker/internal/placement/tuning"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// explainShare says what keeps a node below the mean number of replicas. It is silent where noteFull or explainSkipped
// tell the cause, and where the node has fewer replicas only because they are larger or busier.
func (s *state) explainShare(n *node) {
	mean := s.gauged().of[replicaCount].mean
	if n.full || float64(n.replicas()) >= math.Floor(mean*(1-tuning.Tolerance)) {
		return
	}
	if why, remedy := s.shareObstacle(n); why != "" {
		gets := plural.Count(n.replicas(), "replica")
		s.find(BelowShare, SeverityWarning, refusal.OfNode(n.ID),
			fmt.Sprintf("node %d gets %s, and the average node %.0f: %s", n.ID, gets, mean, why), remedy)
	}
}

func (s *state) shareObstacle(n *node) (why, remedy string) {
	all := s.gauged()
	disks, files := &all.rooms[0], &all.rooms[1]
	isOutOf := func(r *resource) bool {
		return slices.ContainsFunc(s.parts, func(p *part) bool { return !p.on(n.ID) && r.isShort(n, p) })
	}
	targets := s.targets()
	inRack := xslices.Count(targets, func(other *node) bool { return other.Rack == n.Rack })
	racks := len(s.targetsByRack())
	switch {
	case isOutOf(disks):
		return fmt.Sprintf("its disk has only %s left", n.disk.left()), "free or add disk space, and rebalance"
	case isOutOf(files):
		return fmt.Sprintf("it can open only %d", n.ReplicasMax), "raise its limit on open files, and rebalance"
	case n.diskShare < 1:
		return "its disk is smaller than the others", "for an equal share, give it an equal disk"
	case inRack*racks > len(targets):
		return "partitions are spread over the racks, and its rack has more nodes than others",
			"add nodes to the other racks"
	}
	return "", ""
}
