package verb

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/userinput"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups"
)

type createInputs struct {
	Name       string `json:"name" required:"true" doc:"name of the topic; with count above 1 a prefix, to which 1, 2, ... is added"`
	Count      int64  `json:"count" default:"1" min:"1" max:"1000" doc:"how many topics"`
	Partitions int64  `json:"partitions" default:"1" min:"1" max:"1000" doc:"partitions of each"`
	Replicas   int64  `json:"replication_factor" default:"0" min:"0" max:"9" doc:"0: the default of the dispatch strategy"`
	Dispatch   string `json:"dispatch" default:"reliable" enum:"reliable|non_reliable" doc:"the set of defaults for replicas and fsync"`
	Via        string `json:"via" doc:"name of the broker that is asked; default: any"`
	Like       string `json:"like" doc:"topics of the cluster, comma-separated: each gets a mirror with its partitions, settings and traffic, and is only read"`

	EveryBroker bool `json:"every_broker" doc:"give each broker a leader of these reliable topics, with more partitions if it takes them; mirrors stay as they are"`

	Config map[string]string `json:"config" doc:"any settings of topics, such as retention.ms: 10m"`

	RetentionBytes int64 `json:"retention_bytes" default:"0" min:"0" doc:"bytes kept of each partition; 0: no bound"`
	SegmentBytes   int64 `json:"segment_bytes" default:"0" min:"0" doc:"size at which a segment rolls; retention deletes only whole segments; 0: the cluster's default"`
	SegmentMS      int64 `json:"segment_ms" default:"0" min:"0" doc:"age at which a segment rolls; 0: the cluster's default"`

	Tiered           bool  `json:"tiered" doc:"its records are uploaded to the remote store of store.start"`
	LocalRetentionMS int64 `json:"local_retention_ms" default:"0" min:"0" doc:"how long brokers also keep uploaded records on disk; 0: as long as the store does"`
}

// config is the settings that the inputs ask for, by name.
func (in createInputs) config() map[string]string {
	config := map[string]string{}
	for name, value := range map[string]int64{
		"retention.bytes": in.RetentionBytes, "segment.bytes": in.SegmentBytes,
		"segment.ms": in.SegmentMS, "local.retention.ms": in.LocalRetentionMS,
	} {
		if value > 0 {
			config[name] = strconv.FormatInt(value, 10)
		}
	}
	if in.Tiered {
		config["remote.storage.enable"] = "true"
	}
	maps.Copy(config, in.Config)
	return config
}

type createOutputs struct {
	Name       string   `json:"name" doc:"full name of the first"`
	KafkaName  string   `json:"kafka_name" doc:"what Kafka clients call it"`
	Names      []string `json:"names" doc:"full names"`
	KafkaNames []string `json:"kafka_names" doc:"what Kafka clients call them"`
	Count      int64    `json:"count" doc:"how many"`
	Reach      string   `json:"reach" doc:"with every_broker, which brokers lead them, in one line"`
}

type listInputs struct {
	Namespace string   `json:"namespace" default:"default" doc:"only topics of this namespace"`
	Prefix    string   `json:"prefix" doc:"only topics whose full name or Kafka name begins with this"`
	Topics    []string `json:"topics" doc:"only these topics; default: all"`
}

// chooses reports whether the inputs fit the topic with a full name.
func (in listInputs) chooses(full string) bool {
	if len(in.Topics) > 0 && !slices.Contains(in.Topics, kafkaName(full)) {
		return false
	}
	return strings.HasPrefix(full, in.Prefix) || strings.HasPrefix(kafkaName(full), in.Prefix)
}

type listOutputs struct {
	Names           []string `json:"names" doc:"full names"`
	Count           int64    `json:"count" doc:"how many topics"`
	WithLeader      int64    `json:"with_leader" doc:"topics of which every partition has a leader"`
	Offline         int64    `json:"offline" doc:"partitions without a leader"`
	UnderReplicated int64    `json:"under_replicated" doc:"partitions with a replica that is not in sync"`
}

type topicInputs struct {
	Name string `json:"name" required:"true" doc:"name of the topic"`
}

