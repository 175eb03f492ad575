package metadata

import (
	"testing"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

func TestReplacementIsRememberedUntilADecommissionEndsIt(t *testing.T) {
	joining := func(level Level) *Image {
		im := formed(t, level, NewNode{ID: 1}, NewNode{ID: 2})
		added := &NodeChanged{Node: &Node{ID: 3, State: NodeJoining}}
		im, _ = im.Apply(Batch{Base: im.Revision, Records: []Record{added}})
		return im
	}
	replace := &ReplaceNode{Old: 1, New: 3}
	after := func(im *Image, cmd Command) *Image {
		t.Helper()
		d, err := Decide(im, cmd, Env{})
		if err != nil {
			t.Fatal(err)
		}
		im, _ = im.Apply(Batch{Base: im.Revision, Records: d.Records})
		return im
	}
	pending := after(after(joining(Level3), replace), replace)
	if n := pending.Successor(1); n == nil || n.ID != 3 || !pending.Nodes[1].Stays() {
		t.Fatalf("the successor is %+v, the old node %+v", n, pending.Nodes[1])
	}
	for cmd, reason := range map[ReplaceNode]refusal.Reason{
		{Old: 2, New: 2}: refusal.InvalidArgument, {Old: 2, New: 3}: refusal.NodeStateConflict,
		{Old: 9, New: 2}: refusal.NodeNotFound,
	} {
		if _, err := Decide(pending, &cmd, Env{}); !refusal.Is(err, reason) {
			t.Errorf("%+v: %v, expected %s", cmd, err, reason)
		}
	}
	for name, c := range map[string]struct {
		end   Decommission
		stays bool
	}{
		"it begins":            {Decommission{Nodes: []model.NodeID{1}}, false},
		"it is cancelled":      {Decommission{Nodes: []model.NodeID{1}, Cancel: true}, true},
		"the successor leaves": {Decommission{Nodes: []model.NodeID{3}}, true},
	} {
		im := after(pending, &c.end)
		// A step that the controller decided before must fail its fence.
		isFenced := im.PlacementRevision != pending.PlacementRevision
		if im.Successor(1) != nil || im.Nodes[1].Stays() != c.stays || !isFenced {
			t.Errorf("%s: successor %+v, old node %+v, fenced %t", name, im.Successor(1), im.Nodes[1], isFenced)
		}
	}
}

func TestOnlyANewNodeReplacesAnother(t *testing.T) {
	for _, state := range []NodeState{NodeJoining, NodeActive, NodeCordoned, NodeDraining} {
		for _, isRepeated := range []bool{false, true} {
			for _, oldGoal := range []NodeGoal{"", GoalLeave} {
				im := Empty()
				im.Cluster, im.Level = "c", LevelNewest
				im.Nodes[1] = &Node{ID: 1, State: NodeActive, Goal: oldGoal}
				im.Nodes[2] = &Node{ID: 2, State: state}
				if isRepeated {
					im.Nodes[2].Replaces = 1
				}
				isDone := oldGoal == GoalLeave && state == NodeActive
				_, err := Decide(im, &ReplaceNode{Old: 1, New: 2}, Env{})
				if isFine := state == NodeJoining || isRepeated || isDone; isFine != (err == nil) {
					t.Errorf("a successor that is %s (repeated: %v) for a node with the goal %q: %v",
						state, isRepeated, oldGoal, err)
				}
			}
		}
	}
}
