package quorum

import (
	"fmt"
	"runtime"

	"github.com/hashicorp/raft"
)

// A member ends at its first failed write, as if it had been killed there. Raft would go on with what it has in
// memory, such as voters that its log does not have. A start then finishes what takes raft more than one write.

// crash ends the member, on the goroutine whose write has failed. Once raft runs it does not return: raft would act on
// the write all the same, or panic.
func (q *Quorum) crash(cause error) {
	if q.started.Load() != nil {
		q.shutDown()
		defer runtime.Goexit()
	}
	if q.cfg.OnBroken != nil {
		q.cfg.OnBroken(cause)
	}
}

// shutDown tells raft to stop. Raft gives only its first caller a future that waits for that, so all get this one.
func (q *Quorum) shutDown() raft.Future {
	q.shutDownOnce.Do(func() { q.shutdown = q.raft.Shutdown() })
	return q.shutdown
}

// recoverFromCrash brings the stores into a state from which raft can go on.
func recoverFromCrash(s Store, snapshots raft.SnapshotStore) error {
	listed, err := snapshots.List()
	if err != nil {
		return fmt.Errorf("list snapshots: %w", err)
	}
	last, err := s.LastIndex()
	switch {
	case err != nil:
		return fmt.Errorf("read the end of the log: %w", err)
	case len(listed) == 0 && last == 0:
		return undoHalfBootstrap(s)
	case len(listed) > 0 && last > 0:
		return dropReplacedLog(s, last, listed[0])
	}
	return nil
}

// undoHalfBootstrap takes back a term that is stored without the first configuration. Raft would take it for a
// cluster, and refuse to bootstrap.
func undoHalfBootstrap(s Store) error {
	if term, _ := s.GetUint64([]byte(termKey)); term != bootstrapTerm { // openVoteStore reports a failed read.
		return nil
	}
	return s.SetUint64([]byte(termKey), 0)
}

// dropReplacedLog drops a log that ends before the newest snapshot, or conflicts with it. Raft stores a leader's
// snapshot first and drops the log afterwards. Such a log has no committed entry that the snapshot lacks.
func dropReplacedLog(s Store, last uint64, snapshot *raft.SnapshotMeta) error {
	first, err := s.FirstIndex()
	if err != nil || first > snapshot.Index {
		return err
	}
	if last >= snapshot.Index {
		var entry raft.Log
		if err := s.GetLog(snapshot.Index, &entry); err != nil || entry.Term == snapshot.Term {
			return err
		}
	}
	return s.DeleteRange(first, last)
}
