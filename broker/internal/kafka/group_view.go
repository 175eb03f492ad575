package kafka

import (
	"cmp"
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
	return groupTopic(v.Image.Topics.Get(id))
}

// newest is the image to ask for what changes while the topics stay the same, such as their settings.
func (v GroupView) newest() *metadata.Image {
	if v.Newest != nil {
		return v.Newest()
	}
	return v.Image
}

// HidesTopics implements group.Authorizing.
func (v GroupView) HidesTopics() bool { return v.newest().Access.Enabled }

// IsDeleted implements group.Deletions.
func (v GroupView) IsDeleted(id model.TopicID) bool { return v.newest().Topics.Get(id) == nil }

// IsBeingRestored implements group.Restores.
func (v GroupView) IsBeingRestored(id model.TopicID) bool {
	t := v.newest().Topics.Get(id)
	return t != nil && t.IsBeingFilled()
}

// IsRestored implements group.Restores.
func (v GroupView) IsRestored(id model.TopicID) bool { return isRestored(v.newest().Topics.Get(id)) }

func isRestored(t *metadata.Topic) bool {
	return t != nil && t.Config[metadata.KeyRestoreBackup] != "" && (t.IsBeingFilled() || t.RestoredFrom() != "")
}

// RestoredTopics implements group.Restores.
func (v GroupView) RestoredTopics() []group.RestoredTopic {
	var out []group.RestoredTopic
	for _, t := range v.Image.Topics.All() {
		if isRestored(t) {
			one, _ := groupTopic(t)
			out = append(out, group.RestoredTopic{Topic: one, CreatedAt: t.CreatedAt})
		}
	}
	return out
}

// ChangedSince names the topics that were created, deleted or got more partitions since an older image, and reports
// whether a restore has created any of them.
func (v GroupView) ChangedSince(old *metadata.Image) (names []string, hasRestored bool) {
	for _, id := range v.Image.ChangedSince(old).Resized {
		now := v.Image.Topics.Get(id)
		names = append(names, cmp.Or(now, old.Topics.Get(id)).Name.Kafka())
		hasRestored = hasRestored || isRestored(now)
	}
	return names, hasRestored
}

// Topics implements group.Cluster.
func (v GroupView) Topics() iter.Seq[group.Topic] {
	return func(yield func(group.Topic) bool) {
		for _, t := range v.Image.Topics.All() {
			if one, _ := groupTopic(t); !yield(one) {
				return
			}
		}
	}
}

// Settings implements group.Cluster.
func (v GroupView) Settings(id group.ID, kind group.Kind) group.Settings {
	im := v.newest()
	if kind == group.Streams {
		return streamsSettings(im, string(id))
	}
	if kind == group.Share {
		return group.Settings{
			Session:        im.GroupDuration(string(id), metadata.KeyShareSession),
			Heartbeat:      im.GroupDuration(string(id), metadata.KeyShareHeartbeat),
			AssignInterval: new(im.GroupDuration(string(id), metadata.KeyShareAssignment)),
		}
	}
	return group.Settings{
		Session:        im.GroupDuration(string(id), metadata.KeyConsumerSession),
		Heartbeat:      im.GroupDuration(string(id), metadata.KeyConsumerHeartbeat),
		AssignInterval: new(im.GroupDuration(string(id), metadata.KeyConsumerAssignment)),
	}
}
