package standby

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/statemachine"
	"github.com/ister-mq/ister/broker/internal/trie"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// memoryLog is a partition of either side.
type memoryLog struct {
	start, end model.Offset
	batches    []byte
}

// add appends a batch for each word.
func (l *memoryLog) add(words ...string) {
	for _, word := range words {
		l.batches = append(l.batches, at(l.end, word, 0)...)
		l.end += model.Offset(len(word))
	}
}

// batchAt is the first batch with records that ends after an offset, or nil.
func (l *memoryLog) batchAt(from model.Offset) []byte {
	for rest := l.batches; len(rest) > 0; {
		batch, after, h, _ := record.Next(rest)
		if h.NextOffset() > from && !h.Empty() {
			return slices.Clone(batch)
		}
		rest = after
	}
	return nil
}

// pair is a source and its standby, in virtual time. A fetch takes roundTrip, and brings one batch of one partition.
type pair struct {
	source
	statemachine.Control
	statemachine.Log
	follower *follower

	mu             sync.Mutex // guards the fields below
	theirs, own    []memoryLog
	follows        *metadata.Source
	fetchedAt      []time.Time
	failFetch      func() error // of a whole fetch
	failPartition  func() error
	failAppend     func() error
	failListOffset func() error
	failDelete     func() error
}

const roundTrip = 10 * time.Millisecond

func newPair(partitions int) *pair {
	never := func() error { return nil }
	return &pair{
		theirs: make([]memoryLog, partitions), own: make([]memoryLog, partitions),
		follows:   &metadata.Source{Topic: "orders"},
		failFetch: never, failPartition: never, failAppend: never, failListOffset: never, failDelete: never,
	}
}

// follow copies until the test ends.
func (p *pair) follow(t *testing.T) {
	s := &Standbys{cfg: Config{Control: p, Log: p, Logger: slog.New(slog.DiscardHandler)}}
	s.states.all = map[model.Partition]*state{}
	var mine []led
	for i := range p.own {
		mine = append(mine, led{id: model.Partition{Index: int32(i)}})
	}
	p.follower = s.newFollower(&metadata.Topic{Follows: p.follows}, mine)
	var running sync.WaitGroup
	running.Go(func() { (&copying{follower: p.follower, from: p, parts: p.follower.parts}).run(t.Context()) })
	t.Cleanup(running.Wait)
}

// after lets time pass, and then runs a function between two steps of the standby.
func (p *pair) after(wait time.Duration, do func()) {
	time.Sleep(wait)
	synctest.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	do()
}

// told is what the leader of a partition reports now.
func (p *pair) told(index int) (out report) {
	p.follower.states.note(model.Partition{Index: int32(index)}, func(one *state) { out = one.at(time.Now()) })
	return out
}

func (p *pair) Image() *metadata.Image {
	p.mu.Lock()
	defer p.mu.Unlock()
	return &metadata.Image{Topics: trie.From(map[model.TopicID]*metadata.Topic{{}: {Follows: p.follows}})}
}

func (p *pair) ages(context.Context, model.TopicID, model.NodeID, []int32) partitionAges { return nil }

func (p *pair) fetch(ctx context.Context, _ model.TopicID, _ model.NodeID, wanted []want) ([]fetched, error) {
	if err := sleep.For(ctx, roundTrip); err != nil {
		return nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fetchedAt = append(p.fetchedAt, time.Now())
	var answers []fetched
	isFull := false
	for _, w := range wanted {
		l := &p.theirs[w.Partition]
		got := fetched{start: l.start, stable: l.end, end: l.end, isOutside: w.From < l.start || w.From > l.end}
		if err := p.failPartition(); err != nil {
			got = fetched{err: err}
		} else if !got.isOutside && !isFull {
			got.records = l.batchAt(w.From)
			isFull = got.records != nil
		}
		answers = append(answers, got)
	}
	return answers, p.failFetch()
}

// Produce appends only at the end of the log. After a failure the batches are there or not, by their length.
func (p *pair) Produce(r *dataapi.ProduceRequest, done func()) {
	defer done()
	p.mu.Lock()
	defer p.mu.Unlock()
	l, batches := &p.own[r.Partitions[0].ID.Index], r.Partitions[0].Restored
	if h, _, _ := record.Parse(batches); h.BaseOffset != l.end {
		r.Results[0].Err = errors.New("the log ends elsewhere")
		return
	}
	if r.Results[0].Err = p.failAppend(); r.Results[0].Err != nil && len(batches)%2 == 0 {
		return
	}
	for len(batches) > 0 {
		batch, rest, h, _ := record.Next(batches)
		l.batches = append(l.batches, batch...)
		l.end, batches = h.NextOffset(), rest
	}
}

func (p *pair) Fetch(_ context.Context, r *dataapi.FetchRequest) dataapi.FetchResponse {
	p.mu.Lock()
	defer p.mu.Unlock()
	asked := r.Partitions[0]
	l := &p.own[asked.ID.Index]
	records := l.batchAt(asked.Offset)
	if records == nil && asked.Offset < l.end {
		records = record.BuildEndOfGap(l.end-1, 0)
	}
	return dataapi.FetchResponse{Partitions: []dataapi.FetchResult{{Records: records}}}
}

func (p *pair) ListOffsets(_ context.Context, queries []dataapi.OffsetQuery) []dataapi.OffsetAnswer {
	p.mu.Lock()
	defer p.mu.Unlock()
	l := p.own[queries[0].ID.Index]
	return []dataapi.OffsetAnswer{{Offset: l.start}, {Offset: l.end, Err: p.failListOffset()}}
}

func (p *pair) DeleteBefore(id model.Partition, _ model.LeaderEpoch, to model.Offset) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if to > p.own[id.Index].end {
		return errors.New("the offset is beyond the end")
	}
	if err := p.failDelete(); err != nil {
		return err
	}
	p.own[id.Index].start = to
	return nil
}

