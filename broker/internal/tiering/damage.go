package tiering

import (
	"fmt"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// Replicas of a tiered partition start at different offsets, so a follower may have what the store has lost and its
// leader lacks. Only a leader can replace a manifest, so that follower has to lead. Nothing here deletes: if no replica
// has the records, a person has to give them up.

// Fault is an object that is missing or damaged, with the offsets that cannot be read for it.
type Fault struct {
	From, To        model.Offset
	Object, Message string
	// IsOfChunk reports that the object has records, and is no manifest or page.
	IsOfChunk bool
}

// Damage is what the store lacks of a partition, as one replica knows it.
type Damage struct {
	Partition model.Partition
	// From is an offset that the store has failed to give.
	From model.Offset
	// GiveUpTo is the offset before which records have to be deleted to end the damage. It is 0 until the store was
	// searched, and while the replica can upload the records again.
	GiveUpTo model.Offset
	// MendableFrom is where the last lost chunk begins: a log that starts no later can write it again.
	MendableFrom model.Offset
	// Awaits is a replica that has lost records, or may have them. Nothing is to be given up while there is one.
	Awaits model.NodeID
	Cause  string
}

// noRebuild is why a head must not be replaced by what the leader's log has.
type noRebuild struct {
	Place
	cause string
}

// yieldIntervalsMax bounds the pause between two yields, in retention intervals.
const yieldIntervalsMax = 32

// yields paces the handovers to a holder. It outlasts a term, since the controller gives the lead straight back if the
// holder is draining or its disk is full. Such a holder is still asked: it may be about to lose the only copy.
type yields struct {
	epoch  model.LeaderEpoch // of the latest yield
	pause  time.Duration
	nextAt time.Time
}

// done starts the pause after a yield. It doubles each time that the lead has come back.
func (y *yields) done(epoch model.LeaderEpoch, interval time.Duration, now time.Time) {
	if epoch != y.epoch {
		y.pause *= 2
	}
	y.pause = min(max(y.pause, interval), yieldIntervalsMax*interval)
	y.epoch, y.nextAt = epoch, now.Add(y.pause)
}

// StillHas reports whether the faults that were found by an earlier place are true of this one. The manifests of a head
// that was replaced may be garbage by now, but an upload leaves its chunks as they are.
func (p Place) StillHas(earlier Place, faults ...Fault) bool {
	if p.equals(earlier) {
		return true
	}
	hasGrown := p.Prefix == earlier.Prefix && p.isSure() && p.Head.End > earlier.Head.End
	return hasGrown && !slices.ContainsFunc(faults, func(f Fault) bool { return !f.IsOfChunk || f.To <= p.Head.Start })
}

// NoteDamage notes that the store has failed to give the record at an offset. It reports whether that is news.
func (r *Replica) NoteDamage(at model.Offset, cause string) bool {
	if r.damage != nil {
		return false
	}
	r.damage = &Damage{From: at, Cause: cause}
	return true
}

// Repairable is the damage that a repair has to begin with, or nil. It forgets damage whose records are all deleted.
func (r *Replica) Repairable(head *metadata.Head) *Damage {
	place := Place{Head: head}
	if place.isUnsure() {
		return nil
	}
	if !place.hasRecords() {
		r.damage, r.mayRebuild = nil, false
	}
	return r.damage
}

// Repaired takes the faults that a log with a start could not mend, in a repair that began with known damage.
func (r *Replica) Repaired(known *Damage, p Place, logStart model.Offset, left []Fault) {
	if r.damage != known {
		return // Another repair has ended meanwhile.
	}
	if len(left) == 0 {
		r.damage, r.mayRebuild, r.yields = nil, false, yields{}
		return
	}
	d := &Damage{From: left[0].From, Cause: left[0].Message}
	for _, f := range left {
		switch {
		case logStart > p.Head.Start:
			// Once the head starts where this log does, the leader uploads the rest again.
			d.GiveUpTo = max(d.GiveUpTo, min(f.To, logStart))
			if f.IsOfChunk {
				d.MendableFrom = max(d.MendableFrom, f.From)
			}
		case p.equals(r.noRebuild.Place):
			d.GiveUpTo, d.Cause = max(d.GiveUpTo, f.To), r.noRebuild.cause
		}
	}
	if known == nil || d.From != known.From || d.GiveUpTo != known.GiveUpTo || d.MendableFrom != known.MendableFrom {
		r.yields = yields{}
	}
	r.damage, r.mayRebuild = d, d.GiveUpTo == 0
}

// rebuilt takes the outcome of a Rebuild. After a failure, the next repair decides whether there is another.
func (r *Replica) rebuilt(a Rebuild, out Outcome) {
	r.mayRebuild = false
	switch {
	case out.Err == nil:
		r.damage = nil
	case out.IsDamage:
		r.noRebuild = noRebuild{Place: a.Place, cause: out.Err.Error()}
	}
}

// hasGap reports that records are missing between the store and the log, which have not been deleted for a recorded
// cause, and which the head cannot pass without deleting others.
func (f *Facts) hasGap() bool {
	return f.isSure() && f.Start > f.accountedTo() && (f.hasRecords() || f.vacantTo() < f.Start)
}

// LedDamage is the damage of a partition with the logs of its followers taken into account. It is nil if there is none,
// or the replica does not lead. The holder is a follower that can mend some of it, or has the node NoNode.
func (r *Replica) LedDamage(f *Facts) (_ *Damage, holder Follower) {
	var d Damage
	switch {
	case f.Role != Leads || f.Head == nil:
		return nil, holder
	case f.hasGap():
		from := f.accountedTo()
		d = Damage{From: from, GiveUpTo: f.Start, MendableFrom: from, Cause: fmt.Sprintf(
			"the leader's log has lost offsets %d to %d, which the store does not have", from, f.Start-1)}
	case r.damage != nil:
		d = *r.damage
	default:
		return nil, holder
	}
	d.Partition = f.Writer.Partition
	if d.GiveUpTo > 0 && f.Start > f.Head.Start {
		holder = f.consultFollowers(&d)
	}
	if f.hasGap() && f.hasRecords() && !f.equals(r.term.searched) {
		d.GiveUpTo = 0 // The store may have a newer manifest with the records.
	}
	return &d, holder
}

// consultFollowers keeps damage from giving up what a follower has or may have, and returns the holder. That one's log
// starts earlier than the leader's, so leadership never goes round in a circle.
func (f *Facts) consultFollowers(d *Damage) (holder Follower) {
	least := f.Start
	for _, o := range f.Followers {
		switch {
		case !o.HasFetched || o.IsFenced:
			d.Awaits = o.Node
		case o.End < f.Start:
			// It ends before this log begins. So it cannot catch up with what it has, and can never lead with it.
		case o.Start < least, o.Start == least && holder.HasFetched && !holder.IsInSync:
			least, holder = o.Start, o
		}
	}
	if least > max(d.MendableFrom, f.Head.Start) {
		holder = Follower{}
	}
	if holder.HasFetched {
		d.Awaits = holder.Node
	}
	d.GiveUpTo = min(d.GiveUpTo, least)
	if d.Awaits != model.NoNode {
		d.GiveUpTo = 0
	}
	return holder
}
