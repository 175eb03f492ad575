package placement

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/ister-mq/ister/broker/internal/placement/tuning"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// topicReplicasGoal and topicLeadersGoal give each node its share of each topic.
var topicReplicasGoal = goal{
	name: "topic spread",
	pursue: func(b *balancer) {
		b.spreadTopics(aim{gauge: b.of[replicaCount], copies: true})
		b.keepsTopicReplicas = true
	},
	figures: func(_ *state, st step) string { return st.topicFigures("holds", replicaCount) },
}

var topicLeadersGoal = goal{
	name: topicReplicasGoal.name,
	pursue: func(b *balancer) {
		b.spreadTopics(aim{gauge: b.of[leaderCount], handsOver: true, chains: true})
		b.keepsTopicLeaders = true
	},
	figures: func(_ *state, st step) string { return st.topicFigures("leads", leaderCount) },
}

func (st step) topicFigures(verb string, k kind) string {
	if st.skew(k, exactly) >= 0 {
		return ""
	}
	topic := st.p.siblings
	return st.contrast(verb, fmt.Sprintf("%d of the topic's partitions", topic.on(st.from, k)), topic.on(st.to, k))
}

// spreadTopics evens out the replicas or the leaders of each topic.
func (b *balancer) spreadTopics(a aim) {
	topics := xslices.Filter(b.topics, func(t *siblings) bool {
		return t.held != nil && slices.ContainsFunc(t.parts, func(p *part) bool { return !p.isLeftOut })
	})
	slices.SortStableFunc(topics, func(t, u *siblings) int { return cmp.Compare(u.parts[0].bytes, t.parts[0].bytes) })
	b.renewEffort()
	begins := func(t *siblings) bool { return b.spreadTopic(a, t) }
	if b.hasBegun(a) || !b.mustWait(a) && slices.ContainsFunc(topics, begins) {
		for _, t := range topics {
			b.spreadTopic(a, t)
		}
	}
}

func (b *balancer) spreadTopic(a aim, t *siblings) (changed bool) {
	k := a.kind
	mean := t.mean(a.nodes, k)
	traffic, dormant := b.of[trafficIn], b.of[dormantIn]
	if k.isOfLeader() {
		traffic, dormant = b.of[trafficOut], b.of[dormantOut]
	}
	if !traffic.matters() && dormant.matters() && !b.hasBegun(a) {
		traffic = dormant
	}
	// What an earlier plan may have done for traffic begins no plan, and neither does one replica too many.
	mayBeForTraffic := !b.hasBegun(a) && b.goesByTraffic()
	tolerated := 0
	switch {
	case b.hasBegun(a):
	case a.copies || mayBeForTraffic:
		tolerated = t.leeway(k)
	default:
		tolerated = int(mean * tuning.Tolerance)
	}
	isOver := func(n *node) bool { return t.excess(n, k, 0) > tolerated }
	isUnder := func(n *node) bool {
		return t.excess(n, k, 0) < -tolerated && (!mayBeForTraffic || traffic.fill(n)*traffic.peak < tuning.IdleFill)
	}
	if !slices.ContainsFunc(a.nodes, isOver) && !slices.ContainsFunc(a.nodes, isUnder) {
		return false
	}
	a.gauge = &gauge{kind: k, nodes: a.nodes, topic: t, mean: mean, grain: 1}
	a.isUneven = func(from, to *node) bool {
		// What a node with a hot partition got here, the goal on traffic would only take away again.
		isSpared := traffic.matters() && traffic.giantOn(to) > 0 && t.excess(from, k, 0) <= t.leeway(k)
		return t.on(from, k)-t.on(to, k) >= 2+tolerated && (isOver(from) || isUnder(to)) && !isSpared
	}
	return b.level(a)
}
