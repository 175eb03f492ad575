package controlplane

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/broker/internal/quorum"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

const agreedNamespace = "agreed"

func namespaceEntry(t *testing.T, base model.Revision, name string) []byte {
	created := &metadata.NamespaceCreated{Namespace: &metadata.Namespace{Name: name}}
	entry, err := metadata.EncodeBatches([]metadata.Batch{{Base: base, Records: []metadata.Record{created}}})
	check(t, err)
	return entry
}

// forgeries change an entry as a fork would. The first leaves the revisions in step.
var forgeries = map[string]func(t *testing.T, n *node, entry *raft.Log){
	"other command": func(t *testing.T, n *node, entry *raft.Log) {
		batches, err := metadata.DecodeBatches(entry.Data)
		check(t, err)
		entry.Data = namespaceEntry(t, batches[0].Base, fmt.Sprint("forked-", id(n)))
	},
	"no command": func(_ *testing.T, _ *node, entry *raft.Log) { entry.Type, entry.Data = raft.LogNoop, nil },
}

// restartForked starts a node again, after the entry that creates agreedNamespace has changed in its log.
func restartForked(t *testing.T, n *node, forgery string) {
	t.Helper()
	if n.Image().Namespaces[agreedNamespace] == nil {
		_, err := n.Propose(t.Context(), &metadata.CreateNamespace{Name: agreedNamespace})
		check(t, err)
	}
	n.kill()
	store, _, _ := n.cfg.OpenStore("", nil)
	var entry raft.Log
	for index := uint64(1); !bytes.Contains(entry.Data, []byte(agreedNamespace)); index++ {
		check(t, store.GetLog(index, &entry))
	}
	forgeries[forgery](t, n, &entry)
	check(t, store.StoreLog(&entry))
	must(t, n, n.run())
}

// runOtherScheme makes nodes answer as another release would, until the returned function upgrades them.
func runOtherScheme(nodes ...*node) (upgrade func()) {
	var isUpgraded atomic.Bool
	for _, n := range nodes {
		p := n.Plane
		answer := func(ctx context.Context, from peer.Identity, q digestQuestion) (any, error) {
			if !isUpgraded.Load() {
				q.Scheme++
			}
			return p.handleDigest(ctx, from, q)
		}
		p.peer.Handle(methodDigest, peer.MembersOnly, peer.Decoded(answer))
	}
	return func() { isUpgraded.Store(true) }
}

// checkHealed waits until all nodes serve with the same image, and only these have healed.
func checkHealed(t *testing.T, nodes []*node, healed ...*node) {
	t.Helper()
	for _, n := range healed {
		eventually(t, "the node has healed", func() bool { return n.ForkStatus().HasHealed })
	}
	allReady(t, nodes...)
	for _, n := range nodes {
		eventually(t, "the images are equal, and no dispute is left", func() bool {
			own, _ := json.Marshal(n.Image())
			first, _ := json.Marshal(nodes[0].Image())
			return bytes.Equal(own, first) && !n.ForkStatus().IsDisputed
		})
		if got, want := n.ForkStatus(), (ForkStatus{HasHealed: slices.Contains(healed, n)}); got != want {
			t.Errorf("node %v has %+v, want %+v", id(n), got, want)
		}
	}
	if nodes[0].Image().Namespaces[agreedNamespace] == nil {
		t.Error("the nodes agree on the forked metadata")
	}
}

func TestForkIsHealedBeforeTheNodeServes(t *testing.T) {
	for forgery := range forgeries {
		t.Run(forgery, func(t *testing.T) {
			inVirtualTime(t, 3, func(t *testing.T, _ *wires, nodes []*node) {
				forked := nodes[0]
				restartForked(t, forked, forgery)
				eventually(t, "it is registered", func() bool { return forked.epoch.Load() != 0 })
				if !forked.ForkStatus().HasHealed {
					t.Error("it has registered with forked metadata")
				}
				checkHealed(t, nodes, forked)

				forked.kill()
				must(t, forked, forked.run())
				checkHealed(t, nodes)
			})
		})
	}
}

