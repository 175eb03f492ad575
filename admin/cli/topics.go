package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/plural"
)

const topicExample = "/default/orders"

func (a *app) topicsCommand() *cobra.Command {
	return newGroup("topics", "Topics: their partitions, replicas and configs",
		`Topics: their partitions, replicas and configs.

NAME is /namespace/topic, or a bare topic of the default namespace. Kafka clients
call /default/topic "topic" and /namespace/topic "namespace.topic".`,
		a.topicsCreateCommand(), a.topicsListCommand(), a.topicSettingsCommand(), a.topicsDescribeCommand(), a.topicsAlterCommand(), a.topicsAddPartitionsCommand(),
		a.topicsDeleteRecordsCommand(), a.topicsRecoverCommand(), a.topicsDeleteCommand(),
		a.topicsStandbyCommand(), a.topicsPromoteCommand())
}

func (a *app) topicsCreateCommand() *cobra.Command {
	var request adminv1.CreateTopicRequest
	strategy := "reliable"
	var config []string
	var follow followFlags
	var ifNotExists bool
	c := &cobra.Command{
		Use: "create NAME...", Short: "Create topics",
		Long: `Create topics.

A reliable topic (the default) has three replicas and writes records to disk before
they are acknowledged. Without --replication-factor a smaller cluster starts with
fewer replicas, and more are added when it grows. A non_reliable topic has one
replica, and no fsync.

With --follow the topic is a standby of another one: it gets that one's records, at the
same offsets, and clients only read it, until "topics promote".`,
		Example: `  ister admin topics create /default/orders --partitions 12
  ister admin topic create orders payments -p 12 -r 3 -c cleanup.policy=compact --if-not-exists
  ister admin topics create /default/clicks --dispatch-strategy non_reliable --config retention.ms=3600000
  ister admin topics create orders --follow orders --source-cluster b1.example:6650`,
		RunE: a.run(func(c *call) error {
			for name, value := range map[string]*int32{
				"partitions": &request.Partitions, "replication-factor": &request.ReplicationFactor,
			} {
				if *value == -1 { // Kafka's way to ask for the default.
					*value = 0
				} else if c.command.Flags().Changed(name) && *value < 1 {
					return c.misuse(fmt.Sprintf("--%s: got %d, expected 1 or more", name, *value), "leave it out for the default")
				}
			}
			var err error
			if request.Config, err = settings(c.command, config); err != nil {
				return err
			}
			request.Dispatch = dispatchOf(strategy)
			if err := cmp.Or(follow.check(c), c.requireOneName("follow", "each standby has its own source")); err != nil {
				return err
			}
			create := c.Topics.CreateTopic
			if follow.source.Topic != "" {
				create = func(context.Context, *adminv1.CreateTopicRequest) (*adminv1.CreateTopicResponse, error) {
					return follow.create(c, &request)
				}
			}
			return c.forEachName(topicNoun, func(name string) (outcome, error) {
				request.Name = name
				o, err := outcomeOf(c, create, &request, func(w io.Writer, r *adminv1.CreateTopicResponse) {
					printCreated(w, r, follow.source.Cluster != "")
				})
				if ifNotExists && client.IsReason(err, "TOPIC_EXISTS") {
					return c.existingTopic(&request, err)
				}
				return o, err
			})
		}),
	}
	c.Flags().BoolVar(&ifNotExists, "if-not-exists", false, "leave a topic that exists as it is, instead of failing")
	c.Flags().Int32Var(&request.Partitions, "partitions", 0, "number of partitions (default 1)")
	c.Flags().Int32Var(&request.ReplicationFactor, "replication-factor", 0, "replicas of each partition (default 3, or 1 for non_reliable)")
	c.Flags().Var(choiceValue{&strategy, []string{"reliable", "non_reliable"}}, "dispatch-strategy", "durability class")
	c.Flags().StringArrayVar(&config, "config", nil, "a setting, key=value; can be repeated")
	follow.add(c)
	_ = c.RegisterFlagCompletionFunc("dispatch-strategy", words("reliable", "non_reliable"))
	dryRunFlag(c, &request.DryRun)
	return a.takeNames(c, topicNoun)
}

