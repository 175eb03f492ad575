package membership

import (
	"slices"
	"strings"
	"testing"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// membersOf builds the evidence of nodes 1, 2 and so on from one letter each: alive, stalled, dead or unknown. Voters
// have capitals. Node 1 is the controller.
func membersOf(letters string) Evidence {
	e := Standing(metadata.Empty(), QuorumView{Controller: 1})
	e.Image.Nodes = map[model.NodeID]*metadata.Node{}
	for i, letter := range strings.Split(letters, "") {
		id, state := model.NodeID(i+1), strings.ToLower(letter)
		e.Image.Nodes[id] = &metadata.Node{ID: id, State: metadata.NodeActive}
		m := MemberView{Node: id, Known: state != "u", Alive: state == "a" || state == "s", IsStalled: state == "s"}
		if letter == state {
			e.Quorum.Learners = append(e.Quorum.Learners, m)
		} else {
			e.Quorum.Voters = append(e.Quorum.Voters, m)
		}
	}
	return e
}

func blockersOf(t *testing.T, e Evidence, q Question) (codes []refusal.Reason) {
	t.Helper()
	check, err := Judge(e, q)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range check.Blockers() {
		codes = append(codes, f.Code)
	}
	return codes
}

func TestBlockersOfTheQuorum(t *testing.T) {
	for _, c := range []struct {
		members  string
		question Question
		want     refusal.Reason
	}{
		{"A", ChangeDemote.Of(1), refusal.LastVoter},
		{"AAU", ChangeDemote.Of(2), refusal.UnknownHealth},
		{"AAS", ChangeUpgrade.Of(), refusal.QuorumAtRisk},
		{"AAAS", ChangeUpgrade.Of(), refusal.QuorumAtRisk},
		{"AASs", ChangeDecommission.Of(2), refusal.QuorumAtRisk},
		{"AAAs", ChangePromote.Of(4), refusal.NodeNotCaughtUp},
		{"AAAd", ChangePromote.Of(4), refusal.NodeUnreachable},
		{"AAAu", ChangePromote.Of(4), refusal.UnknownHealth},
	} {
		if got := blockersOf(t, membersOf(c.members), c.question); !slices.Contains(got, c.want) {
			t.Errorf("%s, %s %v: got %v, expected %s", c.members, c.question.Change, c.question.Nodes, got, c.want)
		}
	}
}

// Every quorum of up to five voters, in every state, gains or loses its last member.
func TestVotersChangeExactlyIfThoseAfterwardsCanCommit(t *testing.T) {
	judge := func(members string, change Change, after string) {
		e, q := membersOf(members), change.Of(model.NodeID(len(members)))
		isSafe := 2*strings.Count(after, "A") > len(after) && !strings.Contains(after, "U")
		if got := blockersOf(t, e, q); isSafe != (len(got) == 0) {
			t.Errorf("%s, %s: got the blockers %v", members, change, got)
		}
		e.Quorum.Pending = true
		if got := blockersOf(t, e, q); !slices.Contains(got, refusal.MembershipPending) {
			t.Errorf("%s, %s beside an uncommitted change: got the blockers %v", members, change, got)
		}
	}
	for queue := []string{"A"}; len(queue[0]) <= 5; queue = queue[1:] {
		voters := queue[0]
		judge(voters+"a", ChangePromote, voters+"A")
		for _, last := range []string{"A", "S", "D", "U"} {
			for _, change := range []Change{ChangeDemote, ChangeRemove, ChangeDecommission} {
				judge(voters+last, change, voters)
			}
			queue = append(queue, voters+last)
		}
	}
}
