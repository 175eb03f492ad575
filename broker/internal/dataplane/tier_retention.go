package dataplane

import (
	"context"
	"errors"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/tier"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// tierPace is the time between two rounds of what would otherwise wait for Config.RetentionInterval.
func (p *Plane) tierPace(most time.Duration) time.Duration {
	return max(min(p.cfg.RetentionInterval, most), tickInterval)
}

// replicasPerRound is how many replicas make localRetentionLoop leave out one more round.
const replicasPerRound = 1000

// localRetentionLoop closes segments for the local retention, and follows the starts of the heads.
func (p *Plane) localRetentionLoop() {
	rested := 0
	for now := range sleep.Every(p.ctx, p.tierPace(2*tierInterval)) {
		if s := p.tier.store.Load(); s != nil {
			p.metrics.RemoteCache.Set(float64(s.Tidy(now)))
		}
		locals := p.snapshot()
		if rested++; rested <= len(locals)/replicasPerRound {
			continue
		}
		rested = 0
		var pending, stored int64
		for _, l := range locals {
			if l.settings.Load().tiering == nil || p.ctx.Err() != nil {
				continue
			}
			l.retainLocal()
			l.mu.Lock()
			if l.leads.Load() && l.log != nil {
				pending += l.pendingBytes()
				if head := l.head(); head != nil {
					stored += head.Bytes
				}
			}
			l.mu.Unlock()
		}
		p.metrics.RemotePending.Set(float64(pending))
		p.metrics.RemoteStored.Set(float64(stored))
		p.metrics.RemoteDamaged.Set(float64(len(p.DamagedInStore())))
	}
}

// retainLocal deletes this replica's records below the head's start, and leaves those that are in the store to
// freeLoop. Each replica does so by itself: a new leader with a short log does not empty the others.
func (l *local) retainLocal() {
	l.own()
	all := l.settings.Load()
	keep := all.tiering
	if keep == nil || l.dropped || l.offline != nil || l.log == nil {
		l.mu.Unlock()
		return
	}
	age := retentionOf(keep.LocalMs)
	var err error
	head := l.head()
	rollErr := l.rollExpired(all.retention, all.retentionBytes)
	// While a closed segment waits for its upload, closing more frees nothing, and an outage would leave thousands.
	uploaded := l.log.LogStart()
	if head != nil {
		uploaded = max(uploaded, head.End)
	}
	if _, isWaiting := l.log.SegmentEnd(uploaded); !isWaiting && rollErr == nil {
		rollErr = l.rollExpired(age, keep.LocalBytes)
	}
	if head != nil && !head.Unsure {
		to := head.Start
		if plantEarlyDelete {
			to = l.closedBeyond(age, keep.LocalBytes)
		}
		err = l.replica.DropLocal(to)
		l.tier.mayFree.Store(l.freeable() > 0)
	}
	l.mu.Unlock()
	_, _ = l.appendError(rollErr), l.appendError(err)
}

// tierRetentionLoop raises the heads of the partitions led here past what retention drops.
func (p *Plane) tierRetentionLoop() {
	for range sleep.Every(p.ctx, p.tierPace(tierClockInterval)) {
		locals := p.snapshot()
		forEach(tierWorkersMax, len(locals), func(i int) {
			if l := locals[i]; l.settings.Load().tiering != nil && p.ctx.Err() == nil && p.control.LeaseValid() {
				l.retainTiered()
			}
		})
	}
}

func (l *local) retainTiered() {
	p, keep := l.plane, l.settings.Load()
	im, s := p.control.Image(), p.reachedStore()
	place := placeOf(im, l.id)
	if s != nil {
		l.repair(p.ctx, s, place)
	}
	writer, leads := l.leaderOf(im)
	l.mu.Lock()
	if !leads || keep.isRestoring || l.serving(writer.LeaderEpoch) != nil || place.Head != nil && place.Head.Unsure {
		l.mu.Unlock()
		return
	}
	// What the log alone has too much of needs no request, so retention goes on while the store is away.
	start, to := l.log.LogStart(), min(l.closedBeyond(keep.retention, keep.retentionBytes), l.replica.HighWatermark())
	if to <= start {
		to = 0
	}
	rule := tier.Retention{Ms: keep.retention.Milliseconds(), Bytes: keep.retentionBytes, ClockMs: im.Tier.ClockMs}
	if keep.retention < 0 {
		rule.Ms = -1
	}
	if place.Head != nil {
		rule.PendingBytes = l.log.BytesBetween(place.Head.End, l.replica.HighWatermark())
	}
	l.mu.Unlock()
	if s != nil && place.Head != nil && !l.tier.expiry.Holds(place, rule) {
		var err error
		if l.tier.expiry, err = s.Expire(p.ctx, place, rule); errors.Is(err, tier.ErrDamaged) && l.head() == place.Head {
			l.noteDamage(place.Head.Start, err)
		}
		to = max(to, l.tier.expiry.To)
	}
	if to > 0 && p.raiseHead(p.ctx, writer, to) == nil { // The next round tries again.
		l.tier.wantsTrim.Store(true)
		l.retainLocal() // Should tiering be switched off now, the log alone says what is deleted.
	}
}

// tierClockInterval is the time between two advances of the tier's clock.
const tierClockInterval = 10 * time.Second

// tierClockLoop advances the clock by which records in the store age, while this node is the controller.
func (p *Plane) tierClockLoop() {
	interval := p.tierPace(tierClockInterval)
	var seen metadata.AdvanceTierClock
	var since time.Time
	look := func() (isUsed bool) {
		t := p.control.Image().Tier
		if t != nil && (since.IsZero() || t.ClockMs != seen.FromMs) {
			seen.FromMs, since = t.ClockMs, time.Now()
		}
		return t != nil && len(t.Topics) > 0
	}
	for range sleep.Every(p.ctx, interval) {
		if !look() || !p.isController() {
			continue
		}
		advance := seen
		advance.ByMs, advance.StepMs = time.Since(since).Milliseconds(), (interval * 3 / 2).Milliseconds()
		ctx, cancel := context.WithTimeout(p.ctx, proposeTimeout)
		_, _ = p.control.Propose(ctx, &advance) // The next one makes up for it.
		cancel()
		look()
	}
}

func (p *Plane) isController() bool {
	self, _ := p.control.Self()
	controller, isKnown := p.control.Controller()
	return isKnown && controller == self
}

// garbageLoop deletes the objects that leaders here have replaced and, on the controller, those of deleted topics.
// Both wait for the grace period, in which readers and uploads that knew nothing of it end.
func (p *Plane) garbageLoop() {
	var purges map[string]purging
	for now := range sleep.Every(p.ctx, p.tierPace(time.Second)) {
		s, im := p.reachedStore(), p.control.Image()
		if s == nil || im.Tier == nil {
			continue
		}
		if names := p.tier.garbage.due(now.Add(-p.cfg.RetiredGrace)); s.Delete(p.ctx, names) != nil {
			for _, name := range names {
				p.tier.garbage.add(name, time.Time{})
			}
		}
		before := purges
		purges = map[string]purging{}
		for _, prefix := range im.Tier.Purges {
			one, isSeen := before[prefix]
			if !isSeen {
				one = purging{began: now, nextAt: now.Add(p.cfg.RetiredGrace)}
			}
			if p.isController() && !now.Before(one.nextAt) && p.purge(s, prefix, now.Sub(one.began)) == nil {
				one.nextAt = time.Now().Add(p.cfg.RetiredGrace)
			}
			purges[prefix] = one
		}
	}
}

// purging is when a node first saw a prefix that is to be emptied, and when it does that next.
type purging struct{ began, nextAt time.Time }

// purgeGraces is for how many grace periods a prefix is watched: an upload that knew of no deletion may land late.
const purgeGraces = 3

// purge empties a prefix. One that was empty and has been watched for long enough is forgotten.
func (p *Plane) purge(s *tier.Store, prefix string, watched time.Duration) error {
	wasEmpty, err := s.Purge(p.ctx, prefix, func() bool {
		return p.control.LeaseValid() && p.control.Image().Tier.IsPurged(prefix)
	})
	if err != nil || !wasEmpty || watched < purgeGraces*p.cfg.RetiredGrace {
		return err
	}
	ctx, cancel := context.WithTimeout(p.ctx, proposeTimeout)
	defer cancel()
	_, err = p.control.Propose(ctx, &metadata.EndPurge{Prefix: prefix})
	return err
}
