package operation

import (
	"slices"
	"testing"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

func TestUpkeepVisitsOnlyThePartitionThatChanged(t *testing.T) {
	w := newWorld(t, 2)
	w.topic("t", slices.Repeat([][]model.NodeID{{1, 2}}, 1000))
	index, disks := NewIndex(w.image), Disks{1: DiskHasRoom, 2: DiskIsFull}
	round := func() (elections, visits int) {
		index.Visits = 0
		index.Follow(w.image)
		return len(slices.Concat(index.PreferredLeaders(disks), index.Relief(disks), index.HandAway(disks))), index.Visits
	}
	if elections, visits := round(); elections != 0 || visits != 0 {
		t.Errorf("idle: %d elections and %d visits", elections, visits)
	}
	away := metadata.Election{Partition: w.image.SortedPartitions()[7].ID, Leader: 2}
	w.must(&metadata.ElectLeaders{Elections: []metadata.Election{away}})
	// Its old and its new version are indexed, and two of the three rules elect for it.
	if elections, visits := round(); elections != 2 || visits != 4 {
		t.Errorf("one change: %d elections and %d visits", elections, visits)
	}
}

func TestHealingIsNotPlannedWithoutAnotherNode(t *testing.T) {
	w := newWorld(t, 1)
	w.must(&metadata.CreateTopic{Name: model.TopicName{Namespace: "default", Topic: "t"}, Partitions: 3})
	index := NewIndex(w.image)
	if index.MayHeal() {
		t.Error("a cluster of one may heal")
	}
	w.must(&metadata.AddNode{Node: newNode(2)})
	w.start(2)
	w.must(&metadata.SetNodeState{ID: 2, State: metadata.NodeActive})
	index.Follow(w.image)
	if !index.MayHeal() {
		t.Error("a second node does not let the topic heal")
	}
}
