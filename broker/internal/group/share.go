package group

import (
	"fmt"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/share"
)

// Shared is what a share group knows of one partition, as the partition's leader keeps it here.
type Shared struct {
	share.State
	// LeaderEpoch is the newest that asked for it. Older leaders change nothing any more.
	LeaderEpoch model.LeaderEpoch `json:"leader_epoch"`
	// Version grows when somebody else than a leader changes it. A leader that builds on an older one
	// has to read it again.
	Version int32 `json:"version"`
	// From is set while there is no start because the leader was away when the group began. The group then begins at the
	// first record that is as young as this time, in Unix milliseconds.
	From int64 `json:"from,omitempty"`
}

// ShareRequest is a leader that reads or writes what a share group knows of a partition.
type ShareRequest struct {
	Group       ID                `json:"group"`
	Partition   model.Partition   `json:"partition"`
	LeaderEpoch model.LeaderEpoch `json:"leader_epoch"`
	Version     int32             `json:"version"`
	State       *share.State      `json:"state,omitempty"` // to write
	// LossEpoch is the partition's, and LossOffset the first offset that was given out again in it. Reads have them.
	LossEpoch  model.LeaderEpoch `json:"loss_epoch,omitempty"`
	LossOffset model.Offset      `json:"loss_offset,omitempty"`
	// Reset is where the group begins in the topic if it has not, as share.auto.offset.reset says it. A leader of an
	// earlier release gives none, and finds the start of its own partition.
	Reset string `json:"reset,omitempty"`
}

// sharedBytes is about what a Shared takes, and sharedRunBytes each of its runs.
const (
	sharedBytes    = 128
	sharedRunBytes = 32
)

func (s *Shared) size() int { return sharedBytes + sharedRunBytes*len(s.Runs) }

// isErased reports a record that only fences leaders, since an operator has left the group without a position here.
func (s *Shared) isErased() bool { return !s.hasBegun() && s.Version > 0 }

// hasBegun is false for nil.
func (s *Shared) hasBegun() bool { return s != nil && (s.Start != share.NoStart || s.From != 0) }

// Shared gives a leader what a group knows of a partition. From then on older leaders are refused,
// also after a change of the coordinator. It writes each time, also when nothing changes: a coordinator
// that has been replaced without knowing it cannot commit, and would answer with what it knew then.
func (s *State) Shared(now time.Time, r *ShareRequest) (Shared, Output, error) {
	g, err := s.shareGroup(r.Group)
	if err != nil {
		return Shared{}, Output{}, err
	}
	kept := g.modern.shared[r.Partition]
	switch {
	case kept == nil && !s.hasRoomForPosition():
		return Shared{}, Output{}, s.errNoPosition()
	case kept == nil:
		s.trackPartition(now, g, r.Partition, 0)
		kept = g.modern.shared[r.Partition]
	case kept.LeaderEpoch > r.LeaderEpoch:
		return Shared{}, Output{}, errShareLeader(r, kept)
	}
	next := *kept
	if kept.LeaderEpoch != model.NoEpoch && kept.LeaderEpoch < r.LossEpoch {
		// These offsets now belong to other records, which the group would pass over as done.
		next.State = kept.Before(r.LossOffset)
	}
	next.LeaderEpoch = r.LeaderEpoch
	s.setShared(g, r.Partition, &next)
	s.writeShared(now, g, r.Partition)
	return next, s.take(), nil
}

// KeepShared keeps what a leader tells of a partition.
func (s *State) KeepShared(now time.Time, r *ShareRequest) (Output, error) {
	g, err := s.shareGroup(r.Group)
	if err != nil {
		return Output{}, err
	}
	kept := g.modern.shared[r.Partition]
	switch {
	case kept == nil || kept.Version != r.Version:
		return Output{}, refusal.New(refusal.FencedShareState, string(r.Group),
			"the group's position was changed by an operator or forgotten", "read it again")
	case kept.LeaderEpoch != r.LeaderEpoch:
		return Output{}, errShareLeader(r, kept)
	case r.State == nil || r.State.Check() != nil || !r.State.Follows(kept.State):
		// A request that was on its way for long can come after a newer one.
		return Output{}, refusal.New(refusal.InvalidArgument, string(r.Group), "this is no state of a share group, or an older one", "")
	}
	s.setShared(g, r.Partition, &Shared{State: *r.State, LeaderEpoch: r.LeaderEpoch, Version: r.Version})
	s.writeShared(now, g, r.Partition)
	return s.take(), nil
}