func printCreated(w io.Writer, r *adminv1.CreateTopicResponse, followsOtherCluster bool) {
	t := r.GetTopic()
	verb := "Created"
	if r.GetDryRun() {
		verb = "Dry run: would create"
	}
	fmt.Fprintf(w, "%s %s with %s.\n", verb, t.GetName(), layoutOf(t))
	if have := replicasOf(t); have < int(t.GetReplicationFactor()) {
		fmt.Fprintf(w, "It has %s for now; more are added when the cluster grows.\n", plural.Count(have, "replica"))
	}
	isBelowMinISR := func(p *adminv1.Partition) bool { return len(p.GetIsr()) < int(p.GetMinInsyncReplicas()) }
	if slices.ContainsFunc(t.GetPartitions(), isBelowMinISR) {
		fmt.Fprintln(w, "Too few of its brokers are up, so it refuses writes with acks=all: see ister admin cluster health")
	}
	if followsOtherCluster && !r.GetDryRun() {
		fmt.Fprintf(w, "The source was not asked yet. To see whether it answers: ister admin topics standby %s\n", t.GetName())
		fmt.Fprintln(w, "That also says whether the records need schemas that have to be imported.")
	}
}

func layoutOf(t *adminv1.Topic) string {
	return fmt.Sprintf("%s and replication factor %d",
		plural.Count(t.GetPartitionCount(), "partition"), t.GetReplicationFactor())
}

// existingTopic is the outcome of --if-not-exists for a topic whose creation was refused with exists. It shows the topic
// as it is, which may not be as it was asked for.
func (c *call) existingTopic(asked *adminv1.CreateTopicRequest, exists error) (outcome, error) {
	r, err := c.Topics.DescribeTopic(c.context, &adminv1.DescribeTopicRequest{Name: asked.GetName()})
	t, layout := r.GetTopic(), " with "+layoutOf(r.GetTopic())
	switch {
	case client.IsReason(err, "TOPIC_NOT_FOUND"): // It is being deleted, or has just been.
		return outcome{}, exists
	case client.IsReason(err, "NOT_AUTHORIZED"): // The right to create a topic is not the right to describe it.
		t, layout = &adminv1.Topic{Name: asked.GetName()}, ""
	case err != nil:
		return outcome{}, err
	}
	return outcome{
		result: &adminv1.CreateTopicResponse{Topic: t, DryRun: asked.GetDryRun()}, skipped: "TOPIC_EXISTS",
		forPeople: func(w io.Writer) { fmt.Fprintf(w, "%s exists already%s; nothing was changed.\n", t.GetName(), layout) },
	}, nil
}

// replicasOf is the fewest replicas that a partition of a topic has, up to the replication factor.
func replicasOf(t *adminv1.Topic) int {
	fewest := int(t.GetReplicationFactor())
	for _, p := range t.GetPartitions() {
		fewest = min(fewest, len(p.GetReplicas())-len(p.GetAdding()))
	}
	return fewest
}

// replicationOf is the replication factor and the min ISR that are in force.
func replicationOf(t *adminv1.Topic) string {
	factor := fmt.Sprint(t.GetReplicationFactor())
	if have := replicasOf(t); have < int(t.GetReplicationFactor()) {
		factor = fmt.Sprintf("%d (%s wanted)", have, factor)
	}
	if t.GetMinInsyncReplicas() == 0 {
		return factor + "; its settings are shown only with the right describe-configs"
	}
	return fmt.Sprintf("%s, min.insync.replicas %d", factor, t.GetMinInsyncReplicas())
}

func (a *app) topicsListCommand() *cobra.Command {
	var request adminv1.ListTopicsRequest
	c := &cobra.Command{
		Use: "list", Short: "List topics", Args: noArguments,
		RunE: a.run(func(c *call) error {
			return show(c, c.Topics.ListTopics, &request, func(w io.Writer, r *adminv1.ListTopicsResponse) {
				if len(r.GetTopics()) == 0 {
					fmt.Fprintln(w, "There are no topics.")
					return
				}
				t := newTable("TOPIC", "PARTITIONS", "REPLICATION", "DISPATCH", "LEADERS", "HEALTH")
				for _, topic := range r.GetTopics() {
					t.row(topic.GetName(), number(topic.GetPartitionCount()), number(topic.GetReplicationFactor()), dispatchWord(topic.GetDispatch()), set(topic.GetLeaders()), topicHealth(topic))
				}
				t.print(w)
			})
		}),
	}
	c.Flags().StringVar(&request.Namespace, "namespace", "", "only topics of this namespace")
	c.Flags().Var(idValue{&request.BrokerId}, "broker", "only topics with a replica on this broker")
	_ = c.RegisterFlagCompletionFunc("namespace", a.complete(namespaceNames))
	_ = c.RegisterFlagCompletionFunc("broker", a.complete(nodeIDs))
	return c
}

