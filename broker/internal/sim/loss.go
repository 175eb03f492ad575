package sim

import (
	"maps"
	"slices"

	"github.com/ister-mq/ister/broker/internal/model"
)

// A topic that does not sync may lose records in one way: all replicas in the ISR and all eligible ones have lost
// power, and one of them is elected with a shorter log. Only what that log lacks is given up. The other replicas differ
// from it until they have followed it, and are compared again from then on.

// excuseLoss is called for each new leader, before its log is judged.
func (c *checker) excuseLoss(l *local) {
	g := c.ledger(l.id())
	if _, isShaken := g.shaken[l.node.id]; !isShaken {
		return
	}
	p := c.s.quorum.image().Partition(g.id)
	isSure := func(id model.NodeID) bool {
		_, isShaken := g.shaken[id]
		return !isShaken
	}
	if p != nil && slices.ContainsFunc(slices.Concat(p.ISR, p.Eligible), isSure) {
		return
	}
	delete(g.shaken, l.node.id)
	end := l.log.LogEnd()
	if end >= g.end {
		return
	}
	c.s.tracef("%s loses the offsets %d to %d", short(g.id), end, g.end)
	g.lossy = true
	g.losses++
	g.end = end
	g.entries = slices.DeleteFunc(g.entries, func(e entry) bool { return e.next > end })
	maps.DeleteFunc(g.sequences, func(_ [2]int64, at model.Offset) bool { return at >= end })
}

// endLoss resumes the checks once all replicas are in sync with a leader.
func (c *checker) endLoss(leader *local) {
	g := c.ledger(leader.id())
	p := c.s.quorum.image().Partition(g.id)
	if p == nil || p.Leader != leader.node.id || len(p.ISR) < len(p.Replicas) || len(p.Retiring) > 0 {
		return
	}
	var all []*local
	for _, id := range p.Replicas {
		l := c.s.node(id).replicas[g.id]
		_, isShaken := g.shaken[id]
		if l == nil || isShaken || l.replica.LeaderEpoch() != p.LeaderEpoch {
			return
		}
		all = append(all, l)
	}
	if _, err := leader.replica.LatestOffset(); err != nil {
		return // A follower may know of a higher watermark.
	}
	c.s.tracef("%s is judged again", short(g.id))
	g.lossy = false
	g.losses++
	g.told = answerOf{}
	for _, l := range all {
		l.shadow.agreed = max(l.shadow.start, leader.shadow.start)
		l.shadow.watermark = 0
	}
	for _, reader := range c.s.consumers {
		if reader.partition == g.id {
			reader.next = leader.log.LogStart()
		}
	}
}
