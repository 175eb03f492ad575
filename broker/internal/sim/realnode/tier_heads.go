package realnode

import (
	"sync"

	"github.com/ister-mq/ister/broker/internal/dataplane"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// headWatcher follows the committed heads of the tiered logs, and holds the replicas to them. The watcher calls it.
type headWatcher struct {
	cluster *cluster
	logs    []*tieredLog
	heads   map[*tieredLog]metadata.Head
	ends    map[replicaKey]model.Offset // the log end of each replica when it was last seen

	mu     sync.Mutex // guards newest
	newest model.Revision
}

type replicaKey struct {
	machine *machine
	log     *tieredLog
}

func newHeadWatcher(c *cluster, logs []*tieredLog) *headWatcher {
	return &headWatcher{
		cluster: c, logs: logs,
		heads: map[*tieredLog]metadata.Head{}, ends: map[replicaKey]model.Offset{},
	}
}

// revision is the highest that any node has had.
func (w *headWatcher) revision() model.Revision {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.newest
}

func (l *tieredLog) uploadedEnd() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.uploaded
}

// check looks at a node that runs, whose replicas were read before the call.
func (w *headWatcher) check(m *machine, replicas []dataplane.ReplicaState) {
	// What an older head names may be swept already. A machine that is off may be the only one that knows the newest.
	newest := m.newestImage()
	for _, other := range w.cluster.all() {
		if im := other.newestImage(); im.Revision > newest.Revision {
			newest = im
		}
	}
	w.checkImage(newest)
	for _, r := range replicas {
		for _, l := range w.logs {
			if r.Partition == l.id && r.Offline == nil {
				w.checkReplica(m, l, r)
			}
		}
	}
}

func (w *headWatcher) checkImage(im *metadata.Image) {
	if im.Revision <= w.revision() {
		return
	}
	w.mu.Lock()
	w.newest = im.Revision
	w.mu.Unlock()
	for _, l := range w.logs {
		head, before := im.Head(l.id), w.heads[l]
		if head == nil || head.Unsure || *head == before {
			continue
		}
		if head.Start < before.Start || head.End < before.End {
			w.cluster.fail("uploaded-once", "the store had %v from offset %d to %d, and has it from %d to %d",
				l, before.Start, before.End, head.Start, head.End)
		}
		w.heads[l] = *head
		l.mu.Lock()
		l.uploaded = int64(head.End)
		why := l.whyKept(int64(head.Start))
		l.mu.Unlock()
		if why != "" {
			w.cluster.fail("retention-bound", "the head of %v begins at offset %d, but %s", l, head.Start, why)
		}
		prefix := im.StorePrefix(l.id)
		if _, err := namedObjects(w.cluster.store.contents(prefix), prefix, head); err != nil {
			w.cluster.fail("head-whole", "%v from offset %d to %d: %v", l, head.Start, head.End, err)
		}
	}
}

func (w *headWatcher) checkReplica(m *machine, l *tieredLog, r dataplane.ReplicaState) {
	head, key := w.heads[l], replicaKey{m, l}
	if r.LogStart > head.End {
		w.cluster.fail("local-above-head", "%v on %v begins at offset %d, and the store has it up to %d",
			l, m, r.LogStart, head.End)
	}
	if r.LogStart > w.ends[key] && r.LogStart > head.Start {
		w.cluster.count("replicas started at the head", 1)
	}
	w.ends[key] = r.LogEnd
}
