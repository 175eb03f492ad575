package controlplane

import "github.com/ister-mq/ister/broker/internal/model"

// replicaNews has one value for each replica of this node, and finds those that the controller lacks without visiting
// the others. The zero value is empty.
type replicaNews[V comparable] struct {
	latest map[model.Partition]V
	// unsure is a queue of the replicas whose value the controller may not have. isUnsure has the same ones.
	unsure   []model.Partition
	isUnsure map[model.Partition]bool
	// isAllUnsure stands for a queue of all replicas.
	isAllUnsure bool
	// unconfirmed has the replicas that were sent without a response. The controller may have either value.
	unconfirmed map[model.Partition]bool
}

// note takes the values of a report. A partial one has gone for a replica that is no more, and a whole one omits it.
func (n *replicaNews[V]) note(values map[model.Partition]V, isPartial bool, gone V) {
	if !isPartial || n.latest == nil {
		n.enqueueAll()
		n.latest = make(map[model.Partition]V, len(values))
	}
	for id, value := range values {
		if value != gone {
			n.latest[id] = value
			n.enqueue(id)
		} else if _, wasHeld := n.latest[id]; wasHeld {
			delete(n.latest, id)
			n.enqueue(id)
		}
	}
}

func (n *replicaNews[V]) enqueue(id model.Partition) {
	if n.isUnsure == nil {
		n.isUnsure, n.unconfirmed = map[model.Partition]bool{}, map[model.Partition]bool{}
	}
	if !n.isUnsure[id] {
		n.isUnsure[id] = true
		n.unsure = append(n.unsure, id)
	}
}

func (n *replicaNews[V]) enqueueAll() {
	for id := range n.latest {
		n.enqueue(id)
	}
}

// since returns at most limit of the values that are new or differ from the known ones, and gone for the
// replicas that are no more. A replica is named again until confirm has had it.
func (n *replicaNews[V]) since(
	known map[model.Partition]V, gone V, limit int, differs func(known, now V) bool,
) map[model.Partition]V {
	if n.isAllUnsure {
		n.enqueueAll()
		n.isAllUnsure = false
	}
	news := map[model.Partition]V{}
	for left := len(n.unsure); left > 0 && len(news) < limit; left-- {
		id := n.unsure[0]
		n.unsure = n.unsure[1:]
		before, wasHeld := known[id]
		value, isHeld := n.latest[id]
		isNews := wasHeld != isHeld || isHeld && differs(before, value)
		if !isNews && !n.unconfirmed[id] {
			delete(n.isUnsure, id)
			continue
		}
		if !isHeld {
			value = gone
		}
		news[id] = value
		n.unconfirmed[id] = true
		// It goes to the back. Otherwise busy replicas would fill every report.
		n.unsure = append(n.unsure, id)
	}
	return news
}

// confirm notes that the controller has some values.
func (n *replicaNews[V]) confirm(values map[model.Partition]V) {
	for id := range values {
		delete(n.unconfirmed, id)
	}
}

// isCoveredBy reports whether every replica has a value in one of two maps.
func (n *replicaNews[V]) isCoveredBy(known, news map[model.Partition]V) bool {
	for id := range n.latest {
		_, isKnown := known[id]
		_, isNew := news[id]
		if !isKnown && !isNew {
			return false
		}
	}
	return true
}
