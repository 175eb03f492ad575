package metadata

import (
	"maps"
	"strings"

	"github.com/ister-mq/ister/broker/internal/refusal"
)

// A restore keeps its state in two settings of each topic. KeyRestoring is true
// until the topic is whole. KeyRestoreBackup begins with the id of the backup, and goes on in one of three ways:
//
//	ID from topic X         The records come from topic X of that backup. This stays when the topic is whole.
//	ID replaces this topic  The topic was in the way. The restore creates another one in its place.
//	ID of topic X           As the first, from a program whose requests cannot be told from those of applications.
const (
	replacedSuffix    = " replaces this topic"
	anonymousRestorer = " of topic "
)

// isRestoreState reports the settings that a request changes only if it names them.
func isRestoreState(name string) bool { return name == KeyRestoring || name == KeyRestoreBackup }

// ErrRestoring refuses a change after which a topic under restore could not become what its backup is.
func ErrRestoring(t *Topic) error {
	return refusal.New(refusal.TopicProtected, t.Name,
		"the topic is being restored, and keeps its partitions and records until it is whole",
		"wait for `ister admin backup restore`, or run it again if it was interrupted; to give it up, delete the topic")
}

// IsClosed reports that only a restore may read and write the topic, and commit offsets for it.
func (t *Topic) IsClosed() bool {
	return t.Rules().Restoring && !strings.Contains(t.Config[KeyRestoreBackup], anonymousRestorer)
}

// IsBeingFilled reports a closed topic that gets the records of a backup, as opposed to one that is in their way.
func (t *Topic) IsBeingFilled() bool {
	return t.IsClosed() && !t.isBeingReplaced()
}

func (t *Topic) isBeingReplaced() bool {
	return strings.HasSuffix(t.Config[KeyRestoreBackup], replacedSuffix)
}

// IsBeingCopied reports a topic that gets its records, at their own offsets, from a backup or from another topic.
func (t *Topic) IsBeingCopied() bool {
	return t.Follows != nil || t.Rules().Restoring && !t.isBeingReplaced()
}

// RestoredFrom names the origin of a topic whose restore has ended. It is empty for every other topic.
func (t *Topic) RestoredFrom() string {
	if t.Restoring() {
		return ""
	}
	return t.Config[KeyRestoreBackup]
}

// ListedConfig returns a copy of the explicit settings without the origin of a restored topic. Nobody has set that,
// and tools that compare or copy settings must find those of the source.
func (t *Topic) ListedConfig() map[string]string {
	config := maps.Clone(t.Config)
	if !t.Restoring() {
		delete(config, KeyRestoreBackup)
	}
	return config
}

// replacedBy returns the topic that a restore has closed in order to create this one in its place, or nil. Both steps
// are one decision, because a running producer would create the topic again between them.
func (im *Image) replacedBy(c *CreateTopic) *Topic {
	old, wanted := im.Topic(c.Name), &Topic{Config: c.Config}
	if old == nil || !old.Restoring() || !wanted.IsBeingFilled() {
		return nil
	}
	backup, _, _ := strings.Cut(c.Config[KeyRestoreBackup], " ")
	if old.Config[KeyRestoreBackup] != backup+replacedSuffix {
		return nil
	}
	return old
}

// fitRestored lets a restored topic keep a replication factor for which the cluster is still too small. The topic
// gets the missing replicas when brokers join.
func fitRestored(c *CreateTopic) *CreateTopic {
	if c.Replicas <= 0 || !(&Topic{Config: c.Config}).Restoring() {
		return c
	}
	fitted := *c
	fitted.Replicas, fitted.DesiredReplicas = 0, c.Replicas
	return &fitted
}
