package app

import (
	"context"
	"crypto/rand"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/scenarios/internal/effect"
	"github.com/ister-mq/ister/scenarios/internal/intercept"
)

const (
	// feedEvery is short, so that the program has several produce requests in flight when a fault hits one.
	feedEvery          = 20 * time.Millisecond
	transactionTimeout = 10 * time.Second
	retryAfter         = 100 * time.Millisecond
	// While some partitions have no room, the others get so many inputs more. Under same-result that is also how far
	// the partitions' timestamps can be apart.
	backlogMax, comparedBacklogMax = 10_000, 64
)

// feeder writes the tape's inputs, as fast as the rate and the ledger's windows allow. Each partition gets its inputs
// in the tape's order.
type feeder struct {
	ledger  *ledger
	client  *kgo.Client
	options []kgo.Opt // of its clients
	hands   *hands    // nil: inputs are produced
	script  script
	// traits tells how the program reads, which is known before its first input.
	traits func() intercept.Traits

	flowing atomic.Bool

	// mu is held while a burst is written, also across I/O, so that pause can wait for its end.
	mu         sync.Mutex
	tape       *tape
	backlog    []input     // drawn and not yet written, oldest first
	transactor *kgo.Client // nil until it is needed, and after an error
	transactAs string      // its transactional id; "" before the first transaction
	isPlain    bool        // the cluster allows no transactions
}

// script says how a tape is played.
type script struct {
	rate       int  // inputs a second, at most
	ignoreRoom bool // the ledger's windows do not count
	turns      int  // at which the tape ends; 0: never
	// The turns from gapFrom on, up to and without gapTo, are left out.
	gapFrom, gapTo int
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
		credit += float64(f.script.rate) * feedEvery.Seconds()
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
	full := map[intercept.Partition]bool{}
	limit := backlogMax
	if f.tape.config.isCompared() {
		limit = comparedBacklogMax
	}
	for next, draws := 0, n; n > 0; {
		if next == len(f.backlog) {
			if draws == 0 || len(f.backlog) >= limit || f.hasEnded() {
				break
			}
			draws--
			if err := f.draw(); err != nil {
				return err
			}
			continue
		}
		in := f.backlog[next]
		if at := in.partition(); full[at] || !f.script.ignoreRoom && !f.ledger.hasRoom(at) {
			full[at], next = true, next+1
			continue
		}
		f.backlog, n = slices.Delete(f.backlog, next, next+1), n-1
		f.write(ctx, in)
	}
	return nil
}

// hasEnded needs mu.
func (f *feeder) hasEnded() bool { return f.script.turns > 0 && f.tape.turn >= f.script.turns }

// draw adds a turn to the backlog. It needs mu.
func (f *feeder) draw() error {
	turn := f.tape.turn
	inputs, err := f.tape.next()
	for i := range inputs {
		inputs[i].turn = turn
	}
	if turn < f.script.gapFrom || turn >= f.script.gapTo {
		f.backlog = append(f.backlog, inputs...)
	}
	return err
}

// write needs mu.
func (f *feeder) write(ctx context.Context, in input) {
	switch {
	case (in.isAborted || in.isCommitted) && f.mayTransact(ctx):
		f.writeInTransaction(ctx, in)
	case in.isAborted:
	case f.hands != nil:
		f.hands.give(ctx, in)
	default:
		i := f.ledger.send(in, effect.Unknown)
		f.client.Produce(ctx, in.record, func(r *kgo.Record, err error) { f.ledger.sent(i, r.Offset, err) })
	}
}

// mayTransact tries once whether the cluster allows transactions, which an attached one may not. Exactly-once cannot be
// judged without them. It needs mu.
func (f *feeder) mayTransact(ctx context.Context) bool {
	if f.transactAs == "" {
		f.transactAs = "ister-test-" + rand.Text()
		f.isPlain = f.tape.config.Expect != effect.ExactlyOnce && f.transact(ctx, nil) != nil
	}
	return !f.isPlain
}

