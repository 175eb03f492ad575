package perf

import (
	"cmp"
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// loop makes each client do one operation after another.
func (s *Session) loop(operation func(*producer, context.Context) (bytes int, err error)) work {
	return func(ctx context.Context, r *run) error {
		return s.together(ctx, len(s.producers), func(ctx context.Context, client int) error {
			for left := r.quota(client, len(s.producers)); left > 0 && !r.isStopped(); left-- {
				began := r.now()
				bytes, err := operation(s.producers[client], ctx)
				if err != nil {
					return err
				}
				r.done(began, bytes)
			}
			return nil
		})
	}
}

// request sends one record. A client keeps its partition, and so needs one connection.
func (p *producer) request(ctx context.Context) (int, error) {
	record := new(kgo.Record)
	p.fill(record, 1)
	record.Partition = int32(p.number % p.session.partitions)
	if err := p.ProduceSync(ctx, record).FirstErr(); err != nil {
		return 0, fmt.Errorf("produce to %s: %w", record.Topic, err)
	}
	return recordBytes(record), nil
}

func (p *producer) transact(ctx context.Context) (bytes int, _ error) {
	if err := p.BeginTransaction(); err != nil {
		return 0, fmt.Errorf("begin transaction %s: %w", p.name, err)
	}
	var first kgo.FirstErrPromise
	records := make([]kgo.Record, p.session.workload.TransactionRecords)
	for i := range records {
		p.fill(&records[i], 1)
		bytes += recordBytes(&records[i])
		p.Produce(ctx, &records[i], first.Promise())
	}
	err := p.Flush(ctx)
	if err == nil {
		err = first.Err()
	}
	if err == nil {
		err = p.EndTransaction(ctx, kgo.TryCommit)
	}
	if err != nil {
		return 0, fmt.Errorf("transaction %s: %w", p.name, err)
	}
	return bytes, nil
}

// commit commits an offset for each partition, in a group without members.
func (p *producer) commit(ctx context.Context) (int, error) {
	p.sent++
	topic := kmsg.OffsetCommitRequestTopic{Topic: p.session.topic, TopicID: p.session.topicID}
	for partition := range int32(p.session.partitions) {
		topic.Partitions = append(topic.Partitions, kmsg.OffsetCommitRequestTopicPartition{
			Partition: partition, Offset: p.sent, LeaderEpoch: -1, Timestamp: -1,
		})
	}
	request := kmsg.NewPtrOffsetCommitRequest()
	request.Group, request.Topics = p.name, []kmsg.OffsetCommitRequestTopic{topic}
	for {
		response, err := request.RequestWith(ctx, p.Client)
		if err == nil {
			err = commitError(response)
		}
		if err == nil {
			return 0, nil
		}
		if !kerr.IsRetriable(err) || sleep.For(ctx, retryPause) != nil {
			return 0, fmt.Errorf("commit in group %s: %w", p.name, err)
		}
	}
}

func commitError(response *kmsg.OffsetCommitResponse) (err error) {
	for _, topic := range response.Topics {
		for _, partition := range topic.Partitions {
			err = cmp.Or(err, kerr.ErrorForCode(partition.ErrorCode))
		}
	}
	return err
}
