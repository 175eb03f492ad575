package histories

import (
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/sim/realnode"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

func init() {
	steps = append(steps,
		&step{"snapshot-all", snapshots, 5, false, nil, snapshotAll},
		&step{"restore-all", snapshots, 10, false, nil, restoreAll},
		&step{"restore-one", snapshots, 2, false, nil, restoreOne},
	)
}

// snapshot is the volumes of all brokers of a site, and its model at that time.
type snapshot struct {
	machines []*machine
	restores []func() error
	store    *realnode.Store
	topics   []*topic

	restoreJudges func()
}

func snapshotAll(h *history, s *site) bool {
	if s.snapshot.fits(s) {
		return false
	}
	h.settle(s)
	h.hushed(func() {
		h.whileStopped(s, func() {
			s.snapshot = &snapshot{
				machines: slices.Clone(s.machines), store: s.store, topics: xslices.Map(s.topics, (*topic).clone),
				restores: xslices.Map(s.machines, (*machine).Snapshot), restoreJudges: s.SnapshotJudges(),
			}
		})
	})
	return true
}

// fits reports whether a site has the machines and the store that it had.
func (sn *snapshot) fits(s *site) bool {
	return sn != nil && slices.Equal(sn.machines, s.machines) && sn.store == s.store
}

// restoreAll puts every broker back. The store stays as it is: what was deleted from it since is gone, and what was
// uploaded since may be read.
func restoreAll(h *history, s *site) bool {
	h.settle(s)
	if !s.snapshot.fits(s) {
		return false
	}
	// The brokers stop in the middle of things: the store may have only a part of what belongs to the newest changes.
	if h.oneIn(2) {
		createTopic(h, s)
	}
	h.meanwhile(s)
	h.sleep(h.upTo(gapMax))
	if !s.snapshot.fits(s) {
		return true
	}
	h.hushed(func() {
		for _, t := range s.topics {
			h.detachFollowers(t)
		}
		s.openPurges = s.purges()
		h.whileStopped(s, func() {
			h.stage.Sayf("operator: restores the snapshots of %s", s.name)
			for _, restore := range s.snapshot.restores {
				if err := restore(); err != nil {
					h.failf(s, "runs", "restore a snapshot: %v", err)
				}
			}
			s.snapshot.restoreJudges()
			rollBack := func(then *topic) *topic { return rolledBack(then, s.topic(then.id)) }
			s.topics = xslices.Map(s.snapshot.topics, rollBack)
		})
		for _, t := range s.topics {
			h.rewindFollowers(t)
		}
		s.snapshot, s.areSchemasLost = nil, true
		s.touch(snapshots)
		for _, other := range h.sites {
			for _, t := range other.topics {
				if t.follows != nil && (other == s || t.follows.site == s) {
					t.follows.isDetached, t.isUnknown = true, true
				}
			}
		}
		h.settle(s)
	})
	return true
}

// rewindFollowers lets the standbys of a restored topic copy its earlier positions, as they do after a reset, and the
// records that it gets from now on. A standby that was behind the snapshot has not diverged, and goes on.
func (h *history) rewindFollowers(t *topic) {
	for _, follower := range h.followers(t) {
		for i, l := range follower.logs[:min(len(follower.logs), len(t.logs))] {
			l.copied = min(l.copied, len(t.logs[i].ever))
		}
	}
	for i, l := range t.logs {
		for _, group := range allGroups {
			h.lowerPosition(t, i, group, l.positions[group])
		}
	}
}

// rolledBack is the model of a topic whose disks are put back. now is nil if the topic was deleted since.
func rolledBack(then, now *topic) *topic {
	then.losses++
	if now == nil {
		if then.isUnknown = true; then.wasTiered {
			then.release(everything)
		}
		return then
	}
	then.wasCompacted, then.touched = now.wasCompacted, now.touched
	if then.wasTiered {
		then.grow(len(now.logs)) // The store brings back the partitions that were added since.
	}
	for i, l := range then.logs {
		if then.wasTiered {
			l.release(func(e *entry) bool { return now.logs[i].claims[e] != required })
			l.allowLater(now.logs[i])
			// Of later records, only those return that the store has. That may be a part of a transaction.
			l.release(func(e *entry) bool { return l.claims[e] == released })
		}
	}
	return then
}

// endsOn are the offsets up to which the whole replicas of a machine are known to reach.
func (s *site) endsOn(m *machine) map[model.Partition]int64 {
	ends := map[model.Partition]int64{}
	for _, p := range s.partitionsOn(m) {
		if t := s.topic(p.ID.Topic); t != nil && int(p.ID.Index) < len(t.logs) && s.isWhole(p, m.id) {
			ends[p.ID] = t.logs[p.ID.Index].end
		}
	}
	return ends
}

// undoDeletions lets a partition have again what it had in an earlier model, as the manual says of a restored topic
// with one replica.
func (s *site) undoDeletions(id model.Partition, earlier []*topic) {
	now := s.topic(id.Topic)
	at := slices.IndexFunc(earlier, func(t *topic) bool { return t.id == id.Topic })
	if now == nil || at < 0 || int(id.Index) >= len(earlier[at].logs) {
		return
	}
	l, then := now.logs[id.Index], earlier[at].logs[id.Index]
	l.start = min(l.start, then.start)
	// Records that were sent while the broker stopped are not in the earlier model.
	for i, e := range l.ever {
		mayBeInSnapshot := then.claims[e] != 0 || i >= len(then.ever)
		if mayBeInSnapshot && l.claims[e] == 0 {
			l.claims[e], e.wasReleased = released, true
		}
	}
}

// restoreOne puts one broker back, while the others go on.
func restoreOne(h *history, s *site) bool {
	h.settle(s)
	m := pick(h, s.machines)
	if m.id == 0 || !s.keepsQuorum(m) {
		return false
	}
	s.touch(snapshots)
	saved := s.endsOn(m) // before the stop, since the other replicas go on
	earlier := xslices.Map(s.topics, (*topic).clone)
	h.stop(s, m, true)
	restore := m.Snapshot()
	endOutages(h, s)
	h.sleep(h.upTo(3 * time.Second))
	h.meanwhile(s)
	h.settle(s)
	if !slices.Contains(s.machines, m) || !s.keepsQuorum(m) {
		return true
	}
	h.hushed(func() {
		im := s.Image()
		for _, p := range alone(im, m.id) { // The manual says that a single replica loses its later records.
			h.lose(s, im.Topics.Get(p.ID.Topic).Name.String(), int(p.ID.Index), saved[p.ID])
			s.undoDeletions(p.ID, earlier)
		}
		h.stop(s, m, true)
		h.stage.Sayf("operator: restores the snapshot of %v", m)
		if err := restore(); err != nil {
			h.failf(s, "runs", "restore a snapshot: %v", err)
		}
		h.settle(s)
	})
	return true
}
