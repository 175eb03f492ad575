package quorum

import (
	"fmt"
	"slices"
	"sync"

	"github.com/hashicorp/raft"
)

// configuration is a set of members, and the index of the entry that made it.
type configuration struct {
	raft.Configuration
	index uint64
}

func (c configuration) hasVoter(id raft.ServerID) bool {
	return slices.ContainsFunc(c.Servers, func(s raft.Server) bool { return s.ID == id && s.Suffrage == raft.Voter })
}

// configurations follows the configurations that this member has stored. Raft tells neither the index of the latest,
// which fences a change, nor the one before it.
type configurations struct {
	mu         sync.Mutex      // guards the fields below
	snapshot   uint64          // the last index of the newest snapshot
	inSnapshot configuration   // empty without a snapshot
	inLog      []configuration // after the snapshot, ascending
}

// load reads the stores, before raft starts on them.
func (c *configurations) load(log raft.LogStore, snapshots raft.SnapshotStore) error {
	found, err := snapshots.List()
	if err != nil {
		return fmt.Errorf("list snapshots: %w", err)
	}
	if len(found) > 0 {
		c.noteSnapshot(found[0].Index, configuration{found[0].Configuration, found[0].ConfigurationIndex})
	}
	last, err := log.LastIndex()
	if err != nil {
		return fmt.Errorf("read the end of the log: %w", err)
	}
	for index := c.snapshotIndex() + 1; index <= last; index++ {
		var entry raft.Log
		if err := log.GetLog(index, &entry); err != nil {
			return fmt.Errorf("read log entry %d: %w", index, err)
		}
		c.noteEntry(&entry)
	}
	return nil
}

func (c *configurations) noteEntry(entry *raft.Log) {
	if entry.Type != raft.LogConfiguration {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.inLog = append(c.inLog, configuration{raft.DecodeConfiguration(entry.Data), entry.Index})
}

func (c *configurations) noteDeletion(from, to uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.inLog = slices.DeleteFunc(c.inLog, func(one configuration) bool { return from <= one.index && one.index <= to })
}

func (c *configurations) noteSnapshot(index uint64, held configuration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if index < c.snapshot {
		return // The leader's snapshot has overtaken one of this member's own.
	}
	c.snapshot = index
	c.inSnapshot = held
	c.inLog = slices.DeleteFunc(c.inLog, func(one configuration) bool { return one.index <= index })
}

func (c *configurations) snapshotIndex() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.snapshot
}

// lastTwo returns the latest configuration and the one before it, which is empty if the latest is in the snapshot.
func (c *configurations) lastTwo() (previous, latest configuration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	latest = c.inSnapshot
	for _, next := range c.inLog[max(0, len(c.inLog)-2):] {
		previous, latest = latest, next
	}
	return previous, latest
}

// isPending reports that this member does not know a configuration to be committed. A snapshot raises only raft's
// applied index.
func (q *Quorum) isPending(c configuration) bool {
	return c.index > max(q.raft.CommitIndex(), q.raft.AppliedIndex())
}

// followedLog tells configurations what is written to the log.
type followedLog struct {
	*watchedStore
	configurations *configurations
}

// StoreLog implements raft.LogStore.
func (l followedLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore.
func (l followedLog) StoreLogs(entries []*raft.Log) error {
	if err := l.watchedStore.StoreLogs(entries); err != nil {
		return err
	}
	for _, entry := range entries {
		l.configurations.noteEntry(entry)
	}
	return nil
}

// DeleteRange implements raft.LogStore.
func (l followedLog) DeleteRange(from, to uint64) error {
	if err := l.watchedStore.DeleteRange(from, to); err != nil {
		return err
	}
	l.configurations.noteDeletion(from, to)
	return nil
}

// followedSnapshots tells configurations of each snapshot that is written.
type followedSnapshots struct {
	raft.SnapshotStore
	configurations *configurations
}

// Create implements raft.SnapshotStore.
func (s followedSnapshots) Create(
	version raft.SnapshotVersion, index, term uint64, c raft.Configuration, at uint64, t raft.Transport,
) (raft.SnapshotSink, error) {
	sink, err := s.SnapshotStore.Create(version, index, term, c, at, t)
	if err != nil {
		return nil, err
	}
	return followedSink{sink, func() { s.configurations.noteSnapshot(index, configuration{c, at}) }}, nil
}

type followedSink struct {
	raft.SnapshotSink
	onStored func()
}

// Close implements raft.SnapshotSink.
func (s followedSink) Close() error {
	if err := s.SnapshotSink.Close(); err != nil {
		return err
	}
	s.onStored()
	return nil
}
