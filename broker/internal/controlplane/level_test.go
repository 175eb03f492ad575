package controlplane

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/quorum"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/setups/porttest"
)

// older is a build that reads the first format level only.
var older = metadata.Levels{Lowest: metadata.Level1, Highest: metadata.Level1}

// oldCluster forms a cluster at a level, of which every member says that it reads no later one. None of them serves,
// since they run this code.
func oldCluster(t *testing.T, size int, level metadata.Level) []*node {
	t.Helper()
	_, nodes := virtualSeeds(t, size, func(c *Config) {
		c.FormLevel = level
		c.Levels = metadata.Levels{Lowest: metadata.Level1, Highest: level}
	})
	for _, n := range nodes {
		must(t, n, n.run())
	}
	allRegistered(t, nodes...)
	return nodes
}

func allRegistered(t *testing.T, nodes ...*node) {
	t.Helper()
	for _, n := range nodes {
		eventually(t, "the node is registered", func() bool {
			self, epoch := n.Self()
			return epoch != 0 && n.Image().Revision >= model.Revision(epoch) && n.Image().Nodes[self].Epoch == epoch
		})
	}
}

func (n *node) upgrade() {
	n.cfg.Levels = metadata.Supported
	must(n.t, n, n.run())
}

// Each seed draws a cluster, the members that stay down, and a crash of all others at some moment of the raise.
func TestOldClusterIsRaisedWhoeverIsDownAndWheneverItCrashes(t *testing.T) {
	for seed := range uint64(24) {
		synctest.Test(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 7))
			size, level := []int{1, 3, 3, 5}[seed%4], metadata.Level1+metadata.Level(seed/4)
			nodes := oldCluster(t, size, level)
			for _, n := range nodes {
				n.kill()
			}
			random.Shuffle(size, func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
			cut := random.IntN(size/2 + 1)
			down, up := nodes[:cut], nodes[cut:]
			for _, n := range up {
				n.upgrade()
			}
			time.Sleep(time.Duration(random.IntN(3000)) * time.Millisecond) // virtual
			for _, n := range up {
				n.kill()
			}
			for _, n := range up {
				n.upgrade()
			}
			allReady(t, up...)
			if got := up[0].Image().Level; got != metadata.LevelLowestServed {
				t.Fatalf("seed %d: the nodes serve at level %d", seed, got)
			}
			topic(t, up[0], "orders")
			for _, n := range down {
				if err := n.run(); err != nil {
					t.Fatal(err)
				}
				if e := <-n.removed; e.Code != CodeMetadataUnreadable || e.ExitStatus != ExitUnreadable || e.Advice == "" {
					t.Errorf("seed %d: a member that returned with its old build ended with %v", seed, e)
				}
				n.kill()
				n.upgrade()
			}
			allReady(t, nodes...)
		})
	}
}

func TestLiveOlderBuildKeepsTheLevelAndBecomesTheController(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := oldCluster(t, 3, metadata.Level5)
		old := others(nodes, controllerOf(t, nodes...))[0]
		upgraded := others(nodes, old)
		for _, n := range upgraded {
			n.kill()
			n.upgrade()
			allRegistered(t, n)
		}
		eventually(t, "the older build is the controller", old.Governs)
		if err := old.handOver(t.Context(), old.quorum.Load(), id(upgraded[0])); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute) // virtual
		im := old.Image()
		if im.Level != metadata.Level5 || !old.Governs() {
			t.Fatalf("the level is %d, and the older build is the controller: %t", im.Level, old.Governs())
		}
		blocker := fmt.Sprintf("node %d (version %s) reads 1 to 5", id(old), cmp.Or(old.cfg.Version, "unknown"))
		for _, n := range upgraded {
			isReady, waits := n.Ready()
			if isReady || !im.Nodes[id(n)].Fenced || !strings.Contains(waits[0], blocker) {
				t.Errorf("an upgraded node is ready: %t, and waits for %q", isReady, waits)
			}
			if _, err := n.Propose(t.Context(), &metadata.CreateNamespace{Name: "shop"}); !refusal.Is(err, refusal.NodeNotReady) {
				t.Errorf("a change below the lowest served level: %v", err)
			}
			raise := &metadata.RaiseLevel{Down: map[model.NodeID]model.NodeEpoch{id(old): im.Nodes[id(old)].Epoch}}
			if _, err := n.Propose(t.Context(), raise); !refusal.Is(err, refusal.LevelNotReadByAll) {
				t.Errorf("a raise over a live older build: %v", err)
			}
		}
		if out := old.term.Load().submit(t.Context(), &metadata.CreateNamespace{Name: "shop"}); out.err == nil {
			t.Error("the controller decided a change below the lowest served level")
		}
		old.stopNode()
		allReady(t, upgraded...)
	})
}

