package backup

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

const (
	// settingRestoring closes a topic for applications.
	settingRestoring = "restore.in.progress"
	// settingBackup says why a topic is closed. broker/internal/metadata/restore.go lists its forms.
	settingBackup  = "restore.backup"
	replacedSuffix = " replaces this topic"
)

// errChanged makes a restore look at a topic again.
var errChanged = errors.New("the topic was opened or created again")

// origin identifies a topic in a backup. It is trimmed because it is stored as a topic setting, and brokers trim those
// values.
func (m *Manifest) origin(t Topic) string { return strings.TrimSpace(m.ID + " from topic " + t.ID) }

// formerOrigin is origin as an earlier release wrote it, so that a restore which that release began can be continued.
func (m *Manifest) formerOrigin(t Topic) string { return m.ID + " of topic " + t.ID }

// finding is the state in which the cluster has the name of a topic that is to be restored.
type finding int

const (
	absent      finding = iota
	begun               // An earlier restore from the same origin has created it.
	finished            // An earlier restore from the same origin has opened it.
	replaceable         // It is another topic, which has no records, or whose records may be set aside.
	occupied            // It is another topic, which has to stay.
)

// target is a topic of the backup under the name that it will get. After prepare, KafkaName and kafkaID refer to the
// topic in this cluster.
type target struct {
	Topic
	found    finding
	existing *adminv1.Topic // is nil if it is absent.
	setAside string         // names the topic with the records of the one that it replaces.
}

func topicsOf(targets []*target) []Topic {
	return xslices.Map(targets, func(t *target) Topic { return t.Topic })
}

func (t *target) hasChunks() bool {
	return slices.ContainsFunc(t.Partitions, func(p Partition) bool { return len(p.Chunks) > 0 })
}

// look finds out what has to be done for a topic. It refuses if the restore as a whole looks like a mistake.
func (r *restore) look(ctx context.Context, t Topic) (*target, error) {
	described, err := r.Admin.Topics.DescribeTopic(ctx, &adminv1.DescribeTopicRequest{Name: t.Name})
	if client.IsReason(err, "TOPIC_NOT_FOUND") || client.IsReason(err, "NAMESPACE_NOT_FOUND") {
		return &target{Topic: t}, nil
	} else if err != nil {
		return nil, err
	}
	has, origin := described.GetTopic(), r.manifest.origin(t)
	out := &target{Topic: t, existing: has, found: replaceable}
	isClosed, mark := has.GetConfig()[settingRestoring] == "true", has.GetConfig()[settingBackup]
	// A controller of an earlier release reports the origin only among the topic's settings.
	isRestored := !isClosed && (has.GetRestoredFrom() == origin || mark == origin)
	if isRestored { // Somebody may have opened it by hand before it was whole.
		short, err := r.cluster.shortLogs(ctx, topicOf(has), t.Partitions)
		if err != nil {
			return nil, err
		}
		if isRestored = len(short) == 0; !isRestored && !r.what.SetAside {
			return nil, lacksRecords(t.Name, r.manifest.ID, short)
		}
	}
	switch {
	case isClosed && (mark == origin || mark == r.manifest.formerOrigin(t)):
		out.found = begun
	case isClosed && strings.HasSuffix(mark, replacedSuffix):
	case isClosed:
		return nil, differs(t.Name, origin, mark)
	case isRestored:
		out.found = finished
	case has.GetTopicId() == t.ID:
		return nil, originalExists(t.Name)
	case has.GetFollows() != nil:
		out.found = occupied
	default:
		isUsed, err := r.cluster.wasWritten(ctx, topicOf(has))
		if err != nil {
			return nil, err
		}
		if isUsed && !r.what.SetAside {
			out.found = occupied
		} else if isUsed && r.what.DryRun {
			out.setAside = asideName(topicOf(has))
		}
	}
	return out, nil
}

// shortLogs describes the partitions of a topic that end before their counterparts in the backup.
func (c *cluster) shortLogs(ctx context.Context, has Topic, saved []Partition) ([]string, error) {
	short := make([]string, len(saved))
	var todo []func(context.Context) error
	for i, p := range saved {
		todo = append(todo, func(ctx context.Context) error {
			end, err := c.logEnd(ctx, has.partition(i))
			if end < p.End {
				short[i] = fmt.Sprintf("partition %d ends at offset %d, expected %d", i, end, p.End)
			}
			return err
		})
	}
	if err := together(ctx, requestsAtOnce, todo); err != nil {
		return nil, err
	}
	return slices.DeleteFunc(short, func(s string) bool { return s == "" }), nil
}

func lacksRecords(topic, id string, short []string) error {
	return &client.Refusal{
		Kind: adminv1.Refusal_PRECONDITION, Reason: ReasonDiffers, Subject: topic,
		Message: fmt.Sprintf("topic %s is open, but lacks records of backup %s: %s", topic, id, someOf(short)),
		Advice: "repeat with --set-aside, which restores it anew and keeps the records that it has in another topic; " +
			"or delete the topic and run the command again",
	}
}

// prepare makes sure that the topic exists and is closed, unless an existing topic of the same name has to be kept.
func (r *restore) prepare(ctx context.Context, t *target) error {
	err := r.prepareAsFound(ctx, t)
	// Since the plan was made, somebody may have created, deleted or opened the topic.
	wasCreated := t.found == absent && client.IsReason(err, "TOPIC_EXISTS")
	wasDeleted := t.found != absent && client.IsReason(err, "TOPIC_NOT_FOUND")
	if !wasCreated && !wasDeleted && !errors.Is(err, errChanged) {
		return err
	}
	again, err := r.look(ctx, t.Topic)
	if err != nil {
		return err
	}
	if *t = *again; t.found == finished || t.found == occupied {
		return nil
	}
	return r.prepare(ctx, t)
}

