package coordinator

import (
	"testing"

	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/statemachine"
)

// A backup saves only the groups that are listed, so a list must not lack those of a partition that has moved.
func TestOnlyItsCoordinatorListsAPartition(t *testing.T) {
	w := newWorld(t)
	first, second := w.start(1, 0), w.start(2, 0)
	if _, err := first.GroupCoordinator(t.Context(), "g"); err != nil {
		t.Fatal(err)
	}
	led := statemachine.Led{Partitions: []int32{w.lead("g", 1).Index}}
	eventually(t, "node 1 takes a commit", func() bool { return commit(first, "g", 0, 5) == nil })
	w.lead("g", 2)
	expect(t, second, "g", "t/0=5 ")

	if listed, err := first.list(t.Context(), led); !refusal.Is(err, refusal.NotCoordinator) {
		t.Errorf("the former coordinator lists %v, %v", listed, err)
	}
	for asker, asked := range map[string]statemachine.Led{"this release": led, "release 0.5.0": {}} {
		eventually(t, asker+" gets the group from its coordinator", func() bool {
			listed, err := second.list(t.Context(), asked)
			return err == nil && len(listed) == 1 && listed[0].ID == "g"
		})
	}
}

func TestPositionsCoverThePartitionsThatWereAskedFor(t *testing.T) {
	led := statemachine.Led{Partitions: []int32{1, 4}}
	for name, c := range map[string]struct {
		answer  positionsHere
		isWhole bool
	}{
		"the same":                 {positionsHere{Partitions: 2, Indexes: []int32{4, 1}}, true},
		"one was lost":             {positionsHere{Partitions: 1, Indexes: []int32{4}}, false},
		"one was swapped":          {positionsHere{Partitions: 2, Indexes: []int32{4, 2}}, false},
		"as many of release 0.5.0": {positionsHere{Partitions: 2}, true},
		"fewer of release 0.5.0":   {positionsHere{Partitions: 1}, false},
	} {
		if got := c.answer.covers(led); got != c.isWhole {
			t.Errorf("%s: got %v, want %v", name, got, c.isWhole)
		}
	}
}
