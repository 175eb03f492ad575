package realnode

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"time"

	"github.com/ister-mq/ister/admin/backup"
	"github.com/ister-mq/ister/internal/objectstore"
)

// Store is a remote store on a stage.
type Store struct {
	Location string
	store    *remoteStore
	// archived begins the names of the objects that the store lists and refuses to give.
	archived atomic.Pointer[string]
}

// NewStore makes an empty remote store at a location of its own.
func (s *Stage) NewStore() *Store {
	s.mu.Lock()
	defer s.mu.Unlock()
	store := &Store{Location: fmt.Sprintf("/store-%d", len(s.stores)+1), store: newRemoteStore(s.root)}
	s.stores[store.Location] = store
	return store
}

// openRemote is node.Options.OpenRemote.
func (p *process) openRemote(location string) (objectstore.Store, error) {
	c := p.machine.cluster
	if c.first == nil || c.first.stage == nil {
		return c.opener(p.machine.number, p.isCutOff)(location)
	}
	stage := c.first.stage
	stage.mu.Lock()
	defer stage.mu.Unlock()
	s := stage.stores[location]
	if s == nil {
		return nil, fmt.Errorf("the simulation has no store at %q", location)
	}
	return archiveAccess{remoteAccess{s.store, p.machine.number, p.isCutOff}, s}, nil
}

// Objects are those of the store now. The caller must not change their bytes.
func (s *Store) Objects() map[string][]byte { return s.store.contents("") }

// Set writes an object behind the brokers' backs. Nil removes it.
func (s *Store) Set(name string, data []byte) {
	s.store.mu.Lock()
	defer s.store.mu.Unlock()
	if s.store.data[name] = data; data == nil {
		delete(s.store.data, name)
	}
}

// Trouble makes the store fail in a way that the number picks, until heal is called.
func (s *Store) Trouble(number int) (heal func()) {
	ailments := []ailment{refuses, hangs, crawls, throttles, losesAnswers, garbles}
	return s.store.afflict(affliction{ailment: ailments[number%len(ailments)]})
}

// Slow has requests take up to seconds, until end is called.
func (s *Store) Slow() (end func()) { return s.store.afflict(affliction{ailment: crawls}) }

// Archive has the store refuse to give the objects below a prefix, as S3 does after a lifecycle rule has archived them.
func (s *Store) Archive(prefix string) (heal func()) {
	s.archived.Store(&prefix)
	return func() { s.archived.Store(nil) }
}

// archiveAccess is remoteAccess without the objects that are archived.
type archiveAccess struct {
	remoteAccess
	of *Store
}

func (a archiveAccess) refusal(ctx context.Context, name string) error {
	if prefix := a.of.archived.Load(); prefix == nil || !strings.HasPrefix(name, *prefix) {
		return nil
	}
	return errors.Join(a.travel(ctx), &objectstore.Failure{
		Kind: objectstore.Denied, Advice: "take it out of the archive", Cause: fmt.Errorf("%s is archived", name),
	})
}

// Get implements objectstore.Store.
func (a archiveAccess) Get(ctx context.Context, name string, buf []byte) ([]byte, error) {
	if err := a.refusal(ctx, name); err != nil {
		return nil, err
	}
	return a.remoteAccess.Get(ctx, name, buf)
}

// GetRange implements objectstore.Store.
func (a archiveAccess) GetRange(ctx context.Context, name string, at, size int64) ([]byte, error) {
	if err := a.refusal(ctx, name); err != nil {
		return nil, err
	}
	return a.remoteAccess.GetRange(ctx, name, at, size)
}

// CompareStore gives the objects of topics that the cluster's metadata does not lead to. Its error names an object that
// the metadata leads to and the store lacks.
func (c Cluster) CompareStore(s *Store) (strays []string, missing error) {
	return (&cluster{store: s.store}).strayObjects(c.Image())
}

// OpenBackups opens a backup location, which is empty at first.
func (s *Stage) OpenBackups(location string) (backup.Store, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.backups[location] == nil {
		d := &dice{random: rand.New(rand.NewPCG(s.root.setup.Seed, uint64(len(s.backups))))}
		s.backups[location] = &objects{dice: d, latency: 20 * time.Millisecond, data: map[string][]byte{}}
	}
	return storeAccess{objects: s.backups[location], killed: s.root.ctx}, nil
}
