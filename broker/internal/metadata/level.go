package metadata

import (
	"fmt"
	"strings"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// Level numbers what the nodes of a cluster may write for each other: records of the metadata
// log, records of internal partitions, and batches in partition logs. A cluster writes at one
// level, which every member reads. A person raises it when all run a newer build.
type Level int

// The levels. What is added during the work on one release shares a level.
const (
	// Level1 is what releases wrote that knew no levels. A data directory or a node that
	// names none is at this one.
	Level1 Level = 1
	// Level2 adds the records that are registered with it, what fieldLevels lists, and whatever asks Image.Needs for it.
	Level2 Level = 2
	// Level3 adds to Level2 in the same three ways.
	Level3 Level = 3
	// Level4 adds to Level3 in the same three ways.
	Level4 Level = 4
	// Level5 adds to Level4 in the same three ways.
	Level5 Level = 5
	// Level6 adds to Level5 in the same three ways.
	Level6 Level = 6
	// Level7 adds to Level6 in the same three ways.
	Level7 Level = 7

	LevelNewest = Level7
	// LevelLowestServed is the floor for serving. A cluster below it is only replayed, and raised to it.
	LevelLowestServed = Level7
)

// fieldLevels lists values in older records that a build without the level would ignore or
// misunderstand, to the harm of data. What is harmless when ignored is not listed.
var fieldLevels = []struct {
	level Level
	what  string
	in    func(Record) bool
}{
	// A build that does not know cleanup.policy=compact would delete the topic's records by age.
	{Level2, "compacted topics", func(r Record) bool {
		switch r := r.(type) {
		case *TopicCreated:
			return r.Topic.Compacts()
		case *TopicConfigured:
			return (&Topic{Config: r.Config}).Compacts()
		}
		return false
	}},
	// An older build would give restored records new offsets.
	{Level2, "restoring topics from a backup", func(r Record) bool {
		switch r := r.(type) {
		case *TopicCreated:
			return r.Topic.Restoring()
		case *TopicConfigured:
			return (&Topic{Config: r.Config}).Restoring()
		}
		return false
	}},
	// An older build would let clients write to it.
	{Level2, "standby topics", func(r Record) bool { t, ok := r.(*TopicCreated); return ok && t.Topic.Follows != nil }},
	// An older controller would leave the node where it is.
	{Level2, "joining and leaving without a hand", func(r Record) bool { n, ok := r.(*NodeChanged); return ok && n.Node.Goal != "" }},
	// An older controller would keep the replaced node.
	{Level3, "replacing a broker", func(r Record) bool {
		n, ok := r.(*NodeChanged)
		return ok && n.Node.Replaces != model.NoNode
	}},
	// An older build would drop these fields, and its metadata would differ.
	{Level7, "unreachable brokers and owed shares", func(r Record) bool {
		n, ok := r.(*NodeChanged)
		return ok && (n.Node.IsUnreachable || n.Node.IsOwedShare)
	}},
	{Level7, RebuildFeature, func(r Record) bool {
		b, ok := r.(*BalancingChanged)
		return ok && b.Balancing.RebuildAfter != 0
	}},
}

// Levels are the lowest and the highest level that a build reads. The zero value is a build that
// says nothing of levels.
type Levels struct {
	Lowest  Level `json:"lowest"`
	Highest Level `json:"highest"`
}

// Supported are the levels that this build reads.
var Supported = Levels{Lowest: Level1, Highest: LevelNewest}

// Known gives the range of a build that says nothing of levels, too.
func (l Levels) Known() Levels {
	if l == (Levels{}) {
		return Levels{Lowest: Level1, Highest: Level1}
	}
	return l
}

// Read reports whether a build with these levels reads one.
func (l Levels) Read(level Level) bool {
	l = l.Known()
	return l.Lowest <= level && level <= l.Highest
}

// String gives "2", or "1 to 2".
func (l Levels) String() string {
	l = l.Known()
	if l.Lowest == l.Highest {
		return fmt.Sprint(l.Highest)
	}
	return fmt.Sprintf("%d to %d", l.Lowest, l.Highest)
}

// CommonLevel is the newest level that all of these nodes read: the one at which they form a
// cluster.
func CommonLevel(nodes []NewNode) Level {
	level := LevelNewest
	for _, n := range nodes {
		level = min(level, n.Levels.Known().Highest)
	}
	return level
}

// Needs refuses what the members of the cluster may not all understand yet. What names it for
// people, as in "transactions".
func (im *Image) Needs(level Level, what string) error {
	if im.Level >= level {
		return nil
	}
	return refusal.New(refusal.LevelTooLow, what,
		fmt.Sprintf("%s: needs format level %d, the cluster writes level %d", what, level, im.Level),
		"run this build on every broker, then `cluster upgrade finalize`")
}

// checkLevel refuses a decision with a record that the cluster may not write yet.
func (im *Image) checkLevel(facts []Record) error {
	if im.Level >= LevelNewest || im.Cluster == "" {
		return nil
	}
	for _, r := range facts {
		name := records.name(r)
		if err := im.Needs(recordLevels[name], strings.ReplaceAll(name, "_", " ")); err != nil {
			return err
		}
		for _, f := range fieldLevels {
			if f.level > im.Level && f.in(r) {
				return im.Needs(f.level, f.what)
			}
		}
		if err := im.checkTopicSettings(r); err != nil {
			return err
		}
	}
	return nil
}

// unreadable refuses a node whose build does not read what the cluster writes.
func (im *Image) unreadable(subject string, levels Levels) error {
	if levels.Read(im.Level) {
		return nil
	}
	return Unreadable(subject, im.Level, levels)
}

// Unreadable is the refusal of a node that reads other levels than the cluster writes.
func Unreadable(subject string, level Level, levels Levels) *refusal.Refusal {
	advice := fmt.Sprintf("run a newer build, one that reads format level %d", level)
	if level < levels.Known().Lowest {
		advice = fmt.Sprintf("run an older build, raise the cluster with `cluster upgrade finalize` to level %d, and then upgrade", levels.Known().Lowest)
	}
	return refusal.New(refusal.LevelUnreadable, subject,
		fmt.Sprintf("the cluster writes format level %d, this build reads level %s", level, levels), advice)
}
