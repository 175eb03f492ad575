package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
)

// settingRestoring keeps other producers out until a topic is whole.
const settingRestoring = "restore.in.progress"

// What says which topics come back.
type What struct {
	Topics []string // by either name; none: all
	// As gives the one topic of Topics another name, so that it comes back beside the live one.
	// Offsets of groups stay away then.
	As string
	// Access has users, rules and quotas come back, too.
	Access bool
	DryRun bool
}

// Restored is what a restore did, or would do.
type Restored struct {
	Topics []RestoredTopic `json:"topics"`
	Groups int             `json:"groups"`
	// Busy groups have members, which know better where they are. Their offsets were left alone.
	Busy   []string        `json:"busy_groups,omitempty"`
	Access *AccessRestored `json:"access,omitempty"`
	DryRun bool            `json:"dry_run,omitempty"`
}

// RestoredTopic is one of them.
type RestoredTopic struct {
	Name       string `json:"name"`
	Partitions int    `json:"partitions"`
	Offsets    int64  `json:"offsets"` // how many its logs span
	// Continued: an earlier restore had begun.
	Continued bool `json:"continued,omitempty"`
}

// Restore brings topics of a backup back, and then where the groups were. A topic that exists is
// refused, unless an earlier restore of it was interrupted: then it goes on.
func Restore(ctx context.Context, o Options, m *Manifest, what What) (Restored, error) {
	topics, err := m.choose(what)
	if err != nil {
		return Restored{}, err
	}
	out := Restored{DryRun: what.DryRun}
	targets := make([]Topic, len(topics))
	for i, t := range topics {
		if what.As != "" {
			t.Name = what.As
		}
		targets[i] = t
		continued, err := o.look(ctx, t.Name)
		if err != nil {
			return Restored{}, err
		}
		one := RestoredTopic{Name: t.Name, Partitions: len(t.Partitions), Continued: continued}
		for _, p := range t.Partitions {
			one.Offsets += p.End - p.Start
		}
		out.Topics = append(out.Topics, one)
	}
	c := o.cluster()
	if what.Access && m.Access == nil {
		return Restored{}, notFound(fmt.Sprintf("backup %s has no users and rules", m.ID), "leave --access out, or use a backup that an admin made of all topics")
	}
	if what.Access { // before the topics, which are never there without their rules
		if out.Access, err = o.restoreAccess(ctx, m.Access, what.DryRun); err != nil {
			return Restored{}, err
		}
	}
	if what.DryRun {
		out.Groups = len(m.Groups)
		return out, nil
	}
	if what.Access {
		if err := c.setQuotas(ctx, m.Access.Quotas); err != nil {
			return Restored{}, err
		}
	}
	for i := range targets {
		if err := o.make(ctx, &targets[i], out.Topics[i].Continued); err != nil {
			return Restored{}, err
		}
	}
	if err := o.writeAll(ctx, c, targets); err != nil {
		return Restored{}, err
	}
	// The groups come first: once its topics are open, a restore cannot be repeated.
	if what.As == "" {
		if out.Groups, out.Busy, err = c.commit(ctx, m.Groups, targets); err != nil {
			return Restored{}, err
		}
	}
	for _, t := range targets {
		request := &adminv1.AlterTopicRequest{Name: t.Name, DeleteConfig: []string{settingRestoring}}
		if _, err := o.Admin.Topics.AlterTopic(ctx, request); err != nil {
			return Restored{}, fmt.Errorf("open topic %s for producers: %w", t.Name, err)
		}
	}
	return out, nil
}

// choose gives the topics that are wanted.
func (m *Manifest) choose(what What) ([]Topic, error) {
	if what.As != "" && len(what.Topics) != 1 {
		return nil, invalid("another name", fmt.Sprintf("%d topics", len(what.Topics)), "one topic for it")
	}
	if len(what.Topics) == 0 {
		return m.Topics, nil
	}
	var out []Topic
	for _, name := range what.Topics {
		i := slices.IndexFunc(m.Topics, func(t Topic) bool { return t.Name == name || t.KafkaName == name })
		if i < 0 {
			return nil, notFound(fmt.Sprintf("backup %s has no topic %s", m.ID, name), "leave the topic out, or use another backup")
		}
		out = append(out, m.Topics[i])
	}
	return out, nil
}

