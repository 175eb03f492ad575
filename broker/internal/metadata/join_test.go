package metadata

import (
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// after decides a command and applies it, or fails.
func after(t *testing.T, im *Image, cmd Command, now time.Time) *Image {
	t.Helper()
	d, err := Decide(im, cmd, Env{Now: now})
	if err != nil {
		t.Fatal(err)
	}
	im, _ = im.Apply(Batch{Base: im.Revision, Records: d.Records})
	return im
}

func TestJoinTokenLetsInWhomItIsFor(t *testing.T) {
	now := time.Unix(1e9, 0)
	text := JoinTokenText("ab12", "SECRET", "cafe")
	proof, err := ProofOf(text + "\n")
	if err != nil {
		t.Fatal(err)
	}
	if got, none := AuthorityOf(text+"\n"), AuthorityOf(JoinTokenText("ab12", "SECRET", "")); got != "cafe" || none != "" {
		t.Errorf("the CA in the tokens is %q and %q", got, none)
	}
	im := after(t, formed(t, Level2, NewNode{ID: 1, Levels: Supported}), &CreateJoinToken{Token: JoinToken{ID: "ab12", Hash: HashJoinSecret("SECRET"), ExpiresAt: now.Add(time.Hour), Uses: 1}}, now)
	join := func(n string, p *JoinProof) *AddNode {
		return &AddNode{Node: NewNode{Incarnation: model.Incarnation(n), Levels: Supported, Endpoints: Endpoints{Kafka: n + ":1", Admin: n + ":2", Raft: n + ":3"}}, Token: p, Voters: 3}
	}
	wrong, _ := ProofOf(JoinTokenText("ab12", "secret", ""))
	unknown, _ := ProofOf(JoinTokenText("ab13", "SECRET", ""))
	for what, c := range map[string]struct {
		proof *JoinProof
		now   time.Time
	}{"another secret": {wrong, now}, "another id": {unknown, now}, "too old": {proof, now.Add(time.Hour)}} {
		if _, err := Decide(im, join("a", c.proof), Env{Now: c.now}); !refusal.Is(err, refusal.JoinTokenInvalid) {
			t.Errorf("%s: %v", what, err)
		}
	}
	used := after(t, im, join("a", proof), now)
	if n := used.Nodes[2]; n == nil || n.Goal != GoalServe || used.Voters != 3 {
		t.Errorf("it joined as %+v, with %d voters wanted", n, used.Voters)
	}
	if again := after(t, used, join("a", proof), now); len(again.Nodes) != 2 {
		t.Error("a repeated request let another node in")
	}
	if _, err := Decide(used, join("b", proof), Env{Now: now}); !refusal.Is(err, refusal.JoinTokenInvalid) {
		t.Errorf("a token for one node let in two: %v", err)
	}
	// Every node tells its incarnation to whoever asks, so knowing one proves nothing.
	used = after(t, used, join("c", nil), now)
	for what, c := range map[string]*AddNode{
		"another secret":           join("a", wrong),
		"another id":               join("a", unknown),
		"the token of another one": join("c", proof),
	} {
		if _, err := Decide(used, c, Env{Now: now}); !refusal.Is(err, refusal.JoinTokenInvalid) {
			t.Errorf("the incarnation of a member with %s: %v", what, err)
		}
	}
	revoked := after(t, im, &RevokeJoinToken{ID: "ab12"}, now)
	if _, err := Decide(revoked, join("a", proof), Env{Now: now}); !refusal.Is(err, refusal.JoinTokenInvalid) {
		t.Errorf("a revoked token let a node in: %v", err)
	}
	for _, text := range []string{"", "x", "ister-join-", "ister-join-a", "ister-join--s", "ister-join-a-"} {
		if _, err := ProofOf(text); err == nil {
			t.Errorf("%q was taken for a token", text)
		}
	}
}

func TestDecommissionIsTakenBackUntilTheNodeLeaves(t *testing.T) {
	now := time.Unix(1e9, 0)
	im := formed(t, Level2, NewNode{ID: 1, Levels: Supported}, NewNode{ID: 2, Levels: Supported})
	if _, err := Decide(im, &Decommission{Nodes: []model.NodeID{1, 2}}, Env{Now: now}); !refusal.Is(err, refusal.LastVoter) {
		t.Errorf("every node was let go: %v", err)
	}
	leaving := after(t, im, &Decommission{Nodes: []model.NodeID{2}}, now)
	if n := leaving.Nodes[2]; n.Goal != GoalLeave || n.State != NodeCordoned {
		t.Errorf("the node is %+v", n)
	}
	if _, err := Decide(leaving, &SetNodeState{ID: 2, State: NodeActive}, Env{Now: now}); !refusal.Is(err, refusal.NodeStateConflict) {
		t.Errorf("it was activated on its way out: %v", err)
	}
	if d, err := Decide(leaving, &Decommission{Nodes: []model.NodeID{2}}, Env{Now: now}); err != nil || len(d.Records) > 0 {
		t.Errorf("the same request again: %v, %v", d.Records, err)
	}
	back := after(t, leaving, &Decommission{Nodes: []model.NodeID{2}, Cancel: true}, now)
	late := &SetNodeState{ID: 2, State: NodeLeaving, PlacementRevision: leaving.PlacementRevision}
	if _, err := Decide(back, late, Env{Now: now}); !refusal.Is(err, refusal.StaleRevision) {
		t.Errorf("a removal that was decided before the node was taken back: %v", err)
	}
	back.Nodes[2].Epoch = 1
	back = after(t, back, &PursueGoal{ID: 2, From: GoalStay}, now)
	if n := back.Nodes[2]; n.Goal != GoalShare || n.State != NodeActive {
		t.Errorf("taken back, the node is %+v", n)
	}
	gone := after(t, leaving, &SetNodeState{ID: 2, State: NodeLeaving}, now)
	if _, err := Decide(gone, &Decommission{Nodes: []model.NodeID{2}, Cancel: true}, Env{Now: now}); !refusal.Is(err, refusal.NodeStateConflict) {
		t.Errorf("taken back while leaving the quorum: %v", err)
	}
}

func TestServeIsForNodesThatAreNotInService(t *testing.T) {
	now := time.Unix(1e9, 0)
	im := formed(t, Level2, NewNode{ID: 1, Levels: Supported}, NewNode{ID: 2, Levels: Supported})
	new := &AddNode{Node: NewNode{Incarnation: "c", Levels: Supported, Endpoints: Endpoints{Kafka: "c:1", Admin: "c:2", Raft: "c:3"}}}
	im = after(t, im, new, now)
	if d, err := Decide(im, &Serve{Nodes: []model.NodeID{1}}, Env{Now: now}); err != nil || len(d.Records) > 0 {
		t.Errorf("a node in service was changed: %v, %v", d.Records, err)
	}
	served := after(t, im, &Serve{Nodes: []model.NodeID{3}, Voters: 3}, now)
	if n := served.Nodes[3]; n.Goal != GoalServe || served.Voters != 3 {
		t.Errorf("a new node: %+v, %d voters", n, served.Voters)
	}
	cordoned := after(t, im, &SetNodeState{ID: 2, State: NodeCordoned}, now)
	if n := after(t, cordoned, &Serve{Nodes: []model.NodeID{2}}, now).Nodes[2]; n.Goal != GoalStay {
		t.Errorf("a cordoned node: %+v", n)
	}
	leaving := after(t, im, &Decommission{Nodes: []model.NodeID{2}}, now)
	if _, err := Decide(leaving, &Serve{Nodes: []model.NodeID{2}}, Env{Now: now}); !refusal.Is(err, refusal.NodeStateConflict) {
		t.Errorf("a node on its way out: %v", err)
	}
	if _, err := Decide(im, &Serve{Nodes: []model.NodeID{9}}, Env{Now: now}); !refusal.Is(err, refusal.NodeNotFound) {
		t.Errorf("a node that is not there: %v", err)
	}
}

func TestRemovedNodeIsEmptiedOnlyIfItGaveUpEveryReplica(t *testing.T) {
	for name, c := range map[string]struct {
		retiring      int
		lost, emptied bool
	}{
		"it gave up all":                {emptied: true},
		"a replica is left":             {retiring: 1},
		"as many as one step takes":     {retiring: PropagateMax},
		"more than one step takes":      {retiring: PropagateMax + 1},
		"the cluster recovered without": {lost: true},
	} {
		im := formed(t, Level2, NewNode{ID: 1}, NewNode{ID: 2})
		im.Nodes[2].Lost = c.lost
		topic := &Topic{ID: model.TopicID{1}, Name: model.TopicName{Namespace: "default", Topic: "orders"}}
		for id := (model.Partition{Topic: topic.ID}); len(topic.Partitions) < c.retiring; id.Index++ {
			topic.Partitions = append(topic.Partitions, &Partition{
				ID: id, Replicas: []model.NodeID{1}, ISR: []model.NodeID{1}, Retiring: []model.NodeID{2},
			})
		}
		im, _ = im.Apply(Batch{Base: im.Revision, Records: []Record{&TopicCreated{Topic: topic}}})
		for range 2 {
			im = after(t, im, &RemoveNode{ID: 2}, time.Unix(1e9, 0))
		}
		if got := im.Tombstones[2].Emptied; got != c.emptied {
			t.Errorf("%s: emptied is %v, expected %v", name, got, c.emptied)
		}
	}
}
