package backup

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
)

// forDrawnLogs runs a test in virtual time for each of some drawn logs.
func forDrawnLogs(t *testing.T, test func(*testing.T, *rand.Rand, *fakeLog)) {
	for seed := range uint64(40) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				random := rand.New(rand.NewPCG(seed, 0))
				test(t, random, drawLog(random))
			})
		})
	}
}

// newCopying prepares the backup of a log, in chunks and fetches of a few batches.
func newCopying(t *testing.T, random *rand.Rand, from *fakeLog) *copying {
	t.Helper()
	c, topic := from.serve(t)
	c.smallChunkBytes = 1 + random.IntN(300)
	c.fetchBytes = 1 + random.Int32N(300)
	return &copying{
		cluster: c, store: newShuffledStore(0, 0), place: place(topic.ID, 0), of: topic.partition(0),
		copied: func(int) {},
	}
}

// restoreInto brings a partition back, and returns the bytes that the restore has reported as written.
func restoreInto(t *testing.T, to *fakeLog, store Store, part Partition, readsAhead bool) (written int, _ error) {
	t.Helper()
	c, topic := to.serve(t)
	topic.Partitions = []Partition{part}
	w := &writing{
		cluster: c, store: store, place: place(topic.ID, 0), of: topic.partition(0), part: part,
		written: func(bytes int) { written += bytes }, readsAhead: readsAhead,
	}
	if err := w.run(t.Context()); err != nil {
		return written, err
	}
	return written, errors.Join(c.setStarts(t.Context(), []Topic{topic}), c.checkEnds(t.Context(), []Topic{topic}))
}

// expectWholeChunks checks that the chunks follow each other over a range, and that each was closed once it was full.
func expectWholeChunks(t *testing.T, c *copying, start, end int64) {
	t.Helper()
	at := start
	for _, name := range c.chunks {
		one, _ := parseChunk(name, 0)
		data, err := getChunk(t.Context(), c.store, c.place, one, nil)
		mustWork(t, errors.Join(err, verifyChunk(data, one)))
		if one.first != at || one.next < end && len(data) < c.fullBytes() {
			t.Fatalf("after offset %d comes the chunk %s with %d of %d bytes", at, name, len(data), c.fullBytes())
		}
		for rest := data; len(rest) > 0; _, rest, _ = split(rest) {
			if before := len(data) - len(rest); before >= c.fullBytes() {
				t.Fatalf("the chunk %s goes on after %d bytes, and is full at %d", name, before, c.fullBytes())
			}
		}
		at = one.next
	}
	if at != end {
		t.Fatalf("the chunks end at offset %d, expected %d", at, end)
	}
}

// The source changes its leader. The target refuses requests, loses answers, and loses its last batches.
func TestCommittedRecordsComeBackOnceAndAtTheirOffsets(t *testing.T) {
	forDrawnLogs(t, func(t *testing.T, random *rand.Rand, source *fakeLog) {
		source.start = random.Int64N(2) * random.Int64N(source.end())
		source.beforeFetch = func() *kerr.Error {
			return []*kerr.Error{kerr.NotLeaderForPartition, nil, nil}[random.IntN(3)]
		}
		c := newCopying(t, random, source)
		mustWork(t, c.run(t.Context(), source.start, source.end(), readCommitted))
		expectWholeChunks(t, c, source.start, source.end())
		isMomentary := func(name string) bool { one, _ := parseChunk(name, 0); return one.isMomentary }
		if c.expired != 0 || slices.ContainsFunc(c.chunks, isMomentary) {
			t.Errorf("a whole copy says that records before offset %d expired, and has the chunks %v",
				c.expired, c.chunks)
		}

		target := &fakeLog{}
		faults := attemptsMax - 1
		target.aroundProduce = func(appendThem func() *kerr.Error) *kerr.Error {
			faults--
			if faults < 0 {
				return appendThem()
			}
			switch random.IntN(4) {
			case 0:
				return kerr.NotLeaderForPartition
			case 1:
				_ = appendThem()
				return kerr.RequestTimedOut
			case 2:
				_ = appendThem()
				target.batches = target.batches[:random.IntN(len(target.batches)+1)]
				return kerr.NotEnoughReplicasAfterAppend
			}
			return appendThem()
		}
		part := Partition{Start: source.start, End: source.end(), Chunks: c.chunks}
		_, err := restoreInto(t, target, c.store, part, random.IntN(2) == 0)
		mustWork(t, err)
		if got, want := target.records(t), source.committedFrom(source.start); !slices.Equal(got, want) {
			t.Errorf("got the records %v, expected %v", got, want)
		}
		if target.start != source.start || target.end() != source.end() {
			t.Errorf("got the offsets %d to %d, expected %d to %d",
				target.start, target.end(), source.start, source.end())
		}
		// A deletion waits for the followers, so a log that begins at 0 gets none.
		if want := int(min(source.start, 1)); target.deletions != want {
			t.Errorf("got %d deletions for the start %d, expected %d", target.deletions, source.start, want)
		}
	})
}

