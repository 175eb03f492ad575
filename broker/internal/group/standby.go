package group

import (
	"maps"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
)

// CarryRequest copies a group's offsets from a standby's source topic to the standby.
type CarryRequest struct {
	Group   ID
	Offsets []Carried
	// IsShare chooses CarryShares.
	IsShare bool `json:"-"`
}

// Carried is one position of a CarryRequest.
type Carried struct {
	Commit
	// MayRewind says that the offset has been reset at the source. IsFirst says that the sender cannot tell, since this
	// is the first offset that it sends. If neither is set, an offset never goes back, so a delayed request cannot undo
	// a later request. They are separate fields because older coordinators let MayRewind replace an offset that a
	// client has committed.
	MayRewind bool
	IsFirst   bool `json:",omitempty"`
}

// Carry commits positions on behalf of a standby topic. Unlike Commit it is allowed while the group has members, since
// the members may be reading the source or other topics. A group that reads the standby itself keeps its own positions,
// and so does a group that is not a consumer group in this cluster.
func (s *State) Carry(now time.Time, r *CarryRequest) ([]error, Output, error) {
	g := s.groups[r.Group]
	var subscribed map[string]bool
	if g != nil {
		if g.kind() == Share || g.phase() != Empty && g.modern == nil && g.protocolType != consumerProtocol {
			return nil, Output{}, nil
		}
		subscribed = g.subscribed()
	}
	var commits []Commit
	for _, c := range r.Offsets {
		if c.Origin = FromSource; !subscribed[c.Topic] && s.takesOver(now, r.Group, c) {
			c.LeaderEpoch = model.NoEpoch // The epochs of the source mean nothing here.
			if len(c.Metadata) > s.limits.CommitTextMax {
				c.Metadata = "" // The source allows more. The offset matters most.
			}
			commits = append(commits, c.Commit)
		}
	}
	if len(commits) == 0 {
		return nil, Output{}, nil
	}
	if g == nil || g.phase() == Empty {
		return s.Commit(now, &CommitRequest{Caller: Caller{Group: r.Group, Generation: NoGeneration}, Offsets: commits})
	}
	if !s.hasRoomForPosition() {
		return nil, Output{}, s.errNoPosition()
	}
	for _, c := range commits {
		c.CommittedAt = s.commitTime(now, g.id, c.TopicPartition)
		s.setOffset(g, c.TopicPartition, c.Offset)
		s.write(offsetRecord(g.id, c.TopicPartition, c.Offset))
	}
	return nil, s.take(), nil
}

// takesOver reports whether a copied offset replaces the group's offset in this cluster. An offset that a client has
// committed here is only ever replaced by a higher offset.
func (s *State) takesOver(now time.Time, id ID, c Carried) bool {
	own, has := s.Offset(id, c.TopicPartition)
	switch {
	case !has || own.Offset < c.Offset.Offset:
		return true
	case own.Origin == FromClient:
		return false
	case own.Offset > c.Offset.Offset:
		return c.MayRewind || c.IsFirst
	}
	// An offset that stands still at the source is written again before it expires here.
	return own.Metadata != c.Metadata && len(c.Metadata) <= s.limits.CommitTextMax ||
		now.Sub(time.UnixMilli(own.CommittedAt)) >= s.limits.OffsetsRetention/2
}

// CarryShares is Carry for a share group: each offset is the first record that is not done. A share group does not
// record who has set a position, so these positions only move forward.
func (s *State) CarryShares(now time.Time, r *CarryRequest) (Output, error) {
	g := s.groups[r.Group]
	if g != nil && g.kind() != Share {
		return Output{}, nil
	}
	var subscribed map[string]bool
	var own map[model.Partition]*Shared
	if g != nil {
		subscribed, own = g.subscribed(), g.modern.shared
	}
	starts := map[model.Partition]model.Offset{}
	for _, c := range r.Offsets {
		at := model.Partition{Topic: c.TopicID, Index: c.Partition}
		if !subscribed[c.Topic] && (own[at] == nil || own[at].Start < c.Offset.Offset) {
			starts[at] = c.Offset.Offset
		}
	}
	switch {
	case len(starts) == 0:
		return Output{}, nil
	case g == nil || len(g.modern.members) == 0:
		return s.SetShareStarts(now, r.Group, starts)
	case !s.hasRoomForPosition():
		return Output{}, s.errNoPosition()
	}
	partitions := slices.SortedFunc(maps.Keys(starts), model.Partition.Compare)
	for _, at := range partitions {
		s.trackPartition(now, g, at, 1)
	}
	for _, at := range partitions {
		s.resetShared(now, g, at, starts[at])
	}
	return s.take(), nil
}

// SharesIn is OffsetsIn for share groups.
func (s *State) SharesIn(topic string) []TopicOffsets {
	var out []TopicOffsets
	for _, id := range s.IDs() {
		if s.groups[id].kind() != Share {
			continue
		}
		one := TopicOffsets{Group: id, IsShare: true}
		for at, start := range s.SharedStarts(id) {
			if t, _ := s.cluster.WithID(at.Topic); t.Name == topic && start >= 0 {
				in := TopicPartition{Topic: topic, Partition: at.Index}
				one.Offsets = append(one.Offsets, Commit{in, Offset{Offset: start}})
			}
		}
		if len(one.Offsets) > 0 {
			out = append(out, one)
		}
	}
	return out
}

// TopicOffsets are what one group has committed in one topic.
type TopicOffsets struct {
	Group   ID
	Offsets []Commit
	// HasPending reports that a transaction has yet to commit or abort offsets of the group in the topic.
	HasPending bool `json:",omitempty"`
	IsShare    bool `json:",omitempty"`
}

// OffsetsIn lists the groups that have committed or pending offsets in a topic, by id.
func (s *State) OffsetsIn(topic string) []TopicOffsets {
	var out []TopicOffsets
	for _, id := range s.IDs() {
		offsets := slices.DeleteFunc(s.Offsets(id), func(c Commit) bool { return c.Topic != topic })
		hasPending := slices.ContainsFunc(s.pendingPositions(id), func(at TopicPartition) bool { return at.Topic == topic })
		if len(offsets) > 0 || hasPending {
			out = append(out, TopicOffsets{Group: id, Offsets: offsets, HasPending: hasPending})
		}
	}
	return out
}
