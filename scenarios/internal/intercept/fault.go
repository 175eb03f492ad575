package intercept

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/scenarios/internal/effect"
)

// Kind is a kind of fault.
type Kind string

// The kinds of faults. A commit is an OffsetCommit, or the EndTxn of a transaction with offsets, that covers records
// which no commit has covered before.
const (
	// LoseProduceResponse breaks the connection after the broker has appended a produce request.
	LoseProduceResponse Kind = "lose-produce-response"
	// FailProduce gives a produce request a retriable error, and lets later requests in flight through.
	FailProduce Kind = "fail-produce"
	// RejectProduce gives a copy's produce requests an error that is not retriable, for a moment.
	RejectProduce Kind = "reject-produce"
	// LoseCommitResponse breaks the connection after a commit has taken effect.
	LoseCommitResponse Kind = "lose-commit-response"
	// FailCommit gives a commit a retriable error.
	FailCommit Kind = "fail-commit"
	// Expel ends the session of a member that has just been delivered records.
	Expel Kind = "expel"
	// Rebalance has an extra member join and leave, while records are delivered and not committed.
	Rebalance Kind = "rebalance"
	// KillBeforeCommit kills a copy whose commit is on its way, and drops the commit.
	KillBeforeCommit Kind = "kill-before-commit"
	// KillAfterCommit delays a copy's produce requests, and kills it when a commit has taken effect meanwhile, or
	// when one is overdue. The produce requests are dropped. A copy that produces nothing is killed right after a
	// commit, before which it was given a backlog.
	KillAfterCommit Kind = "kill-after-commit"
	// KillAfterProduce kills a copy after the broker has appended its produce request.
	KillAfterProduce Kind = "kill-after-produce"
	// FreezeBeforeCommit freezes a copy whose commit is on its way and expels it. When another copy has taken over, it
	// is thawed as a zombie, and its commit arrives.
	FreezeBeforeCommit Kind = "freeze-before-commit"
	// TimeOutTransaction aborts a transaction just before its commit arrives.
	TimeOutTransaction Kind = "time-out-transaction"
)

// defaultWithin covers the commit interval of Kafka Streams, which is the longest of the usual defaults.
const defaultWithin = 40 * time.Second

// Fault is a fault to be injected.
type Fault struct {
	Kind Kind
	// Copy is the name of the endpoint to hit; "": whichever reaches the moment first.
	Copy string
	// Topic limits the faults that wait for a produce request to those for this topic; "": any.
	Topic string
	// Within is how long to wait for the moment; 0: 40 s.
	Within time.Duration
	// For is how long a fault lasts whose row Lasts; 0: see Outlast.
	For time.Duration
	// GivenUp reports that the program has moved past an input without its effect, which ends such a fault. May be nil.
	GivenUp func(context.Context) bool
	// Meanwhile is told again and again how long such a fault has lasted. It may be nil.
	Meanwhile func(lasted time.Duration)
	// Supersede writes the batches of CompactInput, and returns their offsets. It may be nil.
	Supersede func(context.Context) (Span, error)
	// IsExpendable reports an output whose loss is no violation. It must be quick and must not call the proxy. It may
	// be nil.
	IsExpendable func(*kgo.Record) bool
}

// Outcome says what a fault did.
type Outcome struct {
	Kind Kind
	Hit  bool
	// Inapplicable: it did not hit because the program does no such thing, as with transactions that it does not use.
	Inapplicable bool
	// Partial: what provokes the moment struck, such as a restart, but the moment did not come. Hit is true.
	Partial bool
	// IsMoot: it struck, but the program was not put to the test that the fault is for. Hit is true.
	IsMoot    bool
	Copy      string
	At, Until time.Time // when it struck, and when it was over
	// Detail is a sentence: what it hit, or why it hit nothing.
	Detail string
	// Spans are the records of the produce request, as in Produced, or the input that was at stake.
	Spans []Span
	// Skipped are the records that a copy has gone past without fetching them, after ForgetOffsets.
	Skipped []Span
	// Class is that of the row.
	Class effect.Class
	// Records are those of the produce requests that it refused or dropped, at most recordsMax.
	Records []Record
	// Ending is zero unless the row Lasts.
	Ending
}

// HasFired reports that the fault counts as tried.
func (o Outcome) HasFired() bool { return o.Hit && !o.IsMoot }

// Record is a record of a produce request.
type Record struct {
	Partition
	Key, Value []byte
	Headers    []kgo.RecordHeader
}

// need is what a program must do for a fault to apply. Its functions run under proxy.mu.
type need struct {
	lacking string
	seen    func(*Endpoint) bool
	// due says that the copy would have shown it by now.
	due func(*Endpoint) bool
}

var (
	needProduce = need{"the program produces nothing",
		func(e *Endpoint) bool { return len(e.status.Writing) > 0 }, hasInput}
	needCommit = need{"the program commits no offsets",
		func(e *Endpoint) bool { return len(e.commits) > 0 },
		func(e *Endpoint) bool {
			return hasInput(e) && (!e.mayCommit() || time.Since(e.proxy.firstDelivery) > defaultWithin)
		}}
	// Holding the output back also finds an offset that is stored too early elsewhere, as in a database.
	needProduceOrCommit = need{"the program neither produces nor commits offsets",
		func(e *Endpoint) bool { return needProduce.seen(e) || needCommit.seen(e) }, needCommit.due}
	needGroup = need{"the program is in no group",
		func(e *Endpoint) bool { return len(e.members) > 0 }, hasInput}
	needTransaction = need{"the program uses no transactions",
		func(e *Endpoint) bool { return e.status.Transactional }, hasInput}
)