func TestRunningNodeHealsOnceTheMajorityCanCompare(t *testing.T) {
	for _, role := range []string{"controller", "voter", "learner"} {
		t.Run(role, func(t *testing.T) {
			inVirtualTime(t, 4, func(t *testing.T, _ *wires, nodes []*node) {
				c := controllerOf(t, nodes...)
				forked := others(nodes, c)[0]
				upgrade := runOtherScheme(nodes...)
				restartForked(t, forked, "other command")
				allReady(t, nodes...)
				check(t, forked.quorum.Load().Snapshot())
				switch role {
				case "controller":
					_, err := c.TransferLeadership(t.Context(), membership.Transfer{To: id(forked)})
					check(t, err)
				case "learner":
					demote(t, c, forked)
				}
				_ = sleep.For(t.Context(), 3*compareEvery)
				a := forked.CompareMetadata(t.Context())
				if len(a.Unknown) != 3 || forked.ForkStatus() != (ForkStatus{}) {
					t.Fatalf("among other releases it finds %+v and %+v, want only unknowns", a, forked.ForkStatus())
				}
				upgrade()
				checkHealed(t, nodes, forked)
			})
		})
	}
}

func demote(t *testing.T, controller, voter *node) {
	t.Helper()
	_, err := ask(controller.Plane, t.Context(), verbDemote, nodeRequest{Node: id(voter)})
	check(t, err)
}

// stuckReplicas is a data plane that cannot set replicas aside until it is freed.
type stuckReplicas struct{ isSuspended, isFreed atomic.Bool }

func (r *stuckReplicas) Suspend(context.Context) error {
	r.isSuspended.Store(true)
	return nil
}

func (r *stuckReplicas) KeepForked(context.Context, *metadata.Image) error {
	if !r.isFreed.Load() {
		return errors.New("the disk is full")
	}
	return nil
}

func TestForkedNodeStaysOutUntilItHasHealed(t *testing.T) {
	inVirtualTime(t, 3, func(t *testing.T, _ *wires, nodes []*node) {
		sound := controllerOf(t, nodes...)
		forked, replicas := others(nodes, sound)[0], &stuckReplicas{}
		forked.cfg.Replicas = replicas
		upgrade := runOtherScheme(nodes...)
		restartForked(t, forked, "other command")
		allReady(t, nodes...)
		_, err := sound.TransferLeadership(t.Context(), membership.Transfer{To: id(forked)})
		check(t, err)
		upgrade()
		eventually(t, "its replicas are closed", replicas.isSuspended.Load)
		fencedAt(t, sound, id(forked))
		found := sound.CompareMetadata(t.Context()).Findings()
		if len(found) != 1 || found[0].Code != "METADATA_FORKED" || found[0].Object != refusal.OfNode(id(forked)).Name {
			t.Errorf("the findings are %+v, want one that names node %v", found, id(forked))
		}

		// After the restart nobody tells it that it has forked, and raft even makes it the leader.
		upgrade = runOtherScheme(nodes...)
		forked.kill()
		must(t, forked, forked.run())
		eventually(t, "it has applied its log", func() bool { return forked.appliedIndex() > 0 })
		check(t, controllerOf(t, nodes...).quorum.Load().Transfer(t.Context(), id(forked)))
		acts := func() bool { return forked.Governs() || forked.LeaseValid() || forked.epoch.Load() != 0 }
		if sleep.Within(10*time.Second, time.Millisecond, acts) {
			t.Fatal("the forked node governs or serves")
		}
		topic(t, sound, "meanwhile")
		upgrade()
		replicas.isFreed.Store(true)
		checkHealed(t, nodes, forked)
	})
}

func TestWithoutAMajorityAnOperatorChooses(t *testing.T) {
	inVirtualTime(t, 3, func(t *testing.T, _ *wires, nodes []*node) {
		kept := controllerOf(t, nodes...)
		rest := others(nodes, kept)
		upgrade := runOtherScheme(kept)
		for _, n := range rest {
			restartForked(t, n, "other command")
			allReady(t, nodes...)
		}
		upgrade()
		_ = sleep.For(t.Context(), 3*compareEvery)
		for _, n := range nodes {
			found := n.ForkFindings()
			if !n.ready() || len(found) != 1 || found[0].Code != "METADATA_DISPUTED" {
				t.Fatalf("node %v: ready %v, findings %+v; want that it serves and reports", id(n), n.ready(), found)
			}
		}
		for _, n := range rest {
			demote(t, kept, n)
		}
		checkHealed(t, nodes, rest...)
	})
}

