package dataplane

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/parallel"
)

// The log start that clients see is the leader's own, and it must not go back whichever replica leads later. So the
// leader deletes last, when one of these holds (decision 37):
//
//   - Every other replica has deleted.
//   - The metadata has the new start. A replica takes it from there before it leads.
//   - The metadata cannot be written, and every replica that can be elected has deleted. The others do so before they
//     join the ISR.

// deletionRetry is the time between two looks at deletions that wait.
const deletionRetry = 250 * time.Millisecond

// finishParallel bounds the deletions that a node's leaders finish at a time. A request that writes to all partitions
// of a topic waits for about as many.
const finishParallel = 4

// deletion is what a leader knows of its pending deletion, beside replica.Deletion. Guarded by local.mu.
type deletion struct {
	since       time.Time
	isRetention bool
	isInherited bool  // see inheritDeletion
	err         error // why the latest one was given up
}

// beginDeletion has the records before an offset deleted on all replicas. Under own, on the leader.
func (l *local) beginDeletion(before model.Offset, isRetention bool) {
	if _, isPending := l.replica.Deletion(); !isPending || l.deletion.isInherited {
		l.deletion = deletion{since: time.Now(), isRetention: isRetention}
	}
	l.replica.BeginDeletion(before)
	l.activate()
	for _, f := range l.follows {
		f.session.mark(f, true)
	}
}

// inheritDeletion has a new leader make sure of its log start, which a predecessor that failed may have told to some
// replicas only. Only those that can be elected are waited for, so a usual failover writes nothing. Under own.
func (l *local) inheritDeletion() {
	if start := l.replica.LogStart(); start > l.assigned.LogStart {
		l.beginDeletion(start, false)
		l.deletion.isInherited = true
	}
}

// laggards are the followers that have not deleted the records before an offset, by what they may become.
type laggards struct {
	inSync   bool         // one is in the ISR, or has been proposed for it
	eligible model.NodeID // one that can be elected from outside the ISR; NoNode: there is none
	any      bool
}

// laggards is called under mu, on the leader.
func (l *local) laggards(before model.Offset) (out laggards) {
	for _, id := range l.assigned.Replicas {
		if id == l.assigned.Leader || l.replica.HasDeleted(id, before) {
			continue
		}
		out.any = true
		if l.replica.MayBeInSync(id) {
			out.inSync = true
		} else if l.assigned.Member(id) {
			out.eligible = id
		}
	}
	return out
}

// advanceDeletion finishes a pending deletion if that is safe, and reports whether it still waits. note is set if the
// metadata should get the start, which mayNote allows.
func (l *local) advanceDeletion(mayNote bool) (waits bool, note *metadata.LogStart) {
	p := l.plane
	l.own()
	if l.serving(model.NoEpoch) != nil {
		l.mu.Unlock()
		return false, nil
	}
	if l.settings.Load().tiering != nil {
		l.replica.AbandonDeletion() // Followers do not take the start of a tiered partition over.
	}
	before, isPending := l.replica.Deletion()
	if !isPending {
		l.mu.Unlock()
		return false, nil
	}
	lag, state := l.laggards(before), p.control.Image().Partition(l.id)
	if l.deletion.isInherited && !lag.inSync && lag.eligible == model.NoNode {
		l.replica.AbandonDeletion()
		l.mu.Unlock()
		return false, nil
	}
	// Followers in the ISR are waited for also when the metadata has the start, since consumers may read from them.
	isPatient := lag.inSync && (time.Since(l.deletion.since) < p.cfg.LagMax || l.replica.IsLeaseAwaited(time.Now()))
	switch {
	case isPatient:
		waits = true
	case !lag.any || state != nil && state.LogStart >= before:
	case mayNote:
		waits, note = true, &metadata.LogStart{Partition: l.id, LeaderEpoch: l.replica.LeaderEpoch(), Offset: before}
	default:
		waits = lag.inSync || lag.eligible != model.NoNode
	}
	if waits {
		l.mu.Unlock()
		return true, note
	}
	l.finishDeletion()
	return false, nil
}

// finishDeletion deletes the leader's own records. It is called under own, and lets go of the lock.
func (l *local) finishDeletion() {
	log := l.log
	size := log.Bytes()
	err := l.replica.FinishDeletion()
	if l.deletion.isRetention {
		l.plane.metrics.RetentionBytes.Add(float64(max(size-log.Bytes(), 0)))
	}
	for _, f := range l.follows {
		f.session.mark(f, false)
	}
	l.mu.Unlock()
	if err = l.appendError(err); err != nil {
		l.mu.Lock()
		l.deletion.err = err
		l.replica.AbandonDeletion()
		l.mu.Unlock()
	}
	l.plane.deleted.Fire()
}

