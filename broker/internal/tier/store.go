package tier

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/ister-mq/ister/broker/internal/budget"
	"github.com/ister-mq/ister/broker/internal/tiering"
	"github.com/ister-mq/ister/internal/objectstore"
)

// DefaultChunkBytes is the size at which a chunk is cut. It bounds what a new replica copies of one partition.
const DefaultChunkBytes = 8 << 20

// Operation is a kind of request to the store.
type Operation string

// The operations.
const (
	Put    Operation = "put"
	Get    Operation = "get"
	List   Operation = "list"
	Delete Operation = "delete"
)

var deadlines = map[Operation]time.Duration{
	Put: time.Minute, Get: 15 * time.Second, List: 5 * time.Minute, Delete: 15 * time.Second,
}

// linkBytesPerSecondMin is the slowest transfer rate that still meets a request's deadline.
const linkBytesPerSecondMin = 64 << 10

// Config describes a Store.
type Config struct {
	Objects  objectstore.Store
	Location string
	// ChunkBytes is DefaultChunkBytes if 0.
	ChunkBytes int
	// Memory is the broker's memory budget for clients, of which the cache takes a part.
	Memory *budget.Budget
	// OnRequest is told of each request and the bytes that it carried. It may be nil.
	OnRequest func(op Operation, bytes int, err error)
}

// Store is one node's access to the remote store. Its methods may be called from many goroutines.
type Store struct {
	cfg    Config
	memory *budget.Account
	// Blocks have a separate cache. Otherwise the blocks of many readers would evict the footers that the readers need
	// to find their blocks.
	blocks, indexes, spots *cache
	uploads                *semaphore.Weighted // the bytes of chunks in memory

	mu       sync.Mutex // guards the fields below
	marker   string
	failures map[Operation]error // of the latest request of each kind
	since    time.Time           // when the first of them failed
	troubles map[string]trouble
}

// The block cache takes 1/blockPart of the memory budget for clients, and at most blockBytesMax. The index cache takes
// 1/indexPart.
const (
	blockPart, indexPart = 4, 32
	blockBytesMax        = 128 << 20
)

// Open sends no request. Loads of the cache end with ctx.
func Open(ctx context.Context, cfg Config) *Store {
	if cfg.ChunkBytes <= 0 {
		cfg.ChunkBytes = DefaultChunkBytes
	}
	memory := cfg.Memory.Open(func() {}) // It never waits for a client, and so is never closed.
	return &Store{
		cfg: cfg, memory: memory, failures: map[Operation]error{}, troubles: map[string]trouble{},
		uploads: semaphore.NewWeighted(uploadsMax * int64(cfg.ChunkBytes) * 3 / 2),
		blocks:  newCache(ctx, memory, int(min(cfg.Memory.Limit()/blockPart, blockBytesMax))),
		indexes: newCache(ctx, memory, int(cfg.Memory.Limit()/indexPart)),
		spots:   newCache(ctx, memory, int(cfg.Memory.Limit()/indexPart)),
	}
}

// Close waits for the loads of the cache, after the context of Open has ended.
func (s *Store) Close() {
	s.blocks.close()
	s.spots.close()
	s.indexes.close()
	s.memory.Close()
}

// Tidy frees cached items that no reader has used, and returns the bytes in use. Call it a few times a second.
func (s *Store) Tidy(now time.Time) int {
	return s.blocks.tidy(now) + s.indexes.tidy(now) + s.spots.tidy(now)
}

// Place is a partition's objects in the store, as one metadata image describes them.
type Place = tiering.Place

// ErrDamaged is wrapped by the error for an object that is missing, or is not what was written.
var ErrDamaged = errors.New("the object is missing or damaged")

func damaged(name, how string) error { return fmt.Errorf("%s: %w: %s", name, ErrDamaged, how) }

// Status is how the store has answered recently. Before the first answer, IsReached is false and there is no problem.
type Status struct {
	Location string
	// IsReached reports that the latest request of each kind has worked.
	IsReached bool
	// IsUsable is Store.IsUsable.
	IsUsable        bool
	Problem, Advice string
	// IsPermanent reports that retrying cannot fix the problem.
	IsPermanent bool
	// IsMissing reports that the cluster's store is not at the location, or that only a part of it is.
	IsMissing  bool
	FailingFor time.Duration
}

// Status describes the store.
func (s *Store) Status() Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	status := s.status()
	status.IsUsable = s.isUsable()
	return status
}

