package intercept

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

const (
	// unseenFor bounds the wait for an exchange that the program has never made. It covers the usual intervals of
	// heartbeats and commits, and the pause between a client's metadata requests.
	unseenFor = 6 * time.Second
	// secondErrorFor bounds the wait for a copy's fetch, after its produce was refused.
	secondErrorFor = 500 * time.Millisecond
	// rebalanceCost is the usual heartbeat interval, after which the members learn of a rebalance.
	rebalanceCost = 3 * time.Second
	// readAheadFor is how long the new owner of a partition gets to read from where it should not.
	readAheadFor = time.Second
)

// change alters the cluster while an exchange waits.
type change func(*injection, context.Context, *catch) error

// provocation is a fault that makes a copy send a request which it does not send while all is well.
type provocation struct {
	doc  string // begins the doc of a row
	run  script
	cost time.Duration
	// patience bounds the wait for the request; 0: that of the fault.
	patience time.Duration
}

var (
	byRestart   = &provocation{"in a restart after SIGKILL", (*injection).killAtDelivery, rebalanceCost, 0}
	byExpulsion = &provocation{"after an expulsion", (*injection).expel, 2 * rebalanceCost, 0}
	byElection  = &provocation{"after a leader election", (*injection).elect, time.Second, unseenFor}

	byBacklog = &provocation{"after a slow fetch", (*injection).delayFetch, time.Second, unseenFor}

	byLeaderErrors     = &provocation{"after a leader's error", (*injection).denyLeadership, time.Second, unseenFor}
	byCoordinatorError = &provocation{"after NOT_COORDINATOR", (*injection).denyGroup, time.Second, unseenFor}
)

// strike is the script of the generic rows.
func (in *injection) strike(ctx context.Context) error {
	p, row, b := in.proxy, &in.row, in.row.at
	// Guarded by proxy.mu.
	var (
		victim   *Endpoint
		isStruck bool
		fits     = func(e *Endpoint) bool {
			return b.provoke == nil && (in.fault.Copy == "" || e.name == in.fault.Copy)
		}
	)
	t := in.setTrap(row.Moment, func(x *exchange) bool {
		if victim != nil && victim.ended() && !isStruck {
			victim = nil // What it had in the trap was dropped, so the fault is still to come.
		}
		again := victim == x.copy() && row.span > 0
		if victim != nil && !again || !fits(x.copy()) || !in.strikes(x) {
			return false
		}
		victim = x.copy()
		return true
	})
	if b.provoke != nil {
		err := in.provoke(ctx, func(is func(*Endpoint) bool) { fits = is })
		if err != nil || !in.outcome.Hit {
			return err
		}
	}
	c := t.next(ctx, in.deadline)
	if c == nil {
		if in.outcome.Hit {
			in.outcome.Partial = true
			in.outcome.Detail += ", but no " + b.what + " followed"
		}
		return nil
	}
	e := c.copy()
	p.update(func() { victim, isStruck = e, true })
	in.describe(c)
	living, cancel := during(ctx, e)
	defer cancel()
	for until := time.Now().Add(row.span); c != nil; c = t.next(living, until) {
		if err := in.act(ctx, c); err != nil || row.span == 0 {
			t.close()
			return in.finish(ctx, err)
		}
	}
	return nil
}

// strikes says whether the row applies to an exchange. It runs under proxy.mu.
func (in *injection) strikes(x *exchange) bool {
	if !in.row.at.matches(x) || x.key() == kmsg.Produce && in.row.at != atAny && !in.produces(x) {
		return false
	}
	// An error that is said to hide an effect must have one to hide.
	return in.row.Moment == Before || !in.row.Effect || in.row.code == nil || succeeded(x)
}

// succeeded says whether the broker has carried a request out. It runs under proxy.mu.
func succeeded(x *exchange) bool {
	switch r := x.response.(type) {
	case *kmsg.ProduceResponse, *kmsg.OffsetCommitResponse:
		return len(x.copy().outcomes(x)[""]) == len(x.spans)
	case *kmsg.AddPartitionsToTxnResponse:
		return len(r.Topics) > 0 && len(r.Topics[0].Partitions) > 0 && r.Topics[0].Partitions[0].ErrorCode == 0
	}
	return x.response != nil && errorCode(x.response) == 0
}

