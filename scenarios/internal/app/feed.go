package app

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/internal/records"
	"github.com/ister-mq/ister/internal/sleep"
	"github.com/ister-mq/ister/scenarios/internal/effect"
)

const (
	// feedEvery is short, so that the program has several produce requests in flight when a fault hits one.
	feedEvery = 20 * time.Millisecond
	// Under exactly-once, abortedRecords inputs are written and aborted after every abortAfter others.
	abortAfter, abortedRecords = 50, 2
	abortTimeout               = 10 * time.Second
	retryAfter                 = 100 * time.Millisecond
)

// feeder writes inputs, as fast as the rate and the ledger's windows allow.
type feeder struct {
	source  *source
	encoder *records.Encoder // nil: inputs have no schema
	ledger  *ledger
	client  *kgo.Client
	options []kgo.Opt // of its clients
	rate    int
	keys    []string
	abortAs string // the transactional id for aborted inputs; "": there are none

	flowing atomic.Bool

	// mu is held while a burst is written, also across I/O, so that pause can wait for its end.
	mu         sync.Mutex
	random     *rand.Rand
	turn       int
	number     int64 // of the next input
	seqs       map[string]int
	sinceAbort int
	aborter    *kgo.Client // nil until it is needed, and after an error
}

// run feeds until ctx ends, or an input cannot be made.
func (f *feeder) run(ctx context.Context) error {
	ticker := time.NewTicker(feedEvery)
	defer ticker.Stop()
	for credit := 0.0; ; {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
		credit += float64(f.rate) * feedEvery.Seconds()
		n := int(credit)
		credit -= float64(n)
		if err := f.burst(ctx, n); err != nil {
			return err
		}
	}
}

func (f *feeder) burst(ctx context.Context, n int) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.flowing.Load() {
		return nil
	}
	for range n {
		in, key, err := f.draw()
		if err != nil {
			return err
		}
		if !f.ledger.hasRoom(in.record.Partition) {
			continue
		}
		f.number++
		f.seqs[key]++
		f.sinceAbort++
		i := f.ledger.send(in, effect.Unknown)
		f.client.Produce(ctx, in.record, func(r *kgo.Record, err error) { f.ledger.sent(i, r.Offset, err) })
	}
	if f.abortAs == "" || f.sinceAbort < abortAfter {
		return nil
	}
	f.sinceAbort = 0
	return f.writeAborted(ctx)
}

// draw makes the next input. It uses up neither its number nor its place in its key's sequence.
func (f *feeder) draw() (in input, key string, err error) {
	key = f.keys[f.random.IntN(len(f.keys))]
	if in, err = f.source.make(draw{turn: f.turn, number: f.number, key: key, seq: f.seqs[key] + 1}); err != nil {
		return in, key, fmt.Errorf("make an input: %w", err)
	}
	if in.record.Value, err = f.encoder.Encode(in.record.Value); err != nil {
		return in, key, fmt.Errorf("input %s %w", excerpt(in.id), err)
	}
	f.turn++
	in.record.Topic, in.record.Partition = f.ledger.topic, partitionOf(in.record.Key, len(f.ledger.partitions))
	return in, key, nil
}

// writeAborted writes inputs in a transaction that it aborts. It returns only when no transaction is open, since one
// would hold the program's reads back. No commit is ever sent, so the inputs are aborted whatever fails.
func (f *feeder) writeAborted(ctx context.Context) error {
	var inputs []input
	for range abortedRecords {
		in, _, err := f.draw()
		if err != nil {
			return err
		}
		f.number++
		inputs = append(inputs, in)
	}
	for f.abort(ctx, inputs) != nil && sleep.For(ctx, retryAfter) == nil {
		// A new producer with the same transactional id aborts what the old one left open.
		f.closeAborter()
		inputs = nil
	}
	return nil
}

func (f *feeder) abort(ctx context.Context, inputs []input) error {
	ctx, cancel := context.WithTimeout(ctx, abortTimeout)
	defer cancel()
	if f.aborter == nil {
		transactional := []kgo.Opt{kgo.TransactionalID(f.abortAs), kgo.TransactionTimeout(abortTimeout)}
		client, err := kgo.NewClient(slices.Concat(f.options, transactional)...)
		if err != nil {
			return err
		}
		f.aborter = client
	}
	if _, _, err := f.aborter.ProducerID(ctx); err != nil {
		return err
	}
	if err := f.aborter.BeginTransaction(); err != nil {
		return err
	}
	for _, in := range inputs {
		i := f.ledger.send(in, effect.Aborted)
		f.aborter.Produce(ctx, in.record, func(r *kgo.Record, err error) { f.ledger.sent(i, r.Offset, err) })
	}
	if err := f.aborter.Flush(ctx); err != nil {
		return err
	}
	return f.aborter.EndTransaction(ctx, kgo.TryAbort)
}

func (f *feeder) closeAborter() {
	if f.aborter != nil {
		f.aborter.Close()
		f.aborter = nil
	}
}

// pause stops feeding, and returns when every input has its response.
func (f *feeder) pause(ctx context.Context) error {
	f.flowing.Store(false)
	paused := make(chan struct{})
	go func() { // It ends with the burst that is under way, at the latest when the feeder does.
		f.mu.Lock()
		defer f.mu.Unlock()
		close(paused)
	}()
	select {
	case <-paused:
		return f.client.Flush(ctx)
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (f *feeder) resume() { f.flowing.Store(true) }

// close is called after run has returned.
func (f *feeder) close() {
	f.closeAborter()
	f.client.Close()
}
