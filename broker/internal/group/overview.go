package group

import (
	"slices"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/share"
)

// Overview is a group as the whole cluster knows it.
type Overview struct {
	Description
	Coordinator model.NodeID
	// Positions has every partition that the group committed for or that a member reads,
	// sorted. The coordinator adds the other partitions of their topics.
	Positions []Position
}

// Position is how far a group has read one partition.
type Position struct {
	TopicPartition
	Committed *Offset // nil: nothing yet
	// End is the high watermark; nil when the partition's leader does not answer.
	End *model.Offset
	// Start is the first offset that the group can read: the log start offset, of the remote store if the topic is
	// tiered, or where a share group will begin. It is nil when the partition's leader does not say.
	Start *model.Offset
	// Unread says that nothing is committed, and that all from Start on counts as lag.
	Unread bool
	// IsShared marks the position of a share group. Done is how many records after the committed offset such a group is
	// done with, and DoneRuns says which. Older coordinators give only Done.
	IsShared bool `json:",omitempty"`
	Done     int64
	DoneRuns []share.Range `json:",omitempty"`
	Member   MemberID      // who reads it now; "" for nobody
}

// Lag is how many records the group has still to read; false when that is not known. Everything that shows a lag has it
// from here. Records that were deleted do not count.
func (p Position) Lag() (records int64, known bool) {
	if p.End == nil || p.Committed == nil && !p.Unread {
		return 0, false
	}
	var from model.Offset
	if p.Committed != nil {
		from = p.Committed.Offset
	}
	switch {
	case from > *p.End:
		// A share group waits there. A consumer goes on where its auto.offset.reset says, which no broker knows.
		return 0, p.IsShared
	case from == *p.End:
		return 0, true
	case p.Start == nil:
		return 0, false
	}
	from = max(from, *p.Start)
	done := p.Done
	for _, r := range p.DoneRuns {
		done -= max(0, int64(min(r.Last+1, from)-r.First))
	}
	return max(0, int64(*p.End-from)-done), true
}

// Lag is the sum over the partitions; false when one that has a commit or is unread is not known.
func (o Overview) Lag() (records int64, known bool) {
	for _, p := range o.Positions {
		n, ok := p.Lag()
		if !ok && (p.Committed != nil || p.Unread) {
			return 0, false
		}
		records += n
	}
	return records, true
}

// SharedTopics lists the topics whose records a share group can give up: those that it has read, or subscribes to.
func (o Overview) SharedTopics() []string {
	if o.Kind != Share {
		return nil
	}
	var topics []string
	for _, p := range o.Positions {
		topics = append(topics, p.Topic)
	}
	for _, m := range o.Members {
		topics = append(topics, m.Topics...)
	}
	slices.Sort(topics)
	return slices.Compact(topics)
}

// Positions lists what a group has stored of its progress, without members and high watermarks.
func (s *State) Positions(id ID) []Position {
	var out []Position
	for _, c := range s.Offsets(id) {
		out = append(out, Position{TopicPartition: c.TopicPartition, Committed: &c.Offset})
	}
	if g := s.groups[id]; g == nil || g.kind() != Share {
		return out
	}
	starts, _ := s.ShareStarts(id) // It fails only for groups of other kinds.
	for _, at := range starts {
		out = append(out, at.Position())
	}
	return out
}

// Position is the same as any group has it.
func (at ShareStart) Position() Position {
	out := Position{TopicPartition: at.TopicPartition, IsShared: true, DoneRuns: at.Done}
	if at.Start != share.NoStart {
		out.Committed = &Offset{Offset: at.Start, LeaderEpoch: model.NoEpoch, TopicID: at.ID.Topic}
	}
	for _, r := range at.Done {
		out.Done += int64(r.Last-r.First) + 1
	}
	return out
}

// Overview describes a group without the high watermarks. What members say of themselves
// to each other is left out.
func (s *State) Overview(id ID) (Overview, error) {
	d, err := s.Describe(id)
	if err != nil {
		return Overview{Description: d}, err
	}
	o := Overview{Description: d, Positions: s.Positions(id)}
	owners := d.Owners()
	for i := range o.Positions {
		p := &o.Positions[i]
		p.Member = owners[p.TopicPartition]
		delete(owners, p.TopicPartition)
	}
	for at, member := range owners {
		o.Positions = append(o.Positions, Position{TopicPartition: at, Member: member})
	}
	slices.SortFunc(o.Positions, func(a, b Position) int { return a.Compare(b.TopicPartition) })
	for i := range o.Members {
		m := &o.Members[i]
		if reads, isKnown := readAssignment(m.Assignment); isKnown && d.Kind == Classic && d.ProtocolType == consumerProtocol {
			m.Partitions = len(reads)
		}
		m.Metadata, m.Assignment, m.Owned, m.Target = nil, nil, nil, nil
	}
	return o, nil
}

// Reset says where a group is to go on, in each partition.
type Reset struct {
	Group  ID
	Topics []string // as Kafka clients name them; none: all that it committed for
	// Partitions narrows some of Topics to these partitions, which exist.
	Partitions map[string][]int32
	To         ResetTo
	// Value is an offset, a time in milliseconds, or by how many records to shift.
	Value  int64
	DryRun bool
	// Planned, if set, is the result of a dry run. It takes the place of Topics, To and Value.
	Planned []Changed
	// IsResumed says that Planned may have been carried out before. If a position is neither where it was nor where
	// it is to be, nobody can tell, and the reset is refused with STALE_REVISION.
	IsResumed bool
}

// ResetTo is what Reset.Value means.
type ResetTo string

// The ways to reset.
const (
	ResetToEarliest ResetTo = "earliest"
	ResetToLatest   ResetTo = "latest"
	ResetToOffset   ResetTo = "offset"
	ResetToTime     ResetTo = "time"
	ResetByShift    ResetTo = "shift"
)

// Changed is a position before and after a reset.
type Changed struct {
	TopicPartition
	From *model.Offset // nil: nothing was committed
	To   model.Offset
	// TopicID is the topic that To is an offset of. A receipt has it only in the basis of its plan.
	TopicID model.TopicID `json:"-"`
}
