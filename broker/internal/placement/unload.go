package placement

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement/tuning"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// Unload plans to empty a node: every replica that has another home moves
// there, and where there is none another in-sync replica takes the lead. What
// cannot leave is a finding: a warning when only replicas stay, an error when
// leadership or the only copy stays. An unknown node is refused with
// NODE_NOT_FOUND.
func Unload(w World, id model.NodeID) (Plan, error) {
	s := newState(w)
	if err := s.unload([]model.NodeID{id}); err != nil {
		return Plan{}, err
	}
	return s.plan(metadata.OpUnload, id.String(), id, byLoad, 0), nil
}

// UnloadAll is Unload for several nodes of a cluster that does not balance itself afterwards. If traffic stays uneven,
// it therefore also hands over partitions that are not on those nodes.
func UnloadAll(w World, ids []model.NodeID) (Plan, error) {
	s := newState(w)
	if err := s.unload(ids); err != nil {
		return Plan{}, err
	}
	if slices.ContainsFunc(s.parts, (*part).isChanged) {
		newBalancer(s).handOverForTraffic()
	}
	return s.plan(metadata.OpUnload, "", model.NoNode, byLoad, 0), nil
}

// handOverForTraffic evens out the outgoing traffic without copying, if some node is far from the mean.
func (b *balancer) handOverForTraffic() {
	out := b.of[trafficOut]
	isFarOff := func(n *node) bool { return math.Abs(out.fill(n)-1) > 2*tuning.Tolerance }
	if !out.matters() || !slices.ContainsFunc(out.nodes, isFarOff) {
		return
	}
	for _, p := range b.parts {
		p.isLeftOut = false
	}
	b.hasChanged, b.keepsTopicLeaders = true, true
	b.forbid(func(st step) bool { return st.isCopy })
	b.levelTraffic(out)
}

// unload copies only the replicas of these nodes, and lets the goals choose where they go.
func (s *state) unload(ids []model.NodeID) error {
	for _, id := range ids {
		if err := checkNode(s.image, id); err != nil {
			return err
		}
		s.byID.get(id).target, s.byID.get(id).isEmptied = false, true
	}
	for _, p := range s.parts {
		p.isLeftOut = p.locked || !slices.ContainsFunc(ids, p.on)
	}
	mine := xslices.Filter(s.parts, func(p *part) bool { return !p.isLeftOut })
	// The largest replicas go first, while there is the most room. The small replicas then fill the gaps.
	slices.SortStableFunc(mine, func(p, q *part) int { return cmp.Compare(q.bytes, p.bytes) })
	for _, p := range mine {
		for _, id := range xslices.Filter(ids, p.on) {
			s.evict(p, id)
		}
	}
	if slices.ContainsFunc(mine, (*part).isChanged) {
		b := newBalancer(s)
		b.isDrain, b.progress = true, begun
		b.forbid(func(st step) bool { return st.isCopy && st.p.held(st.from.ID) })
		b.recall()
		b.run()
	}
	for _, id := range ids {
		s.explainStays(id)
	}
	return nil
}

// evict gives p's replica on node id another home, or at least its leadership.
func (s *state) evict(p *part, id model.NodeID) {
	if p.sourceless() {
		return
	}
	if home := s.home(p, id); home != nil {
		s.place(p, id, home.ID)
	}
	if p.leader == id {
		if next := s.bestLeader(p, id, true); next != model.NoNode {
			s.lead(p, next)
		}
	}
}

func (s *state) avoided(p *part, id model.NodeID) bool { return model.HasNode(s.world.Avoid[p.ID], id) }