// describe records the hit.
func (in *injection) describe(c *catch) {
	e := c.copy()
	spans := read(in.proxy, func() []Span {
		switch fetched := e.fetched(c.exchange); {
		case c.key() == kmsg.Produce && c.response != nil:
			return e.outcomes(c.exchange)[""]
		case c.key() == kmsg.Produce:
			return c.spans
		case len(c.advance) > 0:
			return c.advance
		case len(fetched) > 0:
			return fetched
		}
		return e.uncommitted()
	})
	detail := e.name + ": " + in.row.Doc
	switch {
	case c.key() == kmsg.Produce && c.response == nil:
		detail += " (" + plural.Count(records(spans), "record") + ")"
	case len(spans) > 0:
		detail += " (" + describeSpans(spans) + ")"
	}
	in.hit(e, spans, "%s", detail)
}

// act does the row's action to one exchange.
func (in *injection) act(ctx context.Context, c *catch) error {
	p, row := in.proxy, &in.row
	p.update(func() { c.copy().doubt(c.request) })
	if row.change != nil {
		if err := row.change(in, ctx, c); err != nil {
			return err
		}
	}
	if !row.Effect {
		in.noteRecords(c)
	}
	var d decision
	switch {
	case row.Action == Kill:
		return in.kill(ctx, c.copy())
	case row.Action == Break:
		d.drop = true
	case row.Action == Hold:
		holding, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(c.conn.open, cancel)()
		_ = sleep.For(holding, row.delay) // It also ends when the client gives up.
	case row.edit != nil:
		p.update(func() { row.edit(c.exchange) })
		d.edited = true
	case row.code != nil && row.Moment == Before && row.code.Retriable && couldBeOvertaken(c.request):
		d.drop = true
	case row.code != nil:
		d.answer = refusal(c.request, row.code)
	}
	c.decide(d)
	return nil
}

// finish runs what follows a row's action.
func (in *injection) finish(ctx context.Context, err error) error {
	if err != nil || in.row.next == nil {
		return err
	}
	_, err = in.nested(ctx, in.row.next, Fault{Topic: in.fault.Topic}, time.Now().Add(3*unseenFor), nil)
	return err
}

// nested runs another script as a part of this fault. struck, if not nil, learns of the copy before that is hit.
func (in *injection) nested(ctx context.Context, run script, f Fault, deadline time.Time, struck func(*Endpoint)) (
	Outcome, error,
) {
	part := &injection{proxy: in.proxy, fault: f, deadline: deadline, struck: struck}
	defer part.closeTraps()
	err := run(part, ctx)
	return part.outcome, err
}

// provoke runs the provocation of the row's boundary, and tells which endpoints can answer it, under proxy.mu: the one
// that was hit, and any that is opened later, since the process may be killed or exit.
func (in *injection) provoke(ctx context.Context, aim func(is func(*Endpoint) bool)) error {
	p, by, began := in.proxy, in.row.at.provoke, time.Now()
	o, err := in.nested(ctx, by.run, in.fault, in.deadline, func(hit *Endpoint) {
		p.update(func() {
			older := slices.Clone(p.endpoints)
			aim(func(e *Endpoint) bool { return e == hit || !slices.Contains(older, e) })
		})
	})
	o.Kind = in.fault.Kind
	in.outcome = o
	if in.deadline = in.deadline.Add(time.Since(began)); by.patience > 0 {
		in.deadline = time.Now().Add(by.patience)
	} else if !read(p, func() bool { return p.crossed[in.row.at] }) {
		in.deadline = time.Now().Add(2 * unseenFor)
	}
	return err
}

