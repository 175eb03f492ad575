package intercept

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

const (
	// autoCommitInterval is the clients' default, and is assumed of a program whose own interval is not known yet.
	autoCommitInterval = 5 * time.Second
	// commitSlack is how late a commit may be before it is overdue.
	commitSlack = 700 * time.Millisecond
	// backlogFor is the least time for which fetches are delayed, and commitLead how long before a commit they go on.
	backlogFor, commitLead = 300 * time.Millisecond, 50 * time.Millisecond
	// holdMax bounds how long produces or fetches are held. It is far below the clients' request timeouts.
	holdMax = 10 * time.Second
)

// mayCommit says whether the copy has a group in which offsets are committed. The caller holds proxy.mu.
func (e *Endpoint) mayCommit() bool {
	shares := slices.ContainsFunc(e.members, func(m *member) bool { return m.protocol == kmsg.ShareGroupHeartbeat })
	return len(e.status.Groups) > 0 && !shares
}

// commits says whether the request, if it succeeds, moves the group's offsets over delivered records.
func commits(x *exchange) bool { return len(x.advance) > 0 && x.key() != kmsg.TxnOffsetCommit }

// hasCommitted says whether the response shows that it did. The caller holds proxy.mu.
func hasCommitted(x *exchange) bool {
	if !commits(x) || x.response == nil {
		return false
	}
	if x.key() == kmsg.EndTxn {
		return errorCode(x.response) == 0
	}
	return len(x.copy().outcomes(x)[""]) == len(x.spans)
}

func (in *injection) loseCommitResponse(ctx context.Context) error {
	if c := in.first(ctx, After, hasCommitted); c != nil {
		in.hit(c.copy(), c.advance, "%s lost the response to its commit of %s", c.copy().name, describeSpans(c.advance))
		c.decide(decision{drop: true})
	}
	return nil
}

func (in *injection) failCommit(ctx context.Context) error {
	if c := in.first(ctx, Before, commits); c != nil {
		e, code := c.copy(), kerr.CoordinatorNotAvailable
		in.hit(e, c.advance, "%s got %s for its commit of %s", e.name, code.Message, describeSpans(c.advance))
		c.decide(decision{answer: refusal(c.request, code)})
	}
	return nil
}

func (in *injection) killBeforeCommit(ctx context.Context) error {
	c := in.first(ctx, Before, commits)
	if c == nil {
		return nil
	}
	in.hit(c.copy(), c.advance, "killed %s before its commit of %s", c.copy().name, describeSpans(c.advance))
	return in.kill(ctx, c.copy())
}

func (in *injection) killAfterCommit(ctx context.Context) error {
	p := in.proxy
	writes := func(e *Endpoint) bool {
		return slices.Contains(e.status.Writing, in.fault.Topic) || in.fault.Topic == "" && len(e.status.Writing) > 0
	}
	if read(p, func() bool { return p.anyCopy(writes) }) {
		return in.killWithOutputHeld(ctx)
	}
	return in.killWhileBusy(ctx)
}

// killWhileBusy is for output that goes elsewhere and cannot be held. The copy's fetches are delayed until just before
// its next commit, so that it has a backlog to work on then. It dies as the commit goes on to the broker: waiting for
// the response would give it time to finish.
func (in *injection) killWhileBusy(ctx context.Context) error {
	p := in.proxy
	var only *Endpoint
	backlog := map[Partition]int64{} // where it begins
	fetches := in.trap(After, func(x *exchange) bool {
		fetched := x.copy().fetched(x)
		if len(fetched) == 0 || only != nil && x.copy() != only {
			return false
		}
		only = x.copy()
		for _, s := range fetched {
			backlog[s.Partition] = s.To
		}
		return true
	})
	held := fetches.next(ctx, in.deadline)
	if held == nil {
		return nil
	}
	e, began := held.copy(), time.Now()
	living, cancel := during(ctx, e)
	defer cancel()
	_ = sleep.For(living, read(p, func() time.Duration { return e.untilCommit(began) })) // the next wait ends too
	fetches.close()
	in.deadline = in.deadline.Add(time.Since(began))
	c := in.first(living, Before, func(x *exchange) bool {
		return x.copy() == e && commits(x) && slices.ContainsFunc(x.advance, func(s Span) bool {
			from, ok := backlog[s.Partition]
			return ok && s.To > from
		})
	})
	if c == nil {
		if e.ended() {
			in.miss("%s ended before it committed", e.name)
		}
		return nil
	}
	// The response is held, or a copy that waits for it could get on with its work before the kill.
	in.trap(After, func(x *exchange) bool { return x == c.exchange })
	c.decide(decision{})
	in.hit(e, c.advance, "killed %s right after its commit of %s", e.name, describeSpans(c.advance))
	return in.kill(ctx, e)
}