// expect checks the records of a partition of the standby, and that it reports to have caught up.
func (p *pair) expect(t *testing.T, index int, letters string, missed int64) {
	t.Helper()
	if got := shown(t, p.own[index].batches); got != letters {
		t.Errorf("partition %d has %q, expected %q", index, got, letters)
	}
	told, end := p.told(index), p.theirs[index].end
	isAtEnd := told.End != nil && *told.End == end && told.Known != nil && *told.Known == end
	isWell := told.Problem == "" && !told.IsUnchecked && !told.IsStopped && told.Behind <= 2*roundTrip
	if !isAtEnd || !isWell || told.Missed != missed {
		t.Errorf("partition %d reports %+v, expected all up to offset %d but %d missed records",
			index, told, end, missed)
	}
}

func TestEveryRecordArrivesOnceWhateverFails(t *testing.T) {
	for seed := range uint64(30) {
		synctest.Test(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			p, isFailing := newPair(3), true
			sometimes := func(failures ...error) func() error {
				return func() error {
					if !isFailing || random.IntN(6) > 0 {
						return nil
					}
					return failures[random.IntN(len(failures))]
				}
			}
			failure := errors.New("the leader has changed")
			p.failFetch, p.failAppend, p.failListOffset = sometimes(failure), sometimes(failure), sometimes(failure)
			p.failPartition = sometimes(failure, errThrottled)
			p.follow(t)
			for range 30 {
				p.after(100*time.Millisecond, func() { p.theirs[random.IntN(3)].add("abcdef"[random.IntN(6):]) })
			}
			p.after(0, func() { isFailing = false })
			p.after(2*retryPauseMax, func() {
				for i, l := range p.theirs {
					p.expect(t, i, shown(t, l.batches), 0)
				}
			})
		})
	}
}

func TestBusyPartitionDoesNotKeepOthersWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(3)
		for i := range p.theirs {
			p.theirs[i].add(slices.Repeat([]string{"a"}, 30)...)
		}
		p.follow(t)
		p.after(30*roundTrip, func() {
			for i, l := range p.own {
				if l.end != 10 {
					t.Errorf("partition %d got %d of 30 answers", i, l.end)
				}
			}
		})
	})
}

func TestStandbyIsBehindByTheAgeOfTheLastEndThatItHasReached(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(1)
		p.theirs[0].add("a", "b", "c", "d")
		p.follow(t)
		time.Sleep(roundTrip / 2)
		// The source stays three records ahead. Answer 1 shows offset 4 as its end, which answer 4 reaches. Answer 4
		// shows offset 7, and so on. Times are in round trips.
		for i, completeAt := range []int{0, 0, 0, 1, 1, 1, 4, 4, 4, 7} {
			p.after(roundTrip, func() {
				want := time.Duration(i+1-completeAt)*roundTrip + roundTrip/2
				if got := p.told(0).Behind; got != want || !p.follower.parts[0].lags {
					t.Errorf("after answer %d it is behind by %v, expected %v", i+1, got, want)
				}
				p.theirs[0].add("x")
			})
		}
		p.after(time.Second, func() {
			p.expect(t, 0, "abcdxxxxxxxxxx", 0)
			if p.follower.parts[0].lags {
				t.Error("it goes on asking for the ages of records although it keeps up")
			}
		})
	})
}

func TestNewStandbyBeginsWhereItsSourceDoes(t *testing.T) {
	for words, letters := range map[string]string{"ab cd": "....", "ab cd ef": "....ef"} {
		synctest.Test(t, func(t *testing.T) {
			p := newPair(1)
			p.theirs[0].add(strings.Fields(words)...)
			p.theirs[0].start = 4
			p.follow(t)
			p.after(time.Second, func() {
				p.expect(t, 0, letters, 0)
				if p.own[0].start != 4 {
					t.Errorf("the log starts at offset %d, expected 4", p.own[0].start)
				}
			})
		})
	}
}

