// Franz is franz-go, driven by the conformance program.
package main

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/ister-mq/ister/clients/conformance/agents/agent"
)

var brokers = strings.Split(os.Args[1], ",")

func main() {
	agent.Serve("github.com/twmb/franz-go", map[string]agent.Operation{
		"write": write, "read": read, "seek": seek, "offset_at": withAdmin(offsetAt), "process": process,
		"join": join, "look": members.Look, "commit": members.With((*member).commit), "leave": members.With((*member).leave),
		"create_topic": withAdmin(createTopic), "configure": withAdmin(configure),
		"add_partitions": withAdmin(addPartitions), "delete_records": withAdmin(deleteRecords),
		"delete_topic": withAdmin(deleteTopic), "list_groups": withAdmin(listGroups),
		"delete_group": withAdmin(deleteGroup),
	})
}

var codecs = map[string]kgo.CompressionCodec{
	"": kgo.NoCompression(), "none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
	"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
}

func client(options ...kgo.Opt) (*kgo.Client, error) {
	l := agent.LoginNow()
	if l.CA != "" {
		options = append(options, kgo.DialTLSConfig(l.TLS()))
	}
	if l.User != "" {
		options = append(options, kgo.SASL(scram.Auth{User: l.User, Pass: l.Password}.AsSha512Mechanism()))
	}
	if l.TokenURL != "" {
		options = append(options, kgo.SASL(oauth.Oauth(func(ctx context.Context) (oauth.Auth, error) {
			token, err := l.Token(ctx)
			return oauth.Auth{Token: token, Extensions: map[string]string{"logicalCluster": "ignored"}}, err
		})))
	}
	return kgo.NewClient(append(options, kgo.SeedBrokers(brokers...), kgo.ClientID("conformance-franz-go"))...)
}

func recordOf(topic string, r agent.Record) *kgo.Record {
	out := &kgo.Record{Topic: topic, Partition: r.Partition, Key: r.Key, Value: r.Value}
	if r.TimeMS != 0 {
		out.Timestamp = time.UnixMilli(r.TimeMS)
	}
	for _, h := range r.Headers {
		out.Headers = append(out.Headers, kgo.RecordHeader{Key: h.Key, Value: h.Value})
	}
	return out
}

func told(r *kgo.Record) agent.Record {
	out := agent.Record{Partition: r.Partition, Offset: r.Offset, Key: r.Key, Value: r.Value, TimeMS: r.Timestamp.UnixMilli()}
	for _, h := range r.Headers {
		out.Headers = append(out.Headers, agent.Header{Key: h.Key, Value: h.Value})
	}
	return out
}

func write(ctx context.Context, r agent.Request) (agent.Answer, error) {
	options := []kgo.Opt{
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(codecs[r.Codec]), kgo.ProducerLinger(5 * time.Millisecond),
	}
	if !r.Idempotent && r.Transaction == "" {
		options = append(options, kgo.DisableIdempotentWrite())
	}
	if r.Transaction != "" {
		options = append(options, kgo.TransactionalID(r.Transaction))
	}
	producer, err := client(options...)
	if err != nil {
		return agent.Answer{}, err
	}
	defer producer.Close()
	if r.Transaction != "" {
		if err := producer.BeginTransaction(); err != nil {
			return agent.Answer{}, err
		}
	}
	var records []*kgo.Record
	for _, one := range r.Records {
		records = append(records, recordOf(r.Topic, one))
	}
	if err := producer.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return agent.Answer{}, err
	}
	if r.Transaction != "" {
		err = producer.EndTransaction(ctx, kgo.TransactionEndTry(!r.Abort))
	}
	return agent.Answer{}, err
}

