package operation

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// evidence is what a controller knows of the toy cluster: live nodes have just said how they are.
func (w *world) evidence() membership.Evidence {
	voters := slices.Collect(func(yield func(model.NodeID) bool) {
		for id := model.NodeID(1); id <= 3; id++ {
			if w.image.Nodes[id] != nil && !yield(id) {
				return
			}
		}
	})
	e := membership.Evidence{World: w.plan(), Quorum: w.quorum(voters), Nodes: map[model.NodeID]membership.NodeReport{}, ReachedFrom: map[model.NodeID]bool{}}
	for id, n := range w.image.Nodes {
		if w.down[id] || n.Epoch == 0 {
			continue
		}
		e.ReachedFrom[id] = true
		e.Nodes[id] = membership.NodeReport{
			Answered: true, Revision: w.image.Revision, Storage: true, Disk: placement.Disk{TotalBytes: 100, FreeBytes: 60, Known: true},
			Replicas: w.image.NodeLoad(id).Replicas, ClockAhead: new(time.Duration),
		}
	}
	return e
}

// join admits a node and starts it.
func (w *world) join(id model.NodeID) {
	w.must(&metadata.AddNode{Node: newNode(id)})
	w.start(id)
}

// out takes one step of a scale-in, as the controller does.
func (w *world) out(r membership.StageRequest, shown *membership.ShownBatch) error {
	r.MaxMoves = max(r.MaxMoves, 1)
	e := w.evidence()
	a, err := membership.StepOut(e, membership.JudgeScaleIn(e, r.Node, r.MaxMoves, r.Skip...), r, shown)
	if err != nil {
		return err
	}
	return w.act(r, a)
}

func (w *world) act(r membership.StageRequest, a membership.StageAction) error {
	for _, c := range a.Commands {
		if _, err := w.propose(c); err != nil {
			return err
		}
	}
	if !a.Remove {
		return nil
	}
	if err := membership.Allow(w.evidence(), membership.ChangeRemove.Of(r.Node)); err != nil {
		return err
	}
	_, err := w.propose(&metadata.RemoveNode{ID: r.Node, PlacementRevision: r.Revision})
	return err
}

// handAway is what the controller's loop does for draining nodes.
func (w *world) handAway() {
	if elections := NewIndex(w.image).HandAway(nil); len(elections) > 0 {
		w.must(&metadata.ElectLeaders{Elections: elections})
	}
}

// scatter creates topics with random replicas on the nodes 1 to n.
func (w *world) scatter(random *rand.Rand, n, topics int) {
	for i := range topics {
		var assignment [][]model.NodeID
		replicas := min(n, 1+random.IntN(3))
		for range 1 + random.IntN(4) {
			nodes := []model.NodeID{}
			for _, at := range random.Perm(n)[:replicas] {
				nodes = append(nodes, model.NodeID(at+1))
			}
			assignment = append(assignment, nodes)
		}
		w.topic(fmt.Sprintf("t%d", i), assignment)
	}
	w.serve()
}

// TestOnboardingEndsWhenBalanced: however often a person advances, the new node gets its share and not
// more. (Elsewhere repeated advances went on until the node had everything.)
func TestOnboardingEndsWhenBalanced(t *testing.T) {
	for seed := range uint64(25) {
		random := rand.New(rand.NewPCG(seed, 1))
		w := newWorld(t, 2+random.IntN(4))
		nodes := len(w.image.Nodes)
		w.scatter(random, nodes, 3+random.IntN(12))
		newcomer := model.NodeID(nodes + 1)
		w.join(newcomer)
		w.must(&metadata.SetNodeState{ID: newcomer, State: metadata.NodeActive})
		maxMoves := 1 + random.IntN(membership.BatchMovesMax)
		step, batches := membership.StepStart, 0
		for ; ; batches++ {
			now, err := membership.JudgeOnboarding(w.evidence(), newcomer, maxMoves)
			if err != nil {
				t.Fatal(err)
			}
			if now.Balanced {
				break
			}
			if n := len(now.Batch.Moves); n == 0 || n > maxMoves || batches > 200 {
				t.Fatalf("seed %d: batch %d has %d moves of at most %d", seed, batches, n, maxMoves)
			}
			r := membership.StageRequest{Step: step, Node: newcomer, MaxMoves: maxMoves}
			a, err := membership.StepIn(now, r, nil)
			if err == nil {
				err = w.act(r, a)
			}
			if err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
			if again, _ := membership.JudgeOnboarding(w.evidence(), newcomer, maxMoves); !again.Running {
				t.Fatalf("seed %d: the batch does not run", seed)
			}
			w.run()
			step = membership.StepAdvance
		}
		total, has := 0, w.image.NodeLoad(newcomer).Replicas
		for id := range w.image.Nodes {
			total += w.image.NodeLoad(id).Replicas
		}
		if mean := float64(total) / float64(nodes+1); float64(has) > mean+1 {
			t.Errorf("seed %d: the new node has %d replicas after %d batches, the mean is %.1f", seed, has, batches, mean)
		}
	}
}

