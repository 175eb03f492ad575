package realnode

import (
	"bytes"
	"context"
	"fmt"
	"hash/crc32"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/objectstore"
)

const (
	// remoteLocation is only a name: every simulated node opens the store of its cluster.
	remoteLocation = "/remote"
	// storedTopics is the prefix of all objects that belong to topics.
	storedTopics = "topics/"

	slowMax = 1500 * time.Millisecond // that a slow store adds to each half of a request
	lateMax = tieredGrace             // after which a request that failed still takes effect
)

// ailment is one way in which the remote store fails.
type ailment int

const (
	refuses      ailment = iota // Every request fails at once.
	hangs                       // No request is answered.
	crawls                      // Requests take up to seconds.
	throttles                   // Every second request fails before it has an effect.
	losesAnswers                // Every second request fails after it had its effect.
	landsLate                   // Every second Put or Delete fails, and has its effect later.
	garbles                     // Every second read has a flipped bit, or is short.
)

// affliction is an ailment as one machine meets it, or as all do (0).
type affliction struct {
	ailment ailment
	machine int
}

// remoteStore is the object store of a cluster with tiered storage.
type remoteStore struct {
	cluster *cluster
	dice    *dice
	latency time.Duration // is the most that half of a request takes in a sound store.

	mu   sync.Mutex // guards what follows
	data map[string][]byte
	// sums has the checksum of every object that there ever was.
	sums        map[string]uint32
	afflictions map[affliction]int // how many faults cause each
	// unlisted says when the objects landed that no listing has had yet.
	unlisted map[string]time.Time
}

func newRemoteStore(c *cluster) *remoteStore {
	d := &dice{random: rand.New(rand.NewPCG(c.setup.Seed, 0x5702e))}
	return &remoteStore{
		cluster: c, dice: d, latency: []time.Duration{0, 5 * time.Millisecond, 60 * time.Millisecond}[d.intN(3)],
		data: map[string][]byte{}, sums: map[string]uint32{}, afflictions: map[affliction]int{},
		unlisted: map[string]time.Time{},
	}
}

// afflict makes the store fail until the returned function is called.
func (s *remoteStore) afflict(a affliction) func() {
	change := func(by int) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.afflictions[a] += by
	}
	change(1)
	return func() { change(-1) }
}

// contents is what the store holds now below a prefix.
func (s *remoteStore) contents(prefix string) map[string][]byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := maps.Clone(s.data)
	maps.DeleteFunc(out, func(name string, _ []byte) bool { return !strings.HasPrefix(name, prefix) })
	return out
}

// opener is node.Options.OpenRemote for a process on a machine. It is never nil, so that no node reaches a real store.
func (c *cluster) opener(machine int, isOff func() bool) func(string) (objectstore.Store, error) {
	return func(location string) (objectstore.Store, error) {
		if c.store == nil || location != remoteLocation {
			return nil, fmt.Errorf("the simulation has no store at %q", location)
		}
		return remoteAccess{c.store, machine, isOff}, nil
	}
}

// remoteAccess is the store as one process sees it.
type remoteAccess struct {
	*remoteStore
	machine int
	// isOff reports that the process has ended or lost its power. What it has sent before still arrives.
	isOff func() bool
}

func (a remoteAccess) has(what ailment) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.afflictions[affliction{what, 0}]+a.afflictions[affliction{what, a.machine}] > 0
}

// strikes reports that an ailment which hits every second request hits this one.
func (a remoteAccess) strikes(what ailment) bool { return a.has(what) && a.dice.intN(2) == 0 }

// travel takes as long as the way to the store or back.
func (a remoteAccess) travel(ctx context.Context) error {
	for a.has(hangs) && ctx.Err() == nil {
		_ = sleep.For(ctx, 100*time.Millisecond)
	}
	most := a.latency
	if a.has(crawls) {
		most += slowMax
	}
	return sleep.For(ctx, time.Millisecond+a.dice.upTo(most))
}

// request runs effect at the store, unless the request is lost. A write may take effect after it has failed.
func (a remoteAccess) request(ctx context.Context, isWrite bool, effect func()) (err error) {
	defer func() {
		if err != nil && ctx.Err() == nil {
			a.cluster.count("failed store requests", 1)
		}
	}()
	if a.isOff() || a.has(refuses) || a.strikes(throttles) {
		_ = sleep.For(ctx, time.Millisecond) // Virtual time has to pass while a node tries again and again.
		return errStore
	}
	if isWrite && a.strikes(landsLate) {
		time.AfterFunc(a.dice.upTo(lateMax), effect)
		_ = a.travel(ctx)
		return errStore
	}
	if err := a.travel(ctx); err != nil {
		if isWrite && a.dice.intN(2) == 0 {
			effect() // It was on its way when its sender gave up.
		}
		return err
	}
	effect()
	if err := a.travel(ctx); err != nil {
		return err
	}
	if a.isOff() || a.strikes(losesAnswers) {
		return errStore
	}
	return nil
}

