package histories

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/admin/health"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// sweepTime is how long after its election a leader has listed its partition's objects.
const sweepTime = 6 * time.Second

func init() {
	steps = append(steps,
		&step{"switch-tiering", tiering, 6, true, []string{"topics alter"}, switchTiering},
		&step{"store-fails", stores, 3, false, nil, failStore},
		&step{"move-store", stores, 4, false, nil, moveStore},
		&step{"lose-store", stores, 2, false, []string{"topics delete", "store replace"}, loseStore},
		&step{"only-store-left", stores, 3, false, []string{"store restore", "store purge"}, restoreFromStore},
		&step{"lose-object", stores, 3, false, nil, loseObject},
		&step{"archive-objects", stores, 2, false, nil, archiveObjects},
	)
}

func (h *history) tieringFlags() []string {
	return append(line("--config remote.storage.enable=true --config segment.ms=%d", pick(h, []int{500, 2000})),
		h.orNot("--config", "local.retention.ms=1000")...)
}

func switchTiering(h *history, s *site) bool {
	t := h.pickTopic(s, "", func(t *topic) bool { return !t.wasCompacted })
	if t == nil {
		return false
	}
	on := append(line("topics alter %v", t.name), h.tieringFlags()...)
	off := line("topics alter %v --config remote.storage.enable=false --config remote.log.delete.on.disable=true", t.name)
	if t.isTiered {
		on, off = off, on
	}
	h.onOffOn(s, on, off)
	if h.depth == 1 && !t.isTiered {
		h.sleep(untieringTime)
		h.checkAll() // From here on the topic owes what it has.
	}
	return true
}

func failStore(h *history, s *site) bool {
	if s.store == nil {
		return false
	}
	h.troubleStore(s)
	h.meanwhile(s)
	return true
}

// troubleStore has the store fail in a way that is drawn, until the site's outages end.
func (h *history) troubleStore(s *site) {
	s.touch(stores)
	how := h.dice.IntN(100)
	h.stage.Sayf("operator: the store fails (%d)", how)
	s.outages = append(s.outages, s.store.Trouble(how))
}

// changeStore stops the brokers, copies their store, and starts them with the copy.
func (h *history) changeStore(s *site) {
	s.touch(stores)
	h.whileStopped(s, func() {
		objects := s.store.Objects()
		s.store = h.stage.NewStore()
		h.stage.Sayf("operator: %s gets the store %s", s.name, s.store.Location)
		for name, data := range objects {
			s.store.Set(name, data)
		}
		for _, m := range s.machines {
			m.Config().RemoteStore = s.store.Location
		}
	})
}

// moveStore does what the manual says, and leaves the old store as it is.
func moveStore(h *history, s *site) bool {
	if s.store == nil {
		return false
	}
	h.settle(s)
	h.changeStore(s)
	return true
}

// loseStore loses the bucket for ever. The operator gives its topics up at once, or sees what health advises.
func loseStore(h *history, s *site) bool {
	if s.store == nil {
		return false
	}
	h.settle(s)
	h.hushed(func() {
		for name := range s.store.Objects() {
			s.store.Set(name, nil)
		}
		isGivenUp := h.oneIn(2)
		for _, t := range xslices.Filter(s.topics, func(t *topic) bool { return t.isTiered }) {
			h.detachFollowers(t)
			t.release(everything)
			if isGivenUp {
				h.may(s, "topics", "delete", t.name.String())
			}
		}
		if h.oneIn(3) {
			s.store = h.stage.NewStore()
			h.may(s, "store", "replace", s.store.Location, "--accept-data-loss")
		}
		h.changeStore(s)
		h.sleep(sweepTime)
		h.checkAll()
	})
	return true
}