// writeInTransaction returns only when no transaction is open, since one would hold the program's reads back.
func (f *feeder) writeInTransaction(ctx context.Context, in input) {
	if f.client.Flush(ctx) != nil { // The inputs before it keep their places.
		return
	}
	if ignoresAborts(f.tape.config.Expect, f.traits()) {
		in.isAborted, in.isCommitted = false, true
	}
	for next := &in; f.transact(ctx, next) != nil && sleep.For(ctx, retryAfter) == nil; next = nil {
		// A new producer with the same transactional id ends what the old one left open.
		f.closeTransactor()
	}
}

// transact writes an input, or with nil only initializes the producer. No commit is ever sent for an input that is to
// be aborted, so it is aborted whatever fails. One that is to be committed is acknowledged only with its commit.
func (f *feeder) transact(ctx context.Context, in *input) (err error) {
	ctx, cancel := context.WithTimeout(ctx, transactionTimeout)
	defer cancel()
	if f.transactor == nil {
		transactional := []kgo.Opt{kgo.TransactionalID(f.transactAs), kgo.TransactionTimeout(transactionTimeout)}
		if f.transactor, err = kgo.NewClient(slices.Concat(f.options, transactional)...); err != nil {
			return err
		}
	}
	if _, _, err := f.transactor.ProducerID(ctx); err != nil || in == nil {
		return err
	}
	if err := f.transactor.BeginTransaction(); err != nil {
		return err
	}
	outcome := effect.Aborted
	if in.isCommitted {
		outcome = effect.Unknown
	}
	i, written := f.ledger.send(*in, outcome), make(chan error, 1)
	f.transactor.Produce(ctx, in.record, func(_ *kgo.Record, err error) { written <- err })
	select {
	case err = <-written:
	case <-ctx.Done(): // A batch that is in flight is not given up with its context.
		err = ctx.Err()
	}
	offset := int64(-1)
	if err == nil {
		offset = in.record.Offset
		err = f.transactor.EndTransaction(ctx, kgo.TransactionEndTry(in.isCommitted))
	}
	f.ledger.sent(i, offset, err)
	return err
}

func (f *feeder) closeTransactor() {
	if f.transactor != nil {
		f.transactor.Close()
		f.transactor = nil
	}
}

// pause stops feeding, and returns when every input has its response.
func (f *feeder) pause(ctx context.Context) error {
	f.flowing.Store(false)
	paused := make(chan struct{})
	go func() { // It ends with the burst that is under way, at the latest when the feeder does.
		f.mu.Lock()
		defer f.mu.Unlock()
		if f.hands != nil {
			f.hands.busy.Wait()
		}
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

// playTo writes what is left of the tape up to a turn, without regard to the windows. The feeder is paused.
func (f *feeder) playTo(ctx context.Context, turn int) (turns int, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	// A slow program may be thousands of turns behind. Only a run that is compared with others needs them all.
	if !f.tape.config.isCompared() {
		f.backlog = slices.DeleteFunc(f.backlog, func(in input) bool { return in.turn >= turn })
	}
	for err == nil && f.tape.turn < turn {
		err = f.draw()
	}
	if err != nil {
		return 0, err
	}
	f.backlog = append(f.backlog, f.tape.end()...)
	return f.tape.turn, f.flush(ctx)
}

// writeLast writes an input for every key, with timestamps that are later by so much. The feeder is paused.
func (f *feeder) writeLast(ctx context.Context, later time.Duration) (err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	topics := f.tape.topics()
	if !f.tape.config.isCompared() { // An id is in one topic.
		topics = topics[:1]
	}
	if f.backlog, err = f.tape.forEachKey(topics, later); err != nil {
		return err
	}
	f.tape.turn += len(f.backlog)
	return f.flush(ctx)
}

// flush writes the backlog. It needs mu.
func (f *feeder) flush(ctx context.Context) error {
	for _, in := range f.backlog {
		f.write(ctx, in)
	}
	f.backlog = nil
	return f.client.Flush(ctx)
}

// isPlayed reports that the script's last turn has been written.
func (f *feeder) isPlayed() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.hasEnded() && len(f.backlog) == 0
}

// close is called after run has returned.
func (f *feeder) close() {
	if f.hands != nil {
		f.hands.busy.Wait()
	}
	f.closeTransactor()
	f.client.Close()
}
