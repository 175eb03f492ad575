package verb

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/ister-mq/ister/scenarios/internal/history"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups"
)

type tiersInputs struct {
	Topics []string `json:"topics" required:"true" doc:"tiered topics"`
}

type tiersOutputs struct {
	Partitions  int64 `json:"partitions" doc:"partitions of the topics"`
	Cold        int64 `json:"cold_partitions" doc:"those whose leader has its oldest record only in the store"`
	Earliest    int64 `json:"earliest" doc:"sum of the earliest offsets: 0 while clients can read everything"`
	Offsets     int64 `json:"offsets" doc:"offsets that clients can read"`
	OnlyInStore int64 `json:"only_in_store" doc:"those that the leaders no longer have on disk"`
	Pending     int64 `json:"pending" doc:"those that are not uploaded yet"`
	LocalBytes  int64 `json:"local_bytes" doc:"bytes of all replicas on the disks of all brokers"`
	MinReplicas int64 `json:"min_replicas" doc:"replicas of the topics on the broker with the fewest"`
	StoredBytes int64 `json:"stored_bytes" doc:"bytes in the store, of all topics of the cluster"`
}

type uploadedOutputs struct {
	Pending int64   `json:"pending" doc:"offsets that were not uploaded at first"`
	TookMS  float64 `json:"took_ms" doc:"until they were"`
}

type coldReadOutputs struct {
	Served     int64  `json:"served" doc:"partitions that gave their oldest record"`
	Retriable  int64  `json:"retriable" doc:"those that returned KAFKA_STORAGE_ERROR, which clients retry"`
	Wrong      int64  `json:"wrong" doc:"those that skipped it, or gave an error at which clients skip or give up"`
	FirstWrong string `json:"first_wrong" doc:"the first of these, in words"`
}

func init() {
	needs := []setups.Ability{setups.AbilityAdmin}
	define(meta{
		name: "store.status", needs: needs, risk: spec.ReadOnly,
		doc:     "Report how much of tiered topics is in the remote store, and how much on the brokers' disks.",
		command: "<ListOffsets -1, -2, -4 and -5, and DescribeLogDirs, of {topics}>",
		note:    "stored bytes {stored_bytes}, local bytes {local_bytes}",
	}, withKafka(storeStatus), nil)
	define(meta{
		name: "store.wait", needs: needs, risk: spec.ReadOnly,
		doc: "Wait until the remote store has all that tiered topics hold now. " +
			"The tail of a partition is uploaded when its segment is closed: give the topic a segment_ms.",
		command: "<ListOffsets -5 of {topics}, until it reaches the present ends>", note: "pending {pending}",
	}, withKafka(storeWait), nil)
	define(meta{
		name: "store.read", risk: spec.ReadOnly,
		doc:     "Fetch the oldest record of each partition once, and report what the leaders answer.",
		command: "<Fetch at the earliest offset of each partition of {topics}>",
		note:    "served {served}, retriable {retriable}, wrong {wrong}",
		done:    outcomes{isZero("wrong", "first_wrong"), isZero("retriable", "", "served")},
	}, withKafka(storeRead), nil)
}

// withKafka makes a verb of a function that works with a Kafka client of its own.
func withKafka[Out any](
	run func(context.Context, *ClusterEnv, *kgo.Client, tiersInputs) (Out, error),
) func(context.Context, *ClusterEnv, tiersInputs) (Out, error) {
	return func(ctx context.Context, env *ClusterEnv, in tiersInputs) (out Out, err error) {
		if len(in.Topics) == 0 {
			return out, errors.New("topics is empty: name at least one")
		}
		client, err := env.kafka("")
		if err != nil {
			return out, err
		}
		defer client.Close()
		return run(ctx, env, client, in)
	}
}

// tiers are the borders in one partition: earliest <= localStart <= uploadedEnd <= end.
type tiers struct {
	history.Slot
	earliest, localStart, uploadedEnd, end int64
}

func (t tiers) String() string { return fmt.Sprintf("%s/%d", t.Topic, t.Partition) }