// TestScaleInToTheEnd: however the cluster looks, the steps that the status names lead to the removal, and
// it is called safe only when nothing is left.
func TestScaleInToTheEnd(t *testing.T) {
	for seed := range uint64(25) {
		random := rand.New(rand.NewPCG(seed, 2))
		w := newWorld(t, 4+random.IntN(2))
		w.scatter(random, len(w.image.Nodes), 3+random.IntN(8))
		const node = 4
		for steps := 0; w.image.Nodes[node] != nil; steps++ {
			now := membership.JudgeScaleIn(w.evidence(), node, membership.BatchMovesMax)
			if now.SafeToRemove != (w.image.NodeLoad(node).Replicas == 0 && now.State != metadata.NodeActive) {
				t.Fatalf("seed %d: safe to remove is %t with %+v", seed, now.SafeToRemove, now.Blockers)
			}
			early := membership.StageRequest{Step: membership.StepRemove, Node: node, Revision: now.Revision}
			if _, err := membership.StepOut(w.evidence(), now, early, nil); err == nil && !now.SafeToRemove {
				t.Fatalf("seed %d: the removal is allowed with %+v", seed, now.Blockers)
			}
			r := membership.StageRequest{Node: node, MaxMoves: membership.BatchMovesMax, Revision: now.Revision}
			switch _, err := fmt.Sscanf(now.Next, "cluster scale-in %s ", &r.Step); {
			case err != nil || steps > 200:
				t.Fatalf("seed %d: no next step after %d: %+v\n%s", seed, steps, now.Blockers, w.describe())
			}
			if err := w.out(r, &membership.ShownBatch{Plan: now.Batch, MaxMoves: membership.BatchMovesMax}); err != nil {
				t.Fatalf("seed %d: %s: %v", seed, now.Next, err)
			}
			w.handAway()
			w.run()
		}
	}
}

// TestUnknownBlocks: each kind of evidence that is missing or disagrees keeps an empty node from being
// removed, and is named.
func TestUnknownBlocks(t *testing.T) {
	prepared := func() (*world, membership.Evidence) {
		w := newWorld(t, 4)
		w.topic("a", [][]model.NodeID{{1, 2, 3}, {2, 3, 1}})
		w.serve()
		w.must(&metadata.SetNodeState{ID: 4, State: metadata.NodeCordoned})
		return w, w.evidence()
	}
	for name, c := range map[string]struct {
		spoil  func(*world, *membership.Evidence)
		code   refusal.Reason
		object string
	}{
		"the node is frozen":       {func(_ *world, e *membership.Evidence) { e.Nodes[4] = membership.NodeReport{Age: 3 * time.Second} }, refusal.UnknownHealth, "node 4"},
		"another node is frozen":   {func(_ *world, e *membership.Evidence) { delete(e.Nodes, 2) }, refusal.UnknownHealth, "node 2"},
		"another node is dead":     {func(w *world, e *membership.Evidence) { w.kill(3); *e = w.evidence() }, refusal.NodeUnreachable, "node 3"},
		"a partition lacks a copy": {func(w *world, e *membership.Evidence) { w.kill(3); *e = w.evidence() }, refusal.NotInSync, "cluster"},
		"the node is behind": {func(_ *world, e *membership.Evidence) {
			r := e.Nodes[4]
			r.Revision = 1
			e.Nodes[4] = r
		}, refusal.NodeNotCaughtUp, "node 4"},
		"its disk has more than the metadata": {func(_ *world, e *membership.Evidence) {
			r := e.Nodes[4]
			r.Replicas = 2
			e.Nodes[4] = r
		}, refusal.NodeHoldsReplicas, "node 4"},
		"it cannot tell what it has": {func(_ *world, e *membership.Evidence) {
			r := e.Nodes[4]
			r.Storage = false
			e.Nodes[4] = r
		}, refusal.UnknownHealth, "node 4"},
		"nothing is known of the quorum": {func(_ *world, e *membership.Evidence) { e.Quorum = membership.QuorumView{} }, refusal.UnknownHealth, "quorum"},
	} {
		t.Run(name, func(t *testing.T) {
			w, e := prepared()
			if now := membership.JudgeScaleIn(e, 4, 1); !now.SafeToRemove {
				t.Fatalf("not safe at first: %+v", now.Blockers)
			}
			c.spoil(w, &e)
			now := membership.JudgeScaleIn(e, 4, 1)
			named := slices.ContainsFunc(now.Blockers, func(b refusal.Finding) bool { return b.Code == c.code && b.Object == c.object && b.Remedy != "" })
			if now.SafeToRemove || !named {
				t.Errorf("safe %t, blockers %+v", now.SafeToRemove, now.Blockers)
			}
			_, err := membership.StepOut(e, now, membership.StageRequest{Step: membership.StepRemove, Node: 4, Revision: now.Revision}, nil)
			if r := refusal.As(err); r == nil || len(r.Blockers) != len(now.Blockers) {
				t.Errorf("the refusal does not have the same blockers: %v", err)
			}
		})
	}
}

