package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/admin/client"
)

// sharedLocation is a slow store and a cluster that several processes use.
type sharedLocation struct {
	store  *shuffledStore
	topics closedTopics
	made   sync.Map // has the ids of all backups
	pinned sync.Map // has the ids of those that were ever copied

	mu      sync.Mutex // guards checked
	checked map[string]int
}

// process is one of those processes.
type process struct {
	*sharedLocation
	name   string
	random *rand.Rand
}

func (p process) pause(most time.Duration) { time.Sleep(time.Duration(p.random.Int64N(int64(most)))) }

// flaky is the store, but fails one in four calls of a verb.
func (p process) flaky(failing string) Store {
	return hookedStore{p.store, func(verb, _ string) error {
		if verb == failing && p.random.IntN(4) == 0 {
			return errOutage
		}
		return nil
	}}
}

// anyBackup returns the id of a backup of any age, or "" if there is none yet.
func (p process) anyBackup(ctx context.Context) (string, error) {
	found, err := listCatalog(ctx, p.store)
	if err != nil || len(found.ids) == 0 {
		return "", err
	}
	return found.ids[p.random.IntN(len(found.ids))], nil
}

// isLeftAsCopy reports a backup that was pinned, and has no manifest under its own name any more.
func (p process) isLeftAsCopy(id string) bool {
	_, wasPinned := p.pinned.Load(id)
	p.store.mu.Lock()
	defer p.store.mu.Unlock()
	return wasPinned && p.store.objects[manifests+id+suffix] == nil
}

// check fails unless a backup is whole.
func (p process) check(ctx context.Context, name, why string) error {
	p.mu.Lock()
	p.checked[why]++
	p.mu.Unlock()
	if err := readBackup(ctx, p.store, name); err != nil {
		return fmt.Errorf("a backup that %s is not whole: %w", why, err)
	}
	return nil
}

// schedule makes a backup that builds on chunks which are about to become unused, and prunes.
func (p process) schedule(ctx context.Context) error {
	l, err := beginBackup(ctx, p.store)
	if err != nil {
		return err
	}
	m, err := putChunks(ctx, p.store, l.backup, p.random.Int64N(4), 4+p.random.Int64N(4))
	err = errors.Join(err, l.commit(ctx, m))
	if _, isTwice := p.made.LoadOrStore(m.ID, true); isTwice {
		err = errors.Join(err, fmt.Errorf("two backups are called %s", m.ID))
	}
	l.release(ctx)
	_, failed := p.topics.prune(ctx, withoutRoot(p.store))
	if client.IsReason(failed, ReasonStoreDenied) {
		return err
	}
	return errors.Join(err, failed)
}

// restore reads a backup through a store whose writes may fail. It is interrupted half the time.
func (p process) restore(ctx context.Context) error {
	id, err := p.anyBackup(ctx)
	if id == "" {
		return err
	}
	l, err := beginReading(ctx, p.flaky("put"), id)
	if client.IsReason(err, ReasonNotFound) || errors.Is(err, errOutage) {
		return nil
	} else if err != nil {
		return err
	}
	if p.isLeftAsCopy(id) {
		l.release(ctx)
		return nil // The reading rests on the copy, which pin checks.
	}
	why := "is being read"
	if p.random.IntN(2) == 0 {
		why = "was partly restored"
		p.topics.backups.Store(p.name, id)
		defer p.topics.backups.Delete(p.name)
		l.release(ctx)
	} else {
		defer l.release(ctx)
	}
	p.pause(8 * time.Second)
	return p.check(ctx, id, why)
}

// pin copies a manifest, half the time as root, and removes the copy later.
func (p process) pin(ctx context.Context) error {
	id, err := p.anyBackup(ctx)
	if id == "" {
		return err
	}
	name := id + []string{"-copy", rootsCopy}[p.random.IntN(2)]
	var whole []byte
	err = p.store.locked(ctx, func() {
		if whole = p.store.objects[manifests+id+suffix]; whole != nil {
			p.store.objects[manifests+name+suffix] = whole
			p.pinned.Store(id, true)
		}
	})
	if whole == nil {
		return err
	}
	p.pause(8 * time.Second)
	return errors.Join(p.check(ctx, name, "was pinned"), p.store.Delete(ctx, manifests+name+suffix))
}

// Three schedules that keep one backup each, two readers and a person who pins backups share a slow store. No backup
// may fail or replace another. Pruning never takes a backup that is being read, was pinned, or whose restore was
// interrupted, and it leaves nothing else behind.
func TestPruneBesideBackupsAndRestores(t *testing.T) {
	checked := map[string]int{}
	for seed := range uint64(60) {
		synctest.Test(t, func(t *testing.T) {
			ctx, store := t.Context(), newShuffledStore(seed, 2*time.Second)
			location := &sharedLocation{store: store, checked: checked}
			var running sync.WaitGroup
			for i, step := range []func(process, context.Context) error{
				process.schedule, process.schedule, process.schedule, process.restore, process.restore, process.pin,
			} {
				running.Go(func() {
					p := process{location, fmt.Sprint("process ", i), rand.New(rand.NewPCG(seed, uint64(i)))}
					for range 8 {
						if err := step(p, ctx); err != nil {
							t.Errorf("seed %d: %v", seed, err)
						}
						p.pause(6 * time.Second)
					}
				})
			}
			running.Wait()
			_, err := Prune(ctx, store, 1)
			mustWork(t, err)
			m, err := Load(ctx, store, "latest")
			mustWork(t, err)
			if err := readChunks(ctx, store, m); err != nil || len(store.objects) != 3 {
				t.Errorf("seed %d: left %v: %v", seed, slices.Sorted(maps.Keys(store.objects)), err)
			}
		})
	}
	if len(checked) != 3 {
		t.Error("checked only backups of these kinds:", checked)
	}
}