func (in *injection) killAtDelivery(ctx context.Context) error {
	c := in.first(ctx, After, func(x *exchange) bool { return len(x.copy().fetched(x)) > 0 })
	if c == nil {
		return nil
	}
	in.hit(c.copy(), read(in.proxy, c.copy().uncommitted), "killed %s", c.copy().name)
	return in.kill(ctx, c.copy())
}

// delayFetch lets records gather for a copy's next fetch.
func (in *injection) delayFetch(ctx context.Context) error {
	c := in.first(ctx, After, atFetch.matches)
	if c == nil {
		return nil
	}
	in.hit(c.copy(), nil, "a fetch of %s took %v", c.copy().name, backlogFor)
	return sleep.For(ctx, backlogFor)
}

// denyLeadership has a copy's producer and its consumer each ask for metadata.
func (in *injection) denyLeadership(ctx context.Context) error {
	p, code := in.proxy, kerr.NotLeaderForPartition
	var only *Endpoint
	if read(p, func() bool { return p.acknowledged }) {
		c := in.first(ctx, Before, func(x *exchange) bool { return in.produces(x) && !x.unanswered() })
		if c == nil {
			return nil
		}
		only, in.deadline = c.copy(), time.Now().Add(secondErrorFor)
		in.hit(only, nil, "%s got %s", only.name, codeName(code))
		if couldBeOvertaken(c.request) {
			c.decide(decision{drop: true})
		} else {
			c.decide(decision{answer: refusal(c.request, code)})
		}
	}
	c := in.first(ctx, After, func(x *exchange) bool { return (only == nil || x.copy() == only) && atFetch.matches(x) })
	if c != nil {
		in.hit(c.copy(), nil, "%s got %s", c.copy().name, codeName(code))
		p.update(func() { p.spoil(c.response, code, nil) })
		c.decide(decision{edited: true})
	}
	return nil
}

// denyGroup has a copy look for its group's coordinator.
func (in *injection) denyGroup(ctx context.Context) error {
	c := in.first(ctx, Before, func(x *exchange) bool {
		b, isBeat := beatOf(x.request)
		return x.key() == kmsg.Heartbeat || x.key() == kmsg.OffsetCommit || isBeat && b.epoch > 0
	})
	if c != nil {
		in.hit(c.copy(), c.advance, "%s got NOT_COORDINATOR", c.copy().name)
		in.proxy.update(func() { c.copy().doubt(c.request) })
		c.decide(decision{answer: refusal(c.request, kerr.NotCoordinator)})
	}
	return nil
}

func (in *injection) expelCopy(ctx context.Context, c *catch) error {
	if err := c.copy().expel(ctx); err != nil {
		return fmt.Errorf("%s: %w", in.fault.Kind, err)
	}
	return nil
}

// abortUnderway times out the transaction to which a request is about to add records or offsets.
func (in *injection) abortUnderway(ctx context.Context, c *catch) error {
	if r, ok := c.request.(*kmsg.TxnOffsetCommitRequest); ok {
		return c.copy().timeOut(ctx, r.TransactionalID, r.ProducerID, r.ProducerEpoch)
	}
	r := c.request.(*kmsg.ProduceRequest)
	for b := range batchesIn(r) {
		return c.copy().timeOut(ctx, *r.TransactionID, b.producer, b.epoch)
	}
	return nil
}

// awaitTakeOver expels a member whose offsets are pending in a transaction, and gives their next owner the time to
// fetch them. An owner that does not ask for stable offsets (KIP-447) gets the old ones, and repeats the work.
func (in *injection) awaitTakeOver(ctx context.Context, c *catch) error {
	if err := in.expelCopy(ctx, c); err != nil {
		return err
	}
	p := in.proxy
	isOther := func(e *Endpoint) bool { return e != c.copy() && !e.ended() && len(e.members) > 0 }
	moved := func() bool {
		return !p.anyCopy(isOther) || p.anyCopy(func(e *Endpoint) bool {
			return isOther(e) && slices.Contains(e.assigned(), c.advance[0].Partition)
		})
	}
	p.awaitFor(ctx, takeOverFor-readAheadFor, moved)
	return sleep.For(ctx, readAheadFor)
}
