package verb

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/admin/records"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/scenarios/internal/history"
	"github.com/ister-mq/ister/scenarios/internal/load"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups"
)

type placeInputs struct {
	Name       string   `json:"name" required:"true" doc:"name of the topic"`
	Partitions int64    `json:"partitions" default:"1" min:"1" max:"1000" doc:"partitions"`
	Brokers    []string `json:"brokers" required:"true" doc:"names of the brokers that have a replica of each partition"`
}

type placeOutputs struct {
	Topic string `json:"topic" doc:"what Kafka clients call it"`
}

type followInputs struct {
	Name   string `json:"name" required:"true" doc:"name of the standby"`
	Source string `json:"source" required:"true" doc:"topic to follow"`
	Remote bool   `json:"remote" doc:"read the source over Kafka's protocol, as if it were in another cluster"`

	Cluster string `json:"source_cluster" doc:"brokers of another cluster that has the source, comma-separated"`
}

type followOutputs struct {
	Topic      string `json:"topic" doc:"what Kafka clients call the standby"`
	Partitions int64  `json:"partitions" doc:"its partitions; 1 until it has reached a source in another cluster"`
	Together   int64  `json:"together" doc:"brokers that have replicas of both topics"`
}

type standbyInputs struct {
	Topic string `json:"topic" required:"true" doc:"the standby"`
	Group string `json:"group" doc:"consumer group of its source"`
}

type standbyOutputs struct {
	Lacks    int64 `json:"lacks" doc:"offsets that the source has and the standby does not; -1: not known"`
	Leaders  int64 `json:"leaders" doc:"brokers that lead a partition of the standby"`
	Position int64 `json:"position" doc:"sum of the group's committed offsets in the standby"`
}

type promoteInputs struct {
	Name  string `json:"name" required:"true" doc:"name of the standby"`
	Load  string `json:"load" doc:"load that wrote to the source, which is lost: it is ended"`
	Once  bool   `json:"once" doc:"try only once; default: retry until it is promoted"`
	Force bool   `json:"force" doc:"promote even if the source is alive, once the standby has caught up"`

	AcceptDataLoss bool `json:"accept_data_loss" doc:"give up what has not arrived; a source that is silent needs it"`
}

type promoteOutputs struct {
	Promoted bool    `json:"promoted" doc:"clients may write to it"`
	Refusals int64   `json:"refusals" doc:"how often it was refused, since the source may answer or records were missing"`
	Reason   string  `json:"reason" doc:"code of the last refusal; empty once it is promoted"`
	Ends     []int64 `json:"ends" doc:"where each partition ended"`
	TookMS   float64 `json:"took_ms" doc:"until it was promoted"`
}

type arrivedInputs struct {
	Topic  string  `json:"topic" required:"true" doc:"the promoted topic"`
	Ends   []int64 `json:"ends" required:"true" doc:"where each partition ended when it was promoted"`
	Before string  `json:"before" required:"true" doc:"load that wrote to the source"`
	After  string  `json:"after" doc:"load that writes to the promoted topic"`
}

type arrivedOutputs struct {
	Arrived int64  `json:"arrived" doc:"records acknowledged by the source that are there at their offsets"`
	Missing int64  `json:"missing" doc:"records acknowledged by the source that had not arrived"`
	Which   string `json:"which" doc:"where the first of these were"`
	Written int64  `json:"written" doc:"records acknowledged since it was promoted that are there"`
	Wrong   int64  `json:"wrong" doc:"records that are lost, at another offset, duplicated, or were never sent"`
	First   string `json:"first" doc:"the first of these, in words"`
}