// TestPlansAreBound: a batch is started as it was shown, or not at all.
func TestPlansAreBound(t *testing.T) {
	w := newWorld(t, 3)
	w.topic("a", [][]model.NodeID{{1, 2}, {2, 3}, {3, 1}, {1, 2}, {2, 3}, {3, 1}, {1, 2}, {2, 3}})
	w.serve()
	w.join(4)
	w.must(&metadata.SetNodeState{ID: 4, State: metadata.NodeActive})
	seen, err := membership.JudgeOnboarding(w.evidence(), 4, 2)
	if err != nil || len(seen.Batch.Moves) != 2 {
		t.Fatal(err, seen)
	}
	shown := &membership.ShownBatch{Plan: seen.Batch, MaxMoves: 2}
	request := membership.StageRequest{Step: membership.StepStart, Node: 4, MaxMoves: 2, Revision: seen.Revision}
	for what, c := range map[string]struct {
		r     membership.StageRequest
		shown *membership.ShownBatch
	}{
		"never shown":           {request, nil},
		"another number":        {membership.StageRequest{Step: membership.StepStart, Node: 4, MaxMoves: 3, Revision: seen.Revision}, shown},
		"of an earlier present": {membership.StageRequest{Step: membership.StepStart, Node: 4, MaxMoves: 2, Revision: seen.Revision - 1}, shown},
	} {
		if _, err := membership.StepIn(seen, c.r, c.shown); !refusal.Is(err, refusal.StaleRevision) {
			t.Errorf("%s: %v", what, err)
		}
	}
	w.must(&metadata.ElectLeaders{Elections: []metadata.Election{{Partition: w.image.SortedPartitions()[0].ID, Leader: 2}}})
	now, _ := membership.JudgeOnboarding(w.evidence(), 4, 2) // who leads is no change of the placement
	a, err := membership.StepIn(now, request, shown)
	if err != nil || !slices.Equal(a.Commands[0].(*metadata.StartOperation).Moves, seen.Batch.Moves) {
		t.Errorf("%v, started %+v", err, a)
	}
	w.topic("b", [][]model.NodeID{{1}})
	now, _ = membership.JudgeOnboarding(w.evidence(), 4, 2)
	if _, err := membership.StepIn(now, request, shown); !refusal.Is(err, refusal.StaleRevision) {
		t.Errorf("after a change of the placement: %v", err)
	}
}

