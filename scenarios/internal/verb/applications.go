package verb

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/backup"
	"github.com/ister-mq/ister/scenarios/internal/history"
	"github.com/ister-mq/ister/scenarios/internal/load"
)

const (
	// applicationsWait bounds each wait for the applications: to meet the restore, and to go on after it.
	applicationsWait = time.Minute
	// applicationValue begins each record that the applications write.
	applicationValue = "written during the restore"
	// applicationsLoad is their name in the history.
	applicationsLoad = "restore-applications"
)

// applications are clients that were started before a restore, as those of a lost cluster are: a plain and an
// idempotent producer, and a member of a group that skips to the end where it finds no position.
type applications struct {
	saved   backup.Topic
	from    map[int32]int64 // has the positions of the group in the backup.
	clients []*kgo.Client
	member  *kgo.Client
	joined  *joinGate
	answers chan produced
	sent    int
}

type produced struct {
	record *kgo.Record
	err    error
}

// applicationCounts is how the applications fared.
type applicationCounts struct{ written, displaced, read, misread int64 }

func startApplications(ctx context.Context, env *ClusterEnv, m *backup.Manifest, topic, group string) (*applications, error) {
	at := slices.IndexFunc(m.Topics, func(t backup.Topic) bool { return t.KafkaName == topic })
	of := slices.IndexFunc(m.Groups, func(g backup.Group) bool { return g.Name == group })
	if at < 0 || of < 0 {
		return nil, fmt.Errorf("backup %s has no topic %q or no group %q for the applications", m.ID, topic, group)
	}
	a := &applications{saved: m.Topics[at], from: map[int32]int64{}, joined: &joinGate{done: make(chan struct{})}}
	for _, p := range m.Groups[of].Offsets {
		if p.Topic == topic {
			a.from[p.Partition] = p.Offset
		}
	}
	joined := sync.OnceFunc(func() { close(a.joined.done) })
	for _, own := range [][]kgo.Opt{{kgo.DisableIdempotentWrite()}, {}, {
		kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()),
		kgo.HeartbeatInterval(200 * time.Millisecond), kgo.FetchMaxWait(200 * time.Millisecond),
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, assigned map[string][]int32) {
			if len(assigned) > 0 {
				joined()
			}
		}),
	}} {
		client, err := kgo.NewClient(slices.Concat(env.bootstrap().Options(), own, []kgo.Opt{
			kgo.ClientID("ister-scenario"), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.UnknownTopicRetries(-1),
			kgo.MetadataMinAge(50 * time.Millisecond), kgo.MetadataMaxAge(200 * time.Millisecond),
			kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }),
		})...)
		if err != nil {
			a.close()
			return nil, fmt.Errorf("make a Kafka client: %w", err)
		}
		a.clients, a.member = append(a.clients, client), client
	}
	producers := a.clients[:len(a.clients)-1]
	a.answers = make(chan produced, len(producers)*len(a.saved.Partitions))
	for _, producer := range producers {
		for i := range a.saved.Partitions {
			a.sent++
			r := &kgo.Record{Topic: topic, Partition: int32(i), Value: fmt.Append(nil, applicationValue, a.sent)}
			a.produce(ctx, producer, r, env.Recorder)
		}
	}
	return a, nil
}

// produce puts the send in the history. Otherwise a load on the same topic would find a record that nobody sent.
func (a *applications) produce(ctx context.Context, producer *kgo.Client, r *kgo.Record, recorder *history.Recorder) {
	send := recorder.BeginSend(history.Send{
		Slot: history.Slot{Topic: r.Topic, Partition: r.Partition},
		Load: applicationsLoad, Producer: applicationsLoad, UID: load.UID(r.Value),
	})
	producer.Produce(ctx, r, func(r *kgo.Record, err error) {
		outcome := history.OK
		if err != nil {
			outcome = history.Unknown
		}
		recorder.EndSend(send, outcome, r.Partition, r.Offset, -1, -1, err)
		a.answers <- produced{r, err}
	})
}

func (a *applications) close() {
	for _, client := range a.clients {
		client.Close()
	}
}

// joinGate is what an awaitedStore waits for.
type joinGate struct {
	// done is closed when the member has been given the partitions.
	done chan struct{}
	// read has the objects that were read once. That first read looks for schema ids, maybe before the topic exists.
	read sync.Map
}

// awaitedStore gives no chunk before the applications have found the topic, so that they meet it closed and empty
// however small the backup is.
type awaitedStore struct {
	backup.Store
	joined *joinGate
}

// Get implements backup.Store.
func (s awaitedStore) Get(ctx context.Context, name string, buf []byte) ([]byte, error) {
	if _, wasRead := s.joined.read.LoadOrStore(name, true); !wasRead {
		return s.Store.Get(ctx, name, buf)
	}
	select {
	case <-s.joined.done:
		return s.Store.Get(ctx, name, buf)
	case <-time.After(applicationsWait):
		return nil, errors.New("the application did not join its group during the restore")
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// judge waits until the producers have their answers and the member has read everything.
func (a *applications) judge(ctx context.Context) (out applicationCounts, _ error) {
	ctx, cancel := context.WithTimeout(ctx, applicationsWait)
	defer cancel()
	ends := map[int32]int64{}
	for range a.sent {
		select {
		case <-ctx.Done():
			return out, fmt.Errorf("%d of %d records of the applications were acknowledged: %w", out.written, a.sent, ctx.Err())
		case p := <-a.answers:
			if p.err != nil {
				return out, fmt.Errorf("a producer did not outlast the restore: %w", p.err)
			}
			out.written++
			if p.record.Offset < a.saved.Partitions[p.record.Partition].End {
				out.displaced++
			}
			ends[p.record.Partition] = max(ends[p.record.Partition], p.record.Offset+1)
		}
	}
	for len(ends) > 0 && ctx.Err() == nil {
		a.member.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			isNew := bytes.HasPrefix(r.Value, []byte(applicationValue))
			out.read++
			if r.Offset != a.from[r.Partition] || isNew != (r.Offset >= a.saved.Partitions[r.Partition].End) {
				out.misread++
			}
			if a.from[r.Partition] = r.Offset + 1; r.Offset+1 >= ends[r.Partition] {
				delete(ends, r.Partition)
			}
		})
	}
	out.misread += int64(len(ends)) // These were not read to their end.
	return out, nil
}
