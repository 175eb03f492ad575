package dataplane

import (
	"sync/atomic"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/replica"
)

// produceCall is one produce request until its last partition is answered.
type produceCall struct {
	plane   *Plane
	request *dataapi.ProduceRequest
	done    func()
	left    atomic.Int32 // partitions not yet answered, and one for Produce itself
	started time.Time
	took    atomic.Int64 // until its latest waiter was confirmed; 0: none was
}

// answered counts one answer; the last one calls back.
func (c *produceCall) answered() {
	if c.left.Add(-1) == 0 {
		c.plane.gathering.answered(time.Duration(c.took.Load()))
		c.done()
	}
}

// refuse answers a partition whose batch was not appended. It returns true, for produceOne.
func (c *produceCall) refuse(index int, err error) bool {
	if c.request.Order != nil {
		err = c.request.Order.Refused(index, err)
	}
	c.request.Results[index].Err = err
	return true
}

// refuseUnadmitted answers a partition whose batch has waited for admission in vain.
func (c *produceCall) refuseUnadmitted(index int) {
	c.refuse(index, errNotAdmitted)
	batch := c.request.Partitions[index].Batch
	hasSequence := batch.Size() > 0 && batch.Header().Idempotent()
	if !hasSequence && c.request.OnUnordered != nil {
		c.request.OnUnordered()
	}
}

// waiter is one partition of a produce request that waits for its batch to be
// committed or durable.
type waiter struct {
	call     *produceCall
	index    int
	last     model.Offset
	epoch    model.LeaderEpoch
	deadline time.Time
	// isPatient: the batch has no sequence, so its client would double it by sending it again.
	isPatient bool
	err       error // set when finished: why it is not confirmed
}

// waitQueue holds waiters in append order. A waiter whose call is nil timed out.
type waitQueue struct {
	items []waiter
	head  int
}

func (q *waitQueue) push(w waiter) {
	if q.head > 64 && q.head*2 > len(q.items) {
		n := copy(q.items, q.items[q.head:])
		clear(q.items[n:])
		q.items, q.head = q.items[:n], 0
	}
	q.items = append(q.items, w)
}

func (q *waitQueue) front() (waiter, bool) {
	for q.head < len(q.items) && q.items[q.head].call == nil {
		q.head++
	}
	if q.head == len(q.items) {
		q.items, q.head = q.items[:0], 0
		return waiter{}, false
	}
	return q.items[q.head], true
}

func (q *waitQueue) pop() {
	q.items[q.head] = waiter{}
	q.head++
}

// expire takes off every waiter whose deadline is past, and all when the leader may not act. Patient waiters stay
// while isStalled.
func (q *waitQueue) expire(now time.Time, mayAct, isStalled bool, finished []waiter) []waiter {
	for i := q.head; i < len(q.items); i++ {
		w := &q.items[i]
		if mayWait := mayAct || isStalled && w.isPatient; w.call != nil && (!mayWait || now.After(w.deadline)) {
			w.err = errUnconfirmed
			if mayWait {
				w.err = refusal.New(refusal.OutcomeUnknown, "", "the batch was appended but not confirmed within the request's timeout", "retry with an idempotent producer, or read back")
			}
			finished = append(finished, *w)
			*w = waiter{}
		}
	}
	return finished
}

// Produce implements kafka.Backend.
func (p *Plane) Produce(request *dataapi.ProduceRequest, done func()) {
	call := &produceCall{plane: p, request: request, done: done, started: time.Now()}
	brought := load{batches: len(request.Partitions)}
	for i := range request.Partitions {
		brought.bytes += request.Partitions[i].Batch.Size()
	}
	p.gathering.requested(call.started, brought)
	call.left.Store(int32(len(request.Partitions)) + 1)
	pm := permit{now: call.started, lease: p.control.LeaseValid(), isRefused: isGivenUp(request)}
	for i := range request.Partitions {
		if request.Client != nil && i >= pm.end && !pm.isRefused {
			p.admitter.admit(call, i, &pm)
		}
		if pm.isRefused {
			call.refuseUnadmitted(i)
		} else if answered := p.produceOne(call, i, &pm, true); !answered {
			continue
		}
		p.countProduce(call, request.Results[i].Err)
		call.answered()
	}
	p.admitter.returnUnused(&pm)
	p.beginRoundSoon(brought, request.IsPipelined)
	call.answered()
}

