package dataplane

import (
	"context"
	"maps"
	"slices"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// noteDeleted follows the changed keys of Image.Deleted.
func (r *reconciler) noteDeleted(im *metadata.Image, self model.NodeID, changed []model.TopicID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, id := range changed {
		if model.HasNode(im.Deleted.Get(id), self) {
			r.deleted[id] = true
		} else {
			delete(r.deleted, id)
		}
	}
}

// listDeleted is Image.DeletedOn for this node, by the newest image that was carried out.
func (r *reconciler) listDeleted() []model.TopicID {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.SortedFunc(maps.Keys(r.deleted), func(a, b model.TopicID) int { return slices.Compare(a[:], b[:]) })
}

// reportDeleted tells the controller which deleted topics have no data here any more,
// so that the metadata can forget them.
func (r *reconciler) reportDeleted() {
	p := r.plane
	self, epoch := p.control.Self()
	topics := r.listDeleted()
	if len(topics) == 0 {
		return
	}
	r.mu.Lock()
	for id := range r.undone {
		topics = slices.DeleteFunc(topics, func(t model.TopicID) bool { return t == id.Topic })
	}
	r.mu.Unlock()
	if len(topics) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(p.ctx, proposeTimeout)
	defer cancel()
	// An error needs no answer: the next tick tries again.
	_, _ = p.control.Propose(ctx, &metadata.ReplicaRetired{Node: self, Epoch: epoch, Topics: topics})
}

// setRetired notes whether the controller still has to be told that this node
// gave its copy up.
func (r *reconciler) setRetired(id model.Partition, retired bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if retired {
		r.retired[id] = true
		sleep.Wake(r.reportNews)
	} else {
		delete(r.retired, id)
	}
}

// listRetired returns the replicas that were given up, while the image still lists this node as retiring.
func (r *reconciler) listRetired() []model.Partition {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Collect(maps.Keys(r.retired))
}