func errShareLeader(r *ShareRequest, kept *Shared) error {
	return refusal.New(refusal.FencedLeaderEpoch, r.Partition.String(),
		fmt.Sprintf("leader epoch %d asks, the newest that did is %d", r.LeaderEpoch, kept.LeaderEpoch), "another node leads the partition")
}

func (s *State) shareGroup(id ID) (*group, error) {
	g := s.groups[id]
	switch {
	case id == "":
		return nil, errInvalidGroup
	case g == nil:
		return nil, errNotFound
	case g.modern == nil || g.modern.kind != Share:
		return nil, errKind(id, g.kind())
	}
	return g, nil
}

func (s *State) setShared(g *group, at model.Partition, kept *Shared) {
	if was := g.modern.shared[at]; was != nil {
		s.bytes -= was.size()
	}
	if kept == nil {
		delete(g.modern.shared, at)
		return
	}
	s.bytes += kept.size()
	g.modern.shared[at] = kept
}

func (s *State) forgetShared(g *group, at model.Partition) {
	s.setShared(g, at, nil)
	s.write(record.Rec{Key: sharedKey(g.id, at)})
}

// sharedPartitions lists the partitions that a share group knows of, sorted.
func (g *modern) sharedPartitions() []model.Partition {
	return slices.SortedFunc(maps.Keys(g.shared), model.Partition.Compare)
}

// ShareStart is where a share group is in a partition.
type ShareStart struct {
	TopicPartition
	ID    model.Partition
	Start model.Offset // share.NoStart: it has not begun
	Epoch model.LeaderEpoch
	// Done is the records after the start that need no delivery any more.
	Done []share.Range
	// Lag is nil when it is not known. The coordinator fills it, since it has to ask the partition's leader.
	Lag *int64
}

// ShareStarts lists where a share group is, by topic and partition.
func (s *State) ShareStarts(id ID) ([]ShareStart, error) {
	g, err := s.shareGroup(id)
	if err != nil {
		return nil, err
	}
	var out []ShareStart
	for _, at := range g.modern.sharedPartitions() {
		t, ok := s.cluster.WithID(at.Topic)
		kept := g.modern.shared[at]
		if !ok || kept.isErased() {
			continue
		}
		one := ShareStart{TopicPartition: TopicPartition{Topic: t.Name, Partition: at.Index}, ID: at, Start: kept.Start, Epoch: kept.LeaderEpoch}
		for _, r := range kept.Runs {
			if r.Fate == share.Done {
				one.Done = append(one.Done, share.Range{First: r.First, Last: r.Last})
			}
		}
		out = append(out, one)
	}
	slices.SortFunc(out, func(a, b ShareStart) int { return a.TopicPartition.Compare(b.TopicPartition) })
	return out, nil
}

// SharedStarts yields where a share group is, in the order of the partitions' ids. It yields nothing for other groups.
func (s *State) SharedStarts(id ID) iter.Seq2[model.Partition, model.Offset] {
	return func(yield func(model.Partition, model.Offset) bool) {
		g, err := s.shareGroup(id)
		if err != nil {
			return
		}
		for _, at := range g.modern.sharedPartitions() {
			if !yield(at, g.modern.shared[at].Start) {
				return
			}
		}
	}
}

// areClosed reports that there are starts, and all of them in topics under restore, of which no member holds a record.
func (s *State) areClosed(starts map[model.Partition]model.Offset) bool {
	restores, ok := s.cluster.(Restores)
	for at := range starts {
		if !ok || !restores.IsBeingRestored(at.Topic) {
			return false
		}
	}
	return len(starts) > 0
}

// ensureShareGroup makes a share group that does not exist.
func (s *State) ensureShareGroup(now time.Time, id ID) (*group, error) {
	g := s.groups[id]
	if id != "" && (g == nil || g.modern == nil) {
		if g == nil && !s.hasRoomForGroup() {
			return nil, s.errNoGroup(refusal.GroupStateFull)
		}
		if g == nil {
			g = s.create(id, now)
		} else if err := s.canUpgrade(g, Share); err != nil {
			return nil, err
		}
		s.upgrade(now, g, Share)
	}
	return s.shareGroup(id)
}