// TestAnyCommandInAnyState: every command is done or refused with a code, an object and a remedy, changes
// nothing when it is refused, and leaves a node that can be brought back or out.
func TestAnyCommandInAnyState(t *testing.T) {
	const node = 4
	propose := func(c metadata.Command) func(*world) error {
		return func(w *world) error { _, err := w.propose(c); return err }
	}
	stage := func(step membership.StepKind) func(*world) error {
		return func(w *world) error {
			return w.out(membership.StageRequest{Step: step, Node: node, Revision: map[bool]model.Revision{true: w.image.PlacementRevision}[step == membership.StepRemove]}, nil)
		}
	}
	unload := func(w *world) error {
		plan, err := placement.Unload(w.plan(), node)
		if err == nil {
			_, err = w.begin(plan)
		}
		return err
	}
	states := map[string][]func(*world) error{
		"joining":         {},
		"active":          {propose(&metadata.SetNodeState{ID: node, State: metadata.NodeActive})},
		"cordoned":        {propose(&metadata.SetNodeState{ID: node, State: metadata.NodeActive}), stage(membership.StepStart)},
		"draining":        {propose(&metadata.SetNodeState{ID: node, State: metadata.NodeActive}), stage(membership.StepStart), stage(membership.StepDrain)},
		"unloading":       {propose(&metadata.SetNodeState{ID: node, State: metadata.NodeActive}), unload},
		"decommissioning": {propose(&metadata.SetNodeState{ID: node, State: metadata.NodeActive}), propose(&metadata.Decommission{Nodes: []model.NodeID{node}})},
		"leaving":         {propose(&metadata.SetNodeState{ID: node, State: metadata.NodeLeaving})},
		"removed":         {propose(&metadata.RemoveNode{ID: node})},
	}
	commands := map[string]func(*world) error{
		"activate":               propose(&metadata.SetNodeState{ID: node, State: metadata.NodeActive}),
		"cordon":                 propose(&metadata.SetNodeState{ID: node, State: metadata.NodeCordoned}),
		"unload":                 unload,
		"decommission":           propose(&metadata.Decommission{Nodes: []model.NodeID{node}}),
		"decommission --cancel":  propose(&metadata.Decommission{Nodes: []model.NodeID{node}, Cancel: true}),
		"scale-in start":         stage(membership.StepStart),
		"scale-in drain":         stage(membership.StepDrain),
		"scale-in advance":       stage(membership.StepAdvance),
		"scale-in cancel":        stage(membership.StepCancel),
		"scale-in remove":        stage(membership.StepRemove),
		"scale-in without sense": stage("dance"),
		"onboarding start": func(w *world) error {
			now, err := membership.JudgeOnboarding(w.evidence(), node, 1)
			if err != nil {
				return err
			}
			r := membership.StageRequest{Step: membership.StepStart, Node: node, MaxMoves: 1}
			a, err := membership.StepIn(now, r, nil)
			if err != nil {
				return err
			}
			return w.act(r, a)
		},
	}
	for state, way := range states {
		for first, command := range commands {
			for second, after := range commands {
				w := newWorld(t, 3)
				w.topic("a", [][]model.NodeID{{1, 2}, {2, 3}, {3, 1}, {1, 2}})
				w.serve()
				w.join(node)
				for _, do := range way {
					if err := do(w); err != nil {
						t.Fatalf("%s: %v", state, err)
					}
				}
				for _, do := range []func(*world) error{command, after} {
					before := w.image.Revision
					err := do(w)
					r := refusal.As(err)
					if err != nil && (r == nil || r.Subject == "" || r.Advice == "" && r.Reason != refusal.OperationFinished || w.image.Revision != before) {
						t.Errorf("%s, %s, %s: refused with %+v, revision %d then %d", state, first, second, err, before, w.image.Revision)
					}
					w.handAway()
					w.run()
				}
				if err := w.settles(node); err != nil {
					t.Errorf("%s, %s, %s: %v\n%s", state, first, second, err, w.describe())
				}
			}
		}
	}
}

// settles brings a node back or out, whatever its state is.
func (w *world) settles(node model.NodeID) error {
	n := w.image.Nodes[node]
	switch {
	case n == nil:
		return nil // removed, as a command said
	case n.State == metadata.NodeLeaving:
		return w.out(membership.StageRequest{Step: membership.StepRemove, Node: node}, nil)
	case n.Goal == metadata.GoalLeave:
		w.must(&metadata.Decommission{Nodes: []model.NodeID{node}, Cancel: true})
		_, err := w.propose(&metadata.PursueGoal{ID: node, From: metadata.GoalStay})
		return err
	case n.State == metadata.NodeJoining:
		_, err := w.propose(&metadata.SetNodeState{ID: node, State: metadata.NodeActive})
		return err
	}
	if err := w.out(membership.StageRequest{Step: membership.StepCancel, Node: node}, nil); err != nil {
		return err
	}
	w.run()
	if n = w.image.Nodes[node]; n.State != metadata.NodeActive {
		return errors.New("it is " + string(n.State) + " after a cancel")
	}
	return nil
}
