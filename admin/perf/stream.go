package perf

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// stampBytes at the start of a value tell the consumer when the record was due.
	stampBytes = 8
	// Records are due at whole ticks, since timers are no finer.
	tick = time.Millisecond

	burstRecordsMax = 64
	burstBytesMax   = 64 << 10
	// payloadSpan is longer than the window of most codecs, so that values do not repeat within it.
	payloadSpan = 4 << 20
)

// payload is random capital letters, as in Kafka's own tool. Each record's value is a slice of it.
type payload []byte

var letters = sync.OnceValue(func() payload {
	p := make(payload, payloadSpan)
	for i := range p {
		p[i] = 'A' + byte(rand.Uint32N(26))
	}
	return p
})

func newPayload(recordBytes int) payload {
	p := letters()
	for len(p) <= recordBytes {
		p = append(p[:len(p):len(p)], p...)
	}
	return p
}

// producer is one client. Its goroutine alone uses sent.
type producer struct {
	*kgo.Client
	session *Session
	name    string // of its group, or its transactional id
	number  int    // among the session's, from 0
	sent    int64
}

// fill makes r the next record. The partitions take turns, each with inARow records.
func (p *producer) fill(r *kgo.Record, inARow int) {
	s, size := p.session, int64(p.session.workload.RecordBytes)
	at := p.sent * size % (int64(len(s.payload)) - size)
	partition := (p.sent/int64(max(inARow, 1)) + int64(p.number*s.partitions/len(s.producers))) % int64(s.partitions)
	*r = kgo.Record{Topic: s.topic, Partition: int32(partition), Value: s.payload[at : at+size]}
	if keys := int64(s.workload.Keys); keys > 0 {
		r.Key = strconv.AppendInt(nil, p.sent%keys, 10)
	}
	p.sent++
}

func recordBytes(r *kgo.Record) int { return len(r.Key) + len(r.Value) }

// burst is records that are due together. Reusing it keeps the load generator's garbage collector idle.
type burst struct {
	records []kgo.Record // no longer than needed, since a producer that falls behind holds a burst for each tick
	stamped []byte       // the value of all of them, for Latency
	due     time.Duration
	left    int // not yet acknowledged; a client calls its promises one at a time
	promise func(*kgo.Record, error)
}

// stream runs the kind Produce, and with a consumer the kind Latency.
func (s *Session) stream(ctx context.Context, r *run) error {
	clients := len(s.producers)
	if s.consumer == nil {
		return s.together(ctx, clients, func(ctx context.Context, client int) error {
			_, err := s.producers[client].send(ctx, r)
			return err
		})
	}
	var sent, finished atomic.Int64
	flushed, setFlushed := context.WithCancel(ctx)
	defer setFlushed()
	return s.together(ctx, clients+1, func(ctx context.Context, client int) error {
		if client == clients {
			return s.receive(ctx, flushed, r, &sent)
		}
		n, err := s.producers[client].send(ctx, r)
		sent.Add(n)
		if finished.Add(1) == int64(clients) {
			setFlushed()
		}
		return err
	})
}

// send returns when all that it has sent is acknowledged.
func (p *producer) send(ctx context.Context, r *run) (sent int64, _ error) {
	w, isEndToEnd := p.session.workload, p.session.consumer != nil
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var pool sync.Pool
	pool.New = func() any {
		b := new(burst)
		b.promise = func(record *kgo.Record, err error) {
			if err != nil {
				fail(fmt.Errorf("produce to %s: %w", record.Topic, err))
			} else if !isEndToEnd {
				r.done(b.due, recordBytes(record))
			}
			b.left--
			if b.left == 0 {
				pool.Put(b)
			}
		}
		return b
	}
	most := int64(min(max(burstBytesMax/max(w.RecordBytes, 1), 1), burstRecordsMax))
	plan := schedule{rate: int64(cmp.Or(r.limit.Rate, w.Rate)), client: int64(p.number), clients: int64(w.Clients)}
	for quota := r.quota(p.number, w.Clients); sent < quota && ctx.Err() == nil; {
		n, due := min(most, quota-sent), r.now()
		if plan.rate > 0 && !r.limit.unpaced {
			due, n = plan.next(sent, n)
			if !r.await(ctx, due) {
				break
			}
		} else if r.isStopped() {
			break
		}
		b := pool.Get().(*burst)
		b.due, b.left = due, int(n)
		b.records = slices.Grow(b.records[:0], int(n))[:n]
		if isEndToEnd {
			b.stamped = binary.BigEndian.AppendUint64(b.stamped[:0], uint64(due))
		}
		now := time.Now()
		for i := range n {
			record := &b.records[i]
			p.fill(record, r.limit.InARow)
			if record.Timestamp = now; isEndToEnd {
				if i == 0 {
					b.stamped = append(b.stamped, record.Value[stampBytes:]...)
				}
				record.Value = b.stamped
			}
			p.Produce(ctx, record, b.promise)
		}
		sent += n
	}
	_ = p.Flush(ctx) // It fails only when ctx ends, whose cause says more.
	return sent, context.Cause(ctx)
}

// schedule deals the records of a rate out to the clients in turn.
type schedule struct{ rate, client, clients int64 }

func (s schedule) due(sent int64) time.Duration {
	n := sent*s.clients + s.client
	return time.Duration(n/s.rate)*time.Second + time.Duration(n%s.rate*int64(time.Second/tick)/s.rate)*tick
}

// next is when the client's next record is due, and how many are due with it.
func (s schedule) next(sent, most int64) (due time.Duration, n int64) {
	due, n = s.due(sent), 1
	for n < most && s.due(sent+n) == due {
		n++
	}
	return due, n
}

// await waits until a record is due, and reports whether to send it. A producer that has fallen behind still stops on
// time, so its lower rate shows that it fell behind. The latency of the records that it did send includes the delay.
func (r *run) await(ctx context.Context, due time.Duration) bool {
	if wait := due - r.now(); wait > 0 {
		timer := time.NewTimer(wait)
		defer timer.Stop()
		select {
		case <-timer.C:
		case <-r.stopped:
		case <-ctx.Done():
			return false
		}
	}
	return !r.isStopped() && (r.limit.Duration == 0 || due < r.limit.Duration)
}

// receive reads until the producers have flushed, and it has as many records as they sent.
func (s *Session) receive(ctx, flushed context.Context, r *run, sent *atomic.Int64) error {
	for received := int64(0); flushed.Err() == nil || received < sent.Load(); {
		polling := flushed
		if flushed.Err() != nil {
			polling = ctx
		}
		fetches := s.consumer.PollFetches(polling)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err := fetches.Err(); err != nil && !errors.Is(err, context.Canceled) {
			return fmt.Errorf("consume %s: %w", s.topic, err)
		}
		for record := range fetches.RecordsAll() {
			if len(record.Value) < stampBytes {
				return fmt.Errorf("consume %s: somebody else has written to it", s.topic)
			}
			if next := s.next[record.Partition]; record.Offset > next {
				return fmt.Errorf("consume %s: %w: offsets %d to %d of partition %d",
					s.topic, ErrOvertaken, next, record.Offset-1, record.Partition)
			}
			s.next[record.Partition] = record.Offset + 1
			r.done(time.Duration(binary.BigEndian.Uint64(record.Value)), recordBytes(record))
			received++
		}
	}
	return nil
}
