package backup

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// Leases keep pruning from deleting what other processes use. A store has no locks, so each process first writes its
// lease and then lists the other leases. If two processes overlap, at least one of them sees the other's lease. Pruning
// is the side that gives way.
//
// A lease is an empty object whose name says everything, and it lies beside the manifests. So a restore that runs as
// root leaves no directory or file that the user of a schedule would have to open.
//
// Its name is backups/.lease-KIND-HOLDER-EXPIRY-ID. HOLDER is random, and EXPIRY is Unix time, 30 minutes ahead; the
// holder writes a new object every 2 minutes. A listing must include every object that has been written, in any order.
// While there is a lease of the kind
//
//	backup  no chunk is deleted;
//	read    backup ID is kept;
//	sweep   without an ID, its holder deletes chunks, and no backup begins;
//	        with an ID, its holder may delete that manifest, and no reading of that backup begins.
//
// The holder of a sweep lease deletes for at most 45 s under it, and the others wait for a minute at most.
//
// A backup checks that all its chunks are there before it writes its manifest, so an expired lease cannot produce a
// broken backup.
const (
	leases = manifests + ".lease-"

	// leaseFor is how long the lease of a dead process stays valid. It is far longer than clocks differ in practice. If
	// they differ by more, or a process stalls for this long, commit notices any chunks that were pruned meanwhile.
	leaseFor   = 30 * time.Minute
	renewEvery = 2 * time.Minute
	// releaseFor bounds the removal of a lease, which also has to happen after Ctrl-C.
	releaseFor = 5 * time.Second
	// A reader tries readLeaseAttempts times to write its lease. The pause begins with readLeasePause, and doubles.
	readLeaseAttempts = 5
	readLeasePause    = 250 * time.Millisecond

	// A round of a sweep starts deletions for sweepFor, and abandons them after sweepLimit. The removal of a
	// manifest has that limit too. A backup or a reader waits at most sweepWait for their end. Each side measures on its
	// own monotonic clock, so wall clocks play no part here.
	sweepFor   = 15 * time.Second
	sweepLimit = 45 * time.Second
	sweepWait  = time.Minute
	sweepPoll  = 250 * time.Millisecond
)

// leaseKind says what the holder of a lease does.
type leaseKind string

const (
	leaseBackup leaseKind = "backup" // makes a backup, which may come to name any chunk
	leaseRead   leaseKind = "read"   // restores or verifies one backup
	leaseSweep  leaseKind = "sweep"  // deletes one manifest, or the chunks that no manifest names
)

var leaseName = regexp.MustCompile(`^` + regexp.QuoteMeta(leases) + `(backup|read|sweep)-([A-Z2-7]+)-(\d+)-([^/]*)$`)

// leaseEntry is a lease as a listing shows it.
type leaseEntry struct {
	kind    leaseKind
	holder  string // random, and the same in each renewal
	expires time.Time
	backup  string // the id of the backup that is made, read or removed
}

func (e leaseEntry) name() string {
	return fmt.Sprintf("%s%s-%s-%d-%s", leases, e.kind, e.holder, e.expires.Unix(), e.backup)
}

func parseLease(name string) (leaseEntry, bool) {
	fields := leaseName.FindStringSubmatch(name)
	if fields == nil {
		return leaseEntry{}, false
	}
	seconds, err := strconv.ParseInt(fields[3], 10, 64)
	e := leaseEntry{kind: leaseKind(fields[1]), holder: fields[2], expires: time.Unix(seconds, 0), backup: fields[4]}
	return e, err == nil && e.name() == name
}

// lease is a lease that this process holds. Its methods are for one goroutine.
type lease struct {
	store  Store
	kind   leaseKind
	holder string
	backup string

	// written are the objects of the lease, the oldest first. While the renewing goroutine runs, it owns them.
	written      []string
	stopRenewing func()
}

func newLease(store Store, kind leaseKind, backup string) *lease {
	return &lease{store: store, kind: kind, holder: rand.Text(), backup: backup, stopRenewing: func() {}}
}

// renew writes the lease with a new expiry. The previous object is kept, because a listing is not atomic: a concurrent
// listing could miss both the new object and a deleted old object.
func (l *lease) renew(ctx context.Context) error {
	name := leaseEntry{l.kind, l.holder, time.Now().Add(leaseFor), l.backup}.name()
	if !slices.Contains(l.written, name) {
		l.written = append(l.written, name) // A Put that fails may have written the object all the same.
	}
	if err := l.store.Put(ctx, name, nil); err != nil {
		return err
	}
	for len(l.written) > 2 && l.store.Delete(ctx, l.written[0]) == nil {
		l.written = l.written[1:]
	}
	return nil
}

// keepRenewing renews the lease in the background until stopRenewing is called.
func (l *lease) keepRenewing(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	l.stopRenewing = func() { cancel(); <-done }
	go func() {
		defer close(done)
		for sleep.For(ctx, renewEvery) == nil {
			_ = l.renew(ctx) // The lease outlasts many attempts that fail.
		}
	}()
}

// release ends the lease, even if ctx has ended. An object that cannot be deleted expires by itself.
func (l *lease) release(ctx context.Context) {
	l.stopRenewing()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseFor)
	defer cancel()
	l.written = slices.DeleteFunc(l.written, func(name string) bool { return l.store.Delete(ctx, name) == nil })
}

