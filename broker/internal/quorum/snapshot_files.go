package quorum

import (
	"cmp"
	"encoding/json"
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
	snapshots := recentSnapshots{SnapshotStore: files, dir: dir}
	snapshots.indexMin, err = setDamagedAside(dir, s, snapshots, log)
	return snapshots, err
}

// recentSnapshots lets nothing fall back on a snapshot before an index.
type recentSnapshots struct {
	raft.SnapshotStore
	dir      string
	indexMin uint64
}

// List implements raft.SnapshotStore. Raft's own list believes meta.json, which has no checksum, and so would take an
// old state for a later one.
func (r recentSnapshots) List() ([]*raft.SnapshotMeta, error) {
	found, err := findSnapshots(r.dir)
	if err != nil {
		return nil, err
	}
	var listed []*raft.SnapshotMeta
	needed := r.indexMin
	for _, one := range found {
		if len(listed) == 0 {
			needed = max(needed, one.index)
		}
		if meta, err := readMeta(r.dir, one.id); err == nil {
			listed = append(listed, meta)
		}
	}
	var newest uint64
	if len(listed) > 0 {
		newest = listed[0].Index
	}
	if newest < needed {
		return nil, fmt.Errorf("the snapshot at entry %d cannot be read", needed)
	}
	return listed, nil
}

// Open implements raft.SnapshotStore. It gives a snapshot as it was written, or none.
func (r recentSnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, err := readMeta(r.dir, id)
	if err != nil {
		return nil, nil, err
	}
	if meta.Index < r.indexMin {
		return nil, nil, fmt.Errorf("the snapshot ends at entry %d, expected %d at least", meta.Index, r.indexMin)
	}
	state, err := os.Stat(filepath.Join(r.dir, snapshotsName, id, "state.bin"))
	if err != nil {
		return nil, nil, err
	}
	// A follower takes as many bytes as meta.json names, and stores them under a checksum of its own.
	if state.Size() != meta.Size {
		return nil, nil, fmt.Errorf("its state.bin has %d bytes, expected %d", state.Size(), meta.Size)
	}
	return r.SnapshotStore.Open(id) // It compares the checksum.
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

var errMetaDamaged = errors.New("its meta.json is damaged")

// readMeta reads a snapshot's meta.json, and compares it with the directory's name.
func readMeta(dir, id string) (*raft.SnapshotMeta, error) {
	text, err := os.ReadFile(filepath.Join(dir, snapshotsName, id, "meta.json"))
	if err != nil {
		return nil, err
	}
	var meta raft.SnapshotMeta
	isJSON := json.Unmarshal(text, &meta) == nil
	fitsName := meta.ID == id && strings.HasPrefix(id, fmt.Sprintf("%d-%d-", meta.Term, meta.Index))
	// Raft writes version 1 alone. With version 0 it would read the members from another field.
	if !isJSON || !fitsName || meta.Version != 1 {
		return nil, errMetaDamaged
	}
	return &meta, nil
}

// checkSnapshot reads a snapshot whole, as opening it does.
func checkSnapshot(snapshots raft.SnapshotStore, id string) error {
	_, content, err := snapshots.Open(id)
	if err != nil {
		return fmt.Errorf("snapshot %s: %w", id, err)
	}
	return content.Close()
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
	var older []string
	damaged := map[string]error{}
	var causes string
	var ofDisk error
	for _, one := range found {
		if sound > 0 {
			older = append(older, one.id)
			continue
		}
		if err = checkSnapshot(snapshots, one.id); err == nil {
			sound = one.index
			continue
		}
		if errors.Is(err, syscall.EIO) {
			ofDisk = err // A bad sector need not stop the start.
		} else if !errors.Is(asLoss(err), ErrStateLost) {
			return 0, err
		}
		damaged[one.id] = err
		causes += "; " + err.Error()
		needed = max(needed, one.index)
	}
	if first, last := s.span(); first > sound+1 || max(last, sound) < needed {
		const gap = "%w: no snapshot that can be read has the entries from %d on, and the log has %d to %d%s"
		return 0, fmt.Errorf(gap, cmp.Or(ofDisk, ErrStateLost), sound+1, first, last, causes)
	}
	for id, cause := range damaged {
		if err := setAside(dir, id, cause, log); err != nil {
			return 0, fmt.Errorf("set a damaged snapshot aside: %w", err)
		}
	}
	// Nothing needs an older snapshot, but raft chooses by meta.json which ones to remove.
	for _, id := range older {
		if _, err := readMeta(dir, id); !errors.Is(err, errMetaDamaged) {
			continue
		}
		if err := setAside(dir, id, errMetaDamaged, log); err != nil {
			log.Warn("damaged metadata snapshot cannot be set aside; no entry is lost", "error", err)
		}
	}
	return sound, nil
}

func setAside(dir, id string, cause error, log *slog.Logger) error {
	aside := filepath.Join(dir, "damaged-snapshot-"+id)
	if err := os.Rename(filepath.Join(dir, snapshotsName, id), aside); err != nil {
		return err
	}
	log.Warn("damaged metadata snapshot was set aside; no entry is lost", "path", aside, "reason", cause.Error())
	return nil
}