// SetShareStarts has a share group without members go on elsewhere; share.NoStart forgets where it
// was. Leaders notice by the version. A group that does not exist is made, so that one can say where it
// begins.
func (s *State) SetShareStarts(now time.Time, id ID, starts map[model.Partition]model.Offset) (Output, error) {
	g, err := s.ensureShareGroup(now, id)
	if err != nil {
		return Output{}, err
	}
	if len(g.modern.members) > 0 && !s.areClosed(starts) {
		return Output{}, errNotEmpty
	}
	for _, at := range slices.SortedFunc(maps.Keys(starts), model.Partition.Compare) {
		if g.modern.shared[at] == nil {
			s.trackPartition(now, g, at, 1) // The other partitions of the topic stay without a position.
		}
	}
	for _, at := range slices.SortedFunc(maps.Keys(starts), model.Partition.Compare) {
		s.resetShared(now, g, at, starts[at])
	}
	return s.take(), nil
}

// DeleteShareStarts has a share group without members begin anew in some topics, with one error for each.
func (s *State) DeleteShareStarts(now time.Time, id ID, topics []model.TopicID) ([]error, Output, error) {
	g, err := s.shareGroup(id)
	if err != nil {
		return nil, Output{}, err
	}
	if len(g.modern.members) > 0 {
		return nil, Output{}, errNotEmpty
	}
	known := map[model.TopicID][]model.Partition{}
	for _, at := range g.modern.sharedPartitions() {
		if !g.modern.shared[at].isErased() {
			known[at.Topic] = append(known[at.Topic], at)
		}
	}
	errs := make([]error, len(topics))
	for i, topic := range topics {
		if len(known[topic]) == 0 {
			errs[i] = refusal.New(refusal.TopicNotFound, refusal.OfGroup(id), "the group has no position in the topic",
				"see `groups describe` for those that it has").Then(refusal.ShowGroup)
		}
		for _, at := range known[topic] {
			s.resetShared(now, g, at, share.NoStart)
		}
		if t, ok := s.cluster.WithID(topic); ok {
			s.forgetTopic(g, t.Name)
		}
		delete(known, topic)
	}
	return errs, s.take(), nil
}

// resetShared replaces a position on behalf of an operator. The new version fences what the leader holds.
func (s *State) resetShared(now time.Time, g *group, at model.Partition, start model.Offset) {
	was := g.modern.shared[at]
	s.setShared(g, at, &Shared{State: share.State{Start: start}, LeaderEpoch: was.LeaderEpoch, Version: was.Version + 1})
	s.writeShared(now, g, at)
	s.out.ResetShares = append(s.out.ResetShares, at)
}

// sharedKeyVersion is that of the keys under which the state of share groups is kept. Kafka has it in a
// topic of its own, so that no number of its group log is taken.
const sharedKeyVersion int16 = 1000

func sharedKey(id ID, at model.Partition) []byte {
	b := appendString(appendInt16(nil, sharedKeyVersion), id)
	return appendInt32(append(b, at.Topic[:]...), at.Index)
}

func (s *State) writeShared(now time.Time, g *group, at model.Partition) {
	s.write(s.sharedRecord(now, g.id, at, g.modern.shared[at]))
}

func (s *State) sharedRecord(now time.Time, id ID, at model.Partition, kept *Shared) record.Rec {
	b := appendInt32(appendInt16(nil, valueVersion), kept.Version)
	b = appendInt64(appendInt32(b, int32(kept.LeaderEpoch)), int64(kept.Start))
	b = appendCount(b, len(kept.Runs))
	for _, r := range kept.Runs {
		b = append(appendInt64(appendInt64(b, int64(r.First)), int64(r.Last)), byte(r.Fate))
		b = append(appendInt16(b, r.Deliveries), 0)
	}
	if kept.From != 0 {
		b = appendInt64(append(b, 1, 0, 8), kept.From) // one tag: number 0, of 8 bytes
	} else {
		b = append(b, 0)
	}
	return record.Rec{Timestamp: now.UnixMilli(), Key: sharedKey(id, at), Value: b}
}

func readShared(b []byte) (*Shared, error) {
	c := cursor{record.Fields{Left: b}}
	if version := c.int16(); version != valueVersion {
		return nil, unsupported("share group", version)
	}
	kept := &Shared{Version: c.int32(), LeaderEpoch: model.LeaderEpoch(c.int32())}
	kept.Start = model.Offset(c.int64())
	for n := c.count(20); n > 0 && !c.Bad; n-- {
		kept.Runs = append(kept.Runs, share.Run{
			First: model.Offset(c.int64()), Last: model.Offset(c.int64()), Fate: share.Fate(c.Number(1)), Deliveries: c.int16(),
		})
		c.tags(nil)
	}
	c.tags(func(c *cursor) { kept.From = c.int64() })
	c.Bad = c.Bad || kept.Check() != nil
	return kept, c.end("the state of a share group")
}