// restoreFromStore loses a cluster, and brings its tiered topics back in a new one. They owe what had been uploaded.
func restoreFromStore(h *history, s *site) bool {
	if s.store == nil {
		return false
	}
	h.settle(s)
	h.hushed(func() {
		h.sleep(sweepTime) // The store learns of a deletion within a moment.
		h.reconcile(s)
		im, left := s.Image(), map[string]func() *topic{}
		for _, t := range xslices.Filter(s.topics, func(t *topic) bool { return t.isTiered }) {
			for i, l := range t.logs {
				end := int64(0)
				if head := im.Head(partition{s, t, int32(i)}.id()); head != nil {
					end = int64(head.End)
				}
				l.loseFrom(end)
				clear(l.positions)
				l.committedEpoch = 0
			}
			t.touched[stores], t.touched[recoveries], t.isWarned = true, true, true
			left[t.name.String()] = func() *topic {
				t.follows, t.schema, t.queue = nil, nil, nil
				return t
			}
		}
		purges := s.purges()
		h.abandon(s)
		next := h.newSite(pick(h, []int{1, 1, 3}), false)
		if len(left) == 0 {
			return
		}
		next.store, next.expected, next.openPurges = s.store, left, purges
		only := h.orNot("--topic", pick(h, slices.Sorted(maps.Keys(left))))
		h.must(next, append(line("store restore %s", s.store.Location), only...)...)
		for name := range left {
			if next.topicNamed(name) == nil && (only == nil || only[1] == name) {
				h.failf(next, "acked-kept", "the restore from the store does not bring %s back", name)
			}
		}
		h.purgeUnknown(next)
		h.checkAll() // Health advises to restore the topics that were left out.
		clear(next.expected)
	})
	return true
}

// purgeUnknown deletes some of the topics that only the store has. Health advises to restore the others.
func (h *history) purgeUnknown(s *site) {
	var said struct {
		Topics []struct {
			ID      string
			InUseAs string `json:"in_use_as"`
		}
	}
	h.must(s, line("store list --output json")...).decode(&said)
	for _, t := range said.Topics {
		if t.InUseAs == "" && h.oneIn(2) {
			h.must(s, "store", "purge", t.ID)
		}
	}
}

// stored draws a partition with records in the store, and names its objects with records, oldest first.
func (h *history) stored(s *site) (p partition, chunks []string) {
	im := s.Image()
	p = pick(h, xslices.Filter(s.partitions(), func(p partition) bool {
		head := im.Head(p.id())
		return head != nil && !head.IsEmpty()
	}))
	if p.topic == nil {
		return p, nil
	}
	return p, slices.DeleteFunc(slices.Sorted(maps.Keys(s.store.Objects())), func(name string) bool {
		return !strings.HasPrefix(name, im.StorePrefix(p.id())+"c/")
	})
}

// loseObject takes a chunk or a manifest out of the store. A new leader lists the partition, and so can know.
func loseObject(h *history, s *site) bool {
	if s.store == nil {
		return false
	}
	h.settle(s)
	p, chunks := h.stored(s)
	if len(chunks) == 0 {
		return false
	}
	p.topic.touched[stores] = true
	name, im := pick(h, chunks), s.Image()
	if h.oneIn(3) {
		name = im.StorePrefix(p.id()) + im.Head(p.id()).Manifest
	}
	h.stage.Sayf("operator: the store loses %s", name)
	h.detachFollowers(p.topic)
	s.lostObjects = map[string][]byte{name: s.store.Objects()[name]}
	s.store.Set(name, nil)
	h.whileStopped(s, func() {})
	h.sleep(sweepTime)
	h.checkHealthIsTrue(s)
	h.checkAll()
	s.lostObjects = nil
	return true
}

// archiveObjects has the store refuse the records of a partition. While a reader is stuck, health must not be green.
func archiveObjects(h *history, s *site) bool {
	if s.store == nil {
		return false
	}
	h.settle(s)
	p, chunks := h.stored(s)
	if len(chunks) == 0 {
		return false
	}
	p.topic.touched[stores] = true
	h.stage.Sayf("operator: the store archives the records of %v", p)
	h.whileStopped(s, func() {}) // That empties the caches.
	s.outages = append(s.outages, s.store.Archive(s.Image().StorePrefix(p.id())+"c/"))
	for round := range 6 {
		_, err := h.readAll(p)
		if err == nil {
			break
		}
		h.sleep(time.Second)
		if round >= 3 && h.health(s).Status == health.Healthy {
			h.failf(s, "health-true", "the cluster is healthy, but a reader of %v is stuck: %v", p, err)
		}
	}
	h.endOutages(s)
	return true
}
