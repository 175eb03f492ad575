package kafkaops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

const (
	onJournal = " on Topic:" + JournalTopic
	// journalBytes bounds the journal, of which only the end matters. Retention never takes the active segment, nor
	// what it needs to keep so many bytes.
	journalBytes = 16 << 20
	// entryBytesMax is Kafka's default for a batch, which a broker may have lowered.
	entryBytesMax = 1<<20 + 12
)

// createJournal succeeds also if the journal exists. Its configs leave nothing that matters to the brokers' defaults.
func (w *wire) createJournal(ctx context.Context, replicas []int32) error {
	w.forgetJournal()
	topic := kmsg.CreateTopicsRequestTopic{
		Topic: JournalTopic, NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}},
	}
	for name, value := range map[string]string{
		"cleanup.policy": "delete", "retention.ms": "-1", "unclean.leader.election.enable": "false",
		"retention.bytes": strconv.Itoa(journalBytes), "segment.bytes": strconv.Itoa(journalBytes),
		"max.message.bytes": strconv.Itoa(entryBytesMax), "message.timestamp.type": "LogAppendTime",
		minISR: strconv.Itoa(journalMinISR(len(replicas))),
	} {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics, request.TimeoutMillis = append(request.Topics, topic), int32(requestTimeout.Milliseconds())
	response, err := ask(ctx, w, request)
	if err != nil {
		return err
	}
	for _, t := range response.Topics {
		if t.ErrorCode != kerr.TopicAlreadyExists.Code {
			err = check(t.ErrorCode, t.ErrorMessage, "create the topic "+JournalTopic, "Create"+onJournal)
		}
	}
	if err != nil {
		return err
	}
	// A journal that can be written but not read would fail only the call that needs it, after a kill.
	var acls []string
	err = w.awaitTopic(ctx, w, JournalTopic, func(t kmsg.MetadataResponseTopic) bool {
		acls = missing(t.AuthorizedOperations, "Topic:"+JournalTopic, kmsg.ACLOperationRead, kmsg.ACLOperationWrite)
		return t.ErrorCode == 0
	})
	if err == nil && len(acls) > 0 {
		if response.Topics[0].ErrorCode == 0 {
			_ = w.deleteTopic(ctx, JournalTopic) // It is empty, and does no harm if it stays.
		}
		return lacks(acls...)
	}
	return err
}

func (w *wire) awaitTopic(
	ctx context.Context, at kmsg.Requestor, topic string, holds func(kmsg.MetadataResponseTopic) bool,
) error {
	return bounded(ctx, requestTimeout, func(ctx context.Context) error {
		return sleep.Poll(ctx, pollFirst, func() (bool, error) {
			response, err := w.metadata(ctx, at, []string{topic})
			return err == nil && slices.ContainsFunc(response.Topics, holds), err
		})
	})
}

func isUnknown(t kmsg.MetadataResponseTopic) bool {
	return t.ErrorCode == kerr.UnknownTopicOrPartition.Code
}

// readJournal returns the last records, which end before the offset end. A journal that does not exist is empty.
func (w *wire) readJournal(ctx context.Context, count int) (tail [][]byte, end int64, err error) {
	const what = "read the topic " + JournalTopic
	response, err := w.metadata(ctx, w, []string{JournalTopic})
	switch {
	case err != nil || slices.ContainsFunc(response.Topics, isUnknown):
		return nil, 0, err
	case slices.ContainsFunc(response.Topics, isDenied):
		_, err := w.readMetadata(ctx, nil) // It names all that is missing.
		return nil, 0, cmp.Or(err, error(lacks("Describe"+onJournal)))
	}
	for _, t := range response.Topics {
		if len(t.Partitions) > 0 && t.Partitions[0].Leader < 0 {
			brokers := some(xslices.Map(t.Partitions[0].Replicas, number))
			return nil, 0, fmt.Errorf("%s, which is on the brokers %s: %w", what, brokers, errJournalOffline)
		}
	}
	err = bounded(ctx, requestTimeout, func(ctx context.Context) (err error) {
		tail, end, err = w.fetchJournal(ctx, count)
		return err
	})
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		// Either it has just been deleted, or this broker has not learnt of it yet. A write finds out which.
		return nil, 0, nil
	}
	return tail, end, explain(err, what, "Read"+onJournal)
}

func (w *wire) appendJournal(ctx context.Context, record []byte) (offset int64, err error) {
	err = bounded(ctx, requestTimeout, func(ctx context.Context) (err error) {
		offset, err = w.produceJournal(ctx, record)
		return err
	})
	return offset, explain(err, "write the topic "+JournalTopic, "Write"+onJournal)
}

// deleteTopic returns when the live brokers know of the deletion, and so of every change before it. A topic that
// does not exist is no error.
func (w *wire) deleteTopic(ctx context.Context, topic string) error {
	if topic == JournalTopic {
		w.forgetJournal()
	}
	request := kmsg.NewPtrDeleteTopicsRequest()
	request.TopicNames, request.TimeoutMillis = []string{topic}, int32(requestTimeout.Milliseconds())
	request.Topics = []kmsg.DeleteTopicsRequestTopic{{Topic: &topic}}
	response, err := ask(ctx, w, request)
	if err != nil {
		return err
	}
	if len(response.Topics) != 1 {
		return fmt.Errorf("delete the topic %s: got %d answers, expected 1", topic, len(response.Topics))
	}
	if t := response.Topics[0]; t.ErrorCode != 0 && t.ErrorCode != kerr.UnknownTopicOrPartition.Code {
		return check(t.ErrorCode, t.ErrorMessage, "delete the topic "+topic, "Delete on Topic:"+topic)
	}
	live, err := w.metadata(ctx, w, []string{})
	if err != nil {
		return err
	}
	var waiting sync.WaitGroup
	for _, b := range live.Brokers {
		// One that fails learns of it later.
		waiting.Go(func() { _ = w.awaitTopic(ctx, w.broker(b.NodeID), topic, isUnknown) })
	}
	waiting.Wait()
	return nil
}