type topicOutputs struct {
	Leader    int64   `json:"leader" doc:"node id of the leader of partition 0; offline: 0, or -1 on a cluster without the admin API"`
	Epoch     int64   `json:"epoch" doc:"its leader epoch"`
	Replicas  []int64 `json:"replicas" doc:"node ids of the replicas of partition 0"`
	ISR       []int64 `json:"isr" doc:"node ids of those in sync"`
	InSync    int64   `json:"in_sync" doc:"how many are in sync"`
	LogEnd    int64   `json:"log_end" doc:"log end offset of partition 0, -1 when unknown"`
	Partition int64   `json:"partitions" doc:"partitions"`
}

type moveInputs struct {
	Name     string `json:"name" required:"true" doc:"name of the topic"`
	Broker   string `json:"broker" doc:"name or role of the broker that gets them; default: any other"`
	To       int64  `json:"to" default:"0" min:"0" doc:"its node id, in place of broker"`
	Replicas bool   `json:"replicas" default:"false" doc:"also move a replica, not only the leadership"`
}

type moveOutputs struct {
	Operation    int64   `json:"operation" doc:"id of the operation"`
	State        string  `json:"state" doc:"how it ended"`
	From         int64   `json:"from" doc:"leader before"`
	To           int64   `json:"to" doc:"leader afterwards"`
	OwnerChanged bool    `json:"owner_changed" doc:"another broker leads"`
	EpochBefore  int64   `json:"epoch_before" doc:"leader epoch before"`
	EpochAfter   int64   `json:"epoch_after" doc:"leader epoch afterwards"`
	Before       []int64 `json:"replicas_before" doc:"replicas before"`
	After        []int64 `json:"replicas_after" doc:"replicas afterwards"`
	WasReplica   bool    `json:"target_was_replica" doc:"the new leader already had a replica"`
	Summary      string  `json:"summary" doc:"leader and replicas, before and after, in one line"`
	TookMS       float64 `json:"took_ms" doc:"until the operation ended"`
}

func init() {
	define(meta{
		name: "topic.create", risk: spec.Additive, doc: "Create topics.",
		command: "for i in $(seq {count}); do ister admin topics create {name}$i --dispatch-strategy {dispatch}" +
			"[ --partitions {partitions}][ --replication-factor {replication_factor}]" +
			"[ --config retention.bytes={retention_bytes}][ --config segment.bytes={segment_bytes}]" +
			"[ --config segment.ms={segment_ms}][ --config remote.storage.enable=true?tiered]" +
			"[ --config local.retention.ms={local_retention_ms}][ --config {config}]; done",
		note: "count {count}",
		core: true,
		main: "name",
	}, topicCreate, nil)
	define(meta{
		name: "topic.list", risk: spec.ReadOnly, doc: "List topics, and count partitions without a leader.", command: "ister admin topics list --namespace {namespace}",
		note: "count {count}, with leader {with_leader}, under replicated {under_replicated}",
	}, topicList, nil)
	define(meta{
		name: "topic.describe", risk: spec.ReadOnly,
		doc:     "Report the leader, the replicas and the ISR of a topic's first partition.",
		command: "ister admin topics describe {name}",
		note:    "leader {leader}, replicas {replicas}, isr {isr}",
	}, topicDescribe, nil)
	define(meta{
		op:      ops.MoveTopic.Entry,
		doc:     "Move a topic's leaders to another broker, or also its replicas, and wait until that is done.",
		command: "ister admin topics move {name}[ --to {to}][ --replicas?replicas] --wait",
		note:    "{summary}",
	}, topicMove, nil)
}

// Values of the input dispatch.
const dispatchReliable = "reliable"

// names are the full names of the topics that the inputs mean.
func (in createInputs) names() []string {
	if likes := in.likes(); len(likes) > 0 {
		for i, topic := range likes {
			likes[i] = in.mirrorName(topic)
		}
		return likes
	}
	names := make([]string, in.Count)
	for i := range names {
		if names[i] = in.Name; in.Count > 1 {
			names[i] = fmt.Sprintf("%s%d", in.Name, i+1)
		}
	}
	return names
}