// abandon leaves the objects of the lease in the store, as a process does that dies.
func (l *lease) abandon() { l.written = nil }

// beginBackup takes the lease of a new backup, and chooses its id, which is lease.backup. After it returns, no chunk is
// deleted until the lease is released.
func beginBackup(ctx context.Context, store Store) (*lease, error) {
	found, err := listCatalog(ctx, store)
	if err != nil {
		return nil, err
	}
	for id := found.nextID(time.Now()); ; id = found.nextID(time.Now()) {
		l := newLease(store, leaseBackup, id)
		first, err := l.excludeSweeps(ctx)
		if err == nil {
			// A listing is not atomic. If a concurrent backup ends during the first listing, that listing may show
			// neither its lease nor its manifest.
			found, err = listCatalog(ctx, store)
		}
		if err != nil {
			l.release(ctx)
			return nil, err
		}
		rival := func(e leaseEntry) bool { return e.backup == id && e.holder != l.holder }
		// A later backup counts as a conflict too: a backup with this id may have been made and pruned while the lease
		// was being written.
		notOlder := func(other string) bool { _, isID := parseID(other); return isID && other >= id }
		if !slices.ContainsFunc(first.leases, rival) && !slices.ContainsFunc(slices.Concat(first.ids, found.ids), notOlder) {
			l.keepRenewing(ctx)
			return l, nil
		}
		// Two schedules that started together chose the same id, so one manifest would replace the other. Both may have
		// noticed, so each waits for a random time before it tries again.
		l.release(ctx)
		if sleep.For(ctx, time.Duration(l.holder[0])*time.Millisecond) != nil {
			return nil, context.Cause(ctx)
		}
	}
}

// excludeSweeps writes the lease, and waits for every round of a sweep that began without seeing the lease. It returns
// the last listing.
func (l *lease) excludeSweeps(ctx context.Context) (catalog, error) {
	if err := l.renew(ctx); err != nil {
		return catalog{}, err
	}
	return awaitSweeps(ctx, l.store, "")
}

// awaitSweeps waits for the sweep leases that a listing shows now: those on the manifest of a backup, or those on the
// chunks if id is empty. It returns the last listing.
func awaitSweeps(ctx context.Context, store Store, id string) (catalog, error) {
	found, err := listCatalog(ctx, store)
	awaited := found.liveOn(leaseSweep, id)
	for began := time.Now(); err == nil && len(awaited) > 0; {
		if time.Since(began) >= sweepWait {
			for _, e := range awaited {
				_ = store.Delete(ctx, e.name()) // Its holder died. If the lease stays, the next command waits as well.
			}
			break
		}
		if sleep.For(ctx, sweepPoll) != nil {
			return catalog{}, context.Cause(ctx)
		}
		found, err = listCatalog(ctx, store)
		awaited = slices.DeleteFunc(awaited, func(e leaseEntry) bool { return !slices.Contains(found.leases, e) })
	}
	return found, err
}

// commit saves the manifest, if every chunk that it names is there. The lease may have expired meanwhile, and an
// older release prunes without looking at leases.
func (l *lease) commit(ctx context.Context, m *Manifest) error {
	l.stopRenewing()
	if _, err := l.excludeSweeps(ctx); err != nil {
		return err
	}
	l.keepRenewing(ctx)
	objects, err := l.store.List(ctx, chunks)
	if err != nil {
		return err
	}
	unlisted := map[string]bool{}
	m.addChunks(unlisted)
	for _, o := range objects {
		delete(unlisted, o.Name)
	}
	var buf []byte
	for _, name := range slices.Sorted(maps.Keys(unlisted)) {
		// A listing may lag behind, or not follow a symbolic link.
		if buf, err = l.store.Get(ctx, name, buf); errors.Is(err, ErrNotFound) {
			return chunkTaken(name)
		} else if err != nil {
			return err
		}
	}
	return m.save(ctx, l.store)
}

// beginReading keeps a backup from being pruned until the lease is released.
func beginReading(ctx context.Context, store Store, id string) (*lease, error) {
	l := newLease(store, leaseRead, id)
	err := l.excludeRemoval(ctx)
	if err == nil {
		// This takes a listing of its own. One that ran during a removal may show the manifest, and not the sweep lease.
		err = checkExists(ctx, store, id)
	}
	if err != nil {
		l.release(ctx)
		return nil, err
	}
	l.keepRenewing(ctx)
	return l, nil
}

// excludeRemoval writes the lease of a reader, and waits for every removal of its backup that began without seeing the
// lease. If the store takes no writes, the reader goes on without one, since a restore must not need write access.
func (l *lease) excludeRemoval(ctx context.Context) error {
	for attempt := 1; ; attempt++ {
		switch err := l.renew(ctx); {
		case err == nil:
			_, err := awaitSweeps(ctx, l.store, l.backup)
			return err
		case isUnwritable(err):
			return nil
		case attempt == readLeaseAttempts:
			return unprotected(l.backup, err)
		}
		if sleep.For(ctx, readLeasePause<<(attempt-1)) != nil {
			return context.Cause(ctx)
		}
	}
}