// Put implements objectstore.Store.
func (a remoteAccess) Put(ctx context.Context, name string, data []byte) error {
	data, sum := bytes.Clone(data), crc32.Checksum(data, castagnoli)
	return a.request(ctx, true, func() {
		a.mu.Lock()
		before, existed := a.sums[name]
		a.data[name], a.sums[name], a.unlisted[name] = data, sum, time.Now()
		a.mu.Unlock()
		if existed && before != sum {
			a.cluster.fail("objects-immutable", "machine %d has put other bytes under the name %s", a.machine, name)
		}
		if strings.HasPrefix(name, storedTopics) {
			a.cluster.count("objects uploaded", 1)
		}
		if strings.Contains(name, "/p/") {
			a.cluster.count("pages uploaded", 1)
		}
	})
}

// Delete implements objectstore.Store.
func (a remoteAccess) Delete(ctx context.Context, name string) error {
	return a.request(ctx, true, func() {
		a.mu.Lock()
		_, existed := a.data[name]
		delete(a.data, name)
		a.mu.Unlock()
		if existed {
			a.cluster.count("objects deleted", 1)
		}
	})
}

// read gives the bytes of an object, which the caller must not change.
func (a remoteAccess) read(ctx context.Context, name string) (data []byte, _ error) {
	exists := false
	if err := a.request(ctx, false, func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		data, exists = a.data[name]
	}); err != nil {
		return nil, err
	}
	if !exists {
		return nil, fmt.Errorf("%s: %w", name, objectstore.ErrNotFound)
	}
	if strings.HasPrefix(name, storedTopics) {
		a.cluster.count("reads of objects", 1)
	}
	return data, nil
}

// deliver appends data to buf as it arrives at the reader.
func (a remoteAccess) deliver(buf, data []byte) []byte {
	buf = append(buf, data...)
	if len(buf) == 0 || !a.strikes(garbles) {
		return buf
	}
	a.cluster.count("damaged reads", 1)
	at := a.dice.intN(len(buf))
	switch a.dice.intN(3) {
	case 0:
		return buf[:at]
	case 1:
		at = aim(buf, rand.New(rand.NewPCG(uint64(at), 0)))
	}
	buf[at] ^= 1 << a.dice.intN(8)
	return buf
}

// Get implements objectstore.Store.
func (a remoteAccess) Get(ctx context.Context, name string, buf []byte) ([]byte, error) {
	data, err := a.read(ctx, name)
	if err != nil {
		return nil, err
	}
	return a.deliver(buf[:0], data), nil
}

// GetRange implements objectstore.Store. As the interface promises, a short read is an error.
func (a remoteAccess) GetRange(ctx context.Context, name string, at, size int64) ([]byte, error) {
	data, err := a.read(ctx, name)
	if err != nil {
		return nil, err
	}
	length := int64(len(data))
	if data = a.deliver(nil, data[min(at, length):min(at+size, length)]); int64(len(data)) != size {
		return nil, fmt.Errorf("%s: got %d bytes from byte %d on, expected %d", name, len(data), at, size)
	}
	return data, nil
}

// List implements objectstore.Store.
func (a remoteAccess) List(ctx context.Context, prefix string) (out []objectstore.Object, _ error) {
	var found map[string][]byte
	if err := a.request(ctx, false, func() { found = a.contents(prefix) }); err != nil {
		return nil, err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	// An audit lists a partition's chunks, and health one kind of an unknown topic's objects. Neither is meant to
	// delete what it finds.
	isListed := func(kind string) bool { return strings.HasSuffix(prefix, kind) }
	mayDelete := !slices.ContainsFunc([]string{"/c/", "/m/", "/p/"}, isListed)
	for _, name := range slices.Sorted(maps.Keys(found)) {
		if mayDelete {
			delete(a.unlisted, name)
		}
		out = append(out, objectstore.Object{Name: name, Bytes: int64(len(found[name]))})
	}
	return out, nil
}

// Folders implements objectstore.Store.
func (a remoteAccess) Folders(ctx context.Context, folder string) ([]string, error) {
	var found map[string][]byte
	if err := a.request(ctx, false, func() { found = a.contents(folder) }); err != nil {
		return nil, err
	}
	var listing []objectstore.Object
	for name := range found {
		listing = append(listing, objectstore.Object{Name: name})
	}
	return objectstore.FoldersOf(listing, folder), nil
}