func TestRecordsThatTheSourceDeletesTooEarlyAreCountedAndNoOthersGo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(1)
		p.theirs[0].add("ab")
		p.follow(t)
		p.after(time.Second, func() {
			p.theirs[0].add("cde", "fg")
			p.theirs[0].start = 5
		})
		p.after(time.Second, func() {
			p.expect(t, 0, "ab...fg", 3)
			if p.own[0].start != 0 {
				t.Errorf("the standby has deleted its records before offset %d", p.own[0].start)
			}
		})
	})
}

func TestStandbyStopsWhenItsSourceLosesRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(2)
		p.theirs[0].add("ab", "cd")
		p.follow(t)
		p.after(time.Second, func() {
			p.theirs[0] = memoryLog{}
			p.theirs[0].add("ab")
		})
		p.after(time.Second, func() {
			p.theirs[0].add("xy", "z")
			p.theirs[1].add("e")
		})
		p.after(time.Second, func() {
			told, letters := p.told(0), shown(t, p.own[0].batches)
			if letters != "abcd" || !told.IsStopped || !strings.Contains(told.Problem, "the source ends at offset 2") {
				t.Errorf("it has %q, and reports %+v", letters, told)
			}
			p.expect(t, 1, "e", 0)
		})
	})
}

// The source says that it has the offset, and refuses it anyway. Nothing is lost, so the standby must not stop.
func TestRefusedFetchAtTheEndsOfTheSourceIsAFailure(t *testing.T) {
	for _, got := range []fetched{{start: 0, end: 4}, {start: 4, end: 9}} {
		c, p := &copying{}, &part{end: 4}
		if err := c.skip(p, got); err == nil || p.isDone {
			t.Errorf("the source has the offsets %d to %d: stopped %v, error %v", got.start, got.end, p.isDone, err)
		}
	}
}

func TestFailingSourceIsReportedAndAskedLessAndLessOften(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(1)
		p.failPartition = func() error { return errors.New("not authorized") }
		p.follow(t)
		p.after(10*time.Second, func() {
			if told := p.told(0); told.Problem != "not authorized" || told.Behind != 10*time.Second {
				t.Errorf("it reports %+v", told)
			}
			pause := retryPause
			for i, at := range p.fetchedAt[1:] {
				if got := at.Sub(p.fetchedAt[i]) - roundTrip; got < pause || got >= pause+heldPause/5 {
					t.Errorf("after failure %d it rested for %v, expected %v", i+1, got, pause)
				}
				pause = min(2*pause, retryPauseMax)
			}
		})
	})
}

func TestThrottlingIsNoProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(2)
		p.own[0].add("a") // It is throttled while it compares, and the other partition while it copies.
		p.failPartition = func() error { return errThrottled }
		p.follow(t)
		p.after(time.Second, func() {
			first, second := p.told(0), p.told(1)
			if first.Problem != "" || second.Problem != "" || !first.IsUnchecked {
				t.Errorf("the partitions report %+v and %+v", first, second)
			}
		})
	})
}

func TestDelayedRecordsWaitWithoutLoadingTheSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const delay = 32 * time.Second
		p := newPair(1)
		p.follows.DelayMs = delay.Milliseconds()
		p.theirs[0].add("ab")
		heldUpTo := func() (end model.Offset) {
			p.follower.states.note(model.Partition{}, func(one *state) { end = one.heldUpTo })
			return end
		}
		p.follow(t)
		p.after(delay/2, func() { p.theirs[0].add("c") })
		p.after(delay/2-time.Second, func() {
			if p.own[0].end != 0 || len(p.fetchedAt) > int(delay/heldPause) || heldUpTo() != 3 {
				t.Errorf("%d records came early; %d fetches; held up to %d", p.own[0].end, len(p.fetchedAt), heldUpTo())
			}
			if behind := p.told(0).Behind; behind > 2*heldPause {
				t.Errorf("it has all that is due, and is behind by %v", behind)
			}
		})
		p.after(3*time.Second, func() {
			if got := shown(t, p.own[0].batches); got != "ab" {
				t.Errorf("after the delay of the first batch it has %q", got)
			}
		})
		p.after(delay/2+time.Second, func() {
			p.expect(t, 0, "abc", 0)
			if heldUpTo() != 0 {
				t.Errorf("it says that records up to offset %d still wait", heldUpTo())
			}
		})
	})
}

func TestNothingArrivesAfterAPromotion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(1)
		p.theirs[0].add("ab")
		p.follow(t)
		p.after(time.Second, func() {
			p.follows = nil
			p.theirs[0].add("c")
		})
		p.after(time.Minute, func() {
			if got := shown(t, p.own[0].batches); got != "ab" {
				t.Errorf("it has %q", got)
			}
		})
	})
}
