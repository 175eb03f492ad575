package operation

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// joinedWorld has three nodes with twelve partitions, and empty active nodes up to the id last. One move runs at a
// time.
func joinedWorld(t *testing.T, last int) *world {
	w := newWorld(t, last)
	w.limits.MovesTotal = 1
	w.topic("t", slices.Repeat([][]model.NodeID{{1, 2, 3}, {2, 3, 1}, {3, 1, 2}}, 4))
	w.serve()
	return w
}

// request starts an operation as the controller does.
func (w *world) request(r Request) model.OperationID {
	w.t.Helper()
	plan, err := r.plan(w.plan())
	if err != nil {
		w.t.Fatal(err)
	}
	started := w.must(&metadata.StartOperation{
		Kind: plan.Kind, Key: FreeKey(w.image, r.Key()), Actor: r.Actor, Node: plan.Node,
		Moves: plan.Moves, PlacementRevision: plan.PlacementRevision,
	})
	return started.(*metadata.OperationResult).ID
}

func (w *world) share() model.OperationID {
	return w.request(Request{Kind: metadata.OpRebalance, Actor: System})
}

func (w *world) decommission(id model.NodeID) {
	w.must(&metadata.Decommission{Nodes: []model.NodeID{id}})
	w.drain(id)
}

func (w *world) drain(id model.NodeID) {
	w.request(Request{Kind: metadata.OpUnload, Node: id, Actor: System})
}

func (w *world) cordon(id model.NodeID) {
	w.must(&metadata.SetNodeState{ID: id, State: metadata.NodeCordoned})
}

// takeBack cancels a decommission, and takes the controller's steps until the node has its share again.
func (w *world) takeBack(id model.NodeID) {
	w.must(&metadata.Decommission{Nodes: []model.NodeID{id}, Cancel: true})
	if unload := w.image.LiveUnload(id); unload != nil {
		w.must(&metadata.CancelOperation{Operation: unload.ID, Actor: System})
	}
	for w.image.LiveUnload(id) != nil {
		w.step()
		w.serve()
	}
	w.must(&metadata.PursueGoal{ID: id, From: metadata.GoalStay})
	w.run()
	w.share()
	w.must(&metadata.PursueGoal{ID: id, From: metadata.GoalShare})
}

func TestShareOfABrokerThatIsRemovedEndsCleanly(t *testing.T) {
	w := joinedWorld(t, 4)
	share := w.share()
	w.step()
	w.decommission(4)
	w.run()
	o := w.image.Operations[share]
	if o.State != metadata.OpSucceeded || o.Reason != "" || !strings.Contains(o.Message, "out of service") {
		t.Errorf("expected the share to succeed, and to say why it dropped moves\n%s", w.operations())
	}
}

func TestBoundedRebalanceThatLosesItsTargetDoesNotSucceed(t *testing.T) {
	w := joinedWorld(t, 4)
	id := w.request(Request{Kind: metadata.OpRebalance, MaxMoves: 3, Actor: "anna"})
	w.step()
	w.decommission(4)
	w.run()
	if o := w.image.Operations[id]; o.State != metadata.OpCancelled || !strings.Contains(o.Message, "out of service") {
		t.Errorf("expected the rebalance to be cancelled, and to say why\n%s", w.operations())
	}
}

func TestRebuildThatLosesItsTargetLeavesTheRestToTheNext(t *testing.T) {
	w := rebuildWorld(t)
	w.limits.MovesTotal = 1
	w.kill(1)
	for _, midway := range []func(){func() { w.decommission(4) }, func() {}} {
		plan, err := planRebuild(w.plan(), 1)
		if err != nil || !MayBeginRebuild(w.image, 1, w.now) {
			t.Fatalf("no rebuild can begin: %v\n%s", err, w.describe())
		}
		id := w.must(&metadata.StartOperation{
			Kind: plan.Kind, Key: "rebuild", Actor: System, Node: 1, Moves: plan.Moves,
			PlacementRevision: plan.PlacementRevision,
		}).(*metadata.OperationResult).ID
		w.step()
		midway()
		w.run()
		if w.image.Operations[id].State != metadata.OpSucceeded {
			t.Fatalf("expected %s to succeed\n%s", id, w.describe())
		}
	}
	if w.image.NodeLoad(1).Replicas != 1 {
		t.Errorf("expected node 1 to keep only the partition that has no other replica\n%s", w.describe())
	}
}

// One to three brokers join, and at a drawn step one of them is taken out of service in a drawn way. No move of the
// rebalance fails, and every broker that stays gets its share.
func TestRebalanceSurvivesTheWithdrawalOfAnyTarget(t *testing.T) {
	ways := []struct {
		name     string
		withdraw func(w *world, id model.NodeID)
	}{
		{"cordoned", (*world).cordon},
		{"drained", (*world).drain},
		{"decommissioned", (*world).decommission},
		{"dead and decommissioned", func(w *world, id model.NodeID) {
			w.kill(id)
			w.decommission(id)
		}},
		{"removed as soon as it is empty", func(w *world, id model.NodeID) {
			w.must(&metadata.Decommission{Nodes: []model.NodeID{id}})
			if !membership.CertificateOf(w.image, id).Empty {
				w.drain(id)
				w.run()
			}
			w.must(&metadata.RemoveNode{ID: id, PlacementRevision: w.image.PlacementRevision})
		}},
		{"taken back", func(w *world, id model.NodeID) {
			w.decommission(id)
			w.step()
			w.takeBack(id)
		}},
	}
	for seed := range uint64(240) {
		random := rand.New(rand.NewPCG(seed, 3))
		newcomers := 1 + random.IntN(3)
		w := joinedWorld(t, 3+newcomers)
		w.limits.MovesTotal = 1 + random.IntN(4)
		id := w.request(Request{Kind: metadata.OpRebalance, Actor: []string{System, "anna"}[random.IntN(2)]})
		for range random.IntN(8) {
			w.step()
			w.serve()
		}
		way, withdrawn := ways[seed%uint64(len(ways))], model.NodeID(4+random.IntN(newcomers))
		way.withdraw(w, withdrawn)
		w.run()

		o := w.image.Operations[id]
		isClean := o.State == metadata.OpSucceeded && o.Moves.Count(metadata.MoveFailed) == 0
		if !isClean || len(w.image.LiveOperations()) > 0 {
			t.Fatalf("seed %d, node %d %s: expected a clean end\n%s", seed, withdrawn, way.name, w.describe())
		}
		var replicas []int
		for _, n := range w.image.SortedNodes() {
			if w.image.CanPlace(n.ID) {
				replicas = append(replicas, w.image.NodeLoad(n.ID).Replicas)
			}
		}
		if slices.Max(replicas)-slices.Min(replicas) > 2 {
			t.Errorf("seed %d, node %d %s: those that stay have %v replicas\n%s",
				seed, withdrawn, way.name, replicas, w.operations())
		}
	}
}
