package placement

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/plural"
)

// Resize plans to give each partition of a topic this many replicas. New ones go where Heal
// would put them. Taken away are first those that are of least use. Refused: an unknown topic,
// and fewer replicas than min.insync.replicas, which would stop writes or weaken them.
func Resize(w World, topic model.TopicName, replicas int, options Options) (Plan, error) {
	t := w.Image.Topic(topic)
	if t == nil {
		return Plan{}, refusal.New(refusal.TopicNotFound, refusal.OfTopic(topic),
			fmt.Sprintf("topic %s does not exist", topic), "see `topics list`").Then(refusal.ListTopics)
	}
	if replicas < 1 || replicas > metadata.ReplicasMax {
		return Plan{}, refusal.New(refusal.InvalidReplicas, refusal.OfTopic(topic),
			fmt.Sprintf("replication factor is %d, expected 1 to %d", replicas, metadata.ReplicasMax), "correct it")
	}
	if slices.ContainsFunc(t.Partitions, func(p *metadata.Partition) bool { return len(p.Replicas) > replicas }) {
		if err := metadata.JudgeShrink(t, replicas); err != nil {
			return Plan{}, err
		}
	}
	s := newState(w)
	short, offline, busy := 0, 0, 0
	for _, p := range s.parts {
		if p.topic != t || !p.locked && len(p.replicas) == replicas {
			continue
		}
		switch {
		case p.locked:
			busy++
		case p.sourceless():
			offline++
		case len(p.replicas) < replicas:
			if s.grow(p, replicas); len(p.replicas) < replicas {
				short++
			}
		default:
			s.shrink(p, replicas)
		}
	}
	object := refusal.OfTopic(topic)
	if t.Name.IsInternal() && replicas < min(t.DesiredReplicas, t.MinISR()) {
		s.find(refusal.MinISRAtRisk, SeverityWarning, object,
			"with one replica, the cluster's own records in this topic are lost with one disk",
			"do this only to shrink the cluster to one broker; the topic gets its replicas back when a broker is added")
	}
	if busy > 0 {
		s.find(refusal.OperationConflict, SeverityError, object,
			fmt.Sprintf("an operation under way changes %s", plural.Count(busy, "partition")), "wait for it, or cancel it: `cluster operations list`")
	}
	if offline > 0 {
		s.find(refusal.NotInSync, SeverityError, object,
			fmt.Sprintf("%s offline: no replica in sync is alive", plural.Phrase(offline, "partition is", "partitions are")), "bring back a node that was in sync")
	}
	if short > 0 {
		s.find(refusal.NoPlacement, SeverityError, object,
			fmt.Sprintf("%s have %s: %s", plural.Phrase(short, "partition cannot", "partitions cannot"), plural.Count(replicas, "replica"), s.homesLeft(model.NoNode)),
			"add or activate a node, or ask for fewer replicas")
	}
	return s.plan(metadata.OpResize, topic.String(), model.NoNode, byLoad, options.MaxMoves), nil
}

// shrink takes replicas away until so many are left.
func (s *state) shrink(p *part, replicas int) {
	for len(p.replicas) > replicas {
		least := slices.MinFunc(slices.Clone(p.replicas), func(a, b model.NodeID) int { return s.compareUse(p, a, b) })
		s.place(p, least, model.NoNode)
	}
}

// compareUse orders the replicas of a partition, the one of least use first: out of sync; on a node
// that is on its way out; one whose rack has another; that of the fullest node. The leader is last.
func (s *state) compareUse(p *part, a, b model.NodeID) int {
	stays := func(id model.NodeID) bool {
		n := s.byID.get(id)
		return n != nil && !n.Fenced && (n.State == metadata.NodeActive || n.State == metadata.NodeCordoned)
	}
	return cmp.Or(
		compareBool(p.leader == a, p.leader == b),
		compareBool(model.HasNode(p.insync, a), model.HasNode(p.insync, b)),
		compareBool(stays(a), stays(b)),
		cmp.Compare(s.rackMates(p.replicas, b), s.rackMates(p.replicas, a)),
		cmp.Compare(s.load(b), s.load(a)),
		cmp.Compare(b, a),
	)
}

func (s *state) load(id model.NodeID) int {
	if n := s.byID.get(id); n != nil {
		return n.replicas()
	}
	return 0
}

func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}