// dispatchWord is the strategy as --dispatch-strategy takes it.
func dispatchWord(d adminv1.Dispatch) string { return strings.ToLower(d.String()) }

func topicHealth(t *adminv1.Topic) string {
	var words []string
	if n := t.GetOfflinePartitions(); n > 0 {
		words = append(words, fmt.Sprintf("%d offline", n))
	}
	if n := t.GetUnderReplicatedPartitions(); n > 0 {
		words = append(words, fmt.Sprintf("%d under-replicated", n))
	}
	if n := t.GetUndersizedPartitions(); n > 0 && len(words) == 0 { // the gravest have to fit
		words = append(words, fmt.Sprintf("%d undersized", n))
	}
	return cmp.Or(strings.Join(words, ", "), "ok")
}

func (a *app) topicsDescribeCommand() *cobra.Command {
	return a.takeNames(&cobra.Command{
		Use: "describe NAME...", Short: "Show topics with their configs, and the leader, replicas and ISR of each partition",
		RunE: a.run(func(c *call) error {
			return c.forEachName(topicNoun, func(name string) (outcome, error) {
				r, err := c.Topics.DescribeTopic(c.context, &adminv1.DescribeTopicRequest{Name: name})
				return outcome{result: r.GetTopic(), forPeople: func(w io.Writer) { printTopic(w, r.GetTopic()) }}, err
			})
		}),
	}, topicNoun)
}

func printTopic(w io.Writer, topic *adminv1.Topic) {
	var f fields
	f.add("Topic", topic.GetName())
	f.add("Kafka Name", topic.GetKafkaName())
	f.add("Topic ID", topic.GetTopicId())
	f.add("Dispatch", dispatchWord(topic.GetDispatch()))
	f.add("Replication", replicationOf(topic))
	f.add("Created", moment(topic.GetCreatedAt()))
	f.add("Health", topicHealth(topic))
	if topic.GetFollows() != nil {
		f.add("Follows", sourceWords(topic.GetFollows()))
	}
	for _, key := range slices.Sorted(maps.Keys(topic.GetConfig())) {
		f.add("Config", key+"="+topic.GetConfig()[key])
	}
	inherited := topic.GetInherited().GetConfig()
	for _, key := range slices.Sorted(maps.Keys(inherited)) {
		f.add("Inherited", key+"="+inherited[key])
	}
	f.print(w)
	fmt.Fprintln(w)
	t := newTable("PARTITION", "LEADER", "EPOCH", "REPLICAS", "ISR", "MOVE", "LOG END", "BYTES")
	for _, p := range topic.GetPartitions() {
		move := "-"
		if p.GetOperationId() != 0 {
			move = fmt.Sprintf("%s +%s -%s", ops.OperationName(p.GetOperationId()), set(p.GetAdding()), set(p.GetRemoving()))
		}
		t.row(number(p.GetIndex()), idOrNone(p.GetLeader()), number(p.GetLeaderEpoch()), set(p.GetReplicas()), set(p.GetIsr()), move, knownNumber(p.GetLogEndOffset()), knownSize(p.GetBytes()))
	}
	t.print(w)
	printStoredLogs(w, topic.GetPartitions())
	for _, p := range topic.GetPartitions() {
		if why := p.GetOfflineReason(); why != "" {
			fmt.Fprintf(w, "\nPartition %d is offline: %s.\n", p.GetIndex(), why)
		}
	}
}

func knownNumber(v *wrapperspb.Int64Value) string {
	if v == nil {
		return "-"
	}
	return fmt.Sprint(v.GetValue())
}

