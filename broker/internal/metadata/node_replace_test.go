package metadata

import (
	"testing"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

func TestReplacementIsRememberedUntilADecommissionEndsIt(t *testing.T) {
	nodes := []NewNode{{ID: 1}, {ID: 2}, {ID: 3}}
	replace := &ReplaceNode{Old: 1, New: 3}
	if _, err := Decide(formed(t, Level2, nodes...), replace, Env{}); !refusal.Is(err, refusal.LevelTooLow) {
		t.Errorf("at level 2: %v", err)
	}
	after := func(im *Image, cmd Command) *Image {
		t.Helper()
		d, err := Decide(im, cmd, Env{})
		if err != nil {
			t.Fatal(err)
		}
		im, _ = im.Apply(Batch{Base: im.Revision, Records: d.Records})
		return im
	}
	pending := after(after(formed(t, Level3, nodes...), replace), replace)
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