// explainStays says, per topic, what an unload leaves on the node and why.
func (s *state) explainStays(id model.NodeID) {
	kept, led := 0, 0
	s.eachTopic(func(t *metadata.Topic, parts []*part) {
		offline, stuck, replicas, endangered, busy := 0, 0, 0, 0, 0
		var behind []model.NodeID // out of sync where a partition is endangered
		var why refusal.Reason
		for _, p := range parts {
			if !p.on(id) {
				if !p.locked && model.HasNode(p.Replicas, id) && model.HasNode(p.ISR, id) && p.endangered() {
					endangered++
					behind = withNodes(behind, OutOfSync(p.Partition))
				}
				continue
			}
			switch {
			case p.locked:
				busy++
				continue
			case p.sourceless():
				offline++
			case p.leader == id:
				stuck++
			default:
				replicas++
			}
			why = s.obstacle(p, id)
		}
		object := refusal.OfTopic(t.Name)
		if offline > 0 {
			s.find(refusal.NotInSync, SeverityError, object,
				fmt.Sprintf("%s offline and cannot leave node %d: no replica in sync is alive", plural.Phrase(offline, "partition is", "partitions are"), id),
				fmt.Sprintf("bring back a node that was in sync; if its disk is lost for ever, "+
					"`topics recover %s --dry-run` says how to go on", t.Name))
		}
		if stuck > 0 {
			s.find(why, SeverityError, object,
				fmt.Sprintf("%s only node %d in sync and no other home: %s", plural.Phrase(stuck, "partition has", "partitions have"), id, s.homesLeft(id)),
				s.remedy(why))
		}
		if replicas > 0 {
			s.find(why, SeverityWarning, object,
				fmt.Sprintf("%s no other home than node %d: %s; only leadership leaves", plural.Phrase(replicas, "replica has", "replicas have"), id, s.homesLeft(id)),
				s.remedy(why))
		}
		if endangered > 0 {
			s.find(refusal.MinISRAtRisk, SeverityWarning, object,
				fmt.Sprintf("%s at min ISR and out of sync on %s; the move waits until that has changed", plural.Phrase(endangered, "partition is", "partitions are"), named(behind)),
				fmt.Sprintf("bring back or unload %s first", named(behind)))
		}
		if busy > 0 {
			s.find(refusal.OperationConflict, SeverityWarning, object,
				fmt.Sprintf("%s kept on node %d by an operation under way", plural.Phrase(busy, "replica is", "replicas are"), id),
				"wait for it, or cancel it, then unload again")
		}
		kept, led = kept+offline+stuck+replicas, led+replicas
	})
	if kept > 0 && kept == led && !s.anyLeaves(id) {
		s.find(LeadersOnly, SeverityInfo, refusal.OfNode(id),
			fmt.Sprintf("node %d keeps its %s: this unload hands over leadership only", id, plural.Count(kept, "replica")),
			"add a node to move the replicas as well")
	}
}

// withNodes adds the nodes that are not there yet.
func withNodes(nodes, more []model.NodeID) []model.NodeID {
	for _, n := range more {
		if !model.HasNode(nodes, n) {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// named lists nodes in a sentence.
func named(nodes []model.NodeID) string {
	names := make([]string, len(nodes))
	for i, n := range model.SortNodes(nodes) {
		names[i] = object(n)
	}
	return strings.Join(names, ", ")
}

// Movable lists the partitions whose replica on node id has another home now, as
// far as the image and the disks of w tell. Partitions of an operation under way
// are left out, and so are those with no live copy to read from.
func Movable(w World, id model.NodeID) []model.Partition {
	s := newState(w)
	if n := s.byID.get(id); n != nil {
		n.target = false
	}
	var out []model.Partition
	for _, p := range s.parts {
		if !p.locked && p.on(id) && !p.sourceless() && s.home(p, id) != nil {
			out = append(out, p.ID)
		}
	}
	return out
}

func (s *state) anyLeaves(id model.NodeID) bool {
	return slices.ContainsFunc(s.parts, func(p *part) bool {
		return !p.locked && model.HasNode(p.Replicas, id) && !p.on(id)
	})
}

// obstacle is the goal that keeps p's replica on node id: a full disk when that
// is all that is in the way, otherwise NO_PLACEMENT.
func (s *state) obstacle(p *part, id model.NodeID) refusal.Reason {
	for _, n := range s.nodes {
		if s.mayHold(p, id, n.ID) == refusal.DiskFull {
			return refusal.DiskFull
		}
	}
	return refusal.NoPlacement
}

// homesLeft says how many nodes beside id could take replicas, and why they do
// not take this one.
func (s *state) homesLeft(id model.NodeID) string {
	n := xslices.Count(s.targets(), func(t *node) bool { return t.ID != id })
	if n == 0 {
		return "no other node can take replicas now"
	}
	return fmt.Sprintf("%s, which %s a replica already or %s ruled out by racks or disk",
		plural.Phrase(n, "other node can take replicas", "other nodes can take replicas"), english.PluralWord(n, "holds", "hold"), english.PluralWord(n, "is", "are"))
}

func (s *state) remedy(why refusal.Reason) string {
	if why == refusal.DiskFull {
		return "free or add disk space, or add a node"
	}
	return "add or activate a node"
}

func checkNode(im *metadata.Image, id model.NodeID) error {
	if im.Nodes[id] != nil {
		return nil
	}
	if t := im.Tombstones[id]; t != nil {
		return refusal.New(refusal.NodeRemoved, refusal.OfNode(id), fmt.Sprintf("node %d was removed", id),
			"see `brokers list`").Then(refusal.ListBrokers)
	}
	return refusal.New(refusal.NodeNotFound, refusal.OfNode(id), fmt.Sprintf("node %d is not in the cluster", id),
		"see `brokers list`").Then(refusal.ListBrokers)
}