// TopicsOf are the topics that a use of a verb creates, as Kafka clients name
// them.
func TopicsOf(use string, with map[string]any) []string {
	v, ok := Lookup(use)
	if !ok || use != "topic.create" {
		return nil
	}
	call, err := v.NewCall(nil, with)
	if err != nil {
		return nil // the step will say so
	}
	var in createInputs
	if err := spec.FromValue(call.with, &in); err != nil {
		return nil
	}
	return xslices.Map(in.names(), kafkaName)
}

func topicCreate(ctx context.Context, env *TrafficEnv, in createInputs) (createOutputs, error) {
	var out createOutputs
	var err error
	if in.Config, err = userinput.KafkaSettings(in.Config); err != nil {
		return out, err
	}
	create := createOnAdmin
	if env.kafkaOnly() {
		create = createOnKafka
	}
	note := func(string, setups.TopicState) error { return nil }
	if borrowed, ok := env.Cluster.(setups.Borrowed); ok {
		note = borrowed.Note
	}
	likes := in.likes()
	for i, name := range in.names() {
		if err := note(kafkaName(name), setups.TopicMaking); err != nil {
			return out, err
		}
		if len(likes) > 0 {
			create = func(ctx context.Context, env *TrafficEnv, name string, _ createInputs) (string, string, bool, error) {
				return createMirror(ctx, env, name, likes[i])
			}
		}
		create := create
		if in.EveryBroker && len(likes) == 0 && in.Dispatch == dispatchReliable {
			create = orReaching(create, out.KafkaNames)
		}
		full, kafka, refused, err := create(ctx, env, name, in)
		state := setups.TopicMade
		if err != nil {
			if state = setups.TopicMaking; refused {
				state = setups.TopicNotMade
			}
			return out, errors.Join(fmt.Errorf("create topic %s: %w", name, err), note(kafkaName(name), state))
		}
		if err := note(kafkaName(name), state); err != nil {
			return out, err
		}
		out.Names, out.KafkaNames = append(out.Names, full), append(out.KafkaNames, kafka)
	}
	out.Name, out.KafkaName, out.Count = out.Names[0], out.KafkaNames[0], int64(len(out.Names))
	awaitKnown(ctx, env.ClusterEnv, out.KafkaNames)
	if in.EveryBroker {
		r, err := readReach(ctx, env.ClusterEnv, out.KafkaNames)
		out.Reach = r.String()
		return out, err
	}
	return out, nil
}

// creator creates one topic. refused: it was certainly not created.
type creator = func(ctx context.Context, env *TrafficEnv, name string, in createInputs) (full, kafka string, refused bool, err error)

// orReaching leaves a topic to usual, unless it has to reach brokers that the earlier ones do not.
func orReaching(usual creator, earlier []string) creator {
	return func(ctx context.Context, env *TrafficEnv, name string, in createInputs) (string, string, bool, error) {
		kafka := kafkaName(name)
		if isMade, err := createReaching(ctx, env.ClusterEnv, kafka, in, earlier); isMade || err != nil {
			return fullName(kafka), kafka, false, err
		}
		full, kafka, refused, err := usual(ctx, env, name, in)
		// Cordoned brokers count as live and take no replica, so the default may be more than the cluster has room for.
		isDefault := in.Replicas == 0
		for in.Replicas = reliableReplicas - 1; isDefault && in.Replicas > 0; in.Replicas-- {
			if !errors.Is(err, kerr.InvalidReplicationFactor) {
				break
			}
			full, kafka, refused, err = usual(ctx, env, name, in)
		}
		return full, kafka, refused, err
	}
}

func createOnAdmin(ctx context.Context, env *TrafficEnv, name string, in createInputs) (full, kafka string, refused bool, err error) {
	admin, err := env.Admin()
	if err == nil && in.Via != "" {
		if admin, err = env.AdminOf(in.Via); err == nil {
			defer admin.Close()
		}
	}
	if err != nil {
		return "", "", true, err
	}
	request := ops.CreateTopicInput{
		Name: name, Partitions: int32(in.Partitions), ReplicationFactor: int32(in.Replicas), DispatchStrategy: in.Dispatch, Config: in.config(),
	}
	answer, err := ops.CreateTopic.Call(ctx, admin, request)
	if err != nil {
		return "", "", client.AsRefusal(err) != nil && !client.IsReason(err, client.ReasonOutcomeUnknown), err
	}
	env.noteLayout(name, layoutIn(answer.GetTopic()))
	return answer.GetTopic().GetName(), answer.GetTopic().GetKafkaName(), false, nil
}

