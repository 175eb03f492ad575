package metadata

import (
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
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

// A build that reads a level stops at a record that it does not know, and refuses every change beside such a setting.
func TestNewRecordsAndSettingsNeedANewLevel(t *testing.T) {
	const level, want = Level7, "225 names, a24e1cde"
	names := slices.Collect(maps.Keys(records.byName))
	for _, k := range ConfigKeys {
		names = append(names, "topic "+k.Name)
	}
	for _, k := range GroupKeys {
		names = append(names, "group "+k.Name)
	}
	for _, k := range BrokerKeys {
		if k.Scope != ReadOnly {
			names = append(names, "broker "+k.Name)
		}
	}
	slices.Sort(names)
	got := fmt.Sprintf("%d names, %08x", len(names), crc32.ChecksumIEEE([]byte(strings.Join(names, "\n"))))
	if got != want || level != LevelNewest {
		t.Errorf("level %d has %s, and level %d was released with %s: see level.go", LevelNewest, got, level, want)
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