func TestInterruptedRestoreWritesOnlyWhatIsMissing(t *testing.T) {
	forDrawnLogs(t, func(t *testing.T, random *rand.Rand, source *fakeLog) {
		c := newCopying(t, random, source)
		mustWork(t, c.run(t.Context(), 0, source.end(), readCommitted))
		part := Partition{End: source.end(), Chunks: c.chunks}
		whole := &fakeLog{}
		_, err := restoreInto(t, whole, c.store, part, false)
		mustWork(t, err)

		kept := random.IntN(len(whole.batches) + 1)
		target := &fakeLog{batches: slices.Clone(whole.batches[:kept])}
		for _, name := range c.chunks {
			if one, _ := parseChunk(name, 0); one.next <= target.end() { // It must not be read again.
				mustWork(t, c.store.Delete(t.Context(), c.place+name))
			}
		}
		written, err := restoreInto(t, target, c.store, part, true)
		mustWork(t, err)
		missing := len(slices.Concat(whole.batches[kept:]...))
		if got := target.records(t); !slices.Equal(got, source.committed) || written != missing {
			t.Errorf("got the records %v for %d bytes, expected %v for %d", got, written, source.committed, missing)
		}
	})
}

func TestCopyThatRetentionOvertakesSaysSoAndIsNotBuiltOn(t *testing.T) {
	forDrawnLogs(t, func(t *testing.T, random *rand.Rand, source *fakeLog) {
		start, end := 1+random.Int64N(source.end()), source.end()
		source.start = start
		c := newCopying(t, random, source)
		mustWork(t, c.run(t.Context(), 0, end, readCommitted))
		expectWholeChunks(t, c, 0, end)
		if c.expired != start {
			t.Errorf("records expired before offset %d, expected %d", c.expired, start)
		}
		for i, name := range c.chunks {
			if one, _ := parseChunk(name, 0); one.isMomentary != (i == 0) {
				t.Errorf("got the chunks %v, expected only the one with the hole to be momentary", c.chunks)
			}
		}
	})
}

func TestTransactionsThatEndAfterTheMomentAreLeftOut(t *testing.T) {
	forDrawnLogs(t, func(t *testing.T, random *rand.Rand, source *fakeLog) {
		before := source.batches[:1+random.IntN(len(source.batches))]
		end := before[len(before)-1].next()
		want := map[int64]bool{}
		var wantRecords []int64
		for i, b := range before {
			isItsMarker := func(m batch) bool { return m.attributes()&control != 0 && m.producer() == b.producer() }
			marker := slices.IndexFunc(before[i:], isItsMarker)
			switch {
			case b.isGap() || b.attributes()&control != 0:
			case b.producer() >= 0 && (marker < 0 || before[i+marker].controlKind() == 0):
				want[b.first()] = true
			default:
				for offset := b.first(); offset < b.next(); offset++ {
					wantRecords = append(wantRecords, offset)
				}
			}
		}
		c := newCopying(t, random, source)
		var err error
		if c.leftOut, err = c.uncommitted(t.Context(), c.of, 0, end); err != nil || !maps.Equal(c.leftOut, want) {
			t.Fatalf("got %v as uncommitted, expected %v: %v", c.leftOut, want, err)
		}
		mustWork(t, c.run(t.Context(), 0, end, readUncommitted))
		target := &fakeLog{}
		_, err = restoreInto(t, target, c.store, Partition{End: end, Chunks: c.chunks}, false)
		if got := target.records(t); err != nil || !slices.Equal(got, wantRecords) {
			t.Errorf("got the records %v, expected %v: %v", got, wantRecords, err)
		}
	})
}
