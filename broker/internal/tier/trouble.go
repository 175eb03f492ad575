package tier

import (
	"context"
	"errors"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/internal/objectstore"
)

// A store may fail for some objects only: a lifecycle rule has archived them, or a policy covers their prefix. Probing
// the marker still succeeds then. So these failures are remembered separately from Store.failures, until the same
// request succeeds.

const (
	troublesMax = 64
	// troubleFor is how long a failed write, listing or deletion is remembered. A caller that still needs the request
	// retries it sooner than that.
	troubleFor     = 10 * time.Second
	recheckTimeout = 2 * time.Second
)

// trouble is a failed request for the objects of a topic.
type trouble struct {
	op        Operation
	name      string
	err       error
	since, at time.Time
}

// troubleKey is the same for a request and its retry. Only a retried read has the same object name, so other requests
// are keyed by folder.
func troubleKey(op Operation, name string) string {
	if op != Get {
		name = path.Dir(name)
	}
	return string(op) + " " + name
}

func (s *Store) noteTrouble(op Operation, name string, err error) {
	if strings.HasPrefix(name, owners) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	key, now := troubleKey(op, name), time.Now()
	t, isKnown := s.troubles[key]
	switch {
	case err == nil:
		delete(s.troubles, key)
	case isKnown:
		s.troubles[key] = trouble{op, name, err, t.since, now}
	case len(s.troubles) < troublesMax:
		s.troubles[key] = trouble{op, name, err, now, now}
	}
}

// firstTrouble returns a failed request that is still remembered. The caller holds mu.
func (s *Store) firstTrouble() (trouble, bool) {
	maps.DeleteFunc(s.troubles, func(_ string, t trouble) bool { return t.op != Get && time.Since(t.at) >= troubleFor })
	if len(s.troubles) == 0 {
		return trouble{}, false
	}
	return s.troubles[slices.Min(slices.Collect(maps.Keys(s.troubles)))], true
}

// Trouble returns the error of a failed request that is still remembered, or nil.
func (s *Store) Trouble() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	t, _ := s.firstTrouble()
	return t.err
}

// Recheck repeats the reads that have failed, until one fails again. A read of an object that no longer exists is
// forgotten.
func (s *Store) Recheck(ctx context.Context) {
	s.mu.Lock()
	troubles := maps.Clone(s.troubles)
	s.mu.Unlock()
	for _, key := range slices.Sorted(maps.Keys(troubles)) {
		if t := troubles[key]; t.op == Get {
			if s.failsAgain(ctx, t.name) {
				return
			}
			s.noteTrouble(Get, t.name, nil)
		}
	}
}

func (s *Store) failsAgain(ctx context.Context, name string) bool {
	ctx, cancel := context.WithTimeout(ctx, recheckTimeout)
	defer cancel()
	_, err := s.cfg.Objects.GetRange(ctx, name, 0, 1)
	if err == nil || errors.Is(err, objectstore.ErrNotFound) || errors.Is(err, objectstore.ErrTooShort) {
		return false
	}
	listed, err := s.cfg.Objects.List(ctx, name)
	return err != nil || len(listed) > 0
}
