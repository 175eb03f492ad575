package metadata

import (
	"fmt"
	"slices"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement/home"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// The min ISR of a partition is at most its number of replicas (see Image.MinISR). So whatever gives a partition its
// first replicas also decides how many copies an acknowledged record has. This file keeps that number from falling
// because members are down, cordoned or drained. Only a cluster with fewer members lowers it.

// members are the nodes that count towards the size of the cluster, whether they are up or not. A node does not count
// once it is on its way out, or once its successor is ready. Before its first activation it counts only while it is
// about to take the place of a node that leaves.
func (im *Image) members() []*Node {
	staying, replaced := im.staying(), im.replacedNodes()
	isAnyLeaving := len(staying) < len(im.Nodes)
	return xslices.Filter(staying, func(n *Node) bool {
		if n.State == NodeJoining {
			return isAnyLeaving && n.Goal == GoalServe
		}
		return !replaced[n.ID]
	})
}

// replacedNodes are those whose successor is ready.
func (im *Image) replacedNodes() map[model.NodeID]bool {
	replaced := map[model.NodeID]bool{}
	for _, n := range im.Nodes {
		if n.Replaces != model.NoNode && im.CanPlace(n.ID) {
			replaced[n.Replaces] = true
		}
	}
	return replaced
}

// eligibleNodes may take new replicas. One whose successor is ready is left out: a partition on both would keep it from
// leaving a small cluster.
func (im *Image) eligibleNodes() []*Node {
	return xslices.Filter(im.members(), func(n *Node) bool { return im.CanPlace(n.ID) })
}

// leastReplicas is how many replicas each partition of a topic needs for its min ISR. t has its inherited settings.
func (im *Image) leastReplicas(t *Topic) int {
	return min(t.MinISR(), t.DesiredReplicas, len(im.members()))
}

// spread places new partitions of a topic. Each gets the desired replicas, or else one on every eligible node, and
// healing adds the others later. If the eligible nodes are too few for min ISR, members that are down get the missing
// replicas, as in Kafka. The partitions then refuse acks=all until one of those is back, or healing has added a replica.
func (im *Image) spread(t *Topic, partitions int, eligible []*Node, env Env) ([][]model.NodeID, error) {
	if len(eligible) == 0 {
		return nil, refusal.New(refusal.NoPlacement, t.Name, "no active node is alive", "see `cluster members`")
	}
	nodes := eligible
	if least := im.leastReplicas(im.WithDefaults(t)); len(nodes) < least && !plantOneCopy {
		// apart may have left eligible nodes out. Those come before the nodes that are down.
		down := xslices.Filter(im.members(), func(n *Node) bool { return n.State == NodeActive && n.Fenced })
		nodes = im.eligibleNodes()
		nodes = append(nodes, down[:max(0, min(least-len(nodes), len(down)))]...)
		if len(nodes) < least {
			return nil, im.errTooFewActive(t.Name, least, len(nodes))
		}
	}
	return home.Spread(im.homes(nodes, t, env), partitions, min(t.DesiredReplicas, len(nodes))), nil
}

func (im *Image) errTooFewActive(name model.TopicName, least, active int) error {
	members := im.members()
	idle, _ := xslices.Find(members, func(n *Node) bool { return n.State != NodeActive })
	advice := fmt.Sprintf("run `brokers activate --broker-id %d`, or add a broker", idle.ID)
	if im.LiveUnload(idle.ID) != nil {
		advice = fmt.Sprintf("add a broker, or activate broker %d once its drain has ended", idle.ID)
	}
	return refusal.New(refusal.NoPlacement, name,
		fmt.Sprintf("min.insync.replicas needs %d replicas, and only %d of the %d brokers can take one: broker %d is %s",
			least, active, len(members), idle.ID, idle.State),
		advice)
}

// judgeRaisedMinISR refuses a higher min ISR that would not be in force, because a partition still lacks replicas for
// which the cluster has members.
func (im *Image) judgeRaisedMinISR(t, changed *Topic) error {
	if changed.MinISR() <= t.MinISR() {
		return nil
	}
	least := im.leastReplicas(changed)
	isShort := func(p *Partition) bool { return changed.MinISROf(p) < least }
	if !slices.ContainsFunc(t.Partitions, isShort) {
		return nil
	}
	return refusal.New(refusal.MinISRAtRisk, t.Name,
		fmt.Sprintf("min.insync.replicas=%d would not be in force: a partition of %s has fewer than %d replicas",
			changed.MinISR(), t.Name, least),
		"try again once it has them; `cluster health` says what they wait for")
}

// judgeRaisedDefaultMinISR is judgeRaisedMinISR for a change of the brokers' settings.
func (im *Image) judgeRaisedDefaultMinISR(after *Image) error {
	if im.defaults == after.defaults {
		return nil
	}
	for _, t := range im.SortedTopics() {
		if err := im.judgeRaisedMinISR(t, after.Topics.Get(t.ID)); err != nil {
			return err
		}
	}
	return nil
}

// regrowInternal gives internal topics their default replication factor back, for healing to fill. A scale-in may have
// lowered it, and nobody who adds a node thinks of them.
func (im *Image) regrowInternal() []Record {
	replicas := map[model.TopicID]int{}
	for _, name := range model.InternalTopics {
		if t := im.Topic(name); t != nil && t.DesiredReplicas < reliableReplicas {
			replicas[t.ID] = reliableReplicas
		}
	}
	return desired(replicas)
}

// MinISRInForce is the lowest min ISR among the partitions of a topic.
func (t *Topic) MinISRInForce() int {
	lowest := t.MinISR()
	for _, p := range t.Partitions {
		lowest = p.loweredMinISR(lowest)
	}
	return lowest
}

// MinISROf is the min ISR in force for one of the topic's partitions.
func (t *Topic) MinISROf(p *Partition) int { return p.loweredMinISR(t.MinISR()) }
