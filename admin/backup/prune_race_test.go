package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/adminv1/adminv1connect"
	"github.com/ister-mq/ister/admin/client"
)

var errOutage = storeFailed(ReasonStoreUnavailable, "try again", errors.New("503 Slow Down"))

// hookedStore calls before ahead of each call. An error of before fails the call.
type hookedStore struct {
	Store
	before func(verb, name string) error
}

func (s hookedStore) Put(ctx context.Context, name string, data []byte) error {
	if err := s.before("put", name); err != nil {
		return err
	}
	return s.Store.Put(ctx, name, data)
}

func (s hookedStore) Get(ctx context.Context, name string, buf []byte) ([]byte, error) {
	if err := s.before("get", name); err != nil {
		return nil, err
	}
	return s.Store.Get(ctx, name, buf)
}

func (s hookedStore) List(ctx context.Context, prefix string) ([]Object, error) {
	if err := s.before("list", prefix); err != nil {
		return nil, err
	}
	return s.Store.List(ctx, prefix)
}

func (s hookedStore) Delete(ctx context.Context, name string) error {
	if err := s.before("delete", name); err != nil {
		return err
	}
	return s.Store.Delete(ctx, name)
}

// closedTopics are the topics of the cluster "c" that restores have created and not opened yet.
type closedTopics struct {
	adminv1connect.TopicsServiceClient
	backups sync.Map // has the id of a backup for the name of a topic
}

func (c *closedTopics) ListTopics(context.Context, *adminv1.ListTopicsRequest) (*adminv1.ListTopicsResponse, error) {
	out := &adminv1.ListTopicsResponse{}
	for name, id := range c.backups.Range {
		config := map[string]string{settingBackup: id.(string) + " from topic " + someTopicID}
		out.Topics = append(out.Topics, &adminv1.Topic{Name: name.(string), Config: config})
	}
	return out, nil
}

// prune prunes as a schedule of that cluster does that keeps one backup.
func (c *closedTopics) prune(ctx context.Context, store Store) (Pruned, error) {
	admin := &client.Client{Cluster: scheduledCluster{}, Topics: c}
	return PruneSeries(ctx, Options{Store: store, Admin: admin}, nil, 1)
}

// readBackup fails unless the manifest of that name and all its chunks are there.
func readBackup(ctx context.Context, store Store, name string) error {
	m, err := load(ctx, store, name)
	if err != nil {
		return err
	}
	return readChunks(ctx, store, m)
}

// restoreRace is a restore of an old backup that begins just before one of the store calls of a pruning.
type restoreRace struct {
	call int
	// isInterrupted ends the restore as soon as it has created its topic.
	isInterrupted bool
	// isKilled ends the pruning after that call.
	isKilled bool
}

// run returns the call before which the restore began, or "" if the pruning makes fewer calls.
func (r restoreRace) run(t *testing.T) (raced string) {
	ctx, store, topics := t.Context(), newShuffledStore(0, 0), &closedTopics{}
	old := putBackup(t, store, 1)
	putBackup(t, store, 2)

	var reading *lease
	var refusal error
	var restoring sync.WaitGroup
	restore := func() {
		reading, refusal = beginReading(ctx, store, old.ID)
		if refusal == nil && r.isInterrupted {
			topics.backups.Store("/default/a", old.ID)
			reading.release(ctx)
		}
	}
	calls := 0
	_, err := topics.prune(ctx, hookedStore{store, func(verb, name string) error {
		calls++
		if calls == r.call {
			raced = verb + " " + name
			restoring.Go(restore)
			synctest.Wait() // The restore has begun, or waits for the pruning.
		}
		if calls > r.call && r.isKilled {
			return errOutage
		}
		return nil
	}})
	if !r.isKilled {
		mustWork(t, err)
	}
	restoring.Wait()
	if raced == "" {
		return ""
	}
	if refusal != nil {
		expectRefusal(t, refusal, ReasonNotFound, "has just been removed")
		if readBackup(ctx, store, old.ID) == nil {
			t.Errorf("%+v, before %s: the restore of a backup that is there was refused", r, raced)
		}
		return raced
	}
	defer reading.release(ctx)
	_, err = topics.prune(ctx, store)
	if err := errors.Join(err, readBackup(ctx, store, old.ID)); err != nil {
		t.Errorf("%+v, before %s: %v", r, raced, err)
	}
	return raced
}

func TestRestoreThatBeginsDuringAPruningKeepsItsBackupOrIsRefused(t *testing.T) {
	for _, race := range []restoreRace{
		{}, {isInterrupted: true}, {isKilled: true}, {isInterrupted: true, isKilled: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			hasRacedDeletion := false
			for raced := "none yet"; raced != ""; {
				race.call++
				raced = race.run(t)
				hasRacedDeletion = hasRacedDeletion || raced == "delete "+manifests+idAt(1)+suffix
			}
			if !hasRacedDeletion {
				t.Errorf("%+v: the pruning never deleted the manifest", race)
			}
		})
	}
}

