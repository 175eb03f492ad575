package quorum

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/hashicorp/raft"

	"github.com/ister-mq/ister/broker/internal/vfs"
)

// asLoss marks an error of opening the store as ErrStateLost, unless the machine is its cause and not the files.
func asLoss(err error) error {
	ofMachine := []error{
		vfs.ErrLocked, syscall.ENOSPC, syscall.EDQUOT, syscall.EROFS, syscall.EACCES, syscall.EPERM, syscall.EMFILE,
		syscall.ENFILE, syscall.ENOMEM, syscall.ENODEV, syscall.EIO,
	}
	// Badger keeps only the text of a cause.
	if slices.ContainsFunc(ofMachine, func(cause error) bool { return strings.Contains(err.Error(), cause.Error()) }) {
		return err
	}
	return fmt.Errorf("%w: %w", ErrStateLost, err)
}

// hasTermAndEntries reports whether both halves of a member's state are left. A snapshot alone does not say what the
// member voted for, and a term alone does not say what it acknowledged.
func hasTermAndEntries(s *store, snapshots raft.SnapshotStore) (bool, error) {
	term, err := s.GetUint64([]byte(termKey))
	if err != nil && !errors.Is(err, errKeyNotFound) {
		return false, err
	}
	listed, err := snapshots.List()
	_, last := s.span()
	return term > 0 && (last > 0 || len(listed) > 0), err
}

// notedSnapshot is the newest snapshot as it was when it was last read.
type notedSnapshot struct {
	index uint64
	files map[string]fs.FileInfo
}

func (n notedSnapshot) isUnchanged() bool {
	for path, noted := range n.files {
		if now, err := os.Stat(path); err != nil || now.Size() != noted.Size() || !now.ModTime().Equal(noted.ModTime()) {
			return false
		}
	}
	return true
}

// Mend writes the log and the newest snapshot again where their files are lost or damaged. It is called from one
// goroutine, and Damage tells what it could not do.
func (q *Quorum) Mend() {
	s, isOnDisk := q.store.Store.(*store)
	if !isOnDisk {
		return
	}
	s.mend()
	loss := q.checkNewestSnapshot()
	if loss == nil {
		q.snapshotFault.Store(nil)
		return
	}
	err := q.await(context.Background(), q.raft.Snapshot())
	if err == nil {
		err = errors.Join(syncAbove(filepath.Join(q.cfg.Dir, snapshotsName)), q.checkNewestSnapshot())
	}
	if err != nil {
		err = fmt.Errorf("%w, and no new snapshot can be taken: %w", loss, err)
		q.snapshotFault.Store(&err)
		return
	}
	q.snapshotFault.Store(nil)
	q.log.Warn("metadata snapshot was written again", "reason", loss.Error())
}

// checkNewestSnapshot returns an error unless the disk has the snapshot that raft counts on.
func (q *Quorum) checkNewestSnapshot() error {
	index, _ := strconv.ParseUint(q.raft.Stats()["last_snapshot_index"], 10, 64)
	if index <= q.noted.index && q.noted.isUnchanged() {
		return nil
	}
	files := q.snapshots.(watchedSnapshots).SnapshotStore
	listed, err := files.List()
	if err != nil {
		return fmt.Errorf("list snapshots: %w", err)
	}
	if len(listed) == 0 || listed[0].Index < index {
		return fmt.Errorf("the snapshot at entry %d is gone", index)
	}
	// The files are noted first, so that a change during the reading shows the next time.
	noted := notedSnapshot{index: index, files: map[string]fs.FileInfo{}}
	for _, name := range []string{"meta.json", "state.bin"} {
		path := filepath.Join(q.cfg.Dir, snapshotsName, listed[0].ID, name)
		if noted.files[path], err = os.Stat(path); err != nil {
			return err
		}
	}
	if err := checkSnapshot(files, listed[0].ID); err != nil {
		return err
	}
	q.noted = noted
	return nil
}

// Damage is why a start would not find what this member holds; nil if it would. It does not wait for the disk.
func (q *Quorum) Damage() error {
	fault := q.snapshotFault.Load()
	if s, isOnDisk := q.store.Store.(*store); isOnDisk && s.fault.Load() != nil {
		fault = s.fault.Load()
	}
	if fault == nil {
		return nil
	}
	return *fault
}