func topicList(ctx context.Context, env *ClusterEnv, in listInputs) (listOutputs, error) {
	if env.kafkaOnly() {
		return listOnKafka(ctx, env, in)
	}
	admin, err := env.Admin()
	if err != nil {
		return listOutputs{}, err
	}
	answer, err := admin.Topics.ListTopics(ctx, &adminv1.ListTopicsRequest{Namespace: in.Namespace})
	if err != nil {
		return listOutputs{}, fmt.Errorf("list topics: %w", err)
	}
	out := listOutputs{Names: []string{}}
	for _, t := range answer.GetTopics() {
		if !in.chooses(t.GetName()) {
			continue
		}
		out.Count++
		out.Names = append(out.Names, t.GetName())
		out.Offline += int64(t.GetOfflinePartitions())
		out.UnderReplicated += int64(t.GetUnderReplicatedPartitions())
		if t.GetOfflinePartitions() == 0 && len(t.GetLeaders()) > 0 {
			out.WithLeader++
		}
	}
	return out, nil
}

func topicDescribe(ctx context.Context, env *ClusterEnv, in topicInputs) (topicOutputs, error) {
	if env.kafkaOnly() {
		return describeOnKafka(ctx, env, in)
	}
	admin, err := env.Admin()
	if err != nil {
		return topicOutputs{}, err
	}
	answer, err := admin.Topics.DescribeTopic(ctx, &adminv1.DescribeTopicRequest{Name: in.Name})
	if err != nil {
		return topicOutputs{}, fmt.Errorf("describe topic %s: %w", in.Name, err)
	}
	partitions := answer.GetTopic().GetPartitions()
	if len(partitions) == 0 {
		return topicOutputs{}, fmt.Errorf("topic %s was described without partitions", in.Name)
	}
	p := partitions[0]
	out := topicOutputs{
		Leader: int64(p.GetLeader()), Epoch: int64(p.GetLeaderEpoch()), Replicas: int64s(p.GetReplicas()), ISR: int64s(p.GetIsr()),
		InSync: int64(len(p.GetIsr())), LogEnd: -1, Partition: int64(len(partitions)),
	}
	if end := p.GetLogEndOffset(); end != nil {
		out.LogEnd = end.GetValue()
	}
	return out, nil
}

func topicMove(ctx context.Context, env *ClusterEnv, in moveInputs) (moveOutputs, error) {
	before, err := topicDescribe(ctx, env, topicInputs{in.Name})
	if err != nil {
		return moveOutputs{}, err
	}
	out := moveOutputs{From: before.Leader, EpochBefore: before.Epoch, Before: before.Replicas}
	start := time.Now()
	// On a busy machine a sound broker may be fenced for a moment, and a balancing move may hold a partition.
	r, err := perform(ctx, env, ops.MoveTopic, ops.MoveInput{Name: in.Name, ToBrokerID: int32(in.To), Replicas: in.Replicas},
		"NODE_UNREACHABLE", "OPERATION_CONFLICT")
	out.Operation, out.State, out.TookMS = int64(r.GetOperation().GetOperationId()), stateOf(r.GetOperation()), since(start)
	if err != nil {
		return out, fmt.Errorf("move topic %s: %w", in.Name, err)
	}
	after, err := topicDescribe(ctx, env, topicInputs{in.Name})
	if err != nil {
		return out, err
	}
	out.To, out.EpochAfter, out.After, out.OwnerChanged = after.Leader, after.Epoch, after.Replicas, after.Leader != before.Leader
	out.WasReplica = slices.Contains(before.Replicas, after.Leader)
	out.Summary = fmt.Sprintf("leader %s -> %s, replicas %s -> %s", env.label(out.From), env.label(out.To), env.labels(out.Before), env.labels(out.After))
	return out, nil
}

func (e *ClusterEnv) labels(ids []int64) string {
	return strings.Join(xslices.Map(ids, e.label), "+")
}
