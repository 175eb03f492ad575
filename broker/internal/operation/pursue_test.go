package operation

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// members are nodes that answer and have caught up.
func members(ids ...model.NodeID) []membership.MemberView {
	var out []membership.MemberView
	for _, id := range ids {
		out = append(out, membership.MemberView{Node: id, Known: true, Alive: true})
	}
	return out
}

func TestPursueNamesTheNextStep(t *testing.T) {
	node := func(id model.NodeID, state metadata.NodeState, goal metadata.NodeGoal, fenced bool) *metadata.Node {
		return &metadata.Node{ID: id, State: state, Goal: goal, Fenced: fenced, Epoch: 1}
	}
	const active, joining, cordoned = metadata.NodeActive, metadata.NodeJoining, metadata.NodeCordoned
	serving := []*metadata.Node{node(1, active, "", false), node(2, active, "", false), node(3, active, "", false)}
	for _, c := range []struct {
		what   string
		nodes  []*metadata.Node // beside three that serve and vote
		voters int
		want   string
	}{
		{"nothing to do", nil, 3, "[]"},
		{"a new node is not alive yet", []*metadata.Node{node(4, joining, metadata.GoalServe, true)}, 3, "[]"},
		{"it is", []*metadata.Node{node(4, joining, metadata.GoalServe, false)}, 3, "[4 advance]"},
		{"it has no share", []*metadata.Node{node(4, active, metadata.GoalShare, false)}, 3, "[4 share]"},
		{"another one comes", []*metadata.Node{node(4, active, metadata.GoalShare, false), node(5, joining, metadata.GoalServe, false)}, 3, "[5 advance]"},
		{"more voters are wanted, and one alone makes no odd number", []*metadata.Node{node(4, active, "", false)}, 5, "[]"},
		{"more voters are wanted", []*metadata.Node{node(4, active, "", false), node(5, active, "", false)}, 5, "[4 promote]"},
		{"voters are chosen by hand", []*metadata.Node{node(4, active, "", false), node(5, active, "", false)}, 0, "[]"},
		{"an empty node leaves", []*metadata.Node{node(4, cordoned, metadata.GoalLeave, false)}, 3, "[4 remove]"},
		{"a dead one too", []*metadata.Node{node(4, cordoned, metadata.GoalLeave, true)}, 3, "[4 remove]"},
		{"its removal was cancelled", []*metadata.Node{node(4, cordoned, metadata.GoalStay, false)}, 3, "[4 advance]"},
	} {
		im := metadata.Empty()
		im.Cluster, im.Voters = "c", c.voters
		view := membership.QuorumView{Controller: 1, Voters: members(1, 2, 3)}
		for _, n := range append(slices.Clone(serving), c.nodes...) {
			im.Nodes[n.ID] = n
			if n.ID > 3 && !n.Fenced {
				view.Learners = append(view.Learners, members(n.ID)...)
			}
		}
		got := []string{}
		now := time.Unix(1e9, 0)
		for _, p := range (Newcomers{}).Hold(Pursue(im, view, now), im, now, func() time.Duration { return 0 }) {
			got = append(got, fmt.Sprintf("%d %s", p.Node, p.Do))
		}
		if fmt.Sprint(got) != c.want {
			t.Errorf("%s: %v, expected %s", c.what, got, c.want)
		}
	}
}

func TestNodeGetsNoShareWhileBalancingIsOff(t *testing.T) {
	im := metadata.Empty()
	im.Cluster, im.Balancing.Mode = "c", metadata.BalancingOff
	im.Nodes[1] = &metadata.Node{ID: 1, State: metadata.NodeActive, Goal: metadata.GoalShare, Epoch: 1}
	steps := Pursue(im, membership.QuorumView{Controller: 1, Voters: members(1)}, time.Unix(1e9, 0))
	if len(steps) != 1 || steps[0].Do != ActAdvance {
		t.Errorf("the steps are %+v, expected its goal to end", steps)
	}
}

