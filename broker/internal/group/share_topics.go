package group

import (
	"maps"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
)

// A share group remembers the names of the topics that it reads, since its positions are deleted with a topic and its
// consumers need not be members. If a topic is later created under a remembered name, all its records are newer than
// the group's request for it, so the group begins at the first record. A name without a topic is forgotten after
// Limits.OffsetsRetention.

// topicKeyVersion is the key version of the records with these names. Like sharedKeyVersion, it is not one of Kafka's.
const topicKeyVersion int16 = 1001

// AwaitTopic records that a share group has asked for a topic that does not exist. It creates the group if necessary.
func (s *State) AwaitTopic(now time.Time, id ID, name string) (Output, error) {
	g, err := s.ensureShareGroup(now, id)
	if err != nil {
		return Output{}, err
	}
	s.rememberTopic(now, g, name)
	s.trackTopics(now, g, s.cluster) // The topic may have come since the caller looked.
	return s.take(), nil
}

// isMadeLater reports whether a topic was created after the group first asked for its name, and the group has no
// position in it yet.
func (s *State) isMadeLater(g *group, t Topic) bool {
	_, isRemembered := g.modern.topics[t.Name]
	return isRemembered && g.modern.shared[model.Partition{Topic: t.ID}] == nil && !s.isRestored(t.ID)
}

func (s *State) isRestored(id model.TopicID) bool {
	restores, ok := s.cluster.(Restores)
	return ok && restores.IsRestored(id)
}

// rememberBegun records the names, according to c, of the topics in which a group has begun. This covers positions that
// an operator has set, and positions from before format level 4.
func (s *State) rememberBegun(now time.Time, g *group, c Cluster) {
	var last model.TopicID
	for _, at := range g.modern.sharedPartitions() {
		if at.Topic == last || !g.modern.shared[at].hasBegun() {
			continue
		}
		last = at.Topic
		if t, ok := c.WithID(at.Topic); ok {
			s.rememberTopic(now, g, t.Name)
		}
	}
}

func (s *State) rememberTopic(now time.Time, g *group, name string) {
	if _, isKnown := g.modern.topics[name]; !isKnown {
		if !s.hasRoomForPosition() {
			return
		}
		s.write(topicRecord(now, g.id, name))
	}
	s.setTopic(g, name, true)
}

func (s *State) forgetTopic(g *group, name string) {
	if _, isKnown := g.modern.topics[name]; isKnown {
		s.setTopic(g, name, false)
		s.write(record.Rec{Key: topicKey(g.id, name)})
	}
}

func (s *State) setTopic(g *group, name string, isKept bool) {
	if _, was := g.modern.topics[name]; was {
		s.bytes -= sharedBytes + len(name)
		delete(g.modern.topics, name)
	}
	if isKept {
		s.bytes += sharedBytes + len(name)
		g.modern.topics[name] = time.Time{}
	}
}

// expireTopics forgets a name once no topic has had it, and nobody has asked for it, for a long time.
func (s *State) expireTopics(now time.Time, g *group) {
	for _, name := range g.modern.topicNames() {
		_, exists := s.cluster.Named(name)
		switch since := g.modern.topics[name]; {
		case exists:
			g.modern.topics[name] = time.Time{}
		case since.IsZero():
			g.modern.topics[name] = now
		case now.Sub(since) >= s.limits.OffsetsRetention:
			s.forgetTopic(g, name)
		}
	}
}

func (g *modern) topicNames() []string { return slices.Sorted(maps.Keys(g.topics)) }

func topicKey(id ID, name string) []byte {
	return appendString(appendString(appendInt16(nil, topicKeyVersion), id), name)
}

func topicRecord(now time.Time, id ID, name string) record.Rec {
	return record.Rec{Timestamp: now.UnixMilli(), Key: topicKey(id, name), Value: append(appendInt16(nil, valueVersion), 0)}
}
