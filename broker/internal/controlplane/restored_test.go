package controlplane

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/broker/internal/quorum"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

func TestVoterThatIsRestoredToBeforeADemotionHelpsToElect(t *testing.T) {
	for _, size := range []int{3, 4, 5} {
		t.Run(fmt.Sprint(size, " voters become 2"), func(t *testing.T) {
			inVirtualTime(t, size, func(t *testing.T, _ *wires, nodes []*node) {
				restored := nodes[0].snapshot(t)
				restored.cfg.Restored = true
				for voters := size; voters > 2; voters-- {
					demoteLast(t, nodes[:voters])
				}
				topic(t, nodes[1], "after")
				nodes[0].kill()
				_ = sleep.For(t.Context(), 10*time.Second) // The controller steps down.
				allReady(t, must(t, restored, restored.run()), nodes[1])
				if restored.Image().TopicByKafkaName("after") == nil {
					t.Error("a committed topic is gone")
				}
			})
		})
	}
}

// Node 1 is restored. Each node is written as its id, the end of its log, and the members that it knows: v is a voter
// and l a learner, in the order of their ids.
func TestRestoredVoterJudgesByTheNewestMembers(t *testing.T) {
	for name, c := range map[string]struct {
		nodes, waitsFor string
		least           model.Index
	}{
		"the others suffice":            {nodes: "1 5 vvv, 2 9 vvv, 3 8 vvv", waitsFor: "to elect"},
		"they run an older release":     {nodes: "1 5 vvv, 2 9 -, 3 8 -", waitsFor: "to elect"},
		"a voter is away":               {nodes: "1 5 vvv, 2 9 vvv", waitsFor: "node 3,"},
		"a demotion":                    {nodes: "1 5 vvv, 2 9 vvl, 3 9 vvl", least: 9},
		"a removal":                     {nodes: "1 5 vvv, 2 9 vv", least: 9},
		"the demoted one has missed it": {nodes: "1 5 vvv, 2 9 vvl, 3 8 vvv", least: 9},
		"only the demoted one has it":   {nodes: "1 5 vvv, 2 6 vvv, 3 9 vvl", least: 9},
		"a promoted voter is away":      {nodes: "1 5 vv, 2 9 vvv", waitsFor: "node 3,"},
		"a learner may have a vote":     {nodes: "1 5 vvl, 2 9 vvl", waitsFor: "node 3,"},
		"an entry without a majority":   {nodes: "1 5 vvl, 2 8 vvl, 3 9 vvl", least: 8},
		"it became the only voter":      {nodes: "1 5 vv, 2 9 vl", waitsFor: "newer metadata"},
	} {
		t.Run(name, func(t *testing.T) {
			answers := map[model.NodeID]introduction{}
			for text := range strings.SplitSeq(c.nodes, ", ") {
				one := parseWitness(t, text)
				answers[one.From.Node] = one
			}
			self := answers[1]
			self.Restored = true
			delete(answers, 1)
			least, why := judgeWitnesses(self, answers)
			if least.Index != c.least || !strings.Contains(why, c.waitsFor) {
				t.Errorf("got entry %d and %q, expected %d and %q", least.Index, why, c.least, c.waitsFor)
			}
		})
	}
}

func parseWitness(t *testing.T, text string) introduction {
	var node model.NodeID
	var end model.Index
	var members string
	_, err := fmt.Sscan(text, &node, &end, &members)
	check(t, err)
	out := introduction{From: peer.Identity{Node: node}, Reach: quorum.Reach{Index: end}, Revision: model.Revision(end)}
	for i, role := range members {
		switch role {
		case 'v':
			out.Voters = append(out.Voters, model.NodeID(i+1))
		case 'l':
			out.Learners = append(out.Learners, model.NodeID(i+1))
		}
	}
	return out
}

// The restored disk says that its node is the only voter, which needs nobody's vote.
func TestVoterThatIsRestoredToBeforeAPromotionDoesNotElectItself(t *testing.T) {
	inVirtualTime(t, 2, func(t *testing.T, _ *wires, nodes []*node) {
		demoteLast(t, nodes)
		restored := nodes[0].snapshot(t)
		restored.cfg.Restored = true
		q := nodes[0].quorum.Load()
		members, err := q.Members()
		check(t, err)
		check(t, q.AddVoter(t.Context(), members.All[1], members.Index))
		topic(t, nodes[1], "after")
		nodes[0].kill()
		_ = sleep.For(t.Context(), 10*time.Second)
		allReady(t, must(t, restored, restored.run()), nodes[1])
		if restored.Image().TopicByKafkaName("after") == nil {
			t.Error("a committed topic is gone")
		}
	})
}

// A controller that was paused answers before it learns of its successor.
func TestRestoredVoterDoesNotBelieveAReplacedController(t *testing.T) {
	inVirtualTime(t, 3, func(t *testing.T, _ *wires, nodes []*node) {
		replaced := controllerOf(t, nodes...)
		rest := others(nodes, replaced)
		original, keeper := rest[0], rest[1]
		restored := original.snapshot(t)
		restored.cfg.Restored = true
		claim, _ := replaced.introduction()
		replaced.kill()
		fencedAt(t, keeper, claim.From.Node)
		topic(t, keeper, "committed")
		keeper.kill()
		original.kill()

		must(t, restored, restored.run())
		eventually(t, "the restored voter waits", func() bool { return restored.atStart.Load() != nil })
		restored.enterQuorum(t.Context(), map[model.NodeID]introduction{claim.From.Node: claim}, time.Time{})
		must(t, replaced, replaced.run())
		_ = sleep.For(t.Context(), 10*time.Second) // They have time for an election.

		allReady(t, must(t, keeper, keeper.run()), restored, replaced)
		if restored.Image().TopicByKafkaName("committed") == nil {
			t.Error("a committed topic is gone")
		}
	})
}
