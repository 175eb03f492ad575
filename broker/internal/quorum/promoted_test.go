package quorum

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ister-mq/ister/broker/internal/sim/simnet"
)

// Three of four voters are left. Only the newest can be elected, and one of the others still takes it for a learner.
func TestVoterThatMissedAPromotionVotesForThePromoted(t *testing.T) {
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
		mustDo(t, leader.AddLearner(t.Context(), promoted.member, must(leader.Members())(t).Index))
		eventually(t, "it knows the learner", func() bool { return len(must(unaware.Members())(t).All) == 4 })

		cutFromLeader(unaware)
		mustDo(t, leader.AddVoter(t.Context(), promoted.member, must(leader.Members())(t).Index))
		cutFromLeader(shorter)
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		if _, _, err := leader.Propose(ctx, []byte("1")); err == nil {
			t.Fatal("two of four voters committed an entry")
		}
		cutFromLeader(promoted)
		eventually(t, "the promoted voter leads", promoted.Leading)
	})
}