// tiersOf asks the leaders until each has answered. The borders only grow and are asked for from low to high, so
// their order holds under load.
func tiersOf(ctx context.Context, client *kgo.Client, topics []string) ([]tiers, error) {
	admin := kadm.NewClient(client)
	var lists [4]kadm.ListedOffsets
	for i, list := range []func(context.Context, ...string) (kadm.ListedOffsets, error){
		admin.ListStartOffsets, admin.ListLocalLogStartOffsets, admin.ListLatestRemoteOffsets, admin.ListEndOffsets,
	} {
		err := poll(ctx, lookEvery, func() (done bool, waitingFor string, err error) {
			if lists[i], err = list(ctx, topics...); err == nil {
				err = lists[i].Error()
			}
			if err != nil && kerr.IsRetriable(err) && !errors.Is(err, kerr.UnknownTopicOrPartition) {
				return false, err.Error(), nil
			}
			return true, "", err
		})
		if err != nil {
			return nil, fmt.Errorf("list the offsets of %v: %w", topics, err)
		}
	}
	var all []tiers
	for _, topic := range topics {
		for _, p := range slices.Sorted(maps.Keys(lists[0][topic])) {
			at := func(list int) int64 { return lists[list][topic][p].Offset }
			all = append(all, tiers{
				Slot: history.Slot{Topic: topic, Partition: p}, earliest: at(0), localStart: at(1), end: at(3),
				uploadedEnd: max(at(2)+1, at(0)), // The answer is the last offset in the store, or -1.
			})
		}
	}
	return all, nil
}

func storeStatus(ctx context.Context, env *ClusterEnv, client *kgo.Client, in tiersInputs) (out tiersOutputs, err error) {
	all, err := tiersOf(ctx, client, in.Topics)
	if err != nil {
		return out, err
	}
	wanted := kadm.TopicsSet{}
	for _, t := range all {
		wanted.Add(t.Topic, t.Partition)
		out.Partitions++
		out.Earliest += t.earliest
		out.Offsets += t.end - t.earliest
		out.OnlyInStore += t.localStart - t.earliest
		out.Pending += t.end - t.uploadedEnd
		if t.localStart > t.earliest {
			out.Cold++
		}
	}
	if out.LocalBytes, out.MinReplicas, err = onDisks(ctx, kadm.NewClient(client), wanted); err != nil {
		return out, err
	}
	err = eachMetricsPage(ctx, env, func(b setups.Broker, page string) error {
		if _, hasStore := metricOf(page, "ister_remote_store_up"); !hasStore {
			return fmt.Errorf("%s has no remote store: put store.start before cluster.start", b.Name)
		}
		stored, _ := metricOf(page, "ister_remote_stored_bytes")
		out.StoredBytes += int64(stored)
		return nil
	})
	return out, err
}

// onDisks adds up the replicas of partitions on all brokers, and counts those of the broker with the fewest.
func onDisks(ctx context.Context, admin *kadm.Client, wanted kadm.TopicsSet) (bytes, minReplicas int64, err error) {
	brokers, err := admin.ListBrokers(ctx)
	if err != nil {
		return 0, 0, fmt.Errorf("list the brokers: %w", err)
	}
	for i, id := range brokers.NodeIDs() {
		dirs, err := admin.DescribeBrokerLogDirs(ctx, id, wanted)
		if err == nil {
			err = dirs.Error()
		}
		if err != nil {
			return 0, 0, fmt.Errorf("describe the disk of node %d: %w", id, err)
		}
		replicas := int64(len(dirs.SortedPartitions()))
		if bytes += dirs.Size(); i == 0 || replicas < minReplicas {
			minReplicas = replicas
		}
	}
	return bytes, minReplicas, nil
}

func storeWait(ctx context.Context, _ *ClusterEnv, client *kgo.Client, in tiersInputs) (out uploadedOutputs, err error) {
	start := time.Now()
	first, err := tiersOf(ctx, client, in.Topics)
	if err != nil {
		return out, err
	}
	ends := map[history.Slot]int64{}
	for _, t := range first {
		ends[t.Slot] = t.end
		out.Pending += t.end - t.uploadedEnd
	}
	err = poll(ctx, lookEvery, func() (bool, string, error) {
		now, err := tiersOf(ctx, client, in.Topics)
		for _, t := range now {
			if end := ends[t.Slot]; t.uploadedEnd < end {
				return false, fmt.Sprintf("%s is uploaded to %d of %d", t, t.uploadedEnd, end), nil
			}
		}
		return true, "", err
	})
	out.TookMS = since(start)
	return out, err
}

