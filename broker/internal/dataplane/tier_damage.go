package dataplane

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/telemetry"
	"github.com/ister-mq/ister/broker/internal/tier"
	"github.com/ister-mq/ister/broker/internal/tiering"
	"github.com/ister-mq/ister/internal/leaf/parallel"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

func (l *local) noteDamage(at model.Offset, err error) {
	var isNews bool
	l.withRules(func(r *tiering.Replica) { isNews = r.NoteDamage(at, err.Error()) })
	if isNews {
		l.plane.log(telemetry.StoreDamaged{Partition: l.id, Offset: at, Err: err})
	}
}

// noteIfDamaged notes an error about a manifest, unless that may be garbage since its head was replaced.
func (l *local) noteIfDamaged(place tier.Place, err error) {
	if errors.Is(err, tier.ErrDamaged) && l.head() == place.Head {
		l.noteDamage(place.Head.Start, err)
	}
}

// stillHolds reports whether what was found by a head is true of the newest.
func stillHolds(im *metadata.Image, id model.Partition, place tier.Place, faults ...tier.Fault) bool {
	found := xslices.Map(faults, func(f tier.Fault) tiering.Fault { return f.Fault })
	return tiering.PlaceOf(im, id).StillHas(place, found...)
}

// noteFaults notes the first fault that still holds.
func (l *local) noteFaults(place tier.Place, faults []tier.Fault) {
	for _, f := range faults {
		if stillHolds(l.plane.control.Image(), l.id, place, f) {
			l.noteDamage(f.From, errors.New(f.Message))
			return
		}
	}
}

// auditReplicas audits each replica whose head is known, for as long as the store works.
func (nt *Tiering) auditReplicas(s *tier.Store) {
	locals := nt.host.snapshot()
	parallel.Each(tierWorkersMax, len(locals), func(i int) {
		place := tiering.PlaceOf(nt.control.Image(), locals[i].id)
		if place.Head != nil && !place.Head.Unsure && nt.remote.Reached() == s {
			_ = locals[i].audit(nt.ctx, s, place) // The store's status has the error.
		}
	})
}

// audit compares a listing of the store with the partition's head, and writes again what this replica can.
func (l *local) audit(ctx context.Context, s *tier.Store, place tier.Place) error {
	checked, err := s.Check(ctx, place, tier.Check{})
	found := tiering.StoreUsable
	if tier.MayBeLoss(err) {
		found = tiering.StoreLost
	} else if err != nil {
		found = tiering.StoreAway
	}
	// The faults are noted first, since followers that wait for an audit go on after Audited.
	l.noteFaults(place, checked.Faults)
	l.withRules(func(r *tiering.Replica) { r.Audited(found, time.Now()) })
	l.repair(ctx, s, place)
	return err
}

// repair writes damaged chunks again from this replica, and tells the rules what it could not mend.
func (l *local) repair(ctx context.Context, s *tier.Store, place tier.Place) {
	var known *tiering.Damage
	l.withRules(func(r *tiering.Replica) { known = r.Repairable(place.Head) })
	if known == nil {
		return
	}
	read, err := s.Check(ctx, place, tier.Check{From: known.From, IsDeep: true})
	if err != nil {
		return
	}
	listed, err := s.Check(ctx, place, tier.Check{})
	log, committed := l.committed()
	faults := slices.Concat(read.Faults, listed.Faults)
	if err != nil || log == nil || !stillHolds(l.plane.control.Image(), l.id, place, faults...) {
		return
	}
	var left []tiering.Fault
	isRepaired := map[string]bool{}
	for _, f := range faults {
		if isRepaired[f.Object] {
			continue
		}
		switch err := s.Repair(ctx, f, log, committed); {
		case err == nil:
			isRepaired[f.Object] = true
			l.plane.log(telemetry.StoreRepaired{Partition: l.id, From: f.From, To: f.To})
		case errors.Is(err, tier.ErrNoCopy):
			left = append(left, f.Fault)
		default:
			return
		}
	}
	start := log.LogStart()
	l.withRules(func(r *tiering.Replica) { r.Repaired(known, place, start, left) })
}

// yield hands leadership to an in-sync follower that can mend the store.
func (l *local) yield(holder model.NodeID) error {
	p, im := l.plane, l.plane.control.Image()
	state := im.Partition(l.id)
	if state == nil || !model.HasNode(state.Replicas, holder) {
		return nil
	}
	ctx, cancel := context.WithTimeout(p.ctx, proposeTimeout)
	defer cancel()
	// As the preferred leader it keeps the lead for an upload of any length. It can mend much without that.
	if state.Replicas[0] != holder {
		order := slices.Concat([]model.NodeID{holder}, model.WithoutNode(state.Replicas, holder))
		_, _ = p.control.Propose(ctx, &metadata.Reassign{
			Actor: "tiered storage", Changes: []metadata.Reassignment{{Partition: l.id, To: order}}, OnlyReorder: true,
		})
	}
	_, err := p.control.Propose(ctx, &metadata.ElectLeaders{
		Elections: []metadata.Election{{Partition: l.id, Leader: holder}},
	})
	return err
}

// DamagedInStore lists the partitions led here of which the store lacks records.
func (nt *Tiering) DamagedInStore() []tier.Damage {
	var out []tier.Damage
	for _, l := range nt.host.snapshot() {
		if !l.leads.Load() || l.settings.Load().tiering == nil {
			continue
		}
		l.mu.Lock()
		if d := l.ledDamage(l.tierFacts()); d != nil {
			out = append(out, *d)
		}
		l.mu.Unlock()
	}
	return out
}

// ledDamage is nil unless the replica leads, and the store lacks records. The facts may be nil. Under mu.
func (l *local) ledDamage(f *tierFacts) (d *tier.Damage) {
	if f != nil {
		l.withRules(func(r *tiering.Replica) { d, _ = r.LedDamage(&f.Facts) })
	}
	return d
}

// checksMax is how often a partition is checked while its head changes, which deletes what the one before has listed.
const checksMax = 3

// CheckStored compares the store with a partition's head, on any node. An error means that it could not find out.
func (nt *Tiering) CheckStored(
	ctx context.Context, id model.Partition, from model.Offset, bytesMax int64, isDeep bool,
) (tier.Checked, error) {
	check := tier.Check{From: from, IsDeep: isDeep, BytesMax: bytesMax}
	l := nt.host.local(id)
	for range checksMax {
		place, s := tiering.PlaceOf(nt.control.Image(), id), nt.remote.Opened()
		if place.Head == nil {
			return tier.Checked{From: from, To: from}, nil
		}
		if s == nil || place.Head.Unsure {
			break
		}
		if l != nil {
			check.Log, check.Committed = l.committed()
		}
		checked, err := s.Check(ctx, place, check)
		if err != nil || len(checked.Faults) == 0 {
			return checked, err
		}
		if stillHolds(nt.control.Image(), id, place, checked.Faults...) {
			if l != nil {
				l.noteFaults(place, checked.Faults)
			}
			return checked, nil
		}
	}
	return tier.Checked{}, errStore(id, errors.New("what it has of the partition is not known now"))
}
