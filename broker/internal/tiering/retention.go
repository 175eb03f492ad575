package tiering

import (
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
)

// Retention is how much of a partition is kept.
type Retention struct {
	Bound
	// ClockMs is the time of the tier, and PendingBytes the size of the records that follow those in the store.
	ClockMs, PendingBytes int64
}

// Chunk is a chunk, or a page of chunks, as retention sees it.
type Chunk struct {
	// AtMs is no earlier than the append of its last record, by metadata.Tier.ClockMs.
	AtMs  int64
	Bytes int64
}

// Drops reports whether the oldest chunk goes, while the store has so many bytes of the partition.
func (r Retention) Drops(c Chunk, storedBytes int64) bool {
	isOld := r.Ms >= 0 && r.ClockMs-c.AtMs >= r.Ms
	isSurplus := r.Bytes >= 0 && storedBytes+r.PendingBytes-c.Bytes >= r.Bytes
	return isOld || isSurplus
}

// Expiry is what retention does to the chunks of a head.
type Expiry struct {
	// To is the end of the chunks that go, which includes those below the head's start. It is 0 if none does.
	To model.Offset
	// First is the oldest chunk that stays.
	First Chunk
}

// step is how far a round has come.
type step uint8

const (
	begun step = iota
	repaired
	expired
	raised
)

// round is the work of the retention lane. Once in each Config.RetentionInterval it repairs, asks the store what has
// expired, and raises the head. It leaves out each step that has nothing to do.
type round struct {
	at   time.Time
	step step
	// asked is the latest Expire that has worked, and expiry its answer.
	asked  Expire
	expiry Expiry
}

func (r *Replica) nextRetention(f *Facts, now time.Time) Action {
	if now.Before(r.round.at) {
		return nil
	}
	if a := r.nextStep(f); a != nil {
		return a
	}
	r.round.at, r.round.step = now.Add(r.node.cfg.RetentionInterval), begun
	return nil
}

func (r *Replica) nextStep(f *Facts) Action {
	isUsable := f.Store == StoreUsable
	if r.round.step < repaired && isUsable && r.Repairable(f.Head) != nil {
		return Repair{f.Place}
	}
	leadsAlone := f.Role == Leads && f.HasLease && !f.IsLeaseAwaited
	if r.round.step == raised || !leadsAlone || f.Settings.IsRestoring || f.isUnsure() {
		return nil
	}
	if r.round.step < expired && isUsable && f.hasRecords() {
		rule := Retention{
			Bound: f.Settings.Retention, ClockMs: f.ClockMs,
			PendingBytes: f.Log.BytesBetween(f.Head.End, f.HighWatermark),
		}
		if !r.round.keepsAll(f.Place, rule) {
			return Expire{Place: f.Place, Rule: rule}
		}
	}
	to := max(f.expiredLocally(), r.round.expiredInStore(f))
	if to == 0 || f.Head != nil && to <= f.Head.Start {
		return nil
	}
	return Raise{Writer: f.Writer, To: to, Cause: ByRetention}
}

// keepsAll reports that nothing goes, by what the store has answered before. It spares the store the requests for
// partitions that nobody writes to.
func (r *round) keepsAll(p Place, rule Retention) bool {
	return r.expiry.To == 0 && p.equals(r.asked.Place) && !rule.Drops(r.expiry.First, p.Head.Bytes)
}

// expiredInStore is the end of the chunks that the store has found to be beyond the present retention, or 0.
func (r *round) expiredInStore(f *Facts) model.Offset {
	if r.step != expired || r.asked.Prefix != f.Prefix || r.asked.Rule.Bound != f.Settings.Retention {
		return 0
	}
	return r.expiry.To
}

// expiredLocally is the end of the committed segments that the log alone has too much of, or 0. It takes no request,
// so retention goes on while the store is away.
func (f *Facts) expiredLocally() model.Offset {
	to := min(f.Log.ClosedBeyond(f.Settings.Retention), f.HighWatermark)
	if to <= f.Start {
		return 0 // No committed record of this log has expired.
	}
	return to
}

// retentionDone goes on to the next step also after a failure. The next round tries again.
func (r *Replica) retentionDone(a Action, out Outcome) {
	switch a := a.(type) {
	case Repair:
		r.round.step = repaired
	case Expire:
		r.round.step = expired
		r.round.asked, r.round.expiry = Expire{}, Expiry{}
		if out.Err == nil {
			r.round.asked, r.round.expiry = a, out.Expiry
		}
		if to := r.round.expiry.To; to > 0 && to <= a.Head.Start { // A command has deleted those records.
			r.trimTo = to
		}
	case Raise:
		r.round.step = raised
		if out.Err == nil {
			r.trimTo = a.To
		}
	}
}