func TestReaderWaitsForADeletionWhoseOutcomeIsUnknown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, store := t.Context(), newShuffledStore(0, 0)
		old := putBackup(t, store, 1)
		putBackup(t, store, 2)
		_, err := Prune(ctx, hookedStore{store, func(verb, name string) error {
			if verb != "delete" || name != manifests+old.ID+suffix {
				return nil
			}
			time.AfterFunc(time.Second, func() { mustWork(t, store.Delete(ctx, name)) })
			return errOutage
		}}, 1)
		expectRefusal(t, err, ReasonStoreUnavailable, "503")

		began := time.Now()
		other, err := beginReading(ctx, store, idAt(2))
		mustWork(t, err)
		other.release(ctx)
		next, err := beginBackup(ctx, store)
		mustWork(t, err)
		next.release(ctx)
		if waited := time.Since(began); waited > 0 {
			t.Error("commands that do not need the old backup waited for", waited)
		}

		reading, err := beginReading(ctx, store, old.ID)
		if err == nil {
			reading.release(ctx)
		}
		expectRefusal(t, err, ReasonNotFound, "has just been removed")
	})
}

// failingWrites fails the first writes to a store.
func failingWrites(store Store, writes int, failure error) Store {
	return hookedStore{store, func(verb, _ string) error {
		if verb != "put" || writes == 0 {
			return nil
		}
		writes--
		return failure
	}}
}

func TestReaderIsProtectedOrRefusedWhenItsLeaseFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newShuffledStore(0, 0)
		old := putBackup(t, store, 1)
		putBackup(t, store, 2)

		_, err := Verify(t.Context(), Options{Store: failingWrites(store, 1000, errOutage)}, old)
		expectRefusal(t, err, ReasonStoreUnavailable, "backup "+old.ID+" cannot be protected from pruning")

		reading, err := beginReading(t.Context(), failingWrites(store, 1, errOutage), old.ID)
		mustWork(t, err)
		defer reading.release(t.Context())
		expectPruned(t, store, 1)
	})
}

func TestBackupIsReadFromAStoreThatCannotBeWritten(t *testing.T) {
	for _, failure := range []error{
		fs.ErrPermission,
		storeFailed(ReasonStoreDenied, "log in", errors.New("403 Access Denied")),
		storeFailed(ReasonStoreUnusable, "mount it for writing", syscall.EROFS),
		storeFailed(ReasonStoreUnavailable, "make room", fmt.Errorf("write backup: %w", syscall.ENOSPC)),
		storeFailed(ReasonStoreUnavailable, "make room", fmt.Errorf("write backup: %w", syscall.EDQUOT)),
		storeFailed(ReasonStoreUnavailable, "retry", minio.ErrorResponse{StatusCode: http.StatusInsufficientStorage}),
	} {
		store := newShuffledStore(0, 0)
		m := putBackup(t, store, 0)
		checked, err := Verify(t.Context(), Options{Store: failingWrites(store, 1000, failure)}, m)
		if err != nil || len(checked.Faults) > 0 {
			t.Errorf("%v: %+v: %v", failure, checked, err)
		}
	}
}

// rootsCopy ends the name of a copied manifest that only root may read.
const rootsCopy = "-by-root"

// withoutRoot is the store as the user of a schedule sees it.
func withoutRoot(store Store) Store {
	return hookedStore{store, func(verb, name string) error {
		if verb == "get" && strings.HasSuffix(name, rootsCopy+suffix) {
			return storeFailed(ReasonStoreDenied, "log in", fs.ErrPermission)
		}
		return nil
	}}
}

func TestCopiedManifestThatCannotBeReadKeepsItsChunks(t *testing.T) {
	ctx, store := t.Context(), newShuffledStore(0, 0)
	putBackup(t, store, 1)
	putBackup(t, store, 2)
	pin := "before-the-upgrade" + rootsCopy
	store.objects[manifests+pin+suffix] = store.objects[manifests+idAt(1)+suffix]

	_, err := Prune(ctx, withoutRoot(store), 1)
	expectRefusal(t, err, ReasonStoreDenied, manifests+pin+suffix)
	mustWork(t, readBackup(ctx, store, pin))

	_, err = LoadToRestore(ctx, withoutRoot(store), "latest")
	mustWork(t, err) // Only pruning has to know every file.
	expectPruned(t, store, 1, 1)
	mustWork(t, readBackup(ctx, store, pin))
}

func TestCopyThatIsWrittenDuringAPruningKeepsItsChunks(t *testing.T) {
	store := newShuffledStore(0, 0)
	putBackup(t, store, 1)
	putBackup(t, store, 2)
	original, pin := manifests+idAt(1)+suffix, manifests+"keep"+suffix
	store.objects[pin] = nil // cp has created the file, and written nothing yet.
	expectPruned(t, hookedStore{store, func(verb, name string) error {
		if verb == "delete" && name == original {
			store.objects[pin] = store.objects[original]
		}
		return nil
	}}, 1, 1)
	mustWork(t, readBackup(t.Context(), store, "keep"))
}