func (s *Store) status() Status {
	for _, op := range []Operation{ownership, sameness, Get, Put, List, Delete} {
		if err := s.failures[op]; err != nil {
			return Status{
				Location: s.cfg.Location, Problem: err.Error(), Advice: Advice(err), IsPermanent: IsPermanent(err),
				FailingFor: time.Since(s.since),
				IsMissing: op == ownership && errors.Is(err, ErrOtherStore) || errors.Is(err, ErrIncomplete) ||
					errors.Is(err, objectstore.ErrGone),
			}
		}
	}
	if t, hasTrouble := s.firstTrouble(); hasTrouble {
		return Status{
			Location: s.cfg.Location, Problem: t.name + ": " + t.err.Error(), Advice: Advice(t.err),
			IsPermanent: IsPermanent(t.err), FailingFor: time.Since(t.since),
		}
	}
	if s.marker == "" {
		return Status{Location: s.cfg.Location}
	}
	return Status{Location: s.cfg.Location, IsReached: true}
}

// IsUsable is like Status.IsReached, but ignores failed deletions and the failures of single objects. A store that
// refuses deletions only grows.
func (s *Store) IsUsable() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.isUsable()
}

func (s *Store) isUsable() bool {
	return s.marker != "" && (len(s.failures) == 0 || len(s.failures) == 1 && s.failures[Delete] != nil)
}

// IsLost reports whether the store is unusable because of an error for which MayBeLoss is true.
func (s *Store) IsLost() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for op, err := range s.failures {
		if op != Delete && MayBeLoss(err) {
			return true
		}
	}
	return false
}

// MayBeLoss reports whether an error means that the store is missing or refuses requests, rather than being
// unreachable. Such a store may never return its records.
func MayBeLoss(err error) bool { return IsPermanent(err) || errors.Is(err, objectstore.ErrGone) }

func (s *Store) note(op Operation, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.failures) == 0 {
		s.since = time.Now()
	}
	if s.failures[op] = err; err == nil {
		delete(s.failures, op)
	}
}

func (s *Store) hasFailed(op Operation) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.failures[op] != nil
}

// request sends one request for an object. size is the number of bytes that it carries, as far as is known.
func (s *Store) request(
	ctx context.Context, op Operation, name string, size int64, send func(context.Context) (int, error),
) error {
	limited, cancel := context.WithTimeout(ctx, timeoutOf(op, size))
	defer cancel()
	n, err := send(limited)
	return s.finish(ctx, op, name, n, err)
}

func timeoutOf(op Operation, size int64) time.Duration {
	return deadlines[op] + time.Duration(size/linkBytesPerSecondMin)*time.Second
}

// finish notes the outcome of a request that has carried n bytes, and returns the error for its caller.
func (s *Store) finish(ctx context.Context, op Operation, name string, n int, err error) error {
	if errors.Is(ctx.Err(), context.Canceled) && err != nil {
		return err // That says nothing of the store.
	}
	failure := err
	if errors.Is(err, objectstore.ErrNotFound) || errors.Is(err, objectstore.ErrTooShort) {
		failure, err = nil, damaged(name, err.Error())
	}
	s.noteTrouble(op, name, failure)
	// One object that the store refuses to serve must not stop the uploads. If the store refuses all objects, it
	// refuses the marker too.
	if op != Get || !IsPermanent(failure) || strings.HasPrefix(name, owners) {
		s.note(op, failure)
	}
	if s.cfg.OnRequest != nil {
		s.cfg.OnRequest(op, n, failure)
	}
	return err
}

func (s *Store) put(ctx context.Context, name string, data []byte) error {
	return s.request(ctx, Put, name, int64(len(data)), func(ctx context.Context) (int, error) {
		return len(data), s.cfg.Objects.Put(ctx, name, data)
	})
}

func (s *Store) get(ctx context.Context, name string) (data []byte, err error) {
	err = s.request(ctx, Get, name, 0, func(ctx context.Context) (int, error) {
		data, err = s.cfg.Objects.Get(ctx, name, nil)
		return len(data), err
	})
	return data, err
}

func (s *Store) getRange(ctx context.Context, name string, at, size int64) (data []byte, err error) {
	err = s.request(ctx, Get, name, size, func(ctx context.Context) (int, error) {
		data, err = s.cfg.Objects.GetRange(ctx, name, at, size)
		return len(data), err
	})
	return data, err
}

func (s *Store) list(ctx context.Context, prefix string) (objects []objectstore.Object, err error) {
	err = s.request(ctx, List, prefix, 0, func(ctx context.Context) (int, error) {
		objects, err = s.cfg.Objects.List(ctx, prefix)
		return 0, err
	})
	return objects, err
}

func (s *Store) folders(ctx context.Context, folder string) (names []string, err error) {
	err = s.request(ctx, List, folder, 0, func(ctx context.Context) (int, error) {
		names, err = s.cfg.Objects.Folders(ctx, folder)
		return 0, err
	})
	return names, err
}