func (a *app) topicsDeleteCommand() *cobra.Command {
	var request adminv1.DeleteTopicRequest
	c := &cobra.Command{
		Use: "delete NAME...", Short: "Delete topics and their records",
		RunE: a.run(func(c *call) error {
			if err := c.requireOneName("placement-revision", "each deletion changes the revision"); err != nil {
				return err
			}
			return c.forEachName(topicNoun, func(name string) (outcome, error) {
				request.Name = name
				return outcomeOf(c, c.Topics.DeleteTopic, &request, func(w io.Writer, r *adminv1.DeleteTopicResponse) {
					deleted(w, r.GetName(), r.GetDryRun())
				})
			})
		}),
	}
	fenceFlag(c, &request.PlacementRevision)
	dryRunFlag(c, &request.DryRun)
	return a.takeNames(c, topicNoun)
}

func deleted(w io.Writer, name string, dryRun bool) {
	if dryRun {
		fmt.Fprintf(w, "Dry run: %s would be deleted; nothing was changed.\n", name)
		return
	}
	fmt.Fprintf(w, "Deleted %s.\n", name)
}

func init() {
	adjusts(ops.MoveTopic, func(_ *app, c *cobra.Command, in *ops.MoveInput) { explainFlag(c, &in.DryRun) })
	printsWith(ops.MoveTopic, func(w io.Writer, c *call, in ops.MoveInput, r *adminv1.MoveTopicResponse) {
		c.printStarted(w, "move of "+in.Name, r)
	})
	printsWith(ops.SetReplication, func(w io.Writer, c *call, in ops.ReplicationInput, r *adminv1.SetReplicationResponse) {
		c.printStarted(w, in.Name+" with "+plural.Count(in.ReplicationFactor, "replica"), r)
	})
}

func (a *app) namespacesCommand() *cobra.Command {
	return newGroup("namespaces", "Namespaces, which group topics", "Namespaces, which group topics.",
		a.namespacesListCommand(), a.namespacesCreateCommand(), a.namespacesDeleteCommand())
}

func (a *app) namespacesListCommand() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List namespaces", Args: noArguments,
		RunE: a.run(func(c *call) error {
			return show(c, c.Namespaces.ListNamespaces, &adminv1.ListNamespacesRequest{},
				func(w io.Writer, r *adminv1.ListNamespacesResponse) {
					t := newTable("NAMESPACE", "TOPICS", "CREATED")
					for _, n := range r.GetNamespaces() {
						t.row(n.GetName(), number(n.GetTopics()), moment(n.GetCreatedAt()))
					}
					t.print(w)
				})
		}),
	}
}

func (a *app) namespacesCreateCommand() *cobra.Command {
	var request adminv1.CreateNamespaceRequest
	c := &cobra.Command{
		Use: "create NAME", Short: "Create a namespace", Args: oneArgument("NAME", "payments"),
		RunE: a.run(func(c *call) error {
			request.Name = c.args[0]
			return show(c, c.Namespaces.CreateNamespace, &request,
				func(w io.Writer, r *adminv1.CreateNamespaceResponse) {
					if r.GetDryRun() {
						fmt.Fprintf(w, "Dry run: namespace %s would be created; nothing was changed.\n", r.GetName())
						return
					}
					fmt.Fprintf(w, "Created namespace %s.\n", r.GetName())
				})
		}),
	}
	dryRunFlag(c, &request.DryRun)
	return c
}

func (a *app) namespacesDeleteCommand() *cobra.Command {
	var request adminv1.DeleteNamespaceRequest
	c := &cobra.Command{
		Use: "delete NAME", Short: "Delete an empty namespace", Args: oneArgument("NAME", "payments"),
		ValidArgsFunction: a.complete(namespaceNames),
		RunE: a.run(func(c *call) error {
			request.Name = c.args[0]
			return show(c, c.Namespaces.DeleteNamespace, &request,
				func(w io.Writer, r *adminv1.DeleteNamespaceResponse) {
					deleted(w, "namespace "+r.GetName(), r.GetDryRun())
				})
		}),
	}
	fenceFlag(c, &request.PlacementRevision)
	dryRunFlag(c, &request.DryRun)
	return c
}
