package controlplane

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// storeFaults keep a voter from storing entries while its heartbeats go on.
var storeFaults = map[string]func(w *wires, nodes []*node, n *node){
	"unreached": func(w *wires, nodes []*node, n *node) {
		for _, other := range others(nodes, n) {
			w.set(w.closed, other, n, true)
		}
	},
	"hung disk": func(_ *wires, _ []*node, n *node) { n.diskHangs.Store(true) },
}

// voterUse needs the other voters to do without a node. It returns what stands in the way.
type voterUse func(ctx context.Context, c *node, without model.NodeID) any

func voterUses() map[string]voterUse {
	uses := map[string]voterUse{
		"demote": func(ctx context.Context, c *node, id model.NodeID) any { return c.DemoteNode(ctx, id) },
		"remove": func(ctx context.Context, c *node, id model.NodeID) any {
			return c.RemoveNode(ctx, id, membership.RemoveOptions{})
		},
		"decommission": func(ctx context.Context, c *node, id model.NodeID) any {
			_, err := c.Decommission(ctx, membership.DecommissionRequest{Nodes: []model.NodeID{id}})
			return err
		},
	}
	for _, change := range []membership.Change{
		membership.ChangeDemote, membership.ChangeRemove, membership.ChangeScaleIn, membership.ChangeDecommission,
		membership.ChangeUpgrade,
	} {
		uses["check "+string(change)] = func(ctx context.Context, c *node, id model.NodeID) any {
			found, err := c.Check(ctx, change.Of(id))
			return fmt.Sprint(found.Blockers(), err)
		}
	}
	return uses
}

func TestNoChangeReliesOnAVoterThatStoresNothing(t *testing.T) {
	for faultName, fault := range storeFaults {
		for useName, use := range voterUses() {
			for _, age := range []time.Duration{0, 8 * time.Second} {
				t.Run(fmt.Sprintf("%s for %v/%s", faultName, age, useName), func(t *testing.T) {
					inVirtualTime(t, 3, func(t *testing.T, w *wires, nodes []*node) {
						c := controllerOf(t, nodes...)
						sound, faulty := others(nodes, c)[0], others(nodes, c)[1]
						defer faulty.diskHangs.Store(false)
						fault(w, nodes, faulty)
						_ = sleep.For(t.Context(), age)
						if got := fmt.Sprint(use(t.Context(), c, id(sound))); !strings.Contains(got, "QUORUM_AT_RISK") {
							t.Fatalf("got %s, expected QUORUM_AT_RISK", got)
						}
						check(t, c.DemoteNode(t.Context(), id(faulty))) // The way out stays open.
					})
				})
			}
		}
	}
}

func TestLearnerThatStoresNothingGetsNoVote(t *testing.T) {
	for name, fault := range storeFaults {
		inVirtualTime(t, 3, func(t *testing.T, w *wires, nodes []*node) {
			demoteLast(t, nodes)
			c, learner := controllerOf(t, nodes...), nodes[2]
			defer learner.diskHangs.Store(false)
			fault(w, nodes, learner)
			if err := c.PromoteNode(t.Context(), id(learner)); err == nil || len(voters(c)) != 2 {
				t.Errorf("%s: got %v and the voters %v", name, err, voters(c))
			}
		}, func(c *Config) { c.Report = halfFullDisk })
	}
}

func TestControllerNamesAVoterThatStoresNothing(t *testing.T) {
	inVirtualTime(t, 3, func(t *testing.T, _ *wires, nodes []*node) {
		c := controllerOf(t, nodes...)
		faulty := others(nodes, c)[0]
		defer faulty.diskHangs.Store(false)
		faulty.diskHangs.Store(true)
		topic(t, c, "not-stored")
		eventually(t, "the voter is named", func() bool {
			return slices.ContainsFunc(c.Findings(), func(f refusal.Finding) bool {
				return f.Code == "VOTER_NOT_STORING" && f.Of() == refusal.OfNode(id(faulty))
			})
		})
		faulty.diskHangs.Store(false)
		eventually(t, "the finding ends", func() bool { return len(c.Findings()) == 0 })
	})
}

func TestUncommittedDemotionIsNoSuccess(t *testing.T) {
	inVirtualTime(t, 3, func(t *testing.T, _ *wires, nodes []*node) {
		c := controllerOf(t, nodes...)
		demoted, needed := others(nodes, c)[0], others(nodes, c)[1]
		defer needed.diskHangs.Store(false)
		needed.diskHangs.Store(true)
		members, err := c.quorum.Load().Members()
		check(t, err)
		member, _ := members.Get(id(demoted))
		go func() { _ = c.quorum.Load().DemoteVoter(t.Context(), member, members.Index) }()
		eventually(t, "the demotion is pending", func() bool { return c.Status(t.Context()).Pending })
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := c.DemoteNode(ctx, id(demoted)); !refusal.Is(err, refusal.OutcomeUnknown) {
			t.Errorf("got %v, expected OUTCOME_UNKNOWN", err)
		}
		needed.diskHangs.Store(false)
		check(t, c.DemoteNode(t.Context(), id(demoted)))
	})
}
