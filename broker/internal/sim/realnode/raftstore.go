package realnode

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"path"
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/ister-mq/ister/broker/internal/quorum"
	"github.com/ister-mq/ister/broker/internal/vfs"
)

// The real store of raft is badger, which reaches the operating system by itself.
// This one keeps the same promises on vfs.FS, so that the power cuts and broken disks
// of a simulation hit it too: what a call stored is durable when it returns, and a
// full disk does not stop it, since its room is reserved ahead. quorumtest.TestStores holds both to them.
//
// The file is a sequence of frames, each a change: length, CRC32C, JSON. The first
// frame that does not fit its sum is the torn end of the last write.

const (
	storeName = "log"
	// storeGrowth is how much room is reserved at a time.
	storeGrowth = 64 << 10
	frameHeader = 8
	storeMax    = 1 << 30
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// change is one frame.
type change struct {
	Logs []*raft.Log       `json:"logs,omitempty"`
	Cut  *[2]uint64        `json:"cut,omitempty"` // entries removed, both inclusive
	Keys map[string][]byte `json:"keys,omitempty"`
}

type raftStore struct {
	fs   vfs.FS
	name string

	turn chan struct{} // of one: taken for a write, across its I/O

	mu          sync.RWMutex // guards what follows; never held across I/O
	logs        map[uint64]*raft.Log
	first, last uint64
	keys        map[string][]byte

	// Of whoever has the turn.
	file      vfs.File
	end, room int64
}

// openRaftStores is a quorum.OpenStore on fsys.
func openRaftStores(fsys vfs.FS) quorum.OpenStore {
	return func(dir string, _ *slog.Logger) (quorum.Store, raft.SnapshotStore, error) {
		s := &raftStore{
			fs: fsys, name: path.Join(dir, storeName), turn: make(chan struct{}, 1),
			logs: map[uint64]*raft.Log{}, keys: map[string][]byte{},
		}
		if err := fsys.MkdirAll(dir); err != nil {
			return nil, nil, err
		}
		if err := errors.Join(s.open(), fsys.SyncDir(dir), fsys.SyncDir(path.Dir(dir))); err != nil {
			return nil, nil, fmt.Errorf("open raft store: %w", err)
		}
		return s, &snapshotStore{fs: fsys, dir: dir}, nil
	}
}

// open reads every whole frame and cuts off the rest.
func (s *raftStore) open() (err error) {
	s.file, err = s.fs.Open(s.name)
	if vfs.IsNotExist(err) {
		s.file, err = s.fs.Create(s.name)
	}
	if err != nil {
		return err
	}
	b, err := vfs.ReadFile(s.fs, s.name, storeMax)
	if err != nil {
		return err
	}
	for {
		payload := frameAt(b[s.end:])
		if payload == nil {
			break
		}
		var c change
		if err := json.Unmarshal(payload, &c); err != nil {
			return fmt.Errorf("%s at byte %d: %w", s.name, s.end, err)
		}
		s.apply(c)
		s.end += frameHeader + int64(len(payload))
	}
	if err := s.file.Truncate(s.end); err != nil {
		return err
	}
	s.room = s.end
	return s.file.Sync()
}

// frameAt returns the payload of a whole frame, or nil.
func frameAt(b []byte) []byte {
	if len(b) < frameHeader {
		return nil
	}
	size := binary.BigEndian.Uint32(b)
	if size == 0 || uint64(size) > uint64(len(b)-frameHeader) {
		return nil
	}
	payload := b[frameHeader : frameHeader+size]
	if crc32.Checksum(payload, castagnoli) != binary.BigEndian.Uint32(b[4:]) {
		return nil
	}
	return payload
}

// apply changes what is in memory.
func (s *raftStore) apply(c change) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range c.Logs {
		s.logs[l.Index] = l
		s.first = cmp.Or(s.first, l.Index)
		s.last = l.Index
	}
	for k, v := range c.Keys {
		s.keys[k] = v
	}
	if c.Cut == nil {
		return
	}
	from, to := max(c.Cut[0], s.first), min(c.Cut[1], s.last)
	for i := from; i <= to; i++ {
		delete(s.logs, i)
	}
	switch {
	case from > to:
	case len(s.logs) == 0:
		s.first, s.last = 0, 0
	case from == s.first:
		s.first = to + 1
	default:
		s.last = from - 1
	}
}

