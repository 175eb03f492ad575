package dataplane

import (
	"context"
	"errors"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/telemetry"
	"github.com/ister-mq/ister/broker/internal/tier"
	"github.com/ister-mq/ister/broker/internal/tiering"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// All records that tiering deletes are deleted here: on the disk, in objects, and for clients by raising a head. A test
// in cmd/internal/archtest keeps other files from doing so. This file decides nothing. It carries out what package
// tiering says, and asks again once it owns a log, since the facts may have changed during a request (decision 71).

// dropLocal deletes the replica's records that are below the head's start, or that a voucher covers. That may be nil.
func (l *local) dropLocal(voucher *tiering.Voucher) error {
	var err error
	l.own()
	if f := l.tierFacts(); f != nil {
		var to model.Offset
		l.withRules(func(r *tiering.Replica) { to = r.Droppable(&f.Facts, voucher, time.Now()) })
		err = l.replica.DropLocal(to)
	}
	l.mu.Unlock()
	return l.appendError(err)
}

// vouchAndDrop frees the disk of records that the store gives back whole.
func (l *local) vouchAndDrop(s *tier.Store, a tiering.Vouch) error {
	ctx, token := l.plane.ctx, s.Token()
	faults, err := s.Vouch(ctx, a.Place, a.From, a.To)
	if err != nil || len(faults) > 0 {
		l.noteFaults(a.Place, faults)
		l.repair(ctx, s, a.Place)
		return errors.Join(err, errNotVouched)
	}
	return l.dropLocal(&tiering.Voucher{Vouch: a, Token: token, At: time.Now()})
}

var errNotVouched = errors.New("the store has not given the records back")

// catchUp has a replica that is to lead go on where the store ends. The store is nil if the action needs none.
func (l *local) catchUp(s *tier.Store, a tiering.CatchUp) (err error) {
	p := l.plane
	var producers []byte
	// Below format level 4 no head says that its producers are newer than a restored snapshot.
	if a.IsShort && !a.Head.IsEmpty() && !p.Restored() {
		switch producers, err = s.Producers(p.ctx, a.Place); {
		case errors.Is(err, tier.ErrDamaged):
			// A manifest that is lost must not keep the partition from taking writes.
			l.noteDamage(a.Head.Start, err)
			err = nil
		case err != nil:
			return err
		}
	}
	l.own()
	if f := l.tierFacts(); f != nil && f.MayRestart(a) {
		p.log(telemetry.ReplicaBehindStore{Partition: l.id, LogEnd: f.End, StoreEnd: a.Head.End})
		err = l.replica.RestartAt(a.Head.End, producers)
	}
	l.mu.Unlock()
	p.reconciler.revisit(l) // Reconcile has it lead.
	return l.appendError(err)
}

// raiseHead deletes the records of a tiered partition below an offset, for clients. The other replicas follow by
// themselves.
func (l *local) raiseHead(ctx context.Context, w metadata.HeadWriter, to model.Offset) error {
	has := func(head *metadata.Head) bool { return head.Start >= to }
	if head := l.head(); head == nil || !has(head) {
		if err := l.plane.tier.commit(ctx, l.id, &metadata.RaiseHead{HeadWriter: w, To: to}, has); err != nil {
			return err
		}
	}
	// Should tiering be switched off now, the log alone says what is deleted.
	// If this fails, the next round tries again.
	_ = l.dropLocal(nil)
	return nil
}

// leasePoll is the time between two looks at the leases that a deletion waits for.
const leasePoll = 10 * time.Millisecond

// awaitLeases returns when no earlier leader can give clients an old start any more.
func (l *local) awaitLeases(ctx context.Context) error {
	for {
		l.mu.Lock()
		isAwaited := l.serving(model.NoEpoch) == nil && l.replica.IsLeaseAwaited(time.Now())
		l.mu.Unlock()
		if !isAwaited {
			return nil
		}
		if err := sleep.For(ctx, leasePoll); err != nil {
			return err
		}
	}
}

// deleteTiered is raiseHead for a command to the leader in an epoch.
func (l *local) deleteTiered(ctx context.Context, epoch model.LeaderEpoch, before model.Offset) error {
	if err := l.awaitLeases(ctx); err != nil {
		return err
	}
	l.mu.Lock()
	f := l.tierFacts()
	if f == nil || f.Role != tiering.Leads || f.Writer.LeaderEpoch != epoch || f.IsLeaseAwaited {
		l.mu.Unlock()
		return errNotLeading(l.id)
	}
	to, isKnown := f.CommandStart(before)
	l.mu.Unlock()
	if !isKnown {
		return errOutOfDate(l.id)
	}
	err := l.raiseHead(ctx, f.Writer, to)
	if refusal.Is(err, refusal.NoController) {
		return errOutOfDate(l.id)
	}
	return err
}

// sweep compares the store with the head in both directions.
func (l *local) sweep(s *tier.Store, a tiering.Sweep) tiering.Outcome {
	p := l.plane
	isComplete, err := s.Sweep(p.ctx, a.Place, a.Writer.LeaderEpoch, func() bool {
		hasLease := p.control.LeaseValid() // The image must be no older than the lease.
		writer, _ := l.leaderOf(p.control.Image())
		return hasLease && writer == a.Writer
	})
	if err == nil {
		err = l.audit(p.ctx, s, a.Place)
	}
	l.noteIfDamaged(a.Place, err)
	return tiering.Outcome{IsComplete: isComplete, Err: err}
}

// cleanUp deletes the objects that leaders here have replaced and, on the controller, those of deleted topics.
func (nt *Tiering) cleanUp() {
	if nt.host.holdsPurge() {
		return
	}
	s, state := nt.remote.State()
	facts := tiering.NodeFacts{Store: state, IsController: nt.remote.IsController()}
	if t := nt.control.Image().Tier; t != nil {
		facts.Purges = t.Purges
	}
	nt.mu.Lock()
	cleanups := nt.rules.Next(facts, time.Now())
	nt.mu.Unlock()

	for _, cleanup := range cleanups {
		var out tiering.Outcome
		switch c := cleanup.(type) {
		case tiering.DeleteGarbage:
			out.Err = s.Delete(nt.ctx, c.Names)
		case tiering.Purge:
			out.IsComplete, out.Err = nt.purge(s, c.Prefix)
		case tiering.EndPurge:
			ctx, cancel := context.WithTimeout(nt.ctx, proposeTimeout)
			_, out.Err = nt.control.Propose(ctx, &metadata.EndPurge{Prefix: c.Prefix})
			cancel()
		}
		nt.mu.Lock()
		nt.rules.Done(cleanup, out, time.Now())
		nt.mu.Unlock()
	}
}

// purge deletes the objects under a prefix, if that is still ordered for this store once they are listed.
func (nt *Tiering) purge(s *tier.Store, prefix string) (wasEmpty bool, err error) {
	return s.Purge(nt.ctx, prefix, func() bool {
		return nt.control.LeaseValid() && nt.control.Image().Tier.IsPurgedIn(s.Token(), prefix)
	})
}
