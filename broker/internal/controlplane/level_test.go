package controlplane

import (
	"errors"
	"testing"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/quorum"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/setups/porttest"
)

// older is a build that reads the first format level only.
var older = metadata.Levels{Lowest: metadata.Level1, Highest: metadata.Level1}

func atLevel1(c *Config) { c.FormLevel = metadata.Level1 }

func TestOlderBuildKeepsTheFormatLevelAndCannotComeBackAfterIt(t *testing.T) {
	inVirtualTime(t, 3, func(t *testing.T, _ *wires, nodes []*node) {
		c := controllerOf(t, nodes...)
		late := others(nodes, c)[0]
		if got := late.Image().Level; got != metadata.Level1 {
			t.Fatalf("the cluster writes level %d", got)
		}
		late.stopNode()
		late.cfg.Levels = older
		must(t, late, late.run())
		allReady(t, nodes...)
		if _, err := late.Propose(t.Context(), &metadata.RaiseLevel{}); !refusal.Is(err, refusal.LevelNotReadByAll) {
			t.Fatalf("the level was raised over an older build: %v", err)
		}
		late.stopNode()
		late.cfg.Levels = metadata.Supported
		must(t, late, late.run())
		allReady(t, nodes...)
		if _, err := late.Propose(t.Context(), &metadata.RaiseLevel{}); err != nil {
			t.Fatal(err)
		}
		late.stopNode()
		late.cfg.Levels = older
		if err := late.run(); err != nil {
			t.Fatal(err)
		}
		if e := <-late.removed; e.Code != CodeMetadataUnreadable || e.ExitStatus != ExitUnreadable || e.Advice == "" {
			t.Errorf("an older build ended with %v", e)
		}
	}, atLevel1)
}

func TestClusterStartsAtTheLevelThatAllSeedsRead(t *testing.T) {
	inVirtualTime(t, 3, func(t *testing.T, _ *wires, nodes []*node) {
		if got := nodes[0].Image().Level; got != metadata.Level1 {
			t.Errorf("the cluster writes level %d, which its nodes do not read", got)
		}
	}, func(c *Config) { c.Levels = older })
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
