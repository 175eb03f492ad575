package verb

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/scenarios/internal/load"
)

const (
	// mirrorSpan is the time whose records tell the rate of a topic.
	mirrorSpan = time.Minute
	// mirrorRateMax bounds the traffic of one mirror: the cluster carries it beside that of its owner.
	mirrorRateMax = 1000
	// mirrorSamples is how many of the newest records of a partition tell the sizes.
	mirrorSamples = 8
	// mirrorReadMax bounds the reading of them, since a compacted partition may end in offsets without records.
	mirrorReadMax = 3 * time.Second
)

// deletes are the settings that have the cluster delete records. A mirror does without: what was acknowledged must be
// there at the end.
var deletes = []string{"cleanup.policy", "retention.", "delete.retention", "max.compaction", "min.compaction", "min.cleanable", "remote.", "local."}

// mirrored is a topic of the cluster's owner, as it was read.
type mirrored struct {
	partitions, replicas int
	config               map[string]*string // what its owner has set
	shape                load.Shape
}

// likes are the topics that the inputs name.
func (in createInputs) likes() []string {
	return strings.FieldsFunc(in.Like, func(r rune) bool { return r == ',' || r == ' ' })
}

// mirrorName is the full name of the mirror of a topic. Topics of other namespaces have it in the default one.
func (in createInputs) mirrorName(topic string) string {
	return in.Name + strings.ReplaceAll(strings.Trim(strings.TrimPrefix(topic, fullName("")), "/"), "/", "-")
}

// readTopic learns the form and the traffic of a topic. It only reads, and in no group.
func readTopic(ctx context.Context, env *ClusterEnv, name string) (mirrored, error) {
	admin, err := env.kafkaAdmin()
	if err != nil {
		return mirrored{}, err
	}
	defer admin.Close()
	name = kafkaName(name)
	all, err := admin.ListTopics(ctx) // all: asking for one by name may create it
	if err != nil {
		return mirrored{}, fmt.Errorf("read topic %s: %w", name, err)
	}
	topic, ok := all[name]
	if !ok || topic.Err != nil || len(topic.Partitions) == 0 {
		return mirrored{}, fmt.Errorf("read topic %s: %w", name, errors.Join(topic.Err, kerr.UnknownTopicOrPartition))
	}
	out := mirrored{partitions: len(topic.Partitions), config: map[string]*string{}}
	for _, p := range topic.Partitions {
		out.replicas = max(out.replicas, len(p.Replicas))
	}
	configs, err := admin.DescribeTopicConfigs(ctx, name)
	if err == nil {
		var one kadm.ResourceConfig
		one, err = configs.On(name, nil)
		err = errors.Join(err, one.Err)
		for _, c := range one.Configs {
			isDeleting := slices.ContainsFunc(deletes, func(prefix string) bool { return strings.HasPrefix(c.Key, prefix) })
			if c.Source == kmsg.ConfigSourceDynamicTopicConfig && !isDeleting {
				out.config[c.Key] = c.Value
			}
		}
	}
	if err != nil {
		return out, fmt.Errorf("read the settings of topic %s: %w", name, err)
	}
	starts, err := admin.ListStartOffsets(ctx, name)
	if err != nil {
		return out, fmt.Errorf("read the offsets of topic %s: %w", name, err)
	}
	ends, err := admin.ListEndOffsets(ctx, name)
	if err != nil {
		return out, fmt.Errorf("read the offsets of topic %s: %w", name, err)
	}
	since, err := admin.ListOffsetsAfterMilli(ctx, time.Now().Add(-mirrorSpan).UnixMilli(), name)
	if err != nil {
		return out, fmt.Errorf("read the offsets of topic %s: %w", name, err)
	}
	records, newest := int64(0), map[int32]kgo.Offset{}
	expected := 0
	ends.Each(func(end kadm.ListedOffset) {
		start, _ := starts.Lookup(name, end.Partition)
		if from, ok := since.Lookup(name, end.Partition); ok && from.Err == nil && from.Offset >= 0 {
			records += max(0, end.Offset-from.Offset)
		}
		if first := max(start.Offset, end.Offset-mirrorSamples); first < end.Offset {
			newest[end.Partition] = kgo.NewOffset().At(first)
			expected += int(end.Offset - first)
		}
	})
	// A partition without a record for a second would show no gap.
	rate := int(records / int64(mirrorSpan/time.Second))
	out.shape.Rate = float64(max(out.partitions, min(rate, mirrorRateMax)))
	if rate > mirrorRateMax {
		env.Say(fmt.Sprintf("%s gets %d records a second, its mirror %d", name, rate, mirrorRateMax))
	}
	out.shape.Sizes, err = recordSizes(ctx, env, name, newest, expected)
	return out, err
}

// recordSizes reads how large records are, from the offsets given.
func recordSizes(ctx context.Context, env *ClusterEnv, topic string, from map[int32]kgo.Offset, expected int) ([]int, error) {
	if expected == 0 {
		return nil, nil
	}
	reader, err := kgo.NewClient(append(env.bootstrap().Options(), kgo.ClientID("ister-scenario"), kgo.KeepControlRecords(),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: from}))...)
	if err != nil {
		return nil, fmt.Errorf("read records of topic %s: %w", topic, err)
	}
	defer reader.Close()
	ctx, cancel := context.WithTimeout(ctx, mirrorReadMax)
	defer cancel()
	var out []int
	for seen := 0; seen < expected && ctx.Err() == nil; {
		fetches := reader.PollFetches(ctx)
		for _, f := range fetches.Errors() {
			if ctx.Err() == nil {
				return nil, fmt.Errorf("read records of topic %s: %w", topic, f.Err)
			}
		}
		fetches.EachRecord(func(r *kgo.Record) {
			if seen++; !r.Attrs.IsControl() {
				out = append(out, max(1, len(r.Key)+len(r.Value)))
			}
		})
	}
	return out, nil
}

// createMirror creates a topic like another, and has loads send to it as others send to that one.
func createMirror(ctx context.Context, env *TrafficEnv, name, like string) (full, kafka string, refused bool, err error) {
	m, err := readTopic(ctx, env.ClusterEnv, like)
	if err != nil {
		return "", "", true, err
	}
	admin, err := env.kafkaAdmin()
	if err != nil {
		return "", "", true, err
	}
	defer admin.Close()
	kafka = kafkaName(name)
	if refused, err = createTopic(ctx, admin, kafka, m.partitions, m.replicas, m.config); err != nil {
		return "", "", refused, err
	}
	env.mu.Lock()
	defer env.mu.Unlock()
	if env.shapes == nil {
		env.shapes = map[string]load.Shape{}
	}
	env.shapes[kafka] = m.shape
	env.Say(fmt.Sprintf("%s is a mirror of %s: %d partitions, %.0f records a second, settings %v",
		kafka, like, m.partitions, m.shape.Rate, slices.Sorted(maps.Keys(m.config))))
	return fullName(kafka), kafka, false, nil
}

// shapesOf are the shapes of the traffic of topics; nil where none is a mirror.
func (e *TrafficEnv) shapesOf(topics []string, usual load.Shape) []load.Shape {
	e.mu.Lock()
	defer e.mu.Unlock()
	out := make([]load.Shape, len(topics))
	for i, topic := range topics {
		shape, ok := e.shapes[topic]
		if !ok {
			shape = usual
		}
		if len(shape.Sizes) == 0 {
			shape.Sizes = usual.Sizes
		}
		out[i] = shape
	}
	return out
}
