package tier

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestEveryByteOfAChunkIsPacedInPieces(t *testing.T) {
	f := newFixture(t, 0)
	for _, size := range []int{1, pieceBytes, 5*pieceBytes + 1} {
		paced := 0
		err := f.store.putPaced(t.Context(), "chunk", make([]byte, size), func(_ context.Context, bytes int) error {
			if bytes > pieceBytes {
				t.Errorf("a piece has %d bytes", bytes)
			}
			paced += bytes
			return nil
		})
		if err != nil || paced != size {
			t.Errorf("%d of %d bytes were paced: %v", paced, size, err)
		}
	}
}

func TestWaitingForATurnUsesUpNoTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		ctx := withPausableTimeout(t.Context(), time.Minute)
		defer ctx.cancel(nil)
		for range 3 {
			time.Sleep(10 * time.Second)
			resume := ctx.pause()
			time.Sleep(time.Hour)
			resume()
		}
		<-ctx.Done()
		took := time.Since(began)
		if took != 3*time.Hour+time.Minute || !errors.Is(ctx.Err(), context.DeadlineExceeded) {
			t.Errorf("it has ended after %v with %v", took, ctx.Err())
		}
	})
}
