package quorum

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ister-mq/ister/internal/leaf/awake"
)

// Raft's leader sends its heartbeats beside its main loop, which waits for the disk. When
// the disk hangs, nothing is committed any more, and the followers keep the leader all the
// same. So its messages stop while a write takes too long, and they elect another one.

const (
	// writePatience is how long a write of raft may take on a fast disk before this member is silent.
	writePatience = 1500 * time.Millisecond
	// Timeouts grow with the time of a sync from syncMin on, and up to syncMax.
	syncMin, syncMax = 100 * time.Millisecond, 5 * time.Second
)

// errDiskHangs is raft's answer when it wants to send for a member whose disk hangs.
var errDiskHangs = errors.New("this member is silent, since its disk does not finish a write")

// watchedStore knows how long the oldest write under way has taken.
type watchedStore struct {
	Store
	// broken is told of a failed write, and of each later one, which is not tried. It need not return.
	broken func(error)
	// failed ends at the first failed write, which is its cause.
	failed context.Context
	fail   context.CancelCauseFunc
	clock  *awake.Clock

	mu    sync.Mutex // guards the fields below
	next  int
	begun map[int]time.Time // writes under way
	took  [3]time.Duration  // the latest writes
	// allowed is the time of a write that is no sign of a hanging disk; see allowFor.
	allowed time.Duration
}

func watchStore(s Store, clock *awake.Clock, broken func(error)) *watchedStore {
	w := &watchedStore{Store: s, clock: clock, broken: broken, begun: map[int]time.Time{}}
	w.failed, w.fail = context.WithCancelCause(context.Background())
	return w
}

// failure is the error of the first failed write, or nil.
func (s *watchedStore) failure() error { return context.Cause(s.failed) }

// hangs reports that a write has been under way for too long.
func (s *watchedStore) hangs() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, begun := range s.begun {
		if s.clock.Since(begun) > writePatience+2*s.allowed {
			return true
		}
	}
	return false
}

func (s *watchedStore) watch(write func() error) error {
	s.mu.Lock()
	id := s.next
	s.next++
	s.begun[id] = time.Now()
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.took = [...]time.Duration{time.Since(s.begun[id]), s.took[0], s.took[1]}
		s.allowed = min(s.allowed, slices.Max(s.took[:]))
		delete(s.begun, id)
	}()
	return s.writeOrBreak(write)
}

func (s *watchedStore) writeOrBreak(write func() error) error {
	err := s.failure()
	if err == nil {
		err = write()
	}
	if err != nil && !errors.Is(err, errClosing) {
		s.fail(err)
		s.broken(err)
	}
	return err
}

// IsMonotonic tells raft that the log must have no gap after a restore.
func (s *watchedStore) IsMonotonic() bool {
	m, ok := s.Store.(raft.MonotonicLogStore)
	return ok && m.IsMonotonic()
}

// StoreLog implements raft.LogStore.
func (s *watchedStore) StoreLog(l *raft.Log) error {
	return s.watch(func() error { return s.Store.StoreLog(l) })
}

// StoreLogs implements raft.LogStore.
func (s *watchedStore) StoreLogs(logs []*raft.Log) error {
	return s.watch(func() error { return s.Store.StoreLogs(logs) })
}

// DeleteRange implements raft.LogStore. It is not timed, since a compaction takes long on a sound disk too.
func (s *watchedStore) DeleteRange(from, to uint64) error {
	return s.writeOrBreak(func() error { return s.Store.DeleteRange(from, to) })
}

// SetUint64 implements raft.StableStore.
func (s *watchedStore) SetUint64(key []byte, value uint64) error {
	return s.watch(func() error { return s.Store.SetUint64(key, value) })
}

// allowFor takes in how long a vote took to store. A disk that was as slow when its member was elected does not hang:
// if all are that slow, nobody else would do better.
func (s *watchedStore) allowFor(vote time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.allowed = min(vote, syncMax)
}

// syncTime is how long a write takes, or zero if the usual timeouts have room for that. It is the median of the latest
// three, so that one stall changes nothing.
func (s *watchedStore) syncTime() time.Duration {
	s.mu.Lock()
	sorted := s.took
	s.mu.Unlock()
	slices.Sort(sorted[:])
	if median := sorted[1]; median >= syncMin {
		return min(median, syncMax)
	}
	return 0
}