// store makes a change durable, then visible.
func (s *raftStore) store(c change) error {
	s.turn <- struct{}{}
	defer func() { <-s.turn }()
	if s.leavesGap(c) {
		return fmt.Errorf("%w, which has the entries %d to %d", errGap, s.first, s.last)
	}
	if err := s.write(c); err != nil {
		return fmt.Errorf("raft store: %w", err)
	}
	s.apply(c)
	return nil
}

var errGap = errors.New("the change would leave a gap in raft's log")

// leavesGap is called by whoever has the turn.
func (s *raftStore) leavesGap(c change) bool {
	last := s.last
	for _, l := range c.Logs {
		if last != 0 && l.Index != last+1 {
			return true
		}
		last = l.Index
	}
	return c.Cut != nil && c.Cut[0] > s.first && c.Cut[1] < s.last
}

func (s *raftStore) write(c change) error {
	payload, err := json.Marshal(c)
	if err != nil {
		return err
	}
	frame := binary.BigEndian.AppendUint32(nil, uint32(len(payload)))
	frame = binary.BigEndian.AppendUint32(frame, crc32.Checksum(payload, castagnoli))
	frame = append(frame, payload...)
	if need := s.end + int64(len(frame)); need > s.room {
		if err := s.file.Truncate(need + storeGrowth); err != nil {
			return err
		}
		s.room = need + storeGrowth
	}
	if _, err := s.file.WriteAt(frame, s.end); err != nil {
		return err
	}
	if err := s.file.Sync(); err != nil {
		return err
	}
	s.end += int64(len(frame))
	return nil
}

// Close implements quorum.Store.
func (s *raftStore) Close() error { return s.file.Close() }

// IsMonotonic tells raft that the log must have no gap after a restore.
func (s *raftStore) IsMonotonic() bool { return true }

// FirstIndex implements raft.LogStore.
func (s *raftStore) FirstIndex() (uint64, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.first, nil
}

// LastIndex implements raft.LogStore.
func (s *raftStore) LastIndex() (uint64, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.last, nil
}

// GetLog implements raft.LogStore.
func (s *raftStore) GetLog(index uint64, l *raft.Log) error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	found := s.logs[index]
	if found == nil {
		return raft.ErrLogNotFound
	}
	*l = *found
	return nil
}

// StoreLog implements raft.LogStore.
func (s *raftStore) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore.
func (s *raftStore) StoreLogs(logs []*raft.Log) error {
	copies := make([]*raft.Log, len(logs))
	for i, l := range logs {
		one := *l
		copies[i] = &one
	}
	return s.store(change{Logs: copies})
}

// DeleteRange implements raft.LogStore.
func (s *raftStore) DeleteRange(from, to uint64) error {
	return s.store(change{Cut: &[2]uint64{from, to}})
}

// Set implements raft.StableStore.
func (s *raftStore) Set(key, value []byte) error {
	return s.store(change{Keys: map[string][]byte{string(key): slices.Clone(value)}})
}

// SetAll sets several keys with one sync, as the real store does for a vote.
func (s *raftStore) SetAll(values map[string][]byte) error { return s.store(change{Keys: values}) }

// errKeyNotFound has the text that raft looks for when a stable key is missing.
var errKeyNotFound = errors.New("not found")

// Get implements raft.StableStore.
func (s *raftStore) Get(key []byte) ([]byte, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	value, ok := s.keys[string(key)]
	if !ok {
		return nil, errKeyNotFound
	}
	return slices.Clone(value), nil
}

// SetUint64 implements raft.StableStore.
func (s *raftStore) SetUint64(key []byte, value uint64) error {
	return s.Set(key, binary.BigEndian.AppendUint64(nil, value))
}

// GetUint64 implements raft.StableStore.
func (s *raftStore) GetUint64(key []byte) (uint64, error) {
	value, err := s.Get(key)
	if err != nil {
		return 0, err
	}
	return binary.BigEndian.Uint64(value), nil
}
