package objectstore

import (
	"errors"
	"net/http/httptest"
	"sync/atomic"
	"testing"
)

func TestBucketSendsEachPieceAfterItsPace(t *testing.T) {
	const size, pieceMax = 1 << 20, 64 << 10
	setAWS(t, someKeys)
	service := newLockedBucket(t, (*httptest.Server).Start)
	store, err := OpenBackups("s3://backups?plain=1&endpoint=" + service.Listener.Addr().String())
	mustWork(t, err)

	var paced atomic.Int64
	ctx := WithPace(t.Context(), func(bytes int) error {
		if bytes > pieceMax {
			t.Errorf("a piece has %d bytes", bytes)
		}
		paced.Add(int64(bytes))
		return nil
	})
	mustWork(t, store.Put(ctx, "whole", make([]byte, size)))
	if paced.Load() != size {
		t.Errorf("%d of %d bytes were paced", paced.Load(), size)
	}
}

func TestUploadWhosePaceFailsLeavesNoObject(t *testing.T) {
	setAWS(t, someKeys)
	service := newLockedBucket(t, (*httptest.Server).Start)
	store, err := OpenRemote("s3://backups?plain=1&endpoint=" + service.Listener.Addr().String())
	mustWork(t, err)

	ctx := WithPace(t.Context(), func(int) error { return errors.New("stopped") })
	if store.Put(ctx, "x", make([]byte, 1<<20)) == nil {
		t.Error("the upload has succeeded")
	}
	if _, err := store.Get(t.Context(), "x", nil); !errors.Is(err, ErrNotFound) {
		t.Errorf("got %v, expected no object", err)
	}
}
