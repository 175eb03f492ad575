package quorum

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ister-mq/ister/broker/internal/sim/simnet"
)

// Three of four voters are left. Only the newest can be elected, and one of the others does not know of its vote.
func TestVoterThatMissedAPromotionVotesForThePromoted(t *testing.T) {
	t.Run("it knows a learner", func(t *testing.T) { electPromoted(t, true) })
	t.Run("it knows no such member", func(t *testing.T) { electPromoted(t, false) })
}

func electPromoted(t *testing.T, knowsLearner bool) {
	synctest.Test(t, func(t *testing.T) {
		network := simnet.New(1)
		c := startVirtualClusterOn(t, network, 3)
		leader := c.leader()
		cutFromLeader := func(n *testNode) {
			network.Cut(virtualHost(leader.member.Node), virtualHost(n.member.Node))
			network.Cut(virtualHost(n.member.Node), virtualHost(leader.member.Node))
		}
		unaware, shorter := c.nodes[leader.member.Node%3], c.nodes[(leader.member.Node+1)%3]
		promoted := startVirtualNode(t, network, 4, raft.NewInmemSnapshotStore())
		if !knowsLearner {
			cutFromLeader(unaware)
		}
		mustDo(t, leader.AddLearner(t.Context(), promoted.member, must(leader.Members())(t).Index))
		if knowsLearner {
			eventually(t, "it knows the learner", func() bool { return len(must(unaware.Members())(t).All) == 4 })
			cutFromLeader(unaware)
		}
		mustDo(t, leader.AddVoter(t.Context(), promoted.member, must(leader.Members())(t).Index))
		cutFromLeader(shorter)
		proposeInVain(t, leader)
		cutFromLeader(promoted)
		eventually(t, "the promoted voter leads", promoted.Leading)
	})
}

// The restored member may have acknowledged the entry that only the old leader has now.
func TestRestoredVoterElectsNoLogThatLacksWhatItMayHaveForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := simnet.New(1)
		c := startVirtualClusterOn(t, network, 3)
		leader := c.leader()
		restored, lagging := c.nodes[leader.member.Node%3], c.nodes[(leader.member.Node+1)%3]
		linksOfLeader := func(change func(from, to string)) {
			for _, n := range []*testNode{restored, lagging} {
				change(virtualHost(leader.member.Node), virtualHost(n.member.Node))
				change(virtualHost(n.member.Node), virtualHost(leader.member.Node))
			}
		}
		linksOfLeader(network.Cut)
		proposeInVain(t, leader)
		restored.ElectOnlyFrom(leader.Reach())
		time.Sleep(time.Minute) // virtual
		if restored.Leading() || lagging.Leading() {
			t.Fatal("a log without the entry was elected")
		}
		linksOfLeader(network.Heal)
		eventually(t, "the old leader is elected again", leader.Leading)
	})
}

// proposeInVain appends an entry that reaches no majority.
func proposeInVain(t *testing.T, leader *testNode) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if _, _, err := leader.Propose(ctx, []byte("1")); err == nil {
		t.Fatal("a minority committed an entry")
	}
}
