package backup

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
)

const (
	// settingRestoring keeps other producers out until a topic is whole.
	settingRestoring = "restore.in.progress"
	// settingBackup has the origin of a topic's records until it is whole.
	settingBackup = "restore.backup"
	// chunksHeldMax is how many chunks a restore has in memory, and so how many partitions it writes at the same time.
	chunksHeldMax = 8
)

// origin names a topic in a backup.
func (m *Manifest) origin(t Topic) string { return m.ID + " of topic " + t.ID }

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
	Backup string          `json:"backup"`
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
// refused, unless an earlier restore of it from the same backup was interrupted: then it goes on.
func Restore(ctx context.Context, o Options, m *Manifest, what What) (Restored, error) {
	topics, err := m.choose(what)
	if err != nil {
		return Restored{}, err
	}
	out := Restored{Backup: m.ID, DryRun: what.DryRun}
	targets := make([]Topic, len(topics))
	for i, t := range topics {
		if what.As != "" {
			t.Name = what.As
		}
		targets[i] = t
		continued, err := o.look(ctx, t.Name, m.origin(t))
		if err != nil {
			return Restored{}, err
		}
		one := RestoredTopic{Name: t.Name, Partitions: len(t.Partitions), Offsets: t.offsets(), Continued: continued}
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
	var groups []Group
	if what.As == "" {
		groups = within(m.Groups, topics)
	}
	if what.DryRun {
		out.Busy, err = c.busy(ctx, groups)
		out.Groups = len(groups) - len(out.Busy)
		return out, err
	}
	if what.Access {
		if err := c.setQuotas(ctx, m.Access.Quotas); err != nil {
			return Restored{}, err
		}
	}
	for i := range targets {
		if err := o.make(ctx, &targets[i], m.origin(topics[i]), out.Topics[i].Continued); err != nil {
			return Restored{}, err
		}
	}
	if err := o.writeAll(ctx, c, targets); err != nil {
		return Restored{}, err
	}
	if err := c.setStarts(ctx, targets); err != nil {
		return Restored{}, err
	}
	// The groups come first: once its topics are open, a restore cannot be repeated.
	if out.Busy, err = c.commit(ctx, groups, topics); err != nil {
		return Restored{}, err
	}
	out.Groups = len(groups) - len(out.Busy)
	for _, t := range targets {
		request := &adminv1.AlterTopicRequest{Name: t.Name, DeleteConfig: []string{settingRestoring, settingBackup}}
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

// look refuses a topic that is in the way. It reports one whose restore from the same origin was interrupted.
func (o Options) look(ctx context.Context, name, origin string) (isRestoring bool, err error) {
	found, err := o.Admin.Topics.DescribeTopic(ctx, &adminv1.DescribeTopicRequest{Name: name})
	switch {
	case client.IsReason(err, "TOPIC_NOT_FOUND") || client.IsReason(err, "NAMESPACE_NOT_FOUND"):
		return false, nil
	case err != nil:
		return false, err
	case found.GetTopic().GetConfig()[settingRestoring] == "true":
		if began := found.GetTopic().GetConfig()[settingBackup]; began != origin {
			return false, differs(name, origin, began)
		}
		return true, nil
	}
	return false, &client.Refusal{
		Kind: adminv1.Refusal_EXISTS, Reason: "TOPIC_EXISTS", Subject: name, Message: fmt.Sprintf("topic %s exists", name),
		Advice: "delete it first, or restore the old one beside it with --as",
	}
}

// make creates the topic, closed for other producers. Where it has more replicas than there are
// brokers, it gets them when the cluster grows.
func (o Options) make(ctx context.Context, t *Topic, origin string, exists bool) error {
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
		config[settingRestoring], config[settingBackup] = "true", origin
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
	t := newTally(o.Progress)
	var todo []func(context.Context) error
	for _, topic := range topics {
		for i, part := range topic.Partitions {
			todo = append(todo, func(ctx context.Context) error {
				w := &writing{
					cluster: c, store: o.Store, place: place(topic.ID, int32(i)), part: part, written: t.add,
					of: partitionOf{topic: topic.KafkaName, index: int32(i)}, readsAhead: 2*len(todo) <= chunksHeldMax,
				}
				err := w.run(ctx)
				if err == nil {
					t.done(func() {})
				}
				return err
			})
		}
	}
	t.now.Partitions = len(todo)
	return together(ctx, chunksHeldMax, todo)
}
