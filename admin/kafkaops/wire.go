package kafkaops

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// requestTimeout bounds one request with its retries. It is also how long the controller may take.
	requestTimeout = 15 * time.Second
	// roundTimeout bounds a round's question to one broker, so that a frozen one does not blind it to the others.
	roundTimeout = 8 * time.Second

	aclAlter = "Alter on Cluster"
)

// transport carries requests to a cluster. As a Requestor it picks the broker by itself.
type transport interface {
	kmsg.Requestor
	broker(id int32) kmsg.Requestor
	// fetchJournal returns the last count records, or all if there are fewer. They end before the offset end.
	fetchJournal(ctx context.Context, count int) (tail [][]byte, end int64, err error)
	produceJournal(ctx context.Context, record []byte) (offset int64, err error)
	// forgetJournal is called when the topic is made or deleted.
	forgetJournal()
	close()
}

// wire is what this package asks of a cluster. It uses kmsg rather than kadm, which caches metadata and cannot list
// every reassignment. A *client.Refusal is final; after any other error the outcome is unknown, and the request may be
// repeated.
type wire struct{ transport }

// bounded gives a call so much time. If that ends before ctx does, the error is errNoAnswer.
func bounded(ctx context.Context, limit time.Duration, call func(context.Context) error) error {
	short, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	err := call(short)
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		return fmt.Errorf("%w (%s)", errNoAnswer, limit)
	}
	return err
}

type requestFor[Response kmsg.Response] interface {
	kmsg.Request
	RequestWith(context.Context, kmsg.Requestor) (Response, error)
}

// ask sends a request, and bounds its time.
func ask[Response kmsg.Response](
	ctx context.Context, to kmsg.Requestor, request requestFor[Response],
) (Response, error) {
	return askWithin(ctx, requestTimeout, to, request)
}

func askWithin[Response kmsg.Response](
	ctx context.Context, limit time.Duration, to kmsg.Requestor, request requestFor[Response],
) (response Response, err error) {
	err = bounded(ctx, limit, func(ctx context.Context) (err error) {
		response, err = request.RequestWith(ctx, to)
		return err
	})
	return response, explain(err, kmsg.NameForKey(request.Key()), "")
}

// reassign starts moves, and cancels those whose replicas are nil. Each partition that it has changed has a nil answer,
// and each that Kafka has refused an error. One that is gone, or that has no move to cancel, has none.
func (w *wire) reassign(ctx context.Context, replicas map[partitionID][]int32) (map[partitionID]error, error) {
	// Only the journal may lose replicas, and a request allows that for all of its partitions or for none.
	journal := partitionID{Topic: JournalTopic}
	target, hasJournal := replicas[journal]
	if hasJournal && len(replicas) > 1 {
		others := maps.Clone(replicas)
		delete(others, journal)
		answers, err := w.reassign(ctx, others)
		if err != nil {
			return answers, err
		}
		own, err := w.reassign(ctx, map[partitionID][]int32{journal: target})
		maps.Copy(answers, own)
		return answers, err
	}
	request := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	request.AllowReplicationFactorChange = hasJournal // From Kafka 4.1, false stops a plan made on stale metadata.
	request.TimeoutMillis = int32(requestTimeout.Milliseconds())
	for _, id := range slices.SortedFunc(maps.Keys(replicas), comparePartitions) {
		if n := len(request.Topics); n == 0 || request.Topics[n-1].Topic != id.Topic {
			request.Topics = append(request.Topics, kmsg.AlterPartitionAssignmentsRequestTopic{Topic: id.Topic})
		}
		topic := &request.Topics[len(request.Topics)-1]
		topic.Partitions = append(topic.Partitions,
			kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: id.Index, Replicas: replicas[id]})
	}
	response, err := ask(ctx, w, request)
	if err == nil {
		err = check(response.ErrorCode, response.ErrorMessage, "reassign partitions", aclAlter)
	}
	if err != nil {
		return nil, err
	}
	answers := map[partitionID]error{}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			id := partitionID{Topic: t.Topic, Index: p.Partition}
			answer := check(p.ErrorCode, p.ErrorMessage, "reassign "+id.String(), aclAlter)
			switch {
			case p.ErrorCode == kerr.NoReassignmentInProgress.Code, p.ErrorCode == kerr.UnknownTopicOrPartition.Code:
			case p.ErrorCode == kerr.InvalidReplicaAssignment.Code && replicas[id] != nil:
				// The controller learns a moment late that a cordon was lifted, so this is worth a repetition.
				answers[id] = errors.New(causeOf("", answer).Message)
			case isTransientError(answer):
				err = answer
			default:
				answers[id] = answer
			}
		}
	}
	return answers, err
}

// preferDirs tells a broker in which log directory to make each of its next replicas. It keeps that in memory only.
func (w *wire) preferDirs(ctx context.Context, broker int32, dirs map[partitionID]string) error {
	request := kmsg.NewPtrAlterReplicaLogDirsRequest()
	for _, id := range slices.SortedFunc(maps.Keys(dirs), comparePartitions) {
		// Kafka looks directories and topics up by name, and would overlook a second entry.
		d := slices.IndexFunc(request.Dirs, func(d kmsg.AlterReplicaLogDirsRequestDir) bool { return d.Dir == dirs[id] })
		if d < 0 {
			d, request.Dirs = len(request.Dirs), append(request.Dirs, kmsg.AlterReplicaLogDirsRequestDir{Dir: dirs[id]})
		}
		dir := &request.Dirs[d]
		if n := len(dir.Topics); n == 0 || dir.Topics[n-1].Topic != id.Topic {
			dir.Topics = append(dir.Topics, kmsg.AlterReplicaLogDirsRequestDirTopic{Topic: id.Topic})
		}
		topic := &dir.Topics[len(dir.Topics)-1]
		topic.Partitions = append(topic.Partitions, id.Index)
	}
	// It answers REPLICA_NOT_AVAILABLE when it has taken note. The next look shows where each replica has landed.
	_, err := askWithin(ctx, roundTimeout, w.broker(broker), request)
	return err
}

// elect asks for the preferred leaders, as far as they are in sync.
func (w *wire) elect(ctx context.Context, partitions []partitionID) error {
	byTopic := map[string][]int32{}
	for _, id := range partitions {
		byTopic[id.Topic] = append(byTopic[id.Topic], id.Index)
	}
	request := kmsg.NewPtrElectLeadersRequest() // It is for preferred leaders by default.
	request.TimeoutMillis = int32(requestTimeout.Milliseconds())
	for _, topic := range slices.Sorted(maps.Keys(byTopic)) {
		request.Topics = append(request.Topics, kmsg.ElectLeadersRequestTopic{Topic: topic, Partitions: byTopic[topic]})
	}
	response, err := ask(ctx, w, request)
	if err != nil {
		return err
	}
	return check(response.ErrorCode, nil, "elect leaders", aclAlter) // The next look shows how each partition fared.
}

// unregister reports whether the broker was registered.
func (w *wire) unregister(ctx context.Context, broker int32) (bool, error) {
	request := kmsg.NewPtrUnregisterBrokerRequest()
	request.BrokerID = broker
	response, err := ask(ctx, w, request)
	if err != nil || response.ErrorCode == kerr.BrokerIDNotRegistered.Code {
		return false, err
	}
	return true, check(response.ErrorCode, response.ErrorMessage, "unregister broker "+number(broker), aclAlter)
}
