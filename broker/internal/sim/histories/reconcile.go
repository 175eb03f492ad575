package histories

import (
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/sim/realnode"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// The model takes from the metadata which topics and brokers there are, and the settings that count for each topic.
// All that it knows of records comes from clients and from commands.

// untieringTime is how long after tiering is switched off the log start may rise to that of the shortest replica.
const untieringTime = 2 * time.Second

// reconcile runs around every command. It fails for a topic that came or went unasked.
func (h *history) reconcile(s *site) {
	im := s.Image()
	if im.Cluster == "" || !slices.ContainsFunc(s.up(), (*machine).isReady) {
		return // A broker that starts replays old metadata.
	}
	for _, m := range s.machines {
		if m.id == model.NoNode {
			m.id = nodeAt(im, m)
		}
		if im.Tombstones[m.id] != nil && !m.isOut {
			s.retire(m)
		}
	}
	s.noteSingleCopies(im)
	for _, t := range s.topics {
		if im.Topics.Get(t.id) != nil {
			continue
		}
		if !t.mayGo {
			h.failf(s, "acked-kept", "topic %v is gone, and nobody deleted it", t.name)
		}
		h.detachFollowers(t)
		s.topics = xslices.Filter(s.topics, func(other *topic) bool { return other != t })
	}
	for _, actual := range im.SortedTopics() {
		if !actual.Name.IsInternal() && actual.Name.Topic != realnode.BusyTopic {
			h.reconcileTopic(s, im, actual)
		}
	}
}

// nodeAt is the node that the metadata has at a machine's address, or NoNode.
func nodeAt(im *metadata.Image, m *machine) model.NodeID {
	for _, n := range im.SortedNodes() {
		if n.Endpoints.Admin == m.Config().AdminAddr {
			return n.ID
		}
	}
	return model.NoNode
}

func (h *history) reconcileTopic(s *site, im *metadata.Image, actual *metadata.Topic) {
	t := s.topic(actual.ID)
	if t == nil {
		build := s.expected[actual.Name.String()]
		if build == nil {
			h.failf(s, "deleted-gone", "topic %v is there, and nobody made it", actual.Name)
		}
		t = build()
		t.id, t.name = actual.ID, actual.Name
		s.topics = append(s.topics, t)
	}
	t.grow(len(actual.Partitions))
	t.wasStandby = t.wasStandby || t.follows != nil
	t.touched[limits] = h.has(limits)
	h.copyFromSource(t)
	if t.follows != nil && t.follows.mayBePromoted && actual.Follows == nil && !s.mayCopyTo(t) {
		t.follows, t.isWarned = nil, true // Its answer may have spoken of schemas.
	}
	if t.isTiered && !actual.Tiered() {
		t.untieredAt = time.Now()
	}
	if time.Since(t.untieredAt) < untieringTime {
		t.release(everything) // remote.log.delete.on.disable has said so.
	}
	before := t.retention
	t.retention, t.isTiered = keepAll, actual.Tiered()
	t.wasTiered, t.wasCompacted = t.wasTiered || t.isTiered, t.wasCompacted || actual.Compacts()
	t.touched[tiering], t.touched[compaction] = t.wasTiered, t.wasCompacted
	for _, n := range im.SortedNodes() {
		on := actual.On(n.ID)
		if on.Deletes() {
			t.retention = t.retention.and(retention{on.RetentionMs(), on.RetentionBytes()})
		}
	}
	for _, l := range t.logs {
		l.expire(before.and(t.retention))
	}
}

func (s *site) topic(id model.TopicID) *topic {
	t, _ := xslices.Find(s.topics, func(t *topic) bool { return t.id == id })
	return t
}

// topicNamed takes a name as commands do.
func (s *site) topicNamed(name string) *topic {
	t, _ := xslices.Find(s.topics, func(t *topic) bool { return t.name.String() == name || t.name.Kafka() == name })
	return t
}

// source is what a standby follows, or nil.
func (t *topic) source() *topic {
	if t.follows == nil {
		return nil
	}
	return t.follows.site.topic(t.follows.source)
}

// copyFromSource lets a standby have what its source has been sent.
func (h *history) copyFromSource(t *topic) {
	source := t.source()
	if source == nil || t.follows.isHeldBack {
		return
	}
	h.copyFromSource(source)
	t.wasCompacted, t.isUnknown = t.wasCompacted || source.wasCompacted, t.isUnknown || source.isUnknown
	isThere := func(m *machine) bool { return slices.Contains(t.follows.site.machines, m) }
	if t.follows.seeds != nil && !slices.ContainsFunc(t.follows.seeds, isThere) {
		t.follows.isDetached = true
	}
	if !t.follows.isDetached {
		t.grow(len(source.logs))
	}
	for i, from := range source.logs[:min(len(t.logs), len(source.logs))] {
		l := t.logs[i]
		for _, e := range from.ever[min(l.copied, len(from.ever)):] {
			if t.follows.keys == nil || t.follows.keys.MatchString(e.key) {
				l.add(e, awaited)
			}
		}
		l.copied = len(from.ever)
	}
}

// followers are the standbys of a topic, in all sites.
func (h *history) followers(t *topic) (out []*topic) {
	for _, s := range h.sites {
		out = append(out, xslices.Filter(s.topics, func(other *topic) bool { return other.source() == t })...)
	}
	return out
}

// detachFollowers is for a topic that goes away or loses records.
func (h *history) detachFollowers(t *topic) {
	for _, follower := range h.followers(t) {
		h.copyFromSource(follower)
		follower.follows.isDetached = true
	}
}

// lose applies what a command has said: a partition loses its records from an offset on.
func (h *history) lose(s *site, name string, partition int, from int64) {
	h.stage.Sayf("model: %s-%d may lose its records from offset %d on", name, partition, from)
	switch t := s.topicNamed(name); {
	case t != nil:
		h.detachFollowers(t)
		t.logs[partition].loseFrom(from)
		t.losses++
		t.queue = nil
	case strings.HasSuffix(name, "__consumer_offsets"):
		s.offsetLosses++
		for _, group := range allGroups {
			h.forgetPositions(s, group)
		}
		for _, t := range s.topics {
			t.queue = nil
		}
	case strings.HasSuffix(name, "__transaction_state"):
		h.loseDecisions(s)
	case strings.HasSuffix(name, "__ister_schemas"):
		s.areSchemasLost = true
	}
}

// lowerPosition lets a group go back to an offset, in a partition and in its standbys.
func (h *history) lowerPosition(t *topic, partition int, group string, offset int64) {
	if partition >= len(t.logs) {
		return
	}
	l := t.logs[partition]
	if least, has := l.positions[group]; has && offset < least {
		l.positions[group] = offset
		l.rewinds++
	}
	for _, follower := range h.followers(t) {
		h.lowerPosition(follower, partition, group, offset)
	}
}

func (h *history) forgetPositions(s *site, group string) {
	for _, t := range s.topics {
		for partition, l := range t.logs {
			h.lowerPosition(t, partition, group, unknownOffset)
			if group == membersGroup {
				l.committedEpoch = 0
			}
		}
	}
}