// pursueDeletion follows beginDeletion, without the lock. A partition without followers is done when it returns.
func (l *local) pursueDeletion() {
	if waits, _ := l.advanceDeletion(l.plane.control.LeaseValid()); waits {
		l.plane.deletions.add(l)
	}
}

// deletionLoop finishes deletions that wait for followers or for the metadata.
func (p *Plane) deletionLoop() {
	waiting := map[*local]struct{}{}
	var retry <-chan time.Time
	for {
		var due []*local
		select {
		case <-p.ctx.Done():
			return
		case <-p.deletions.kick:
			due = p.deletions.take()
		case <-retry:
			retry, due = nil, slices.SortedFunc(maps.Keys(waiting), byPartition)
			clear(waiting)
		}
		for some := range slices.Chunk(due, metadata.PropagateMax) {
			for _, l := range p.advanceDeletions(some) {
				waiting[l] = struct{}{}
			}
		}
		if retry == nil && len(waiting) > 0 {
			retry = time.After(deletionRetry)
		}
	}
}

// advanceDeletions notes the starts that need it in one command, and returns the replicas that still wait.
func (p *Plane) advanceDeletions(locals []*local) (waiting []*local) {
	waiting, noted, starts := advanceEach(locals, p.control.LeaseValid)
	if len(noted) == 0 {
		return waiting
	}
	command := metadata.RaiseLogStarts{Starts: starts}
	command.Leader, _ = p.control.Self()
	ctx, cancel := context.WithTimeout(p.ctx, proposeTimeout)
	_, err := p.control.Propose(ctx, &command)
	cancel()
	// A controller that cannot write must not keep a full disk from being freed.
	still, unnoted, _ := advanceEach(noted, func() bool { return err == nil })
	return slices.Concat(waiting, still, unnoted)
}

// advanceEach advances deletions. It returns the replicas that wait for followers, and those that wait for the
// metadata to get their starts.
func advanceEach(locals []*local, mayNote func() bool) (waiting, noted []*local, starts []metadata.LogStart) {
	waits, notes := make([]bool, len(locals)), make([]*metadata.LogStart, len(locals))
	parallel.Each(finishParallel, len(locals), func(n int) {
		// The last goes first. A request that takes the partitions in the same order would wait for each in turn.
		i := len(locals) - 1 - n
		waits[i], notes[i] = locals[i].advanceDeletion(mayNote())
	})
	for i, l := range locals {
		if notes[i] != nil {
			noted = append(noted, l)
			starts = append(starts, *notes[i])
		} else if waits[i] {
			waiting = append(waiting, l)
		}
	}
	return waiting, noted, starts
}

// awaitDeletion waits until this leader has deleted the records before an offset, and returns its log start.
func (l *local) awaitDeletion(ctx context.Context, before model.Offset) (model.Offset, error) {
	for {
		next := l.plane.deleted.C()
		if start, isDone, err := l.deletionOutcome(before); err != nil || isDone {
			return start, err
		}
		select {
		case <-next:
		case <-time.After(tickInterval): // It may have stopped leading.
		case <-ctx.Done():
			return 0, ctx.Err()
		case <-l.plane.ctx.Done():
			return 0, errNotLeading(l.id)
		}
	}
}

// deletionOutcome returns the log start once the deletion before an offset is done, or why it will not be.
func (l *local) deletionOutcome(before model.Offset) (start model.Offset, isDone bool, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.serving(model.NoEpoch); err != nil {
		return 0, false, err
	}
	if l.replica.Deleted() >= before {
		return l.replica.LogStart(), true, nil
	}
	if pending, _ := l.replica.Deletion(); pending < before {
		if l.deletion.err != nil {
			return 0, false, l.deletion.err
		}
		return 0, false, errNotLeading(l.id)
	}
	if away := l.laggards(before).eligible; away != model.NoNode && !l.plane.control.LeaseValid() &&
		time.Since(l.deletion.since) > l.plane.cfg.LagMax {
		return 0, false, refusal.New(refusal.NotEnoughReplicas, l.id.String(),
			fmt.Sprintf("the records before offset %d are not deleted yet: broker %d may have them and be elected",
				before, away),
			fmt.Sprintf("start broker %d, and the deletion goes on by itself", away))
	}
	return 0, false, nil
}
