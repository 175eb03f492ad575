package quorum

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/ister-mq/ister/broker/internal/model"
)

// Raft sends no snapshot to a member whose log matches by index and term, whatever the entries hold. So a member whose
// state has forked gets the snapshot of another member beside raft, and adopts it while its quorum is closed.

// SnapshotOffer describes a stored snapshot to another member.
type SnapshotOffer struct {
	Meta raft.SnapshotMeta `json:"meta"`
}

// Index is that of the last entry in the snapshot.
func (o SnapshotOffer) Index() model.Index { return model.Index(o.Meta.Index) }

// Bytes is the length of the snapshot's content.
func (o SnapshotOffer) Bytes() int64 { return min(o.Meta.Size, snapshotSizeMax) }

// OfferSnapshot returns a snapshot that includes an index. It takes one if there is none.
func (q *Quorum) OfferSnapshot(ctx context.Context, least model.Index) (SnapshotOffer, error) {
	if offer, err := q.findSnapshot(least); err == nil {
		return offer, nil
	}
	if err := q.await(ctx, q.raft.Snapshot()); err != nil {
		return SnapshotOffer{}, fmt.Errorf("take snapshot: %w", err)
	}
	return q.findSnapshot(least)
}

func (q *Quorum) findSnapshot(least model.Index) (SnapshotOffer, error) {
	listed, err := q.snapshots.List()
	if err != nil {
		return SnapshotOffer{}, fmt.Errorf("list snapshots: %w", err)
	}
	if len(listed) == 0 || listed[0].Index < uint64(least) {
		return SnapshotOffer{}, fmt.Errorf("no snapshot includes entry %d yet", least)
	}
	return SnapshotOffer{*listed[0]}, nil
}

// ReadSnapshot returns a part of an offered snapshot. It fails once newer snapshots have displaced that one.
func (q *Quorum) ReadSnapshot(offer SnapshotOffer, offset, bytesMax int64) ([]byte, error) {
	id := offer.Meta.ID
	if !filepath.IsLocal(id) {
		return nil, fmt.Errorf("open snapshot %q: expected a name from an offer", id)
	}
	_, content, err := q.snapshots.Open(id)
	if err != nil {
		return nil, fmt.Errorf("open snapshot %s: %w", id, err)
	}
	defer func() { _ = content.Close() }()
	if _, err := io.CopyN(io.Discard, content, offset); err != nil {
		return nil, fmt.Errorf("read snapshot %s up to byte %d: %w", id, offset, err)
	}
	return io.ReadAll(io.LimitReader(content, bytesMax))
}

// Adoption puts another member's snapshot in the place of all that a member has up to that snapshot's index.
type Adoption struct {
	Dir       string
	OpenStore OpenStore // nil: badger and files
	Logger    *slog.Logger
	Offer     SnapshotOffer
	Content   []byte
}

// Adopt carries out an adoption. The quorum must be closed, and its log must have reached the snapshot's last entry.
//
// The term, the vote and all later entries stay, so the member forgets no promise. After an error or a crash the store
// opens with the old state or the new one, but may have old entries left. The caller therefore repeats the adoption,
// with the same snapshot or a later one, until it has succeeded.
func Adopt(a Adoption) (err error) {
	open := a.OpenStore
	if open == nil {
		open = openOnDisk
	}
	log, snapshots, err := open(a.Dir, a.Logger)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	meta := a.Offer.Meta
	if err := checkReached(log, snapshots, meta); err != nil {
		return err
	}
	// The store needs a transport only to encode the addresses of the members.
	_, transport := raft.NewInmemTransport("adoption")
	sink, err := snapshots.Create(
		meta.Version, meta.Index, meta.Term, meta.Configuration, meta.ConfigurationIndex, transport)
	if err != nil {
		return fmt.Errorf("create snapshot: %w", err)
	}
	if err := snapshot(func() ([]byte, error) { return a.Content, nil }).Persist(sink); err != nil {
		return err
	}
	// Only now that the new snapshot is durable may the things go that it replaces.
	if _, isOnDisk := log.(*store); isOnDisk {
		if err := removeOtherSnapshots(a.Dir, snapshots, sink.ID()); err != nil {
			return fmt.Errorf("remove the replaced snapshots: %w", err)
		}
	}
	first, err := log.FirstIndex()
	if err != nil || first == 0 || first > meta.Index {
		return err
	}
	return log.DeleteRange(first, meta.Index)
}

// checkReached refuses a snapshot that the log does not continue, or that a start would pass over for a later one.
func checkReached(log raft.LogStore, snapshots raft.SnapshotStore, offered raft.SnapshotMeta) error {
	own, err := snapshots.List()
	if err != nil {
		return fmt.Errorf("list snapshots: %w", err)
	}
	var last raft.Log
	if len(own) > 0 && own[0].Index >= offered.Index {
		last = raft.Log{Index: own[0].Index, Term: own[0].Term}
	} else if err := log.GetLog(offered.Index, &last); err != nil {
		return fmt.Errorf("read log entry %d: %w", offered.Index, err)
	}
	if last.Index != offered.Index || last.Term != offered.Term {
		return fmt.Errorf("the offered snapshot ends with entry %d of term %d, expected entry %d of term %d",
			offered.Index, offered.Term, last.Index, last.Term)
	}
	return nil
}

// removeOtherSnapshots leaves a start no snapshot to fall back on but one.
func removeOtherSnapshots(dir string, snapshots raft.SnapshotStore, kept string) error {
	// Raft orders the snapshots of one index by the wall clock, and may have removed the new one as the oldest.
	if err := checkSnapshot(snapshots, kept); err != nil {
		return err
	}
	parent := filepath.Join(dir, snapshotsName)
	found, err := os.ReadDir(parent)
	if err != nil {
		return err
	}
	for _, one := range found {
		if one.Name() != kept {
			err = errors.Join(err, os.RemoveAll(filepath.Join(parent, one.Name())))
		}
	}
	return errors.Join(err, syncDir(parent))
}
