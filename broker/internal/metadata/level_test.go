package metadata

import (
	"strings"
	"testing"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

func formed(t *testing.T, level Level, nodes ...NewNode) *Image {
	t.Helper()
	d, err := Decide(Empty(), &FormCluster{Cluster: "c", Nodes: nodes, Level: level}, Env{})
	if err != nil {
		t.Fatal(err)
	}
	im, _ := Empty().Apply(Batch{Records: d.Records})
	return im
}

// A record that a released build does not know must not be written at a level that it reads.
func TestEveryRecordHasALevel(t *testing.T) {
	released := map[Level]string{
		Level1: `cluster_formed level_raised node_changed node_removed namespace_created namespace_deleted topic_created
			topic_deleted topic_cleared topic_configured partitions_added partition_changed partitions_changed
			producers_allocated operation_started operation_changed move_changed moves_planned operation_forgotten`,
		Level2: `group_configured topic_resized topic_promoted compaction_held join_token_changed join_token_removed
			voters_wanted moves_throttled balancing_changed security_changed access_switched rules_changed user_changed
			user_removed token_changed token_removed quota_changed`,
		Level3: `head_changed store_reached tier_clock_advanced purge_ended brokers_configured source_identified`,
		Level4: `objects_adopted purge_begun log_start_raised source_marked`,
		Level5: `lease_changed`,
		Level6: `receipt_kept`,
	}
	want := map[string]Level{}
	for name := range records.byName {
		want[name] = LevelNewest
	}
	for level, names := range released {
		for _, name := range strings.Fields(names) {
			want[name] = level
		}
	}
	for name, level := range want {
		if recordLevels[name] != level {
			t.Errorf("record %q is registered with level %d, expected %d", name, recordLevels[name], level)
		}
	}
}

func TestDataDirectoryWithoutALevelIsAtTheFirst(t *testing.T) {
	im, _ := Empty().Apply(Batch{Records: []Record{&ClusterFormed{Cluster: "c"}}})
	if im.Level != Level1 {
		t.Errorf("a log without levels gives level %d", im.Level)
	}
	im.Level = 0 // as in a snapshot of that release
	b, err := im.Encode()
	if err != nil {
		t.Fatal(err)
	}
	if im, err = DecodeImage(b); err != nil || im.Level != Level1 {
		t.Errorf("a snapshot without levels gives level %d, %v", im.Level, err)
	}
}

func TestNewRecordsWaitForTheirLevel(t *testing.T) {
	defer func(before map[string]Level) { recordLevels = before }(recordLevels)
	recordLevels = map[string]Level{"namespace_created": Level2}
	create := &CreateNamespace{Name: "orders"}
	if _, err := Decide(formed(t, Level1), create, Env{}); !refusal.Is(err, refusal.LevelTooLow) {
		t.Errorf("a record of level 2 was written at level 1: %v", err)
	}
	if _, err := Decide(formed(t, Level2), create, Env{}); err != nil {
		t.Errorf("a record of level 2 was refused at level 2: %v", err)
	}
}

func TestLevelIsRaisedOnceAllReadIt(t *testing.T) {
	node := func(id model.NodeID, reads Levels) NewNode { return NewNode{ID: id, Version: "1.0", Levels: reads} }
	behind := formed(t, Level1, node(1, Levels{}))
	behind.Nodes[1].Epoch = 5
	alive := formed(t, Level1, node(1, Levels{}))
	alive.Nodes[1].Fenced = false
	type down = map[model.NodeID]model.NodeEpoch
	for _, c := range []struct {
		image  *Image
		raise  RaiseLevel
		reason refusal.Reason // "": it is raised
	}{
		{behind, RaiseLevel{}, refusal.LevelNotReadByAll},
		{behind, RaiseLevel{Down: down{1: 5}}, ""},
		{behind, RaiseLevel{Down: down{1: 4}}, refusal.LevelNotReadByAll}, // It has registered since.
		{alive, RaiseLevel{Down: down{1: 0}}, refusal.LevelNotReadByAll},
		{formed(t, Level1, node(1, Supported)), RaiseLevel{To: Level6}, refusal.InvalidArgument},
		{formed(t, Level1, node(1, Supported)), RaiseLevel{}, ""},
		{formed(t, Level2, node(1, Supported)), RaiseLevel{To: Level1}, refusal.InvalidArgument},
		{formed(t, Level1, node(1, Supported)), RaiseLevel{To: LevelNewest + 1}, refusal.InvalidArgument},
		{formed(t, Level1, node(1, Supported)), RaiseLevel{To: -1}, refusal.InvalidArgument},
	} {
		d, err := Decide(c.image, &c.raise, Env{})
		switch r := refusal.As(err); {
		case r != nil && r.Reason != c.reason, r == nil && c.reason != "":
			t.Errorf("raise to %d: %v, expected %q", c.raise.To, err, c.reason)
		case r == nil:
			if after, _ := c.image.Apply(Batch{Base: c.image.Revision, Records: d.Records}); after.Level != LevelNewest {
				t.Errorf("the level is %d afterwards", after.Level)
			}
		}
	}
}
