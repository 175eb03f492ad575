package kafka

import (
	"iter"

	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// GroupView is an image as groups see it, with the names that Kafka clients use. It implements
// group.Cluster.
type GroupView struct {
	Image *metadata.Image
	// Newest gives the image that settings are read from; nil: Image.
	Newest func() *metadata.Image
}

func groupTopic(t *metadata.Topic) (group.Topic, bool) {
	if t == nil {
		return group.Topic{}, false
	}
	return group.Topic{
		ID: t.ID, Name: t.Name.Kafka(), Partitions: int32(len(t.Partitions)), IsInternal: t.Name.IsInternal(),
	}, true
}

// Named implements group.Cluster.
func (v GroupView) Named(topic string) (group.Topic, bool) {
	return groupTopic(v.Image.TopicByKafkaName(topic))
}

// WithID implements group.Cluster.
func (v GroupView) WithID(id model.TopicID) (group.Topic, bool) {
	return groupTopic(v.Image.Topics[id])
}

// IsBeingRestored implements group.Restores.
func (v GroupView) IsBeingRestored(id model.TopicID) bool {
	im := v.Image
	if v.Newest != nil {
		im = v.Newest() // A topic is opened without a change of the other topics.
	}
	t := im.Topics[id]
	return t != nil && t.IsBeingFilled()
}

// Topics implements group.Cluster.
func (v GroupView) Topics() iter.Seq[group.Topic] {
	return func(yield func(group.Topic) bool) {
		for _, t := range v.Image.Topics {
			if one, _ := groupTopic(t); !yield(one) {
				return
			}
		}
	}
}

// Settings implements group.Cluster.
func (v GroupView) Settings(id group.ID, kind group.Kind) group.Settings {
	im := v.Image
	if v.Newest != nil {
		im = v.Newest() // settings change without other topics
	}
	if kind == group.Share {
		return group.Settings{
			Session:   im.GroupDuration(string(id), metadata.KeyShareSession),
			Heartbeat: im.GroupDuration(string(id), metadata.KeyShareHeartbeat),
		}
	}
	return group.Settings{
		Session:   im.GroupDuration(string(id), metadata.KeyConsumerSession),
		Heartbeat: im.GroupDuration(string(id), metadata.KeyConsumerHeartbeat),
	}
}
