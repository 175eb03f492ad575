package operation

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

var largeTopic = model.TopicName{Namespace: "default", Topic: "large"}

// beginCut starts a request as the controller does, for a topic that has more partitions than a plan has moves. It
// returns how many moves the whole plan had.
func beginCut(t *testing.T, r Request) (_ *world, _ model.OperationID, moves int) {
	w := newWorld(t, 4)
	w.topic(largeTopic.Topic, slices.Repeat([][]model.NodeID{{1, 2, 3}}, 12))
	w.limits.MovesPerPlan = 2
	p, err := r.plan(w.plan())
	if err != nil || len(p.Moves) <= 2*w.limits.MovesPerPlan {
		t.Fatalf("the plan has %d moves: %v", len(p.Moves), err)
	}
	started := w.must(&metadata.StartOperation{
		Kind: r.Kind, Subject: p.Subject, Key: r.Key(), Actor: "test", Node: p.Node,
		Moves: p.Moves[:w.limits.MovesPerPlan], PlacementRevision: p.PlacementRevision,
	})
	return w, started.(*metadata.OperationResult).ID, len(p.Moves)
}

func TestOperationThatWasCutDoesAllThatWasAskedFor(t *testing.T) {
	for _, r := range []Request{
		{Kind: metadata.OpMoveTopic, Topic: largeTopic, To: 2},
		{Kind: metadata.OpMoveTopic, Topic: largeTopic},
		{Kind: metadata.OpMoveTopic, Topic: largeTopic, To: 4, Replicas: true},
		{Kind: metadata.OpMoveTopic, Topic: largeTopic, Replicas: true},
		{Kind: metadata.OpResize, Topic: largeTopic, Factor: 2},
		{Kind: metadata.OpResize, Topic: largeTopic, Factor: 4},
		{Kind: metadata.OpRebalance, MaxMoves: 5},
		{Kind: metadata.OpUnload, Node: 1},
	} {
		t.Run(r.Key(), func(t *testing.T) {
			w, id, moves := beginCut(t, r)
			w.run()
			if o := w.image.Operations[id]; o.State != metadata.OpSucceeded || o.Moves.Len() != moves {
				t.Errorf("%s after %d of %d moves: %s", o.State, o.Moves.Len(), moves, o.Message)
			}
		})
	}
}

func TestOperationFailsIfItsRestCannotBePlanned(t *testing.T) {
	w, id, _ := beginCut(t, Request{Kind: metadata.OpMoveTopic, Topic: largeTopic, To: 2})
	w.step()
	w.kill(2)
	w.run()
	if o := w.image.Operations[id]; o.State != metadata.OpFailed {
		t.Errorf("%s after %d moves: %s", o.State, o.Moves.Len(), o.Message)
	}
}

// The planner does not know of a disk that hangs, so it gives that node leaders, which Relief takes away again.
func TestRebalanceEndsAlthoughItsLeadersAreTakenAway(t *testing.T) {
	for seed := range uint64(100) {
		dice := rand.New(rand.NewPCG(seed, 0))
		nodes := 2 + dice.IntN(3)
		w := newWorld(t, nodes)
		w.limits.MovesPerPlan = 1 + dice.IntN(3)
		homes := [][]model.NodeID{{2, 1}}
		if nodes > 2 && dice.IntN(2) == 0 {
			homes = [][]model.NodeID{{2, 3}}
		}
		w.topic(largeTopic.Topic, slices.Repeat(homes, 4+dice.IntN(8)))
		disks := Disks{1: []DiskState{DiskIsFull, DiskHangs}[dice.IntN(2)]}
		for id := 2; id <= nodes; id++ {
			disks[model.NodeID(id)] = DiskHasRoom
		}
		r := Request{Kind: metadata.OpRebalance}
		p, err := r.plan(w.plan())
		if err != nil {
			t.Fatal(err)
		}
		id := w.must(&metadata.StartOperation{
			Kind: r.Kind, Key: r.Key(), Actor: "test",
			Moves: p.Moves[:min(len(p.Moves), w.limits.MovesPerPlan)], PlacementRevision: p.PlacementRevision,
		}).(*metadata.OperationResult).ID
		for round := 0; !w.image.Operations[id].State.Done(); round++ {
			if round == 300 {
				t.Fatalf("seed %d: the rebalance does not end:\n%s", seed, w.describe())
			}
			w.step()
			w.must(&metadata.ElectLeaders{Elections: NewIndex(w.image).Relief(disks)})
			w.serve()
		}
	}
}
