package standby

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/kafka"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// remote is a source in another cluster, which may be any that speaks Kafka's protocol. Each topic has a client of its own: a broker answers
// the fetches of one connection one after the other, and each may wait for records.
type remote struct {
	client *kgo.Client
	admin  *kadm.Client
	topic  string

	mu sync.Mutex
	id [16]byte // guarded by mu: leaders are looked up while fetches run
}

func (s *Standbys) connect(from *metadata.Source) (source, error) {
	c, err := findCluster(s.cfg.ClustersFile, from.Cluster)
	if err != nil {
		return nil, err
	}
	options, err := c.options()
	if err != nil {
		return nil, fmt.Errorf("cluster %s: %w", from.Cluster, err)
	}
	client, err := kgo.NewClient(append(options, kgo.ClientID("ister-standby"), kgo.RequestRetries(2), kgo.MetadataMinAge(retryPause))...)
	if err != nil {
		return nil, fmt.Errorf("cluster %s: %w", from.Cluster, err)
	}
	return &remote{client: client, admin: kadm.NewClient(client), topic: from.Topic}, nil
}

func (r *remote) close() { r.client.Close() }

func (r *remote) leaders(ctx context.Context) ([]model.NodeID, error) {
	ctx, cancel := context.WithTimeout(ctx, appendTimeout)
	defer cancel()
	m, err := r.admin.Metadata(ctx, r.topic)
	if err != nil {
		return nil, fmt.Errorf("the source's cluster does not answer: %w", err)
	}
	t := m.Topics[r.topic]
	if t.Err != nil {
		return nil, fmt.Errorf("topic %s at the source: %w", r.topic, t.Err)
	}
	r.mu.Lock()
	r.id = t.ID
	r.mu.Unlock()
	out := make([]model.NodeID, len(t.Partitions))
	for i := range out {
		if p, ok := t.Partitions[int32(i)]; ok && p.Leader >= 0 {
			out[i] = model.NodeID(p.Leader) + 1 // other clusters have a node 0, which is none here
		}
	}
	return out, nil
}

func (r *remote) fetch(ctx context.Context, leader model.NodeID, wanted []want) ([]fetched, error) {
	topic := kmsg.NewFetchRequestTopic()
	r.mu.Lock()
	topic.Topic, topic.TopicID = r.topic, r.id
	r.mu.Unlock()
	for _, w := range wanted {
		one := kmsg.NewFetchRequestTopicPartition()
		one.Partition, one.FetchOffset, one.PartitionMaxBytes = w.Partition, int64(w.From), int32(w.MaxBytes)
		topic.Partitions = append(topic.Partitions, one)
	}
	request := kmsg.NewPtrFetchRequest()
	request.MaxWaitMillis, request.MinBytes, request.MaxBytes = int32(fetchWait.Milliseconds()), 1, answerBytes
	request.IsolationLevel = 1 // committed transactions only
	request.Topics = []kmsg.FetchRequestTopic{topic}
	ctx, cancel := context.WithTimeout(ctx, appendTimeout)
	defer cancel()
	answer, err := r.client.Broker(int(leader)-1).Request(ctx, request)
	if err != nil {
		return nil, fmt.Errorf("the source does not answer: %w", err)
	}
	response := answer.(*kmsg.FetchResponse)
	if err := kerr.ErrorForCode(response.ErrorCode); err != nil {
		return nil, fmt.Errorf("the source refused a fetch: %w", err)
	}
	out := make([]fetched, len(wanted))
	for i := range out {
		out[i].err = errors.New("the source left a partition out of its answer")
	}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			if i := slices.IndexFunc(wanted, func(w want) bool { return w.Partition == p.Partition }); i >= 0 {
				out[i] = r.read(ctx, p)
			}
		}
	}
	return out, nil
}

func (r *remote) read(ctx context.Context, p kmsg.FetchResponseTopicPartition) fetched {
	out := fetched{records: p.RecordBatches, start: model.Offset(p.LogStartOffset), stable: model.Offset(p.LastStableOffset)}
	for _, a := range p.AbortedTransactions {
		out.aborted = append(out.aborted, kafka.Aborted{Producer: model.ProducerID(a.ProducerID), First: model.Offset(a.FirstOffset)})
	}
	out.err = kerr.ErrorForCode(p.ErrorCode)
	if !errors.Is(out.err, kerr.OffsetOutOfRange) {
		return out
	}
	// The answer need not say where the log begins and ends.
	starts, err1 := r.admin.ListStartOffsets(ctx, r.topic)
	ends, err2 := r.admin.ListEndOffsets(ctx, r.topic)
	start, _ := starts.Lookup(r.topic, p.Partition)
	end, _ := ends.Lookup(r.topic, p.Partition)
	if err := errors.Join(err1, err2, start.Err, end.Err); err != nil {
		out.err = fmt.Errorf("look up where the source begins and ends: %w", err)
		return out
	}
	return fetched{isOutside: true, start: model.Offset(start.Offset), stable: model.Offset(end.Offset)}
}

func (r *remote) groups(ctx context.Context) (map[group.ID]map[int32]model.Offset, error) {
	ctx, cancel := context.WithTimeout(ctx, appendTimeout)
	defer cancel()
	listed, err := r.admin.ListGroups(ctx)
	if err != nil {
		return nil, err
	}
	out := map[group.ID]map[int32]model.Offset{}
	for name, answer := range r.admin.FetchManyOffsets(ctx, listed.Groups()...) {
		if answer.Err != nil {
			continue // the login may not be allowed to see this one
		}
		for partition, o := range answer.Fetched[r.topic] {
			if o.Err == nil && o.At >= 0 {
				if out[group.ID(name)] == nil {
					out[group.ID(name)] = map[int32]model.Offset{}
				}
				out[group.ID(name)][partition] = model.Offset(o.At)
			}
		}
	}
	return out, nil
}
