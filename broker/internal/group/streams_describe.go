package group

import (
	"slices"
)

// StreamsDescription is a streams group as tools see it.
type StreamsDescription struct {
	Description
	// Topology has the partitions of the internal topics once they exist.
	Topology Topology
	Tasks    []MemberTasks // of each of the members
}

// MemberTasks is what a streams group knows of a member beside its MemberDescription.
type MemberTasks struct {
	StreamsClient
	Assigned, Target    TaskAssignment
	Offsets, EndOffsets []TaskOffset
}

// DescribeStreams describes a streams group. A group of another kind is not found.
func (s *State) DescribeStreams(id ID) (StreamsDescription, error) {
	g, err := s.streamsGroup(id)
	if err != nil {
		return StreamsDescription{}, err
	}
	d := StreamsDescription{Description: s.describeModern(g), Topology: *g.modern.streams.topology}
	if plan := d.Topology.plan(s.partitionCount); plan.IsReady() {
		d.Topology.Subtopologies = slices.Clone(d.Topology.Subtopologies)
		for i := range d.Topology.Subtopologies {
			sub := &d.Topology.Subtopologies[i]
			sub.Changelogs, sub.RepartitionSources = s.sized(sub.Changelogs), s.sized(sub.RepartitionSources)
		}
	}
	for _, m := range g.modern.sorted() {
		sm := m.streams
		d.Tasks = append(d.Tasks, MemberTasks{
			StreamsClient: sm.StreamsClient, Assigned: sm.assigned, Target: sm.target,
			Offsets: sm.offsets, EndOffsets: sm.endOffsets,
		})
	}
	return d, nil
}

func (s *State) sized(topics []InternalTopic) []InternalTopic {
	out := slices.Clone(topics)
	for i := range out {
		out[i].Partitions = s.partitionCount(out[i].Name)
	}
	return out
}

// describeTasks adds the partitions that the active tasks of a streams group read to its description.
func (s *State) describeTasks(g *group, d *Description) {
	if g.modern.streams == nil {
		return
	}
	d.Protocol = stickyAssignor
	for i := range d.Members {
		one := &d.Members[i]
		one.Owned = s.owned(s.partitionsNamed(s.inputPartitions(g, g.modern.members[one.Member].streams.assigned.Active)))
		one.Partitions = len(one.Owned)
	}
}
