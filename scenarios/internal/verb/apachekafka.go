package verb

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/scenarios/internal/load"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups/apachekafka"
)

// kafkaProperties keep Kafka's timers and internal topics small enough for a short run on one machine.
var kafkaProperties = map[string]string{
	"offsets.topic.num.partitions":                                "6",
	"transaction.state.log.num.partitions":                        "6",
	"transaction.abort.timed.out.transaction.cleanup.interval.ms": "1000",
	"group.consumer.heartbeat.interval.ms":                        "500",
	"group.consumer.min.heartbeat.interval.ms":                    "500",
	"log.cleaner.dedupe.buffer.size":                              "4194304",
}

type kafkaStartInputs struct {
	Nodes   int64  `json:"nodes" default:"3" min:"1" max:"9" doc:"nodes; the first three are also controllers"`
	Version string `json:"version" doc:"version of Kafka, such as 4.1.0; default: that in KAFKA_HOME, or else 4.4.0"`
}

type kafkaStartOutputs struct {
	Version string `json:"version" doc:"version of Kafka"`
	Brokers string `json:"brokers" doc:"addresses of its brokers, comma-separated"`
}

type kafkaTopicsInputs struct {
	Names      []string `json:"names" required:"true" doc:"names of the topics"`
	Partitions int64    `json:"partitions" default:"1" min:"1" max:"1000" doc:"partitions of each"`
}

type kafkaTopicsOutputs struct {
	Names []string `json:"names" doc:"names of the topics"`
}

type kafkaKillInputs struct {
	Node int64 `json:"node" required:"true" min:"1" doc:"node id"`
}

type kafkaNodesOutputs struct {
	Running int64 `json:"running" doc:"nodes of Kafka that still run"`
}

type kafkaCompareInputs struct {
	Topics []string `json:"topics" required:"true" doc:"topics that both clusters have"`
}

type kafkaCompareOutputs struct {
	Positions   int64  `json:"positions" doc:"committed offsets that groups have in these topics in Kafka"`
	Lagging     int64  `json:"lagging" doc:"how many of these are before the end of their partition"`
	Differences int64  `json:"differences" doc:"end offsets and committed offsets that differ in Ister"`
	First       string `json:"first" doc:"the first of these, in words"`
}

func init() {
	define(meta{
		name: "kafka.start", risk: spec.Additive,
		doc: "Start Apache Kafka on this machine, beside the cluster. It needs Java 17 or newer, and Maven or " +
			"KAFKA_HOME. It ends with the run, also with one that keeps its brokers.",
		command: "<kafka-storage.sh format and kafka-server-start.sh for {nodes} nodes>", note: "version {version}",
	}, kafkaStart, nil)
	define(meta{
		name: "kafka.topics", risk: spec.Additive,
		doc:     "Create topics in Apache Kafka, with up to three replicas, of which two must be in sync.",
		command: "<kafka-topics.sh --create --partitions {partitions} for each of {names}>",
	}, kafkaTopics, nil)
	define(meta{
		name: "kafka.kill", risk: spec.Destructive, disturbs: true, doc: "Kill a node of Apache Kafka, as in a crash.",
		command: "kill -KILL <pid of Kafka's node {node}>",
	}, kafkaKill, nil)
	define(meta{
		name: "kafka.stop", risk: spec.Destructive, doc: "Stop every node of Apache Kafka for good.",
		command: "<kafka-server-stop.sh>",
	}, kafkaStop, nil)
	define(meta{
		name: "kafka.compare", risk: spec.ReadOnly,
		doc:     "Compare the end offsets and the committed offsets in Apache Kafka with those in the cluster.",
		command: "ister admin groups lag", note: "positions {positions}, differences {differences}",
		done: areZero("first", "differences"),
	}, kafkaCompare, nil)
}

func kafkaStart(ctx context.Context, env *TrafficEnv, in kafkaStartInputs) (kafkaStartOutputs, error) {
	if env.apache != nil {
		return kafkaStartOutputs{}, errors.New("this run has started Apache Kafka already")
	}
	release, err := apachekafka.Find(ctx, apachekafka.Options{Version: in.Version, Say: env.Say})
	if err == nil {
		// Beside the brokers, its logs are evidence and its data is removed with theirs.
		env.apache, err = release.Start(ctx, apachekafka.Config{
			Dir: filepath.Join(env.Dir, "brokers"), Nodes: int(in.Nodes), Properties: kafkaProperties,
		})
	}
	if err != nil {
		return kafkaStartOutputs{}, &EnvironmentError{err}
	}
	return kafkaStartOutputs{Version: release.Version, Brokers: strings.Join(env.apache.Addresses(), ",")}, nil
}

// kafkaBootstrap has the nodes of Apache Kafka that run.
func (e *TrafficEnv) kafkaBootstrap() (load.Bootstrap, error) {
	if e.apache == nil || len(e.apache.Addresses()) == 0 {
		return load.Bootstrap{}, errors.New("no node of Apache Kafka runs: this step belongs after kafka.start")
	}
	return load.Bootstrap{Addresses: e.apache.Addresses()}, nil
}