func TestSuccessorIsPromotedBeforeAVoterLeaves(t *testing.T) {
	im := metadata.Empty()
	im.Cluster, im.Voters = "c", 3
	for id := range model.NodeID(4) {
		im.Nodes[id+1] = &metadata.Node{ID: id + 1, State: metadata.NodeActive, Epoch: 1}
	}
	im.Nodes[2].Goal, im.Nodes[2].State = metadata.GoalLeave, metadata.NodeCordoned
	steps := Pursue(im, membership.QuorumView{Controller: 1, Voters: members(1, 2, 3), Learners: members(4)}, time.Unix(1e9, 0))
	if len(steps) != 1 || steps[0].Do != ActPromote || steps[0].Node != 4 {
		t.Errorf("the steps are %+v", steps)
	}
	steps = Pursue(im, membership.QuorumView{Controller: 1, Voters: members(1, 2, 3, 4)}, time.Unix(1e9, 0))
	if len(steps) != 1 || steps[0].Do != ActRemove || steps[0].Node != 2 {
		t.Errorf("then they are %+v", steps)
	}
}

// Three racks, and two brokers in the third. One of them can go; not both, unless they are dead already.
func TestRacksAreAnObstacleForTheLiving(t *testing.T) {
	im := metadata.Empty()
	im.Cluster = "c"
	for id, rack := range map[model.NodeID]string{1: "a", 2: "b", 3: "c", 4: "c", 5: "a", 6: "b"} {
		im.Nodes[id] = &metadata.Node{ID: id, State: metadata.NodeActive, Rack: rack, Epoch: 1}
	}
	topic := &metadata.Topic{ID: model.TopicID{1}, Name: model.TopicName{Namespace: "default", Topic: "t"}, DesiredReplicas: 3}
	topic.Partitions = []*metadata.Partition{{ID: model.Partition{Topic: topic.ID}, Replicas: []model.NodeID{1, 2, 3}, ISR: []model.NodeID{1, 2, 3}, Leader: 1}}
	im.Topics = im.Topics.With(topic.ID, topic)
	view := membership.QuorumView{Controller: 1, Voters: members(1, 2, 5)}
	if found := obstacles(im, []model.NodeID{3}, view); len(found) > 0 {
		t.Errorf("one of two brokers of a rack cannot go: %v", found)
	}
	if found := obstacles(im, []model.NodeID{3, 4}, view); len(found) != 1 || found[0].Code != refusal.NoPlacement {
		t.Errorf("a whole rack can go: %v", found)
	}
	im.Nodes[3].Fenced, im.Nodes[4].Fenced = true, true
	if found := obstacles(im, []model.NodeID{3, 4}, view); len(found) > 0 {
		t.Errorf("a dead rack cannot go: %v", found)
	}
	// A copy on its way to a fourth rack is there beside the one that it replaces.
	im.Nodes[3].Fenced, im.Nodes[4].Fenced = false, false
	im.Nodes[7] = &metadata.Node{ID: 7, State: metadata.NodeActive, Rack: "d", Epoch: 1}
	topic.Partitions[0].Replicas = []model.NodeID{1, 2, 3, 7}
	if found := obstacles(im, []model.NodeID{7}, view); len(found) > 0 {
		t.Errorf("a broker cannot go while a copy is on its way to it: %v", found)
	}
}

func obstacles(im *metadata.Image, nodes []model.NodeID, q membership.QuorumView) []refusal.Finding {
	check, err := membership.Judge(membership.Standing(im, q), membership.ChangeDecommission.Of(nodes...))
	if err != nil {
		panic(err)
	}
	return check.Blockers()
}

func TestUnloadOfADecommissionIsNotCancelledAlone(t *testing.T) {
	w := newWorld(t, 4)
	w.must(&metadata.StartOperation{
		Kind: metadata.OpUnload, Key: "unload", Node: 4, PlacementRevision: w.image.PlacementRevision,
	})
	for _, stays := range []bool{false, true} {
		w.must(&metadata.Decommission{Nodes: []model.NodeID{4}, Cancel: stays})
		if err := CheckCancel(w.image, w.image.LiveUnload(4)); (err == nil) != stays {
			t.Errorf("the node stays: %v, and a cancel gives %v", stays, err)
		}
	}
}
