package cli

import (
	"cmp"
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
call /default/topic "topic" and /namespace/topic "namespace.topic".`, a.topicSettingsCommand())
}

func init() {
	adjusts(ops.CreateTopic, adjustCreate)
	prints(ops.ListTopics, printTopics)
	printsPart(ops.DescribeTopic, (*adminv1.DescribeTopicResponse).GetTopic, printTopic)
	adjusts(ops.MoveTopic, func(_ *app, c *cobra.Command, in *ops.MoveInput) { explainFlag(c, &in.DryRun) })
	printsWith(ops.MoveTopic, func(w io.Writer, c *call, in ops.MoveInput, r *adminv1.MoveTopicResponse) {
		c.printStarted(w, "move of "+in.Name, r)
	})
	printsWith(ops.SetReplication, func(w io.Writer, c *call, in ops.ReplicationInput, r *adminv1.SetReplicationResponse) {
		c.printStarted(w, in.Name+" with "+plural.Count(in.ReplicationFactor, "replica"), r)
	})
	prints(ops.ListNamespaces, func(w io.Writer, r *adminv1.ListNamespacesResponse) {
		t := newTable("NAMESPACE", "TOPICS", "CREATED")
		for _, n := range r.GetNamespaces() {
			t.row(n.GetName(), number(n.GetTopics()), moment(n.GetCreatedAt()))
		}
		t.print(w)
	})
}

// adjustCreate gives topics create --if-not-exists, and the flags with which it makes a standby.
func adjustCreate(a *app, command *cobra.Command, in *ops.CreateTopicInput) {
	var follow followFlags
	follow.add(command)
	command.Flags().Bool("if-not-exists", false, "leave a topic that exists as it is, instead of failing")
	command.RunE = a.run(func(c *call) error {
		for name, value := range map[string]*int32{"partitions": &in.Partitions, "replication-factor": &in.ReplicationFactor} {
			if *value == -1 { // Kafka's way to ask for the default.
				*value = 0
			} else if c.command.Flags().Changed(name) && *value < 1 {
				return c.misuse(fmt.Sprintf("--%s: got %d, expected 1 or more", name, *value), "leave it out for the default")
			}
		}
		if err := cmp.Or(follow.check(c), c.requireOneName("follow", "each standby has its own source")); err != nil {
			return err
		}
		return c.forEachName(topicNoun, func(name string) (outcome, error) {
			in.Name = name
			r, err := follow.create(c, *in)
			if c.isSet("if-not-exists") && client.IsReason(err, "TOPIC_EXISTS") {
				return c.existingTopic(*in, err)
			}
			return outcome{result: r, forPeople: func(w io.Writer) { printCreated(w, r, follow.source.Cluster != "") }}, err
		})
	})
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
func (c *call) existingTopic(asked ops.CreateTopicInput, exists error) (outcome, error) {
	r, err := c.Topics.DescribeTopic(c.context, &adminv1.DescribeTopicRequest{Name: asked.Name})
	t, layout := r.GetTopic(), " with "+layoutOf(r.GetTopic())
	switch {
	case client.IsReason(err, "TOPIC_NOT_FOUND"): // It is being deleted, or has just been.
		return outcome{}, exists
	case client.IsReason(err, "NOT_AUTHORIZED"): // The right to create a topic is not the right to describe it.
		t, layout = &adminv1.Topic{Name: asked.Name}, ""
	case err != nil:
		return outcome{}, err
	}
	return outcome{
		result: &adminv1.CreateTopicResponse{Topic: t, DryRun: asked.DryRun}, skipped: "TOPIC_EXISTS",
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

func printTopics(w io.Writer, r *adminv1.ListTopicsResponse) {
	if len(r.GetTopics()) == 0 {
		fmt.Fprintln(w, "There are no topics.")
		return
	}
	t := newTable("TOPIC", "PARTITIONS", "REPLICATION", "DISPATCH", "LEADERS", "HEALTH")
	for _, topic := range r.GetTopics() {
		t.row(topic.GetName(), number(topic.GetPartitionCount()), number(topic.GetReplicationFactor()), dispatchWord(topic.GetDispatch()), set(topic.GetLeaders()), topicHealth(topic))
	}
	t.print(w)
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