// killWithOutputHeld loses records if the copy commits an input before the output is acknowledged, whether that commit
// came before the hold or comes during it. A correct copy only waits.
func (in *injection) killWithOutputHeld(ctx context.Context) error {
	p := in.proxy
	var only *Endpoint
	var before map[Partition]int64 // what had been delivered when the hold began
	held := in.trap(Before, func(x *exchange) bool {
		if only == nil && in.produces(x) {
			only, before = x.copy(), maps.Clone(x.copy().delivered)
		}
		return x.copy() == only && in.produces(x)
	}).next(ctx, in.deadline)
	if held == nil {
		return nil
	}
	e, began := held.copy(), time.Now()
	// A commit of what was delivered earlier may be a correct one, for output that got through: the hold goes on.
	premature := in.trap(After, func(x *exchange) bool {
		return x.copy() == e && hasCommitted(x) &&
			slices.ContainsFunc(x.advance, func(s Span) bool { return s.To > before[s.Partition]+1 })
	})
	holding, cancel := during(ctx, e)
	defer cancel()
	c := premature.next(holding, began.Add(min(read(p, p.commitInterval)+commitSlack, holdMax)))
	if c == nil {
		premature.close()
		c = in.awaitTimerCommit(holding, e, began)
	}
	switch {
	case holding.Err() != nil:
		in.miss("%s ended while its output was held", e.name)
		return nil
	case c != nil:
		in.hit(e, c.advance, "killed %s after its commit of %s, while its output was still on its way",
			e.name, describeSpans(c.advance))
	default:
		in.hit(e, read(p, e.uncommitted), "killed %s while its produce of %s had been on its way for %v",
			e.name, plural.Count(records(held.spans), "record"), time.Since(began).Round(100*time.Millisecond))
	}
	in.outcome.At = began
	in.noteRecords(held)
	return in.kill(ctx, e)
}

// awaitTimerCommit is for a program that commits by hand, and whose output has been held for longer than it takes
// between two commits. If it has left automatic commits on, the timer now commits the record that it has in hand.
func (in *injection) awaitTimerCommit(ctx context.Context, e *Endpoint, heldSince time.Time) *catch {
	p := in.proxy
	if t := p.Traits(); t.Transactional || !t.CommitsByHand {
		return nil
	}
	in.deadline = heldSince.Add(p.timerInterval + commitSlack)
	c := in.first(ctx, After, func(x *exchange) bool { return x.copy() == e && hasCommitted(x) })
	if c != nil {
		p.update(func() { p.traits.CommitsByTimer = true })
	}
	return c
}

// commitInterval is the longest of the program's latest. The caller holds mu.
func (p *Proxy) commitInterval() time.Duration {
	if len(p.commitIntervals) == 0 {
		return autoCommitInterval
	}
	return slices.Max(p.commitIntervals[max(0, len(p.commitIntervals)-commitsKept):])
}

// untilCommit is the time until just before a commit is due, and at least backlogFor. The caller holds proxy.mu.
func (e *Endpoint) untilCommit(now time.Time) time.Duration {
	interval := e.proxy.commitInterval()
	if len(e.commits) == 0 || interval < backlogFor {
		return backlogFor
	}
	wait := e.commits[len(e.commits)-1].Sub(now) - commitLead
	for wait < backlogFor {
		wait += interval
	}
	return min(wait, holdMax)
}

func (in *injection) timeOutTransaction(ctx context.Context) error {
	c := in.first(ctx, Before, func(x *exchange) bool {
		r, ok := x.request.(*kmsg.EndTxnRequest)
		return ok && r.Commit && x.copy().transaction(r.TransactionalID).open
	})
	if c == nil {
		return nil
	}
	e, r := c.copy(), c.request.(*kmsg.EndTxnRequest)
	in.hit(e, c.advance, "the transaction %s of %s timed out just before its commit", r.TransactionalID, e.name)
	err := e.timeOut(ctx, r.TransactionalID, r.ProducerID, r.ProducerEpoch)
	if err != nil {
		in.miss("the transaction of %s could not be aborted", e.name)
	}
	return err
}