// An older build that is fenced and sends no heartbeats, as while it starts, is not down.
func TestOlderBuildThatListensIsNotPassedOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := oldCluster(t, 3, metadata.Level6)
		old := others(nodes, controllerOf(t, nodes...))[0]
		old.stepped.Store(true)
		upgraded := others(nodes, old)
		for _, n := range upgraded {
			n.kill()
			n.upgrade()
			allRegistered(t, n)
		}
		if old.Governs() {
			if err := old.handOver(t.Context(), old.quorum.Load(), id(upgraded[0])); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Minute) // virtual
		if got := upgraded[0].Image().Level; got != metadata.Level6 || old.Governs() {
			t.Fatalf("the level is %d, and the older build is the controller: %t", got, old.Governs())
		}
		old.kill()
		allReady(t, upgraded...)
	})
}

func TestOlderBuildIsNotAdmitted(t *testing.T) {
	first := cluster(t, 1)[0]
	raft := porttest.Addresses(t, 1)[0]
	n, err := start(t, raft, joining, func(c *Config) { c.Levels = older })
	must(t, n, err)
	if _, err := first.AddNode(t.Context(), n.cfg.Endpoints.Admin, false); !refusal.Is(err, refusal.LevelUnreadable) {
		t.Errorf("an older build was added: %v", err)
	}
}

// A controller of the release before drops what it does not know from a registration.
func TestLevelsAreCorrectedAfterARegistrationWithoutThem(t *testing.T) {
	inVirtualTime(t, 3, func(t *testing.T, _ *wires, nodes []*node) {
		c := controllerOf(t, nodes...)
		n := others(nodes, c)[0]
		self, epoch := n.Self()
		if _, err := c.Propose(t.Context(), &metadata.ReportLevels{ID: self, Epoch: epoch}); err != nil {
			t.Fatal(err)
		}
		eventually(t, "the levels are known again", func() bool { return c.Image().Nodes[self].Levels == metadata.Supported })
	})
}

func TestMetadataThatCannotBeReadStopsTheNodeAndLeavesNoSnapshot(t *testing.T) {
	newer, err := metadata.Decide(metadata.Empty(), &metadata.FormCluster{Cluster: "c", Level: metadata.Level2}, metadata.Env{})
	if err != nil {
		t.Fatal(err)
	}
	entry, err := metadata.EncodeBatches([]metadata.Batch{{Records: newer.Records}})
	if err != nil {
		t.Fatal(err)
	}
	image, _ := metadata.Empty().Apply(metadata.Batch{Records: newer.Records})
	snapshot, err := image.Encode()
	if err != nil {
		t.Fatal(err)
	}
	for what, feed := range map[string]func(*machine){
		"a later level":         func(m *machine) { m.Apply([]quorum.Entry{{Index: 1, Data: entry}}) },
		"a snapshot of one":     func(m *machine) { _ = m.Restore(snapshot) },
		"an entry out of order": func(m *machine) { m.Apply([]quorum.Entry{{Index: 1, Data: []byte("?")}, {Index: 2, Data: entry}}) },
	} {
		var ended *Error
		m := newMachine(older, func(e *Error) { ended = e })
		feed(m)
		if ended == nil || ended.ExitStatus != ExitUnreadable {
			t.Errorf("%s: the node ended with %v", what, ended)
		}
		if _, err := m.Snapshot()(); !errors.Is(err, error(ended)) {
			t.Errorf("%s: a snapshot was taken: %v", what, err)
		}
	}
}
