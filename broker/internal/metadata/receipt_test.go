package metadata

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"
	"time"
)

// keeping applies a receipt that is written by itself.
func keeping(t *testing.T, im *Image, c Claim, now time.Time) (_ *Image, hasRival bool) {
	t.Helper()
	d, err := Decide(im, &KeepReceipt{Claim: c}, Env{Now: now})
	if err != nil {
		t.Fatal(err)
	}
	after, _ := im.Apply(Batch{Base: im.Revision, Records: d.Records})
	return after, d.Result.(*ReceiptResult).HasRival
}

// Receipts of random sizes come at random paces, some for a key that is there.
func TestReceiptsAreBoundedAndNoneIsMissingUnnoticed(t *testing.T) {
	t.Parallel()
	for seed, pace := range []struct {
		count, bytes int
		pause        time.Duration
	}{
		{receiptsMax + 200, 10, time.Millisecond},
		{100, ReceiptBytesMax, time.Second},
		{300, 100, time.Minute},
	} {
		random := rand.New(rand.NewPCG(uint64(seed), 1))
		im, now := formed(t, Level6), time.Unix(1e9, 0).UTC()
		written, sealed := map[string]time.Time{}, make([]byte, pace.bytes)
		for i := range pace.count {
			key := fmt.Sprint(i - random.IntN(50)/49*random.IntN(20))
			now = now.Add(time.Duration(random.Int64N(int64(pace.pause))))
			im, _ = keeping(t, im, Claim{Receipt: Receipt{Key: key, Sealed: sealed[:random.IntN(pace.bytes)]}}, now)
			written[key] = now
			bytes := 0
			for _, r := range im.Receipts.Kept {
				bytes += len(r.Sealed)
			}
			kept := im.Receipts.Kept
			if len(kept) > receiptsMax || bytes > receiptsBytesMax || now.Sub(kept[0].At) >= ReceiptLifetime {
				t.Fatalf("seed %d: %d receipts of %d bytes, the oldest %v old", seed, len(kept), bytes, now.Sub(kept[0].At))
			}
		}
		if len(im.Receipts.Kept) == len(written) {
			t.Errorf("seed %d has reached no bound", seed)
		}
		for key, at := range written {
			if im.Receipts.Find(key) == nil && !at.Before(im.Receipts.CompleteSince) {
				t.Errorf("seed %d: the receipt of %v is gone, and none should be since %v", seed, at, im.Receipts.CompleteSince)
			}
		}
		snapshot, err := im.Encode()
		if err != nil {
			t.Fatal(err)
		}
		if restored, err := DecodeImage(snapshot); err != nil || !reflect.DeepEqual(restored.Receipts, im.Receipts) {
			t.Errorf("seed %d: a snapshot does not give the receipts back: %v", seed, err)
		}
	}
}

func TestAttemptGoesOnOnlyFromTheReceiptThatItHasRead(t *testing.T) {
	t.Parallel()
	claimOf := func(attempt, resumes string, isFinal bool) Claim {
		return Claim{Receipt: Receipt{Key: "k", Attempt: attempt, IsFinal: isFinal}, Resumes: resumes}
	}
	for name, c := range map[string]struct {
		first, second Claim
		hasRival      bool
	}{
		"its own plan":                 {claimOf("a", "", false), claimOf("a", "", true), false},
		"its own result":               {claimOf("a", "", true), claimOf("a", "", true), false},
		"its own result, by its plan":  {claimOf("a", "", true), claimOf("a", "", false), true},
		"a plan that it has read":      {claimOf("a", "", false), claimOf("b", "a", true), false},
		"a plan that it has not read":  {claimOf("a", "", false), claimOf("b", "", true), true},
		"a plan that was taken over":   {claimOf("c", "a", false), claimOf("b", "a", true), true},
		"a plan that has a result now": {claimOf("a", "", true), claimOf("b", "a", true), true},
	} {
		im, _ := keeping(t, formed(t, Level6), c.first, time.Time{})
		if _, hasRival := keeping(t, im, c.second, time.Time{}); hasRival != c.hasRival {
			t.Errorf("%s: a receipt by itself has a rival: %t", name, hasRival)
		}
		d, err := c.second.Decide(im, &CreateNamespace{Name: "shop"}, Env{})
		if c.hasRival && err != ErrRivalAttempt || !c.hasRival && len(d.Records) != 2 {
			t.Errorf("%s: a command gives %d records, %v", name, len(d.Records), err)
		}
	}
}

func TestReceiptsBeginWithLevel6(t *testing.T) {
	t.Parallel()
	im, now := formed(t, Level5), time.Unix(1e9, 0)
	d, err := Decide(im, &RaiseLevel{}, Env{Now: now})
	if err != nil || len(d.Records) != 1 {
		t.Fatalf("the raise gives %d records, %v", len(d.Records), err)
	}
	if after, _ := im.Apply(Batch{Base: im.Revision, Records: d.Records}); !after.Receipts.CompleteSince.Equal(now) {
		t.Errorf("receipts are complete since %v, expected the time of the upgrade", after.Receipts.CompleteSince)
	}
}