func storeRead(ctx context.Context, _ *ClusterEnv, client *kgo.Client, in tiersInputs) (out coldReadOutputs, err error) {
	open, err := tiersOf(ctx, client, in.Topics)
	if err != nil {
		return out, err
	}
	open = slices.DeleteFunc(open, func(t tiers) bool { return t.earliest == t.end })
	err = poll(ctx, lookEvery, func() (bool, string, error) {
		answers, err := fetchOldest(ctx, client, in.Topics, open)
		open = slices.DeleteFunc(open, func(t tiers) bool { return out.count(t, answers[t.Slot]) })
		if err != nil {
			return len(open) == 0, err.Error(), nil
		}
		return len(open) == 0, fmt.Sprintf("neither a record nor an error of the store from %v", open), nil
	})
	return out, err
}

// count takes in the answer to a fetch at the earliest offset. It reports false for one that says nothing yet: an
// empty one, or that of a broker which does not lead.
func (out *coldReadOutputs) count(t tiers, answer kmsg.FetchResponseTopicPartition) bool {
	wrong := func(what string) {
		out.Wrong++
		if out.Wrong == 1 {
			out.FirstWrong = fmt.Sprintf("%s at offset %d: %s", t, t.earliest, what)
		}
	}
	const baseOffsetBytes = 8 // with which a batch begins
	switch err := kerr.ErrorForCode(answer.ErrorCode); {
	case errors.Is(err, kerr.KafkaStorageError):
		out.Retriable++
	case kerr.IsRetriable(err), err == nil && len(answer.RecordBatches) < baseOffsetBytes:
		return false
	case err != nil:
		wrong(err.Error())
	default:
		if base := int64(binary.BigEndian.Uint64(answer.RecordBatches)); base > t.earliest {
			wrong(fmt.Sprintf("the first batch begins at %d", base))
		} else {
			out.Served++
		}
	}
	return true
}

// fetchOldest sends one Fetch to each leader of the partitions. A consumer would hide the errors that it retries.
// With an error it returns the answers of the other leaders.
func fetchOldest(
	ctx context.Context, client *kgo.Client, topics []string, partitions []tiers,
) (map[history.Slot]kmsg.FetchResponseTopicPartition, error) {
	known, err := kadm.NewClient(client).ListTopics(ctx, topics...)
	if err != nil {
		return nil, err
	}
	requests, names := map[int32]*kmsg.FetchRequest{}, map[[16]byte]string{}
	for _, t := range partitions {
		topic := known[t.Topic]
		names[topic.ID] = t.Topic
		leader := topic.Partitions[t.Partition].Leader
		if requests[leader] == nil {
			requests[leader] = kmsg.NewPtrFetchRequest()
			requests[leader].MinBytes, requests[leader].MaxWaitMillis = 1, 500
		}
		r := requests[leader]
		if len(r.Topics) == 0 || r.Topics[len(r.Topics)-1].Topic != t.Topic {
			r.Topics = append(r.Topics, kmsg.FetchRequestTopic{Topic: t.Topic, TopicID: topic.ID})
		}
		p, last := kmsg.NewFetchRequestTopicPartition(), &r.Topics[len(r.Topics)-1]
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = t.Partition, t.earliest, 1<<20
		last.Partitions = append(last.Partitions, p)
	}
	var mu sync.Mutex // guards answers
	var leaders errgroup.Group
	answers := map[history.Slot]kmsg.FetchResponseTopicPartition{}
	for leader, request := range requests {
		leaders.Go(func() error {
			answer, err := request.RequestWith(ctx, client.Broker(int(leader)))
			if err != nil {
				return fmt.Errorf("fetch from node %d: %w", leader, err)
			}
			mu.Lock()
			defer mu.Unlock()
			for _, topic := range answer.Topics {
				for _, p := range topic.Partitions {
					answers[history.Slot{Topic: cmp.Or(topic.Topic, names[topic.TopicID]), Partition: p.Partition}] = p
				}
			}
			return nil
		})
	}
	err = leaders.Wait()
	return answers, err
}
