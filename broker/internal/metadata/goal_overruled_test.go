package metadata

import (
	"strings"
	"testing"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// A decommission is cancelled at each of its stages, and the node is taken out of service again before the controller
// has acted. That is either refused with the advice to wait, or it holds.
func TestCancelledDecommissionUndoesNoLaterRequest(t *testing.T) {
	type request func(*Image) Command
	fixed := func(c Command) request { return func(*Image) Command { return c } }
	unload := func(im *Image) Command {
		return &StartOperation{Kind: OpUnload, Key: "unload", Node: 3, PlacementRevision: im.PlacementRevision}
	}
	stages := []request{
		fixed(&Decommission{Nodes: []model.NodeID{3}}),
		unload,
		func(im *Image) Command { return &FinishOperation{Operation: im.LiveUnload(3).ID, State: OpSucceeded} },
	}
	after := func(im *Image, r request) (*Image, error) {
		d, err := Decide(im, r(im), Env{})
		if len(d.Records) > 0 {
			im, _ = im.Apply(Batch{Base: im.Revision, Records: d.Records})
		}
		return im, err
	}
	must := func(im *Image, err error) *Image {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return im
	}
	leaving := formed(t, LevelNewest, NewNode{ID: 1}, NewNode{ID: 2}, NewNode{ID: 3})
	for _, stage := range stages {
		leaving = must(after(leaving, stage))
		staying := must(after(leaving, fixed(&Decommission{Nodes: []model.NodeID{3}, Cancel: true})))
		for name, later := range map[string]request{
			"cordon": fixed(&SetNodeState{ID: 3, State: NodeCordoned}),
			"drain":  fixed(&SetNodeState{ID: 3, State: NodeDraining}),
			"unload": unload,
		} {
			im, err := after(staying, later)
			holds := err == nil && im.Nodes[3].Goal == ""
			hasToWait := err != nil && staying.LiveUnload(3) != nil && strings.HasPrefix(refusal.As(err).Advice, "wait")
			if !holds && !hasToWait {
				t.Errorf("%s of a node that is %s: the goal is %q, %v", name, staying.Nodes[3].State, im.Nodes[3].Goal, err)
			}
		}
	}
}