func hasInput(e *Endpoint) bool { return e.status.Delivered > 0 }

// script carries a fault out.
type script func(*injection, context.Context) error

// Inject arms a fault, waits for its moment, and returns when the fault is over. The program must be getting input
// meanwhile, and must have finished some before: what it has not used by then, it is taken not to use.
// A miss is no error: an error comes from ctx, from a Process, or from a request of the proxy's own.
func (p *Proxy) Inject(ctx context.Context, f Fault) (Outcome, error) {
	s, known := Lookup(f.Kind)
	if !known {
		return Outcome{}, fmt.Errorf("unknown fault %q; `ister test --list-faults` lists the faults", f.Kind)
	}
	return p.inject(ctx, f, s)
}

func (p *Proxy) inject(ctx context.Context, f Fault, s Row) (Outcome, error) {
	named := func(e *Endpoint) bool { return e.name == f.Copy && !e.ended() }
	if f.Copy != "" && !read(p, func() bool { return p.anyCopy(named) }) {
		return Outcome{}, fmt.Errorf("%s: no copy called %q is running", f.Kind, f.Copy)
	}
	within := cmp.Or(f.Within, defaultWithin)
	lacks := func() bool { return !p.anyCopy(s.need.seen) }
	// A working program would soon make a steady request that it has not made so far, or never.
	unseen := func() bool {
		return s.at != nil && s.at.provoke == nil && !p.crossed[s.at] && !lacks() && p.anyCopy(hasInput)
	}
	if read(p, unseen) {
		within = min(within, max(unseenFor, read(p, p.commitInterval)+commitSlack))
	}
	in := &injection{proxy: p, fault: f, row: s, deadline: time.Now().Add(within), outcome: Outcome{Kind: f.Kind}}
	var err error
	if !read(p, func() bool { return lacks() && p.anyCopy(s.need.due) }) {
		run := s.run
		if run == nil {
			run = (*injection).strike
		}
		err = run(in, ctx)
		in.closeTraps()
	}
	o := in.outcome
	o.Class = s.Class
	switch {
	case o.Hit:
		o.Until = time.Now()
	case o.Detail != "":
	case read(p, func() bool { return lacks() && p.anyCopy(hasInput) }):
		o.Inapplicable, o.Detail = true, s.need.lacking
	case read(p, unseen):
		o.Inapplicable, o.Detail = true, "the program makes no "+s.at.what
	default:
		o.Detail = fmt.Sprintf("no copy %s within %v", s.awaits, within)
	}
	if err == nil && p.ctx.Err() != nil {
		err = errClosed
	}
	return o, cmp.Or(err, ctx.Err())
}

// injection is one run of a script.
type injection struct {
	hasBegun bool // a trap has caught something; guarded by proxy.mu

	proxy    *Proxy
	fault    Fault
	deadline time.Time // for the moment
	traps    []*trap   // closed when the script returns
	outcome  Outcome
	row      Row             // zero in a script that is part of another
	struck   func(*Endpoint) // learns of the first hit; may be nil
}

func (in *injection) closeTraps() {
	for _, t := range in.traps {
		t.close()
	}
}

func (in *injection) trap(at Moment, match func(*exchange) bool) *trap {
	return in.setTrap(at, func(x *exchange) bool {
		return (in.fault.Copy == "" || x.copy().name == in.fault.Copy) && match(x)
	})
}

// setTrap sets a trap that closes with the fault. The fault does not begin at a produce request that the program may
// lose, since that would test nothing. Once it has begun, it spares none.
func (in *injection) setTrap(at Moment, match func(*exchange) bool) *trap {
	t := in.proxy.setTrap(at, func(x *exchange) bool {
		if at == Before && !in.hasBegun && in.isExpendable(x) {
			return false
		}
		isCaught := match(x)
		in.hasBegun = in.hasBegun || isCaught
		return isCaught
	})
	in.traps = append(in.traps, t)
	return t
}

// first stops the first exchange that matches, and no other. It returns nil if none comes in time.
func (in *injection) first(ctx context.Context, at Moment, match func(*exchange) bool) *catch {
	taken := false
	t := in.trap(at, func(x *exchange) bool {
		if taken {
			return false
		}
		taken = match(x)
		return taken
	})
	c := t.next(ctx, in.deadline)
	t.disarm()
	return c
}

// hit records that the fault strikes now. A later call keeps the time.
func (in *injection) hit(e *Endpoint, spans []Span, format string, args ...any) {
	o := &in.outcome
	if !o.Hit {
		o.At = time.Now()
		if in.struck != nil {
			in.struck(e)
		}
	}
	o.Hit, o.Copy, o.Spans, o.Detail = true, e.name, spans, fmt.Sprintf(format, args...)
}

// miss takes a hit back.
func (in *injection) miss(format string, args ...any) {
	in.outcome = Outcome{Kind: in.fault.Kind, Detail: fmt.Sprintf(format, args...)}
}

var errNoProcess = errors.New("the endpoint has no process")

// kill ends a copy. What traps hold of it is dropped.
func (in *injection) kill(ctx context.Context, e *Endpoint) error {
	err := errNoProcess
	if e.process != nil {
		err = e.process.Kill()
	}
	if err != nil {
		in.miss("%s could not be killed", e.name)
		return fmt.Errorf("kill %s: %w", e.name, err)
	}
	return e.Expire(ctx)
}

// during returns a context that also ends with the copy.
func during(ctx context.Context, e *Endpoint) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(e.alive, cancel)
	return ctx, func() { stop(); cancel() }
}