// produceOne appends one batch. It reports whether the partition is answered;
// otherwise a waiter will do it, or the early queue, which patient allows.
func (p *Plane) produceOne(call *produceCall, index int, pm *permit, patient bool) bool {
	now, lease := pm.now, pm.lease
	request := call.request
	part, result := &request.Partitions[index], &request.Results[index]
	fence := model.NoEpoch
	if request.Fence != nil {
		fence, patient = *request.Fence, false
	}
	if patient && p.early.follow(part.ID, earlyProduce{call, index, now.Add(earlyWait)}) {
		return false
	}
	l := p.local(part.ID)
	if l == nil || !l.leads.Load() || p.ctx.Err() != nil {
		if patient && p.mayLeadSoon(part.ID, now) {
			p.early.begin(part.ID, earlyProduce{call, index, now.Add(earlyWait)})
			if l = p.local(part.ID); l != nil && l.leads.Load() || p.ctx.Err() != nil {
				p.serveEarly(part.ID) // it began to lead, or the node to stop, in between
			}
			return false
		}
		return call.refuse(index, errNotLeading(part.ID))
	}
	if p.disk.full.Load() {
		return call.refuse(index, errDiskFull(part.ID.String()))
	}
	size := sizeOf(part) // a marker has none, and counts as nothing
	var buffer [16]waiter
	finished := buffer[:0]

	l.activate() // A disk that hangs may hold the lock, and only active replicas are watched for that.
	if err := l.ownForClient(); err != nil {
		return call.refuse(index, err)
	}
	l.activate() // The wait for the lock may have been long.
	err := l.serving(fence)
	if err == nil && p.ctx.Err() != nil {
		err = errNotLeading(part.ID) // under the lock: FailWaiters takes it after the context has ended
	}
	if err != nil {
		l.mu.Unlock()
		return call.refuse(index, err)
	}
	if part.Marker != nil && l.isStrayMarker(*part.Marker) {
		l.mu.Unlock()
		result.Err = l.dropMarker(patient)
		return true
	}
	before, end := l.replica.HighWatermark(), l.replica.LogEnd()
	isPatient := request.Fence == nil && part.Batch.Size() > 0 && !part.Batch.Header().Idempotent()
	mayAct := lease || l.followed(now) || isPatient && l.mayOutlastStall(now)
	var out replica.ProduceResult
	switch {
	case part.Marker != nil:
		marker := *part.Marker
		if request.Fence == nil { // A coordinator has already applied the marker that it writes to its own log.
			marker = l.abortIfUnsure(marker)
		}
		out, err = l.replica.EndTransaction(marker, mayAct, now)
	case part.Restored != nil:
		out, err = l.replica.Restore(part.Restored, mayAct, now)
	case l.isClosed(): // It was open when the listener checked the batch, and a restore would not keep this one.
		err = errNotLeading(part.ID)
	case request.Fence == nil && part.Batch.IsTransactional() && !l.mayJoin(part):
		err = errNotJoined(part.ID)
	default:
		if request.Fence == nil { // Coordinators have bounds of their own.
			if err = l.admitProducer(part.Batch.Header()); err != nil {
				break
			}
		}
		if l.awaitsCommit(request.Acks, lease) {
			out, err = l.replica.Produce(part.Batch, mayAct, now)
		} else if err = l.admitToTail(size, now); err == nil {
			out, err = l.replica.ProduceWeak(part.Batch, mayAct, now)
		}
		if err != nil && request.Order != nil && refusal.Is(err, refusal.UnknownProducer) {
			if err = request.Order.MayResume(index); err == nil {
				out, err = l.replica.Resume(part.Batch, now)
			}
		}
	}
	if err != nil {
		l.mu.Unlock()
		return call.refuse(index, l.appendError(err))
	}
	result.Base, result.LogStart = out.First, earliest(out.LogStart, l.head())
	if out.Duplicate && part.Batch.Size() > 0 {
		result.IsDuplicate, result.Timestamp = true, l.storedTimestamp(part.Batch.Header(), out.First)
	}
	if !out.Duplicate {
		l.ledger.charge(pm, size, out.Last) // before advanced, since the append itself may have committed the batch
	}
	if l.replica.HighWatermark() != before {
		finished = l.advanced(finished)
	}
	l.ledger.noteProgress(l.replica, now)
	if lease && request.Acks == dataapi.AcksLeader {
		lease = p.control.LeaseValid() // The append may have hung for longer than the lease.
	}
	answered := l.enqueue(waiter{
		call: call, index: index, last: out.Last, epoch: out.Epoch, isPatient: isPatient,
		deadline: now.Add(max(request.Timeout-pm.waited, request.Timeout/4)),
	}, lease)
	if !out.Duplicate {
		l.dirty = true
		l.noteAppended(now, end, size)
		l.gather(end, size)
	}
	l.mu.Unlock()

	if !out.Duplicate {
		p.metrics.ProduceBytes.Add(float64(size))
		p.admitter.noteProduced(now, size)
		l.meterWrite(part)
	}
	p.finish(finished)
	return answered
}

