package realnode

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/ister-mq/ister/broker/internal/vfs"
)

// snapshotStore keeps raft's snapshots, one file each, on vfs.FS.
type snapshotStore struct {
	fs  vfs.FS
	dir string
}

const (
	snapshotPrefix = "snapshot-"
	snapshotsKept  = 2
)

type snapshot struct {
	Meta    raft.SnapshotMeta `json:"meta"`
	Content []byte            `json:"content"`
}

func (s *snapshotStore) read(id string) (*snapshot, error) {
	b, err := vfs.ReadFile(s.fs, path.Join(s.dir, id), storeMax)
	if err != nil {
		return nil, err
	}
	out := new(snapshot)
	return out, json.Unmarshal(b, out)
}

// names lists the snapshots, newest first.
func (s *snapshotStore) names() ([]string, error) {
	names, err := s.fs.List(s.dir)
	if err != nil {
		return nil, err
	}
	names = slices.DeleteFunc(names, func(name string) bool {
		return !strings.HasPrefix(name, snapshotPrefix) || strings.HasSuffix(name, ".tmp")
	})
	slices.Reverse(names)
	return names, nil
}

// List implements raft.SnapshotStore.
func (s *snapshotStore) List() ([]*raft.SnapshotMeta, error) {
	names, err := s.names()
	if err != nil {
		return nil, err
	}
	var out []*raft.SnapshotMeta
	for _, name := range names[:min(len(names), snapshotsKept)] { // A power cut may bring a removed one back.
		one, err := s.read(name)
		if err != nil {
			return nil, fmt.Errorf("read snapshot %s: %w", name, err)
		}
		out = append(out, &one.Meta)
	}
	return out, nil
}

// Open implements raft.SnapshotStore.
func (s *snapshotStore) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	one, err := s.read(id)
	if err != nil {
		return nil, nil, err
	}
	return &one.Meta, io.NopCloser(bytes.NewReader(one.Content)), nil
}

// Create implements raft.SnapshotStore.
func (s *snapshotStore) Create(
	version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration, configurationIndex uint64, _ raft.Transport,
) (raft.SnapshotSink, error) {
	id := fmt.Sprintf("%s%020d-%020d", snapshotPrefix, term, index)
	return &snapshotSink{store: s, meta: raft.SnapshotMeta{
		Version: version, ID: id, Index: index, Term: term, Configuration: configuration, ConfigurationIndex: configurationIndex,
	}}, nil
}

// snapshotSink gathers a snapshot and stores it whole at Close.
type snapshotSink struct {
	bytes.Buffer
	store  *snapshotStore
	meta   raft.SnapshotMeta
	isOver bool
}

// ID implements raft.SnapshotSink.
func (s *snapshotSink) ID() string { return s.meta.ID }

// Cancel implements raft.SnapshotSink.
func (s *snapshotSink) Cancel() error {
	s.isOver = true
	return nil
}

// Close implements raft.SnapshotSink.
func (s *snapshotSink) Close() error {
	if s.isOver { // Raft closes a sink twice.
		return nil
	}
	s.isOver = true
	s.meta.Size = int64(s.Len())
	b, err := json.Marshal(snapshot{s.meta, s.Bytes()})
	if err != nil {
		return err
	}
	if err := vfs.WriteFile(s.store.fs, path.Join(s.store.dir, s.meta.ID), b, true); err != nil {
		return err
	}
	names, err := s.store.names()
	if err != nil || len(names) <= snapshotsKept {
		return err
	}
	for _, old := range names[snapshotsKept:] {
		if err := s.store.fs.Remove(path.Join(s.store.dir, old)); err != nil {
			return err
		}
	}
	return nil
}
