package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

func TestOnlyWhatMayPassIsTriedAgain(t *testing.T) {
	for failure, want := range map[error]int{
		io.EOF:                        1 + retriesMax,
		kerr.NotLeaderForPartition:    1 + retriesMax,
		kerr.TopicAuthorizationFailed: 1,
		errDeleted:                    1,
		&unreadError{"broker 1"}:      1,
		&client.Refusal{Kind: adminv1.Refusal_UNAVAILABLE}:  1 + retriesMax,
		&client.Refusal{Kind: adminv1.Refusal_PRECONDITION}: 1,
	} {
		synctest.Test(t, func(t *testing.T) {
			attempts := 0
			err := retry(t.Context(), func(context.Context) error { attempts++; return failure })
			if !errors.Is(err, failure) || attempts != want {
				t.Errorf("%#v: got %v after %d attempts, expected %d", failure, err, attempts, want)
			}
		})
	}
}

// A copy must never end without an error while the leader may have records that it has not sent.
func TestCopyOfALogThatYieldsNothing(t *testing.T) {
	const end = 10
	for name, one := range map[string]struct {
		answer    fetched
		err       error
		isDeleted bool
		fetches   int
		words     string // of the error; none: the copy ends well
	}{
		"no memory":        {fetched{readable: end}, nil, false, retriesMax, "sends no records"},
		"a new leader":     {fetched{readable: end - 1}, nil, false, 1 + retriesMax, "NOT_AVAILABLE"},
		"a shorter log":    {fetched{}, kerr.OffsetOutOfRange, false, 1, "OFFSET_OUT_OF_RANGE"},
		"a failing disk":   {fetched{logStart: 5}, kerr.KafkaStorageError, false, 1 + retriesMax, "health"},
		"a deleted topic":  {fetched{}, kerr.UnknownTopicID, true, 1, errDeleted.Error()},
		"an unknown topic": {fetched{}, kerr.UnknownTopicID, false, 1 + retriesMax, "UNKNOWN_TOPIC_ID"},
		"no permission":    {fetched{}, kerr.TopicAuthorizationFailed, true, 1, "AUTHORIZATION"},
	} {
		synctest.Test(t, func(t *testing.T) {
			fetches := 0
			c := &cluster{}
			c.isDeleted = func(context.Context, partitionOf) bool { return one.isDeleted }
			c.fetchFrom = func(ctx context.Context, _ partitionOf, _ int64, _ isolation) (fetched, error) {
				fetches++
				if fetches > 2*retriesMax {
					t.Fatalf("%s: the copy does not end", name)
				}
				return one.answer, errors.Join(sleep.For(ctx, fetchWait), one.err)
			}
			take := func(_ fetched, at int64) (int64, error) { return at, nil }
			_, err := c.read(t.Context(), partitionOf{}, 0, end, readCommitted, take)
			isAsExpected := (err == nil) == (one.words == "") && strings.Contains(fmt.Sprint(err), one.words)
			if !isAsExpected || fetches != one.fetches {
				t.Errorf("%s: got %v after %d fetches, expected %q after %d",
					name, err, fetches, one.words, one.fetches)
			}
		})
	}
}

func TestCopyRefusesWhatIsNotTheLogOfItsMoment(t *testing.T) {
	ofEpoch := func(epoch int32) batch {
		b := filled(0, 3)
		h := b.header()
		h.PartitionLeaderEpoch = epoch
		b.seal(h)
		return b
	}
	flipped := func(b batch) batch {
		b[headerBytes-20] ^= 1
		return b
	}
	for name, one := range map[string]struct {
		records   batch
		isRefused bool
	}{
		"records from before the moment": {ofEpoch(4), false},
		"records of a later leader":      {ofEpoch(5), true},
		"damaged records":                {flipped(filled(0, 3)), true},
		"a damaged gap":                  {flipped(gap(0, 3)), true},
	} {
		c := &copying{cluster: &cluster{}, laterEpoch: 5, copied: func(int) {}}
		_, err := c.take(t.Context(), fetched{records: one.records, aborted: newAborted(nil)}, 0, 3)
		if (err != nil) != one.isRefused || slices.Equal(c.data, one.records) == one.isRefused {
			t.Errorf("%s: kept %d bytes: %v", name, len(c.data), err)
		}
	}
}

func TestCopyKeepsToItsRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const bytesPerSecond, seconds = 1 << 20, 10
		c := Options{BytesPerSecond: bytesPerSecond}.cluster()
		c.fetchFrom = func(context.Context, partitionOf, int64, isolation) (fetched, error) {
			return fetched{records: make([]byte, bytesPerSecond)}, nil
		}
		began := time.Now()
		take := func(_ fetched, at int64) (int64, error) { return at + 1, nil }
		_, err := c.read(t.Context(), partitionOf{}, 0, seconds, readCommitted, take)
		if took := time.Since(began); err != nil || took < (seconds-1)*time.Second || took > seconds*time.Second {
			t.Errorf("%d seconds' worth of records took %v: %v", seconds, took, err)
		}
	})
}
