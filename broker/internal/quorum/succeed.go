package quorum

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strconv"

	"github.com/hashicorp/raft"
	"github.com/ister-mq/ister/broker/internal/model"
)

// Succession makes the stores of a new quorum of one member out of those of an earlier one, whose
// majority is lost for ever.
type Succession struct {
	From, To  string    // directories; the first is only read, the second must not exist
	Self      Member    // the only voter
	OpenStore OpenStore // nil: badger and files
	Logger    *slog.Logger
	// Machine is given everything that the old store holds, whether committed or not, and then asked
	// for the snapshot that the new quorum begins with.
	Machine Machine
}

// Succeed carries out a succession. The old quorum must be closed. After an error, or a crash, the
// old directory is as it was.
func Succeed(s Succession) (err error) {
	open := s.OpenStore
	if open == nil {
		open = openOnDisk
	}
	old, oldSnapshots, err := open(s.From, s.Logger)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, old.Close()) }()
	next, nextSnapshots, err := open(s.To, s.Logger)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, next.Close()) }()
	term, err := old.GetUint64([]byte(termKey))
	if err != nil {
		return fmt.Errorf("read the term of the old quorum: %w", err)
	}
	// Terms go on, so that nothing which is told apart by its term is taken for something older.
	if err := next.SetUint64([]byte(termKey), term); err != nil {
		return fmt.Errorf("write the term of the new quorum: %w", err)
	}
	config := raft.DefaultConfig()
	config.LocalID, config.Logger = serverID(s.Self), newRaftLog(s.Logger)
	machine := &fsm{machine: s.Machine, log: s.Logger, applied: func(uint64) {}}
	address, transport := raft.NewInmemTransport(raft.ServerAddress(s.Self.Address))
	defer func() { _ = transport.Close() }()
	voter := raft.Configuration{Servers: []raft.Server{{Suffrage: raft.Voter, ID: serverID(s.Self), Address: address}}}
	err = raft.RecoverCluster(config, machine, readOnlyLog{old}, old, succeeding{oldSnapshots, nextSnapshots}, transport, voter)
	if err != nil {
		return fmt.Errorf("take over the metadata of the old quorum: %w", err)
	}
	return nil
}

// readOnlyLog keeps raft from deleting what it has read.
type readOnlyLog struct{ raft.LogStore }

// DeleteRange implements raft.LogStore.
func (readOnlyLog) DeleteRange(uint64, uint64) error { return nil }

// succeeding reads snapshots of the old quorum and writes those of the new one.
type succeeding struct{ old, next raft.SnapshotStore }

// Create implements raft.SnapshotStore.
func (s succeeding) Create(version raft.SnapshotVersion, index, term uint64, c raft.Configuration, at uint64, t raft.Transport) (raft.SnapshotSink, error) {
	return s.next.Create(version, index, term, c, at, t)
}

// List implements raft.SnapshotStore.
func (s succeeding) List() ([]*raft.SnapshotMeta, error) { return s.old.List() }

// Open implements raft.SnapshotStore.
func (s succeeding) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) { return s.old.Open(id) }

// Reach is how far the log of a member goes. Of several members the one that reaches farthest holds
// every committed entry that any of them holds.
type Reach struct {
	Term  model.Term  `json:"term"` // of the last entry
	Index model.Index `json:"index"`
}

// Compare is positive when r goes farther than other.
func (r Reach) Compare(other Reach) int {
	return cmp.Or(cmp.Compare(r.Term, other.Term), cmp.Compare(r.Index, other.Index))
}

// Reach reports how far this member's log goes, committed or not.
func (q *Quorum) Reach() Reach {
	// A snapshot is installed before the log is dropped. In this order, an empty log never goes with an older snapshot.
	isLogEmpty := q.isLogEmpty()
	stats := q.raft.Stats()
	number := func(key string) uint64 {
		n, err := strconv.ParseUint(stats[key], 10, 64)
		if err != nil {
			panic(fmt.Sprintf("quorum: raft says %s=%q", key, stats[key]))
		}
		return n
	}
	log := Reach{Term: model.Term(number("last_log_term")), Index: model.Index(number("last_log_index"))}
	snapshot := Reach{Term: model.Term(number("last_snapshot_term")), Index: model.Index(number("last_snapshot_index"))}
	if snapshot.Index > log.Index || isLogEmpty {
		return snapshot
	}
	return log
}

// Replay gives a machine everything that this member's store holds, whether committed or not, while the
// member runs. A member that started without a quorum has applied next to nothing.
func (q *Quorum) Replay(machine Machine) error {
	f := &fsm{machine: machine, log: q.log, applied: func(uint64) {}}
	found, err := q.snapshots.List()
	if err != nil {
		return fmt.Errorf("list snapshots: %w", err)
	}
	from := uint64(0)
	if len(found) > 0 {
		meta, content, err := q.snapshots.Open(found[0].ID)
		if err == nil {
			err = f.Restore(content)
		}
		if err != nil {
			return fmt.Errorf("read snapshot %s: %w", found[0].ID, err)
		}
		from = meta.Index
	}
	last, err := q.store.LastIndex()
	if err != nil {
		return fmt.Errorf("read the end of the log: %w", err)
	}
	for index := from + 1; index <= last; index++ {
		var entry raft.Log
		if err := q.store.GetLog(index, &entry); err != nil {
			return fmt.Errorf("read log entry %d: %w", index, err)
		}
		f.Apply(&entry)
	}
	return nil
}
