package sizing

import (
	"cmp"
	"slices"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/operation"
)

// topicIndex follows the image at the cost of the topics that change. The zero value has none.
type topicIndex struct {
	image     *metadata.Image
	widths    map[model.TopicID]width
	outOfSync map[model.TopicID]bool
	// widest is the first topic with the highest replication factor.
	widest width
}

// width is a topic's replication factor.
type width struct {
	topic    model.TopicName
	replicas int
}

func (x *topicIndex) follow(im *metadata.Image) {
	if x.image == nil {
		*x = topicIndex{image: metadata.Empty(), widths: map[model.TopicID]width{}, outOfSync: map[model.TopicID]bool{}}
	}
	hasLostWidest := false
	for _, id := range im.Topics.ChangedSince(x.image.Topics) {
		was := x.widths[id]
		delete(x.widths, id)
		delete(x.outOfSync, id)
		if t := im.Topics.Get(id); t != nil {
			x.widths[id] = width{t.Name, t.DesiredReplicas}
			if slices.ContainsFunc(t.Partitions, operation.LacksReplica) {
				x.outOfSync[id] = true
			}
		}
		hasLostWidest = hasLostWidest || was == x.widest && x.widths[id] != was
		x.widest = wider(x.widest, x.widths[id])
	}
	if hasLostWidest {
		x.widest = width{}
		for _, w := range x.widths {
			x.widest = wider(x.widest, w)
		}
	}
	x.image = im
}

// wider prefers a user's topic to an internal one with as many replicas.
func wider(a, b width) width {
	internal := func(w width) int {
		if w.topic.IsInternal() {
			return 1
		}
		return 0
	}
	byName := cmp.Or(cmp.Compare(a.topic.Namespace, b.topic.Namespace), cmp.Compare(a.topic.Topic, b.topic.Topic))
	if cmp.Or(b.replicas-a.replicas, internal(a)-internal(b), byName) <= 0 {
		return a
	}
	return b
}