func (r *restore) prepareAsFound(ctx context.Context, t *target) (err error) {
	if t.found == replaceable {
		if err := r.clear(ctx, t); err != nil || t.found == occupied {
			return err
		}
	}
	var has *adminv1.Topic
	if t.found == begun {
		has, err = r.takeOver(ctx, t)
	} else {
		has, err = r.create(ctx, t.Topic)
	}
	if err != nil {
		return err
	}
	made := topicOf(has)
	t.KafkaName, t.kafkaID = made.KafkaName, made.kafkaID
	if len(made.Partitions) != len(t.Partitions) {
		return fmt.Errorf("topic %s has %d partitions, the backup %d: restore under another name with --as, "+
			"or delete it with its records and restore it again",
			t.Name, len(made.Partitions), len(t.Partitions))
	}
	return nil
}

// takeOver goes on with a topic that an earlier restore has created. It does not close it again: that request could
// arrive late, after another restore has opened the topic.
func (r *restore) takeOver(ctx context.Context, t *target) (*adminv1.Topic, error) {
	has, err := r.stillClosed(ctx, t.existing)
	if origin := r.manifest.origin(t.Topic); err == nil && has.GetConfig()[settingBackup] != origin {
		err = r.alter(ctx, topicOf(has), map[string]string{settingBackup: origin})
	}
	return has, err
}

// stillClosed returns the present state of a closed topic.
func (r *restore) stillClosed(ctx context.Context, was *adminv1.Topic) (*adminv1.Topic, error) {
	described, err := r.Admin.Topics.DescribeTopic(ctx, &adminv1.DescribeTopicRequest{Name: was.GetName()})
	if err != nil {
		return nil, err
	}
	is := described.GetTopic()
	if is.GetTopicId() != was.GetTopicId() || is.GetConfig()[settingRestoring] != "true" {
		return nil, errChanged
	}
	return is, nil
}

// create makes a closed topic. If the topic wants more replicas than there are brokers, it gets the rest when the
// cluster grows.
func (r *restore) create(ctx context.Context, t Topic) (*adminv1.Topic, error) {
	config := r.ownConfig(ctx, t)
	if r.lacksStore && t.isTiered() {
		withoutTiering(config)
	}
	config[settingRestoring], config[settingBackup] = "true", r.manifest.origin(t)
	request := ops.CreateTopicInput{
		Name: t.Name, Partitions: int32(len(t.Partitions)), ReplicationFactor: t.ReplicationFactor,
		DispatchStrategy: "non_reliable", Config: config,
	}
	if t.Reliable {
		request.DispatchStrategy = "reliable"
	}
	made, err := ops.CreateTopic.Call(ctx, r.Admin, request)
	if client.IsReason(err, "NAMESPACE_NOT_FOUND") {
		namespace, _, _ := strings.Cut(strings.TrimPrefix(t.Name, "/"), "/")
		if err = r.createNamespace(ctx, namespace); err == nil {
			made, err = ops.CreateTopic.Call(ctx, r.Admin, request)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("create topic %s: %w", t.Name, err)
	}
	return made.GetTopic(), nil
}

// closeToReplace shuts applications out of a topic that is in the way.
func (r *restore) closeToReplace(ctx context.Context, t Topic) error {
	config := map[string]string{settingRestoring: "true", settingBackup: r.manifest.ID + replacedSuffix}
	if err := r.alter(ctx, t, config); err != nil {
		return fmt.Errorf("close topic %s for applications: %w", t.Name, err)
	}
	return nil
}

// open lets applications into a topic, and deletes the settings in more at the same time. A restored topic keeps its
// origin, which tells a later restore that the topic is finished.
func (r *restore) open(ctx context.Context, t Topic, more ...string) error {
	if err := r.alter(ctx, t, nil, append(more, settingRestoring)...); err != nil {
		return fmt.Errorf("open topic %s for applications: %w", t.Name, err)
	}
	return nil
}

// alter names the topic's id, so that a request which arrives late leaves the next topic of that name alone.
func (r *restore) alter(ctx context.Context, t Topic, set map[string]string, deleted ...string) error {
	_, err := ops.AlterTopic.Call(ctx, r.Admin, ops.AlterTopicInput{
		Name: t.Name, TopicID: hex.EncodeToString(t.kafkaID[:]), Config: set, DeleteConfig: deleted,
	})
	return err
}

// topicOf converts a topic of the admin API. The result has the right number of partitions, but they are empty.
func topicOf(t *adminv1.Topic) Topic {
	out := Topic{
		Name: t.GetName(), KafkaName: t.GetKafkaName(), ID: t.GetTopicId(), Config: maps.Clone(t.GetConfig()),
		Reliable: t.GetDispatch() == adminv1.Dispatch_RELIABLE, ReplicationFactor: t.GetReplicationFactor(),
		Partitions: make([]Partition, t.GetPartitionCount()), CompactionStops: t.GetCompactionStops(),
	}
	if inherited := t.GetInherited().GetConfig(); len(inherited) > 0 {
		out.Config, out.Inherited = maps.Clone(inherited), slices.Sorted(maps.Keys(inherited))
		maps.Copy(out.Config, t.GetConfig())
	}
	delete(out.Config, settingRestoring)
	delete(out.Config, settingBackup)
	id, _ := hex.DecodeString(t.GetTopicId()) // With any other id no partition is found.
	copy(out.kafkaID[:], id)
	return out
}