func init() {
	needs := []setups.Ability{setups.AbilityAdmin}
	define(meta{
		name: "standby.source", needs: needs, risk: spec.Additive,
		doc:     "Create a topic with all its replicas on the given brokers.",
		command: "<a Kafka client creating {name} with {partitions} partitions on {brokers}>",
	}, standbySource, nil)
	define(meta{
		name: "standby.follow", needs: needs, risk: spec.Additive, doc: "Create a topic that follows another one.",
		command: "ister admin topics create {name} --follow {source}[ --source-cluster <brokers>?remote][ --source-cluster {source_cluster}]",
		note:    "{topic}",
	}, withAdmin(standbyFollow), nil)
	define(meta{
		name: "standby.status", needs: needs, risk: spec.ReadOnly,
		doc:     "Report how far a standby lags behind its source, and the offsets of a group in it.",
		command: "ister admin topics standby {topic}[; ister admin groups describe {group}]", note: "lacks {lacks}, position {position}",
	}, withAdmin(standbyStatus), nil)
	define(meta{
		name: "standby.promote", needs: needs, risk: spec.Disruptive, doc: "Let clients write to a standby. That is refused while its source answers.",
		command: "ister admin topics promote {name}[ --force?force][ --accept-data-loss?accept_data_loss]",
		note:    "promoted {promoted}, refused {refusals} times",
		done: outcomes{{
			Output: "promoted", Yes: []any{true}, Why: "reason", Reason: "reason", Also: []string{"refusals", "reason"},
		}},
	}, withAdmin(standbyPromote), nil)
	define(meta{
		name: "standby.arrived", risk: spec.ReadOnly,
		doc: "Check that a promoted standby has the records that its source acknowledged, and those written to it " +
			"since.",
		command: "ister consume {topic} --until-end", note: "arrived {arrived}, missing {missing}, wrong {wrong}",
		done: outcomes{isZero("wrong", "first"), isZero("missing", "which")},
	}, standbyArrived, nil)
}

func standbySource(ctx context.Context, env *ClusterEnv, in placeInputs) (placeOutputs, error) {
	if len(in.Brokers) == 0 {
		return placeOutputs{}, errors.New("brokers is empty: name at least one")
	}
	var nodes []int32
	for _, name := range in.Brokers {
		id, err := env.nodeID(ctx, name)
		if err != nil {
			return placeOutputs{}, err
		}
		nodes = append(nodes, int32(id))
	}
	kafka, err := env.kafka("")
	if err != nil {
		return placeOutputs{}, err
	}
	defer kafka.Close()
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = kafkaName(in.Name), -1, -1
	for i := range in.Partitions {
		one := kmsg.NewCreateTopicsRequestTopicReplicaAssignment()
		first := int(i) % len(nodes) // Each broker leads some partitions.
		one.Partition, one.Replicas = int32(i), slices.Concat(nodes[first:], nodes[:first])
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, one)
	}
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics, request.TimeoutMillis = append(request.Topics, topic), 10_000
	answer, err := request.RequestWith(ctx, kafka)
	if err == nil {
		err = kerr.ErrorForCode(answer.Topics[0].ErrorCode)
	}
	if err != nil {
		return placeOutputs{}, fmt.Errorf("create topic %s: %w", in.Name, err)
	}
	awaitKnown(ctx, env, []string{topic.Topic})
	return placeOutputs{Topic: topic.Topic}, nil
}

func standbyFollow(ctx context.Context, env *ClusterEnv, admin *client.Client, in followInputs) (followOutputs, error) {
	request := ops.FollowInput{Name: in.Name, Source: &adminv1.Source{Topic: in.Source}}
	if request.Source.Cluster = in.Cluster; in.Remote && in.Cluster == "" {
		bootstrap, err := env.bootstrapOf("")
		if err != nil {
			return followOutputs{}, err
		}
		request.Source.Cluster = strings.Join(bootstrap.Addresses, ",")
	}
	made, err := ops.FollowTopic.Call(ctx, admin, request)
	if err != nil {
		return followOutputs{}, fmt.Errorf("follow %s: %w", in.Source, err)
	}
	out := followOutputs{Topic: made.GetTopic().GetKafkaName(), Partitions: int64(made.GetTopic().GetPartitionCount())}
	if in.Cluster != "" {
		return out, nil
	}
	source, err := admin.Topics.DescribeTopic(ctx, &adminv1.DescribeTopicRequest{Name: in.Source})
	if err != nil {
		return followOutputs{}, err
	}
	has := map[int32]bool{}
	for _, p := range source.GetTopic().GetPartitions() {
		for _, id := range p.GetReplicas() {
			has[id] = true
		}
	}
	for _, p := range made.GetTopic().GetPartitions() {
		for _, id := range p.GetReplicas() {
			if has[id] {
				out.Together++
				delete(has, id)
			}
		}
	}
	return out, nil
}

func standbyStatus(ctx context.Context, env *TrafficEnv, admin *client.Client, in standbyInputs) (standbyOutputs, error) {
	var out standbyOutputs
	r, err := admin.Topics.GetStandby(ctx, &adminv1.GetStandbyRequest{Name: in.Topic})
	if err != nil {
		return out, err
	}
	for _, p := range r.GetStandby().GetPartitions() {
		if p.GetEndOffset() == nil || p.GetSourceEndOffset() == nil {
			out.Lacks = -1
			break
		}
		out.Lacks += max(0, p.GetSourceEndOffset().GetValue()-p.GetEndOffset().GetValue())
	}
	described, err := admin.Topics.DescribeTopic(ctx, &adminv1.DescribeTopicRequest{Name: in.Topic})
	if out.Leaders = int64(len(described.GetTopic().GetLeaders())); err != nil || in.Group == "" {
		return out, err
	}
	at, err := groupPosition(ctx, env, positionInputs{Group: in.Group, Topics: []string{in.Topic}})
	out.Position = at.Sum
	return out, err
}