func TestVoterThatIsBehindTakesTheSideOfTheChosenController(t *testing.T) {
	inVirtualTime(t, 3, func(t *testing.T, _ *wires, nodes []*node) {
		sound := controllerOf(t, nodes...)
		forked, behind := others(nodes, sound)[0], others(nodes, sound)[1]
		behind.kill()
		restartForked(t, forked, "other command")
		allReady(t, sound, forked)
		eventually(t, "there is a dispute", func() bool { return sound.ForkStatus().IsDisputed })
		if first := sound.ForkFindings()[0].Steps[0]; !slices.Contains(first.Command, "transfer-leadership") {
			t.Errorf("the first step is %+v, want the choice of the controller", first)
		}
		_, err := sound.TransferLeadership(t.Context(), membership.Transfer{To: id(sound)})
		check(t, err)
		must(t, behind, behind.run())
		checkHealed(t, nodes, forked)
	})
}

func TestRecoveryPrefersASurvivorThatHasNotForked(t *testing.T) {
	inVirtualTime(t, 5, func(t *testing.T, _ *wires, nodes []*node) {
		forked, sound, replicas := nodes[0], nodes[1], &stuckReplicas{}
		forked.cfg.Replicas = replicas
		restartForked(t, forked, "other command")
		eventually(t, "it has found the fork", replicas.isSuspended.Load)
		_ = sleep.For(t.Context(), time.Second) // All logs become equally long.
		for _, n := range nodes[2:] {
			n.kill()
		}
		_ = sleep.For(t.Context(), 10*time.Second) // The controller steps down.
		survey, err := forked.Survey(t.Context())
		if err != nil || survey.Survivors[0].Node != id(sound) || !survey.Survivors[1].IsForked {
			t.Errorf("the survivors are %+v (%v), want node %v first", survey.Survivors, err, id(sound))
		}
	})
}

// The fork is the last thing that happens, so the other machines have never been given its index.
func TestCommandInThePlaceOfABarrierIsFoundInAnIdleCluster(t *testing.T) {
	inVirtualTime(t, 3, func(t *testing.T, _ *wires, nodes []*node) {
		c := controllerOf(t, nodes...)
		forked := others(nodes, c)[0]
		_, err := forked.Propose(t.Context(), &metadata.CreateNamespace{Name: agreedNamespace})
		check(t, err)
		check(t, c.quorum.Load().Barrier(t.Context()))
		entry := quorum.Entry{Index: c.appliedIndex(), Data: namespaceEntry(t, c.Image().Revision, "forked")}
		forked.digests.Apply([]quorum.Entry{entry})
		checkHealed(t, nodes, forked)
	})
}

func TestMembersAgreeWhileTheMetadataChanges(t *testing.T) {
	inVirtualTime(t, 3, func(t *testing.T, _ *wires, nodes []*node) {
		var all sync.WaitGroup
		for _, n := range nodes {
			all.Go(func() {
				for i := range 30 {
					topic(t, n, fmt.Sprint("t-", id(n), "-", i))
					a := n.CompareMetadata(t.Context())
					if agreeing, _ := a.Sides(); len(agreeing) != len(nodes) {
						t.Errorf("node %v finds %+v", id(n), a)
					}
				}
			})
		}
		all.Wait()
	})
}

func TestDigestOfAnIndexDoesNotDependOnTheBatches(t *testing.T) {
	var entries []quorum.Entry
	for i := range 3 * entriesDigested {
		data := namespaceEntry(t, model.Revision(i), fmt.Sprint("n", i))
		entries = append(entries, quorum.Entry{Index: model.Index(2*i + 1), Data: data})
	}
	inBatchesOf := func(size int) *digestingMachine {
		m := &digestingMachine{machine: newMachine(metadata.Supported, nil)}
		for batch := range slices.Chunk(entries, size) {
			m.Apply(batch)
		}
		m.Apply(entries) // as after the quorum was opened again
		return m
	}
	reference := inBatchesOf(1)
	for size := 2; size <= len(entries); size++ {
		m := inBatchesOf(size)
		if got, want := m.latest().digest, m.current.Load().Digest(); got != want {
			t.Fatalf("batches of %d: the latest digest is %v, and that of the image %v", size, got, want)
		}
		for index := model.Index(1); index <= reference.latest().through; index++ {
			want, _ := reference.at(index)
			got, isKnown := m.at(index)
			if isKnown && got.digest != want.digest || !isKnown && size <= entriesDigested {
				t.Fatalf("batches of %d: index %d has %+v (known: %v), want %+v", size, index, got, isKnown, want)
			}
		}
	}
}
