package coordinator

import (
	"context"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/statemachine"
	"github.com/ister-mq/ister/broker/internal/txn"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// partition is the transactional ids of one partition of the internal topic, as a state machine that statemachine.Host runs.
type partition struct {
	owner   *Coordinator
	machine *machine
	state   *txn.State
	waiting map[txn.ID][]waiter // for the end of a transaction
	hold    hold
}

// machine is a partition in the hands of its host.
type machine = statemachine.Partition[*partition]

// waiter is called, within a step, when the transaction that is being ended is over, or its time is, or the partition is
// given up, which why says.
type waiter struct {
	until time.Time
	call  func(isOver bool, why error)
}

func newPartition(c *Coordinator, m *machine) *partition {
	return &partition{owner: c, machine: m, state: txn.New(c.cfg.Limits), waiting: map[txn.ID][]waiter{}}
}

// carryOut appends, and has markers written once that is committed.
func (p *partition) carryOut(out txn.Output, w statemachine.Writer) {
	w.Write(out.Records)
	for _, e := range out.Endings {
		if e.Marker.Commit {
			p.owner.cfg.Metrics.TransactionsCommitted.Inc()
		} else {
			p.owner.cfg.Metrics.TransactionsAborted.Inc()
		}
		p.endOnceCommitted(e, w)
	}
}

// endOnceCommitted has markers written when the decision is committed, however long that takes. Clients are answered
// earlier that it takes too long. When the log is replayed, or another node takes over, that is who goes on.
func (p *partition) endOnceCommitted(e txn.Ending, w statemachine.Writer) {
	w.WhenCommitted(func(err error) {
		if err == nil {
			p.end(e)
			return
		}
		p.machine.Go(func(context.Context) {
			_ = p.machine.Do(func(_ *partition, _ time.Time, w statemachine.Writer) { p.endOnceCommitted(e, w) })
		})
	})
}

// end has the markers of a decided transaction written, until each partition has its own.
func (p *partition) end(e txn.Ending) {
	e.Marker.CoordinatorEpoch = int32(p.machine.Epoch())
	p.machine.Go(func(ctx context.Context) {
		if !p.owner.writeMarkers(ctx, e) {
			return
		}
		_ = p.machine.Do(func(_ *partition, now time.Time, w statemachine.Writer) {
			// If this record is lost, the next coordinator sends the markers again.
			w.WriteLater(p.state.Ended(now, e).Records)
			p.answer(e.ID, func(waiter) bool { return true }, true, nil)
		})
	})
}

// await calls back when the end of the transaction that is under way is over, or after endWait.
func (p *partition) await(now time.Time, id txn.ID, call func(isOver bool, why error)) {
	p.waiting[id] = append(p.waiting[id], waiter{now.Add(endWait), call})
}

// answer calls those who wait for a transactional id and are due.
func (p *partition) answer(id txn.ID, isDue func(waiter) bool, isOver bool, why error) {
	all := p.waiting[id]
	delete(p.waiting, id)
	for _, w := range all {
		if isDue(w) {
			w.call(isOver, why) // who may wait again
		} else {
			p.waiting[id] = append(p.waiting[id], w)
		}
	}
}

// Replay implements statemachine.Machine. No transaction writes to this log, so that a marker in it means nothing.
func (p *partition) Replay(h record.Header, r record.Rec) error {
	if h.IsControl() {
		return nil
	}
	state := p.owner.cfg.Control.Image().Partition(p.machine.ID())
	if state != nil && state.LossEpoch > 0 && h.LeaderEpoch < state.LossEpoch {
		return p.state.ReplayBeforeLoss(r)
	}
	return p.state.Replay(r)
}

// Loaded implements statemachine.Machine. The coordinator before may have written some of the markers.
func (p *partition) Loaded(now time.Time, w statemachine.Writer) {
	w.Write(p.state.RetireStale(now))
	for _, e := range p.state.Endings() {
		p.endOnceCommitted(e, w)
	}
}

// Tick implements statemachine.Machine.
func (p *partition) Tick(now time.Time, isExpiry bool, w statemachine.Writer) {
	if !now.Before(p.hold.until) {
		p.endHold(now, w)
	}
	late := p.state.Tick(now)
	for _, e := range late.Endings {
		p.owner.cfg.Metrics.TransactionsTimedOut.Inc()
		p.owner.cfg.Logger.Info("transaction timed out", "transactional_id", string(e.ID), "producer", int64(e.Marker.Producer),
			"partitions", len(e.Partitions))
	}
	p.carryOut(late, w)
	if isExpiry {
		p.state.SetLimits(p.owner.limits())
		p.carryOut(p.state.Expire(now), w)
	}
	for id := range p.waiting {
		p.answer(id, func(one waiter) bool { return !now.Before(one.until) }, false, nil)
	}
}

// TopicsChanged implements statemachine.Machine. What belongs to deleted topics is passed over when its transaction ends.
func (p *partition) TopicsChanged(time.Time, *metadata.Image, statemachine.Writer) {}

// Keys implements statemachine.Machine.
func (p *partition) Keys() []string {
	ids := p.state.IDs()
	return xslices.Map(ids, func(id txn.ID) string { return string(id) })
}

// Snapshot implements statemachine.Machine.
func (p *partition) Snapshot(key string, w statemachine.Writer) {
	w.Write(p.state.Snapshot(txn.ID(key)))
}

// Closed implements statemachine.Machine.
func (p *partition) Closed(why error) {
	for _, r := range p.hold.delayed {
		r.done(why)
	}
	for id := range p.waiting {
		p.answer(id, func(waiter) bool { return true }, false, why)
	}
}