func standbyPromote(ctx context.Context, env *TrafficEnv, admin *client.Client, in promoteInputs) (promoteOutputs, error) {
	var out promoteOutputs
	if in.Load != "" {
		l, err := env.load(in.Load)
		if err != nil {
			return out, err
		}
		l.Close() // nobody will answer what is under way
	}
	request := ops.PromoteTopicInput{Name: in.Name, Force: in.Force, AcceptDataLoss: in.AcceptDataLoss}
	start := time.Now()
	for {
		r, err := ops.PromoteTopic.Call(ctx, admin, request)
		out.TookMS = since(start)
		if err == nil {
			out.Promoted = true
			for _, p := range r.GetStandby().GetPartitions() {
				out.Ends = append(out.Ends, p.GetEndOffset().GetValue())
			}
			return out, nil
		}
		if !client.IsReason(err, "SOURCE_ALIVE") && !client.IsReason(err, "UNKNOWN_HEALTH") &&
			!client.IsReason(err, "NOT_IN_SYNC") {
			return out, err
		}
		if out.Refusals++; in.Once {
			out.Reason = ReasonOf(err)
			return out, nil
		}
		if ended := sleep.For(ctx, lookEvery); ended != nil {
			return out, errors.Join(ended, err)
		}
	}
}

// place is where a record is.
type place struct {
	partition int32
	offset    int64
}

func standbyArrived(ctx context.Context, env *ClusterEnv, in arrivedInputs) (out arrivedOutputs, err error) {
	found, err := env.everything(ctx, in.Topic)
	if err != nil {
		return out, err
	}
	wrong := func(format string, args ...any) {
		if out.Wrong++; out.First == "" {
			out.First = fmt.Sprintf(format, args...)
		}
	}
	h := env.Recorder.Snapshot()
	sent := map[string]bool{}
	for _, s := range h.Of(in.Before).Sends {
		sent[s.UID] = true
		if s.Outcome != history.OK {
			continue
		}
		switch at := (place{s.Partition, s.Offset}); {
		case int(s.Partition) >= len(in.Ends) || s.Offset >= in.Ends[s.Partition]:
			if out.Missing++; out.Missing <= 3 {
				out.Which += fmt.Sprintf("partition %d, offset %d; ", s.Partition, s.Offset)
			}
		case found[at] == s.UID:
			out.Arrived++
		default:
			wrong("record %s of partition %d, offset %d: %q is there", s.UID, s.Partition, s.Offset, found[at])
		}
	}
	var after []history.Send
	if in.After != "" {
		after = h.Of(in.After).Sends
	}
	for _, s := range after {
		sent[s.UID] = true
		if at := (place{s.Partition, s.Offset}); s.Outcome == history.OK && found[at] == s.UID {
			out.Written++
		} else if s.Outcome == history.OK {
			wrong("record %s, written since, of partition %d, offset %d: %q is there", s.UID, s.Partition, s.Offset, found[at])
		}
	}
	times := map[string]int{}
	for at, uid := range found {
		if times[uid]++; !sent[uid] || times[uid] > 1 {
			wrong("record %q at partition %d, offset %d: nobody sent it, or it is there twice", uid, at.partition, at.offset)
		}
	}
	return out, nil
}

// everything reads a topic from its beginning to its end.
func (e *ClusterEnv) everything(ctx context.Context, topic string) (map[place]string, error) {
	reader, err := e.kafka("")
	if err != nil {
		return nil, err
	}
	defer reader.Close()
	ends, err := kadm.NewClient(reader).ListEndOffsets(ctx, topic)
	if err = errors.Join(err, ends.Error()); err != nil {
		return nil, fmt.Errorf("look up where %s ends: %w", topic, err)
	}
	var cursors []*records.Cursor
	for _, end := range ends.Offsets().Sorted() {
		cursors = append(cursors, &records.Cursor{Topic: topic, Partition: end.Partition, End: end.At})
	}
	found := map[place]string{}
	err = records.Reader{Client: reader, Uncommitted: true}.ToEnd(ctx, cursors, func(r *kgo.Record) error {
		found[place{r.Partition, r.Offset}] = load.UID(r.Value)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return found, nil
}
