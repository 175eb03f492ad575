package remote

import (
	"context"
	"errors"
	"maps"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/tier"
	"github.com/ister-mq/ister/internal/leaf/parallel"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// The controller keeps in the store what a cluster without this metadata needs to restore the topics (decision 34).

// descriptions are those of the topics by prefix. A topic that was deleted has nil.
type descriptions map[string]*metadata.TopicDescription

// describeInterval is the least time between two comparisons of all topics with the catalog, unless one has deletions.
const describeInterval = time.Second

// heartbeatPoll is the time between two checks whether a heartbeat is due.
const heartbeatPoll = 250 * time.Millisecond

// catalogRetry is the pause after a failure to write the catalog.
const catalogRetry = time.Second

// catalogLoop brings the catalog in line with the metadata whenever that changes, and once in each grace period.
func (nt *Manager) catalogLoop() {
	var written descriptions
	var seen *metadata.Image
	var nextAt, comparedAt time.Time
	for now := range sleep.Every(nt.ctx, tickInterval) {
		s, im := nt.catalogedStore()
		if s == nil {
			written, seen = nil, nil
			continue
		}
		isDue := !now.Before(nextAt)
		if !isDue && seen != nil {
			if im == seen || now.Sub(comparedAt) < describeInterval && !im.Tier.DiffersInRecords(seen.Tier) {
				continue
			}
			if comparedAt = now; reflect.DeepEqual(nt.describeAll(im), written) {
				seen = im
				continue
			}
		}
		var err error
		if written, err = nt.writeCatalog(s); err != nil {
			seen = nil
			_ = sleep.For(nt.ctx, catalogRetry)
			continue
		}
		seen, nextAt = im, time.Now().Add(max(nt.host.Grace, time.Second))
	}
}

// catalogedStore returns the store if this node has to write the catalog, and nil otherwise.
func (nt *Manager) catalogedStore() (*tier.Store, *metadata.Image) {
	isActive := nt.IsController() && nt.control.LeaseValid()
	if im := nt.control.Image(); isActive && im.Tier.IsUsed() {
		return nt.Reached(), im
	}
	return nil, nil
}

// describeAll leaves out the topics that the store may know better than the metadata, and those that are not whole.
func (nt *Manager) describeAll(im *metadata.Image) descriptions {
	isUnsure := func(head *metadata.Head) bool { return head != nil && head.Unsure }
	out := descriptions{}
	for id, stored := range im.Tier.Topics.All() {
		t := im.Topics.Get(id)
		if !slices.ContainsFunc(stored.Heads, isUnsure) && !nt.host.Restored() && !t.Restoring() {
			out[im.TopicPrefix(id)] = im.Describe(t)
		}
	}
	for _, prefix := range im.Tier.Purges {
		out[prefix] = nil
	}
	return out
}

func (nt *Manager) writeCatalog(s *tier.Store) (descriptions, error) {
	catalog, err := s.Catalog(nt.ctx, "")
	if err != nil {
		return nil, err
	}
	// The image is taken after the listing, so that nothing is replaced that a later controller has written.
	now, im := nt.catalogedStore()
	if now != s {
		return nil, ErrNotOpen
	}
	all := nt.describeAll(im)
	prefixes := slices.Sorted(maps.Keys(all))
	var failure atomic.Pointer[error]
	parallel.Each(writesMax, len(prefixes), func(i int) {
		var err error
		if d := all[prefixes[i]]; d != nil {
			err = nt.describe(s, catalog, prefixes[i], d)
		} else {
			err = nt.forgetPurged(s, catalog, prefixes[i])
		}
		if err != nil {
			failure.Store(&err)
		}
	})
	if err := failure.Load(); err != nil {
		return nil, *err
	}
	return all, nil
}

// describe writes a topic's description, unless the store has partitions that were added after a snapshot which has
// been restored. The topic then gets them back, and is described once their leaders have found their heads.
func (nt *Manager) describe(s *tier.Store, catalog tier.Catalog, prefix string, d *metadata.TopicDescription) error {
	err := s.Describe(nt.ctx, catalog, prefix, d)
	var more *tier.MorePartitionsError
	if !errors.As(err, &more) {
		return err
	}
	t := nt.control.Image().TopicAt(prefix)
	if t == nil {
		return err
	}
	ctx, cancel := context.WithTimeout(nt.ctx, proposeTimeout)
	defer cancel()
	_, err = nt.control.Propose(ctx, &metadata.AddPartitions{ID: t.ID, Partitions: more.Partitions, FromStore: true})
	return err
}

// heartbeatLoop shows other clusters that this one runs, so that none takes its store over.
func (nt *Manager) heartbeatLoop() {
	var last tier.Heartbeat
	interval := max(nt.Interval(probeInterval), time.Second)
	for now := range sleep.Every(nt.ctx, heartbeatPoll) {
		s, im := nt.catalogedStore()
		if s == nil {
			last = tier.Heartbeat{}
		}
		if s == nil || !last.At.IsZero() && now.Sub(last.At) < interval {
			continue
		}
		next := tier.Heartbeat{At: now, Interval: interval, ClockMs: im.Tier.ClockMs}
		if s.WriteHeartbeat(nt.ctx, next, last) != nil {
			next = tier.Heartbeat{}
			_ = sleep.For(nt.ctx, interval/2)
		}
		last = next
	}
}

// ClockInterval is the time between two advances of the tier's clock.
const ClockInterval = 10 * time.Second

// tierClockLoop advances the clock by which records in the store age, while this node is the controller.
func (nt *Manager) tierClockLoop() {
	interval := nt.Interval(ClockInterval)
	var seen metadata.AdvanceTierClock
	var since time.Time
	look := func() (isUsed bool) {
		t := nt.control.Image().Tier
		if t != nil && (since.IsZero() || t.ClockMs != seen.FromMs) {
			seen.FromMs, since = t.ClockMs, time.Now()
		}
		return t != nil && t.Topics.Len() > 0
	}
	for range sleep.Every(nt.ctx, interval) {
		if !look() || !nt.IsController() {
			continue
		}
		advance := seen
		advance.ByMs, advance.StepMs = time.Since(since).Milliseconds(), (interval * 3 / 2).Milliseconds()
		ctx, cancel := context.WithTimeout(nt.ctx, proposeTimeout)
		_, _ = nt.control.Propose(ctx, &advance) // The next one makes up for it.
		cancel()
		look()
	}
}

// IsController reports that this node is the controller, with or without a lease.
func (nt *Manager) IsController() bool {
	self, _ := nt.control.Self()
	controller, isKnown := nt.control.Controller()
	return isKnown && controller == self
}

// NewestHead searches the store for a partition's newest head. It keeps the given head if that is newer.
func (nt *Manager) NewestHead(
	ctx context.Context, s *tier.Store, place tier.Place, d *metadata.TopicDescription, index int, how tier.Search,
) (metadata.Head, error) {
	if d != nil && index < len(d.Starts) {
		how.Start = d.Starts[index]
	}
	if t := nt.control.Image().Tier; t != nil {
		how.AtMs = t.ClockMs + max(t.StepMs, 1)
	}
	head, err := s.Newest(ctx, place, how)
	return *head.Raised(how.Start), err
}

// Description is what the store says of the topic with a prefix; nil if it says nothing.
func Description(ctx context.Context, s *tier.Store, prefix string) (*metadata.TopicDescription, error) {
	catalog, err := s.Catalog(ctx, prefix)
	if err != nil {
		return nil, err
	}
	return s.Description(ctx, catalog, prefix)
}