func reader(r agent.Request) (*kgo.Client, error) {
	options := []kgo.Opt{
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{r.Topic: {r.Partition: kgo.NewOffset().At(r.From)}}),
	}
	if r.Committed {
		options = append(options, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	return client(options...)
}

func take(ctx context.Context, consumer *kgo.Client, count int) (records []agent.Record, err error) {
	for len(records) < count {
		fetches := consumer.PollRecords(ctx, count-len(records))
		if err := fetches.Err(); err != nil {
			return records, fmt.Errorf("after %d of %d records: %w", len(records), count, err)
		}
		fetches.EachRecord(func(r *kgo.Record) { records = append(records, told(r)) })
	}
	return records, nil
}

func read(ctx context.Context, r agent.Request) (agent.Answer, error) {
	consumer, err := reader(r)
	if err != nil {
		return agent.Answer{}, err
	}
	defer consumer.Close()
	records, err := take(ctx, consumer, r.Count)
	return agent.Answer{Records: records}, err
}

func seek(ctx context.Context, r agent.Request) (agent.Answer, error) {
	consumer, err := reader(r)
	if err != nil {
		return agent.Answer{}, err
	}
	defer consumer.Close()
	first, err := take(ctx, consumer, r.Count)
	if err != nil {
		return agent.Answer{}, err
	}
	consumer.SetOffsets(map[string]map[int32]kgo.EpochOffset{r.Topic: {r.Partition: {Epoch: -1, Offset: r.To}}})
	second, err := take(ctx, consumer, r.Count)
	return agent.Answer{Records: append(first, second...)}, err
}

func offsetAt(ctx context.Context, a *kadm.Client, r agent.Request) (agent.Answer, error) {
	listed, err := a.ListOffsetsAfterMilli(ctx, r.TimeMS, r.Topic)
	if err == nil {
		err = listed.Error()
	}
	at, _ := listed.Lookup(r.Topic, r.Partition)
	return agent.Answer{Offset: at.Offset}, err
}

// process consumes, doubles and produces in transactions, of which the first is aborted.
func process(ctx context.Context, r agent.Request) (agent.Answer, error) {
	session, err := kgo.NewGroupTransactSession(
		kgo.SeedBrokers(brokers...), kgo.TransactionalID(r.Transaction), kgo.ConsumerGroup(r.Group), kgo.ConsumeTopics(r.Topic),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.RequireStableFetchOffsets(),
	)
	if err != nil {
		return agent.Answer{}, err
	}
	defer session.Close()
	for done, aborted := 0, false; done < r.Count; {
		records := session.PollRecords(ctx, r.Count/2)
		if err := records.Err(); err != nil {
			return agent.Answer{}, fmt.Errorf("after %d of %d records: %w", done, r.Count, err)
		}
		if records.Empty() {
			continue
		}
		if err := session.Begin(); err != nil {
			return agent.Answer{}, err
		}
		records.EachRecord(func(one *kgo.Record) {
			session.Produce(ctx, &kgo.Record{Topic: r.Into, Partition: one.Partition, Value: one.Value}, nil)
		})
		if err := session.Client().Flush(ctx); err != nil { // an abort drops what was not sent yet
			return agent.Answer{}, err
		}
		committed, err := session.End(ctx, kgo.TransactionEndTry(aborted))
		if err != nil {
			return agent.Answer{}, fmt.Errorf("end a transaction after %d records: %w", done, err)
		}
		if committed {
			done += records.NumRecords()
		}
		aborted = true
	}
	return agent.Answer{}, nil
}

type member struct {
	agent.Inbox
	client *kgo.Client
	share  bool
}

var members agent.Members[*member]

func join(_ context.Context, r agent.Request) (agent.Answer, error) {
	m := &member{share: r.Kind == "share"}
	assign := func(isGiven bool) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(_ context.Context, _ *kgo.Client, given map[string][]int32) { m.Assign(given[r.Topic], isGiven) }
	}
	options := []kgo.Opt{kgo.ConsumeTopics(r.Topic)}
	if m.share {
		options = append(options, kgo.ShareGroup(r.Group))
	} else {
		options = append(options,
			kgo.ConsumerGroup(r.Group), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.DisableAutoCommit(), kgo.HeartbeatInterval(500*time.Millisecond),
			kgo.OnPartitionsAssigned(assign(true)), kgo.OnPartitionsRevoked(assign(false)), kgo.OnPartitionsLost(assign(false)),
		)
	}
	switch r.Kind {
	case "eager":
		options = append(options, kgo.Balancers(kgo.RangeBalancer()))
	case "cooperative":
		options = append(options, kgo.Balancers(kgo.CooperativeStickyBalancer()))
	case "consumer":
		options = append(options, kgo.Balancers(kgo.StickyBalancer()), kgo.ServerSideBalancer())
	}
	if r.Instance != "" {
		options = append(options, kgo.InstanceID(r.Instance))
	}
	var err error
	if m.client, err = client(options...); err != nil {
		return agent.Answer{}, err
	}
	members.Add(r.Member, m)
	go m.poll()
	return agent.Answer{}, nil
}

func (m *member) poll() {
	for {
		fetches := m.client.PollFetches(context.Background())
		if fetches.IsClientClosed() {
			return
		}
		fetches.EachRecord(func(r *kgo.Record) {
			if m.share {
				r.Ack(kgo.AckAccept)
			}
			m.Put(told(r))
		})
	}
}

func (m *member) commit(ctx context.Context) error {
	if m.share {
		return m.client.FlushAcks(ctx)
	}
	return m.client.CommitUncommittedOffsets(ctx)
}

func (m *member) leave(context.Context) error {
	m.client.Close()
	return nil
}