func (l *local) isClosed() bool {
	t := l.plane.control.Image().Topics.Get(l.id.Topic)
	return t != nil && t.IsClosed()
}

// storedTimestamp is the largest timestamp of the batch at an offset, of which a duplicate has come. It differs from
// the duplicate's only where the broker sets it. Under mu, so that the waiter is not answered before the read.
func (l *local) storedTimestamp(duplicate record.Header, at model.Offset) int64 {
	if duplicate.LogAppendTime() {
		if b, err := l.log.Read(at, 1, l.log.LogEnd(), true); err == nil {
			if h, _, err := record.Parse(b); err == nil {
				return h.MaxTimestamp
			}
		}
	}
	return duplicate.MaxTimestamp
}

// enqueue puts the waiter where its acks level says, and reports whether there is
// nothing to wait for. Without a lease another node may lead, and only what is committed is
// safe from it. Under mu.
func (l *local) enqueue(w waiter, lease bool) (answered bool) {
	switch acks := w.call.request.Acks; {
	case acks == dataapi.AcksNone:
		return true
	case !l.awaitsCommit(acks, lease):
		if !l.settings.Load().flushSync || l.log.Durable() > w.last {
			return true
		}
		l.durables.push(w)
	default:
		committed, err := l.replica.Committed(w.last, w.epoch)
		if committed || err != nil {
			w.call.request.Results[w.index].Err = err
			return true
		}
		l.commits.push(w)
	}
	l.waiting.Add(1)
	return false
}

// awaitsCommit reports that a batch is answered only once it is committed. Under mu.
func (l *local) awaitsCommit(acks dataapi.Acks, lease bool) bool {
	isLeaderEnough := acks == dataapi.AcksLeader && lease && l.leadsByNewest()
	return acks != dataapi.AcksNone && !isLeaderEnough
}

// finish answers waiters. Without any lock held, since done may do anything.
func (p *Plane) finish(finished []waiter) {
	for i := range finished {
		w := &finished[i]
		w.call.request.Results[w.index].Err = w.err
		w.call.took.Store(int64(p.countProduce(w.call, w.err)))
		w.call.answered()
	}
}

// countProduce returns how long a batch took that was accepted.
func (p *Plane) countProduce(call *produceCall, err error) (took time.Duration) {
	switch {
	case err == nil:
		p.metrics.ProduceAccepted.Inc()
		took = time.Since(call.started)
		p.metrics.ProduceLatency.Observe(took.Seconds())
		p.pacer.noteCommit(took)
		p.compactionHarm.produces.add(took)
	case refusal.As(err) != nil:
		p.metrics.ProduceRefused.Inc()
		if refusal.Is(err, refusal.NotLeader) {
			p.redirected.Add(1)
		}
	default:
		p.metrics.ProduceFailed.Inc()
	}
	return took
}

// errUnconfirmed answers a batch that was appended under a lease which is out.
var errUnconfirmed = refusal.New(refusal.OutcomeUnknown, "", "the batch was appended, and this leader has not heard from the controller for too long to confirm it", "retry with an idempotent producer, or read back")

// expireWaiters answers the produce waiters whose time is over. It is over for all of a leader
// whose lease is out and whose followers have left: it can commit nothing, another node may
// lead by now, and nobody may reach this one to say so. Its clients look for the
// other one as soon as they are answered.
func (p *Plane) expireWaiters(now time.Time) {
	lease := p.control.LeaseValid()
	for _, l := range p.active() {
		if l.waiting.Load() == 0 || !l.mu.TryLock() {
			continue // a write that waits for the disk must not hold up other partitions
		}
		// While a change of its log hangs, the replica is not told of its successor.
		isReplaced := l.changing != nil && l.condition.state == metadata.CopyStalled && !l.leadsByNewest()
		mayAct := !isReplaced && (lease || l.followed(now))
		isStalled := !isReplaced && !mayAct && l.mayOutlastStall(now)
		finished := l.durables.expire(now, mayAct, isStalled, l.commits.expire(now, mayAct, isStalled, nil))
		l.waiting.Add(-int32(len(finished)))
		l.mu.Unlock()
		p.finish(finished)
	}
}
