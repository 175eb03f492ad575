package metadata

import (
	"fmt"

	"github.com/ister-mq/ister/broker/internal/refusal"
)

// Level is the version of what the nodes of a cluster write: the metadata log, internal topics, partition logs and the
// remote store. A cluster has one level, which is a record of its metadata log and never falls. No level rewrites a
// file, so the decoders of all levels stay.
//
// Anything new that an older build would misread needs a new level:
//
//  1. Add it below, with what it changes, and make it LevelNewest.
//  2. Write the new thing only while Image.Level has reached it, and refuse what needs it with refusal.LevelTooLow.
//  3. Move LevelLowestServed to the level before it, and delete the branches for lower levels. A branch in the replay
//     of records stays for ever, since all members must derive the same image.
type Level int

const (
	// Level1 is that of release 0.0.1, which knew no levels: nodes, namespaces, topics, partitions and operations. A data
	// directory or a node that names no level is at this one.
	Level1 Level = iota + 1

	// Level2 (0.0.2) added transactions, compacted and standby topics, restores, the consumer protocol, share groups and
	// the settings of groups; users, ACLs, quotas, TLS and join tokens; the goals of nodes, balancing and throttles.
	//
	// From here on a batch may hold changed partitions as columns (Batch.AvoidsColumns).
	Level2

	// Level3 (0.1.0) added tiered storage, the schema registry, streams groups, the dynamic settings of brokers, ACLs for
	// address ranges, the replacement of a node, and the topic id of a standby's source.
	Level3

	// Level4 (0.2.0) added log starts and accepted losses to the metadata; topic descriptions, heartbeats and leader
	// epochs to the remote store; and MQTT sessions, the topics of share groups and the origin of a copied offset to
	// __consumer_offsets.
	//
	// From here on the replay counts Topic.CompactionStops, and raises the log start of a topic that leaves the store.
	Level4

	// Level5 (0.3.0) added the length of a node's lease, the files in opened/, user names with a colon, and the settings
	// for replica lag and producer state.
	Level5

	// Level6 (0.4.0) added the receipts of admin requests.
	//
	// From here on the replay drops the batches of an entry that follow a stale one.
	Level6

	// Level7 (0.5.0) added topic ids to __transaction_state, the write count to raft's store
	// (quorum.Config.KeepsOldFormat), unreachable nodes, owed shares and Balancing.RebuildAfter.
	Level7

	// LevelNewest is the level of a new cluster.
	LevelNewest = Level7
	// LevelLowestServed is the floor for serving. A cluster below it is only replayed, and raised to it; see
	// Image.CheckServed.
	LevelLowestServed = Level7
)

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
	return refusal.New(refusal.LevelUnreadable, subject,
		fmt.Sprintf("the cluster writes format level %d, this build reads level %s", level, levels), advice)
}
