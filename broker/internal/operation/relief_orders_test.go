package operation

import (
	"fmt"
	"slices"
	"testing"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// sick is the node whose disk hangs, or whose log stalls.
const sick model.NodeID = 1

// sickState is a state of one partition on three nodes, with the events that led to it.
type sickState struct {
	image  *metadata.Image
	isHung bool
	story  string
}

func (s sickState) partition() *metadata.Partition { return s.image.SortedPartitions()[0] }

// key leaves the epochs out.
func (s sickState) key() string {
	p := s.partition()
	return fmt.Sprint(p.Leader, p.ISR, p.Eligible, p.Impaired, s.isHung,
		s.image.Unfenced(1), s.image.Unfenced(2), s.image.Unfenced(3), s.image.Nodes[2].State)
}

func (s sickState) relief() []metadata.Election {
	disks := Disks{1: DiskHasRoom, 2: DiskHasRoom, 3: DiskHasRoom}
	if s.isHung {
		disks[sick] = DiskHangs
	}
	index := NewIndex(s.image)
	return append(index.HandAway(disks), index.Relief(disks)...)
}

// after is the state once an event has happened to a node. An event that cannot happen changes nothing.
func (s sickState) after(w *world, event string, id model.NodeID) sickState {
	w.image = s.image
	p, n := s.partition(), s.image.Nodes[id]
	canExpand := p.Leader != model.NoNode && (p.Leader != sick || !s.isHung)
	switch {
	case event == "is killed":
		w.kill(id)
	case event == "restarts":
		w.start(id)
	case event == "drains" && id == 2 && n.State == metadata.NodeActive:
		w.must(&metadata.SetNodeState{ID: id, State: metadata.NodeCordoned})
		w.must(&metadata.SetNodeState{ID: id, State: metadata.NodeDraining})
	case event == "hangs" && id == sick:
		s.isHung = true
	case event == "reports a stall" && id == sick:
		report := metadata.CopyReport{Partition: p.ID, State: metadata.CopyStalled, Epoch: model.NoEpoch}
		w.must(&metadata.ReportCopies{Node: id, Epoch: n.Epoch, Copies: []metadata.CopyReport{report}})
	case event == "catches up" && canExpand && !n.Fenced:
		change := metadata.ISRChange{Partition: p.ID, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch}
		for _, member := range append(model.WithoutNode(p.ISR, id), id) {
			change.ISR = append(change.ISR, metadata.ISRMember{Node: member, Epoch: s.image.Nodes[member].Epoch})
		}
		leader := s.image.Nodes[p.Leader]
		w.must(&metadata.AlterISR{Leader: leader.ID, Epoch: leader.Epoch, Changes: []metadata.ISRChange{change}})
	case event == "is relieved" && id == sick:
		w.must(&metadata.ElectLeaders{Elections: s.relief()})
	}
	s.image = w.image
	s.story += fmt.Sprintf("%d %s; ", id, event)
	return s
}

// hasSuccessor reports that another replica could take the writes that the sick one cannot. An eligible replica
// counts only for a hung disk: a leader with one stalled log keeps its lease.
func (s sickState) hasSuccessor() bool {
	p := s.partition()
	isUp := func(id model.NodeID) bool { return id != sick && s.image.Unfenced(id) }
	if s.isHung {
		return slices.ContainsFunc(slices.Concat(p.ISR, p.Eligible), isUp)
	}
	return p.Impairment(sick) != nil && slices.ContainsFunc(p.ISR, isUp)
}

// The test visits every state that the events can reach.
func TestLeaderThatCannotWriteIsRelievedWhateverTheOrderOfEvents(t *testing.T) {
	t.Parallel()
	events := []string{"is killed", "restarts", "drains", "hangs", "reports a stall", "catches up", "is relieved"}
	for _, minISR := range []string{"1", "2", "3"} {
		w := newWorld(t, 3)
		w.topic("t", [][]model.NodeID{{1, 2, 3}})
		first := sickState{image: w.image}.partition()
		w.must(&metadata.AlterTopic{ID: first.ID.Topic, Set: map[string]string{metadata.KeyMinISR: minISR}})
		seen := map[string]bool{}
		queue := []sickState{{image: w.image, story: "min ISR " + minISR + ": "}}
		for ; len(queue) > 0; queue = queue[1:] {
			s := queue[0]
			if seen[s.key()] {
				continue
			}
			seen[s.key()] = true
			relieved := s.after(w, "is relieved", sick)
			if s.hasSuccessor() && relieved.partition().Leader == sick {
				t.Errorf("%snode %d still leads: %+v", s.story, sick, relieved.partition())
			}
			if again := relieved.relief(); len(again) > 0 {
				t.Errorf("%sthe next round elects again: %+v", relieved.story, again)
			}
			for _, event := range events {
				for _, id := range s.partition().Replicas {
					queue = append(queue, s.after(w, event, id))
				}
			}
		}
	}
}