// bootstrapFor has the brokers of the cluster that the clients of a load use.
func (e *TrafficEnv) bootstrapFor(loadID string) load.Bootstrap {
	e.mu.Lock()
	bootstrap, isInKafka := e.inKafka[loadID]
	e.mu.Unlock()
	if isInKafka {
		return bootstrap
	}
	return e.bootstrap()
}

func apacheAdmin(env *TrafficEnv) (*kadm.Client, error) {
	bootstrap, err := env.kafkaBootstrap()
	if err != nil {
		return nil, err
	}
	return kadm.NewOptClient(append(bootstrap.Options(), kgo.MetadataMinAge(100*time.Millisecond))...)
}

func kafkaTopics(ctx context.Context, env *TrafficEnv, in kafkaTopicsInputs) (kafkaTopicsOutputs, error) {
	admin, err := apacheAdmin(env)
	if err != nil {
		return kafkaTopicsOutputs{}, err
	}
	defer admin.Close()
	nodes := len(env.apache.Nodes())
	config := map[string]*string{"min.insync.replicas": new(strconv.Itoa(min(nodes, 2)))}
	for _, name := range in.Names {
		if _, err := createTopic(ctx, admin, name, int(in.Partitions), min(nodes, 3), config); err != nil {
			return kafkaTopicsOutputs{}, fmt.Errorf("create topic %s in Kafka: %w", name, err)
		}
	}
	// Kafka answers before its brokers know the topics. A load that started now might count no partitions.
	err = poll(ctx, lookEvery, func() (bool, string, error) {
		ends, err := admin.ListEndOffsets(ctx, in.Names...)
		err = errors.Join(err, ends.Error())
		return err == nil, fmt.Sprintf("leaders in Kafka: %v", err), nil
	})
	return kafkaTopicsOutputs{Names: in.Names}, err
}

func kafkaKill(_ context.Context, env *TrafficEnv, in kafkaKillInputs) (kafkaNodesOutputs, error) {
	if _, err := env.kafkaBootstrap(); err != nil {
		return kafkaNodesOutputs{}, err
	}
	err := env.apache.Kill(int(in.Node))
	return kafkaNodesOutputs{Running: int64(len(env.apache.Addresses()))}, err
}

func kafkaStop(_ context.Context, env *TrafficEnv, _ struct{}) (kafkaNodesOutputs, error) {
	if _, err := env.kafkaBootstrap(); err != nil {
		return kafkaNodesOutputs{}, err
	}
	env.apache.Close()
	return kafkaNodesOutputs{}, nil
}

func kafkaCompare(ctx context.Context, env *TrafficEnv, in kafkaCompareInputs) (out kafkaCompareOutputs, err error) {
	apache, err := apacheAdmin(env)
	if err != nil {
		return out, err
	}
	defer apache.Close()
	ister, err := env.kafkaAdmin()
	if err != nil {
		return out, err
	}
	defer ister.Close()
	theirs, err := readOffsets(ctx, apache, in.Topics)
	if err != nil {
		return out, fmt.Errorf("in Kafka: %w", err)
	}
	ours, err := readOffsets(ctx, ister, in.Topics)
	if err != nil {
		return out, fmt.Errorf("in Ister: %w", err)
	}
	return compareOffsets(theirs, ours), nil
}

// offsetKey names a group's committed offset in a partition, or without a group the end of the partition.
type offsetKey struct {
	group, topic string
	partition    int32
}

func readOffsets(ctx context.Context, admin *kadm.Client, topics []string) (map[offsetKey]int64, error) {
	ends, err := admin.ListEndOffsets(ctx, topics...)
	if err = errors.Join(err, ends.Error()); err != nil {
		return nil, fmt.Errorf("list offsets: %w", err)
	}
	offsets := map[offsetKey]int64{}
	ends.Each(func(o kadm.ListedOffset) { offsets[offsetKey{"", o.Topic, o.Partition}] = o.Offset })
	groups, err := admin.ListGroups(ctx)
	if err != nil {
		return nil, fmt.Errorf("list groups: %w", err)
	}
	for _, group := range groups.Groups() {
		committed, err := admin.FetchOffsets(ctx, group)
		if err = errors.Join(err, committed.Error()); err != nil {
			return nil, fmt.Errorf("fetch the offsets of group %s: %w", group, err)
		}
		committed.Each(func(o kadm.OffsetResponse) {
			if o.At >= 0 && slices.Contains(topics, o.Topic) {
				offsets[offsetKey{group, o.Topic, o.Partition}] = o.At
			}
		})
	}
	return offsets, nil
}

func compareOffsets(kafka, ister map[offsetKey]int64) (out kafkaCompareOutputs) {
	var differences []string
	for key, want := range kafka {
		what := "the end"
		if key.group != "" {
			what = "group " + key.group
			out.Positions++
			if want < kafka[offsetKey{"", key.topic, key.partition}] {
				out.Lagging++
			}
		}
		where := fmt.Sprintf("%s/%d: %s is at %d in Kafka", key.topic, key.partition, what, want)
		if got, found := ister[key]; !found {
			differences = append(differences, where+", and missing in Ister")
		} else if got != want {
			differences = append(differences, fmt.Sprintf("%s, and at %d in Ister", where, got))
		}
	}
	if out.Differences = int64(len(differences)); out.Differences > 0 {
		out.First = slices.Min(differences)
	}
	return out
}