// look refuses a topic that is in the way. It reports one whose restore was interrupted.
func (o Options) look(ctx context.Context, name string) (isRestoring bool, err error) {
	found, err := o.Admin.Topics.DescribeTopic(ctx, &adminv1.DescribeTopicRequest{Name: name})
	switch {
	case client.IsReason(err, "TOPIC_NOT_FOUND") || client.IsReason(err, "NAMESPACE_NOT_FOUND"):
		return false, nil
	case err != nil:
		return false, err
	case found.GetTopic().GetConfig()[settingRestoring] == "true":
		return true, nil
	}
	return false, &client.Refusal{
		Kind: adminv1.Refusal_EXISTS, Reason: "TOPIC_EXISTS", Subject: name, Message: fmt.Sprintf("topic %s exists", name),
		Advice: "delete it first, or restore the old one beside it with --as",
	}
}

// make creates the topic, closed for other producers. Where it has more replicas than there are
// brokers, it gets them when the cluster grows.
func (o Options) make(ctx context.Context, t *Topic, exists bool) error {
	if !exists {
		namespace, _, _ := strings.Cut(strings.TrimPrefix(t.Name, "/"), "/")
		_, err := o.Admin.Namespaces.CreateNamespace(ctx, &adminv1.CreateNamespaceRequest{Name: namespace})
		if err != nil && !client.IsReason(err, "NAMESPACE_EXISTS") {
			return err
		}
		config := maps.Clone(t.Config)
		if config == nil {
			config = map[string]string{}
		}
		config[settingRestoring] = "true"
		request := &adminv1.CreateTopicRequest{
			Name: t.Name, Partitions: int32(len(t.Partitions)), ReplicationFactor: t.ReplicationFactor, Dispatch: adminv1.Dispatch_NON_RELIABLE, Config: config,
		}
		if t.Reliable {
			request.Dispatch = adminv1.Dispatch_RELIABLE
		}
		_, err = o.Admin.Topics.CreateTopic(ctx, request)
		if client.IsReason(err, "INVALID_REPLICATION_FACTOR") {
			request.ReplicationFactor = 0
			_, err = o.Admin.Topics.CreateTopic(ctx, request)
		}
		if err != nil {
			return fmt.Errorf("create topic %s: %w", t.Name, err)
		}
	}
	made, err := o.Admin.Topics.DescribeTopic(ctx, &adminv1.DescribeTopicRequest{Name: t.Name})
	if err != nil {
		return err
	}
	t.KafkaName = made.GetTopic().GetKafkaName()
	if n := int(made.GetTopic().GetPartitionCount()); n != len(t.Partitions) {
		return fmt.Errorf("topic %s has %d partitions, the backup %d: delete it and restore it again", t.Name, n, len(t.Partitions))
	}
	return nil
}

// writeAll brings back every partition, some at a time.
func (o Options) writeAll(ctx context.Context, c *cluster, topics []Topic) error {
	ids, err := c.topicIDs(ctx)
	if err != nil {
		return err
	}
	t := newTally(o.Progress)
	var todo []func(context.Context) error
	for _, topic := range topics {
		for i, part := range topic.Partitions {
			w := &writing{
				cluster: c, store: o.Store, place: place(topic.ID, int32(i)),
				of: partitionOf{topic.KafkaName, ids[topic.KafkaName], int32(i)}, part: part, written: t.add,
			}
			todo = append(todo, func(ctx context.Context) error {
				err := w.run(ctx)
				if err == nil {
					t.done(func() {})
				}
				return err
			})
		}
	}
	t.now.Partitions = len(todo)
	return together(ctx, atOnce, todo)
}

// commit puts the groups where they were in the topics that came back.
func (c *cluster) commit(ctx context.Context, groups []Group, topics []Topic) (done int, busy []string, err error) {
	back := map[string][]Partition{}
	for _, t := range topics {
		back[t.KafkaName] = t.Partitions
	}
	for _, g := range groups {
		var offsets kadm.Offsets
		for _, p := range g.Offsets {
			if parts := back[p.Topic]; int(p.Partition) < len(parts) {
				// A backup ends before an open transaction. A group that was further would skip new records.
				p.Offset = min(p.Offset, parts[p.Partition].End)
				offsets.Add(kadm.Offset{Topic: p.Topic, Partition: p.Partition, At: p.Offset, LeaderEpoch: -1, Metadata: p.Note})
			}
		}
		if len(offsets) == 0 {
			continue
		}
		answers, err := c.admin.CommitOffsets(ctx, g.Name, offsets)
		if err := errors.Join(err, answers.Error()); err != nil {
			if ctx.Err() != nil {
				return done, busy, context.Cause(ctx)
			}
			if !errors.Is(err, kerr.UnknownMemberID) {
				return done, busy, fmt.Errorf("restore the offsets of group %s: %w", g.Name, err)
			}
			busy = append(busy, g.Name)
			continue
		}
		done++
	}
	return done, busy, nil
}
