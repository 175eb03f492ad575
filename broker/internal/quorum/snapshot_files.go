package quorum

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/hashicorp/raft"
)

const snapshotsName = "snapshots" // raft's own name for their directory

// Raft passes over a snapshot that it cannot read, and takes an older one. A member whose log lacks the entries between
// the two would then have forgotten what it has acknowledged.

// openSnapshots opens the snapshots beside a log.
func openSnapshots(dir string, s *store, log *slog.Logger) (raft.SnapshotStore, error) {
	files, err := raft.NewFileSnapshotStoreWithLogger(dir, snapshotsKept, newRaftLog(log))
	if err != nil {
		return nil, err
	}
	sound, err := setDamagedAside(dir, s, files, log)
	return recentSnapshots{files, sound}, err
}

// recentSnapshots lets nothing fall back on a snapshot before an index.
type recentSnapshots struct {
	raft.SnapshotStore
	indexMin uint64
}

// List implements raft.SnapshotStore.
func (r recentSnapshots) List() ([]*raft.SnapshotMeta, error) {
	listed, err := r.SnapshotStore.List()
	var newest uint64
	if len(listed) > 0 {
		newest = listed[0].Index
	}
	if err == nil && newest < r.indexMin {
		return nil, fmt.Errorf("the snapshot at entry %d cannot be read", r.indexMin)
	}
	return listed, err
}

// Open implements raft.SnapshotStore.
func (r recentSnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, content, err := r.SnapshotStore.Open(id)
	if err == nil && meta.Index < r.indexMin {
		_ = content.Close()
		return nil, nil, fmt.Errorf("the snapshot ends at entry %d, expected %d at least", meta.Index, r.indexMin)
	}
	return meta, content, err
}

// snapshotName is what a snapshot's directory tells without any of its files.
type snapshotName struct {
	id          string
	term, index uint64
}

// findSnapshots returns the finished snapshots in raft's order, which has the newest first.
func findSnapshots(dir string) ([]snapshotName, error) {
	entries, err := os.ReadDir(filepath.Join(dir, snapshotsName))
	var found []snapshotName
	for _, entry := range entries {
		name := snapshotName{id: entry.Name()}
		_, misfit := fmt.Sscanf(name.id, "%d-%d-", &name.term, &name.index)
		if misfit == nil && entry.IsDir() && !strings.HasSuffix(name.id, ".tmp") {
			found = append(found, name)
		}
	}
	slices.SortFunc(found, func(a, b snapshotName) int {
		return cmp.Or(cmp.Compare(b.term, a.term), cmp.Compare(b.index, a.index), cmp.Compare(b.id, a.id))
	})
	return found, err
}

// setDamagedAside moves snapshots that cannot be read out of raft's way, if an older one and the log hold all that they
// held. Otherwise it changes nothing and refuses, also where the log shows that a snapshot is gone. It returns the
// index of the newest snapshot that can be read, or 0.
func setDamagedAside(dir string, s *store, snapshots raft.SnapshotStore, log *slog.Logger) (sound uint64, err error) {
	found, err := findSnapshots(dir)
	if err != nil {
		return 0, fmt.Errorf("list snapshots: %w", err)
	}
	var needed uint64 // the index of the newest snapshot that cannot be read
	var damaged []string
	var ofDisk error
	for _, one := range found {
		if err = checkSnapshot(snapshots, one.id); err == nil {
			sound = one.index
			break
		}
		if errors.Is(err, syscall.EIO) {
			ofDisk = err // A bad sector need not stop the start.
		} else if !errors.Is(asLoss(err), ErrStateLost) {
			return 0, err
		}
		damaged, needed = append(damaged, one.id), max(needed, one.index)
	}
	if first, last := s.span(); first > sound+1 || max(last, sound) < needed {
		const gap = "%w: no snapshot that can be read has the entries from %d on, and the log has %d to %d"
		return 0, fmt.Errorf(gap, cmp.Or(ofDisk, ErrStateLost), sound+1, first, last)
	}
	for _, id := range damaged {
		aside := filepath.Join(dir, "damaged-snapshot-"+id)
		if err := os.Rename(filepath.Join(dir, snapshotsName, id), aside); err != nil {
			return 0, fmt.Errorf("set a damaged snapshot aside: %w", err)
		}
		log.Warn("damaged metadata snapshot was set aside; the metadata log has its entries", "path", aside)
	}
	return sound, nil
}
