package broker

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// The tests of tiered storage use records of 1 kB, three in a batch, chunks of 8 KiB and segments of 16 KiB. So a few
// dozen records cross every kind of border.
const (
	tierRecordBytes = 1000
	tierChunkBytes  = 8 << 10
)

// The special timestamps of ListOffsets.
const (
	listLatest int64 = -1 - iota
	listEarliest
	listMaxTimestamp
	listEarliestLocal
	listLatestTiered
	listPendingUpload
)

// tierCluster is a cluster whose remote store is a directory that fails on request.
type tierCluster struct {
	*testCluster
	store *storeFaults
}

// newTierCluster forms a cluster. Its nodes are given the store unless the settings say otherwise.
func newTierCluster(t *testing.T, nodes int, settings map[string]string) tierCluster {
	t.Helper()
	store := &storeFaults{dir: t.TempDir()}
	all := map[string]string{"remote-store": store.dir}
	maps.Copy(all, settings)
	c := tierCluster{store: store, testCluster: &testCluster{t: t, adjust: func(o *Options) {
		o.OpenRemote, o.ChunkBytes, o.InternalPartitions = store.open, tierChunkBytes, 1
		o.RetentionInterval, o.CompactionInterval = 100*time.Millisecond, 100*time.Millisecond
	}}}
	c.form(nodes, all)
	if all["remote-store"] != "" {
		c.awaitStore()
	}
	return c
}

func (c tierCluster) awaitStore() {
	c.t.Helper()
	c.awaitImages("every node has reached the store", func(im *metadata.Image) bool {
		return im.Tier != nil && len(im.Tier.Nodes) == len(c.nodes)
	})
}

// image is the metadata of a running node.
func (c tierCluster) image() *metadata.Image {
	running := slices.IndexFunc(c.nodes, func(n *testNode) bool { return n.broker != nil })
	return c.nodes[running].broker.Image()
}

// runClusters runs subtests that each form a cluster, one for each core. Under the race detector even an idle cluster
// is costly, and a dozen starve every test beside them.
func runClusters(t *testing.T, tests map[string]func(*testing.T)) {
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t)
		})
	}
}

// together runs subtests that share the cluster, all at once. They mostly wait.
func (c tierCluster) together(tests map[string]func(tierCluster)) {
	var running sync.WaitGroup
	for name, test := range tests {
		running.Go(func() {
			c.t.Run(name, func(t *testing.T) {
				own := *c.testCluster
				own.t = t
				test(tierCluster{&own, c.store})
			})
		})
	}
	running.Wait()
}

// tieredTopic is a topic, and what its partition 0 must hold.
type tieredTopic struct {
	tierCluster
	name     string
	id       model.Partition
	producer *kgo.Client
	sent     int
	want     []*kgo.Record // acknowledged and not aborted, by offset
}

// pairs makes settings of names and values.
func pairs(settings ...string) map[string]string {
	config := map[string]string{}
	for pair := range slices.Chunk(settings, 2) {
		config[pair[0]] = pair[1]
	}
	return config
}

// tiered creates a tiered topic that keeps locally as little as it can.
func (c tierCluster) tiered(name string, settings ...string) *tieredTopic {
	c.t.Helper()
	return c.create(&adminv1.CreateTopicRequest{Name: name, Partitions: 1}, slices.Concat(tieredSettings, settings)...)
}

var tieredSettings = []string{"remote.storage.enable", "true", "local.retention.bytes", "1"}

func (c tierCluster) create(request *adminv1.CreateTopicRequest, settings ...string) *tieredTopic {
	c.t.Helper()
	p := &tieredTopic{tierCluster: c, name: request.Name}
	request.Name = "/default/" + p.name
	request.Config = pairs(append([]string{"segment.bytes", "16384"}, settings...)...)
	c.mustCreate(request)
	p.id.Topic = c.image().TopicByKafkaName(p.name).ID
	p.producer = p.newProducer()
	return p
}

func (p *tieredTopic) newProducer(options ...kgo.Opt) *kgo.Client {
	return p.newClient(append(options, kgo.DefaultProduceTopic(p.name), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(4*tierRecordBytes))...)
}

func (p *tieredTopic) newClient(options ...kgo.Opt) *kgo.Client {
	return p.eagerClient(append(options, kgo.AlwaysRetryEOF(), kgo.MetadataMaxAge(time.Second))...)
}

// alter changes settings with a Kafka client, and returns the broker's error.
func (p *tieredTopic) alter(settings ...string) error {
	p.t.Helper()
	var changes []kadm.AlterConfig
	for name, value := range pairs(settings...) {
		changes = append(changes, kadm.AlterConfig{Name: name, Value: &value})
	}
	var err error
	eventually(p.t, "the change is decided", func() bool {
		var altered kadm.AlterConfigsResponses
		if altered, err = kadm.NewClient(p.producer).AlterTopicConfigs(p.context(), changes, p.name); err != nil {
			return false
		}
		if err = altered[0].Err; err != nil {
			err = fmt.Errorf("%w: %s", err, altered[0].ErrMessage)
		}
		return !kerr.IsRetriable(err)
	})
	return err
}

// set changes settings, and waits until every node has them.
func (p *tieredTopic) set(settings ...string) {
	p.t.Helper()
	p.mustNot(p.alter(settings...))
	for name, value := range pairs(settings...) {
		p.awaitImages("the setting is known", func(im *metadata.Image) bool {
			return im.TopicByKafkaName(p.name).Config[name] == value
		})
	}
}

// keepMore is set for settings that stop deletions, which replicas learn a little after the metadata. They are known to
// have learned the settings once they have replicated a topic that was created later.
func (p *tieredTopic) keepMore(settings ...string) {
	p.t.Helper()
	p.set(settings...)
	p.create(&adminv1.CreateTopicRequest{Name: p.name + "-barrier", Partitions: 1}).write(1)
}

// fail puts a rule on the objects of the topic, until heal.
func (p *tieredTopic) fail(rule storeRule) { p.store.rules.Store(p.id.Topic.String(), rule) }

func (p *tieredTopic) heal() { p.store.rules.Delete(p.id.Topic.String()) }

// objects lists the topic's files in the store that match a pattern, such as m/* for manifests.
func (p *tieredTopic) objects(pattern string) []string {
	paths, err := filepath.Glob(filepath.Join(p.store.dir, "topics", p.id.Topic.String()+"-*", "*", pattern))
	p.mustNot(err)
	return paths
}

// chunks are those in the store, whether a manifest names them or not.
func (p *tieredTopic) chunks() []string { return p.objects("c/*") }

func (p *tieredTopic) awaitGone(objects []string) {
	p.t.Helper()
	eventually(p.t, "the objects are deleted", func() bool {
		return !slices.ContainsFunc(p.objects("*/*"), func(name string) bool { return slices.Contains(objects, name) })
	})
}

// records makes n records that differ from all before them.
func (p *tieredTopic) records(n int) (records []*kgo.Record) {
	for range n {
		value := fmt.Appendf(nil, "%-*d", tierRecordBytes, p.sent)
		records = append(records, &kgo.Record{Key: fmt.Append(nil, p.sent), Value: value})
		p.sent++
	}
	return records
}

// send writes records, which readers must then get.
func (p *tieredTopic) send(producer *kgo.Client, records ...*kgo.Record) {
	p.t.Helper()
	p.mustNot(producer.ProduceSync(p.context(), records...).FirstErr())
	p.want = append(p.want, records...)
}

// write adds n records and returns the offset after them.
func (p *tieredTopic) write(n int) int64 {
	p.t.Helper()
	p.send(p.producer, p.records(n)...)
	return p.want[len(p.want)-1].Offset + 1
}

// offload adds n records, and more behind them so that their segments close. It waits until the n are only in the
// store, and returns the offset after them.
func (p *tieredTopic) offload(n int) int64 {
	p.t.Helper()
	end := p.write(n)
	p.write(20)
	p.awaitOnlyStored(end)
	return end
}

// awaitOnlyStored waits until no running replica has a record below an offset.
func (p *tieredTopic) awaitOnlyStored(end int64) {
	p.t.Helper()
	eventually(p.t, fmt.Sprint("no replica has offsets below ", end), func() bool {
		return !slices.ContainsFunc(p.nodes, func(n *testNode) bool {
			bases := p.segments(n)
			return n.broker != nil && len(bases) > 0 && bases[0] < end
		})
	})
	eventually(p.t, "the leader says so", func() bool { return p.offset(listEarliestLocal) >= end })
}

// segments are the first offsets of the partition's segments on a node, in order.
func (p *tieredTopic) segments(n *testNode) (bases []int64) {
	dir := filepath.Join(n.config.DataDir, "logs", fmt.Sprintf("%s-%d", p.id.Topic, p.id.Index))
	entries, _ := os.ReadDir(dir) // The node may have no replica.
	for _, e := range entries {
		if base, err := strconv.ParseInt(strings.TrimSuffix(e.Name(), ".log"), 10, 64); err == nil {
			bases = append(bases, base)
		}
	}
	return bases
}

// head is the range that the metadata say is in the store.
func (p *tieredTopic) head() (start, end int64) {
	if head := p.image().Head(p.id); head != nil {
		return int64(head.Start), int64(head.End)
	}
	return 0, 0
}

func (p *tieredTopic) awaitUploaded(end int64) {
	p.t.Helper()
	p.awaitImages(fmt.Sprint("the store has the offsets below ", end), func(im *metadata.Image) bool {
		head := im.Head(p.id)
		return head != nil && int64(head.End) >= end
	})
}

// list asks ListOffsets until the answer is no error.
func (p *tieredTopic) list(timestamp int64) (answer kmsg.ListOffsetsResponseTopicPartition) {
	p.t.Helper()
	eventually(p.t, fmt.Sprint("ListOffsets answers for ", timestamp), func() bool {
		part := kmsg.NewListOffsetsRequestTopicPartition()
		part.Partition, part.Timestamp = p.id.Index, timestamp
		request := kmsg.NewPtrListOffsetsRequest()
		request.Topics = []kmsg.ListOffsetsRequestTopic{
			{Topic: p.name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{part}},
		}
		response, err := request.RequestWith(p.context(), p.producer)
		if err != nil {
			return false
		}
		answer = response.Topics[0].Partitions[0]
		return answer.ErrorCode == 0
	})
	return answer
}

func (p *tieredTopic) offset(timestamp int64) int64 {
	p.t.Helper()
	return p.list(timestamp).Offset
}

func (p *tieredTopic) expectOffset(timestamp, want int64) {
	p.t.Helper()
	if got := p.offset(timestamp); got != want {
		p.t.Errorf("ListOffsets for %d gives %d, want %d", timestamp, got, want)
	}
}

// fetchRequest asks for the partitions 0, 1, ... from their offsets.
func (p *tieredTopic) fetchRequest(bytesMax int32, offsets ...int64) *kmsg.FetchRequest {
	topic := kmsg.FetchRequestTopic{Topic: p.name, TopicID: p.id.Topic}
	for i, offset := range offsets {
		part := kmsg.NewFetchRequestTopicPartition()
		part.Partition, part.FetchOffset, part.PartitionMaxBytes = int32(i), offset, bytesMax
		topic.Partitions = append(topic.Partitions, part)
	}
	request := kmsg.NewPtrFetchRequest()
	request.MaxBytes, request.MinBytes, request.MaxWaitMillis, request.IsolationLevel = bytesMax, 1, 500, 1
	request.Topics = []kmsg.FetchRequestTopic{topic}
	return request
}

// fetch asks the leader until it gives batches, or an error that is not about who leads. The records are those that a
// consumer with read_committed takes from the answer, and next is where it goes on.
func (p *tieredTopic) fetch(offset int64) (records []*kgo.Record, next int64, err error) {
	p.t.Helper()
	eventually(p.t, fmt.Sprint("the leader answers a fetch at ", offset), func() bool {
		leader := p.producer.Broker(int(p.image().Partition(p.id).Leader))
		response, failed := p.fetchRequest(1<<20, offset).RequestWith(p.context(), leader)
		if failed != nil || len(response.Topics) == 0 {
			return false
		}
		options := kgo.ProcessFetchPartitionOpts{Offset: offset, IsolationLevel: kgo.ReadCommitted(), Topic: p.name}
		var got kgo.FetchPartition
		part := &response.Topics[0].Partitions[0]
		got, next = kgo.ProcessFetchPartition(options, part, kgo.DefaultDecompressor(), nil)
		records, err = got.Records, got.Err
		return next > offset || err != nil && (errors.Is(err, kerr.KafkaStorageError) || !kerr.IsRetriable(err))
	})
	return records, next, err
}

func (p *tieredTopic) expectFetchError(offset int64, want error) {
	p.t.Helper()
	if records, _, err := p.fetch(offset); !errors.Is(err, want) {
		p.t.Fatalf("a fetch at %d gives %d records and error %v, want %v", offset, len(records), err, want)
	}
}

// expectFromEveryOffset fetches at each offset below end. Each response must have the next committed records.
func (p *tieredTopic) expectFromEveryOffset(end int64) {
	p.t.Helper()
	for offset := range end {
		records, next, err := p.fetch(offset)
		p.mustNot(err)
		p.compare(records, slices.DeleteFunc(p.wantFrom(offset), func(r *kgo.Record) bool { return r.Offset >= next }))
	}
}

func (p *tieredTopic) wantFrom(offset int64) []*kgo.Record {
	return slices.DeleteFunc(slices.Clone(p.want), func(r *kgo.Record) bool { return r.Offset < offset })
}

func (p *tieredTopic) compare(got, want []*kgo.Record) {
	p.t.Helper()
	for i := range min(len(got), len(want)) {
		if got[i].Offset != want[i].Offset || !slices.Equal(got[i].Value, want[i].Value) {
			p.t.Fatalf("got %.8q at offset %d, want %.8q at %d",
				got[i].Value, got[i].Offset, want[i].Value, want[i].Offset)
		}
	}
	if len(got) != len(want) {
		p.t.Fatalf("got %d records, want %d", len(got), len(want))
	}
}

// consumer reads committed records from an offset on. It fails where an ordinary consumer would reset its position.
func (p *tieredTopic) consumer(from int64, options ...kgo.Opt) *kgo.Client {
	return p.newClient(append([]kgo.Opt{
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(100 * time.Millisecond),
		kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{p.name: {0: kgo.NewOffset().At(from)}}),
	}, options...)...)
}

// expectFrom checks that a new consumer gets exactly the records from an offset on.
func (p *tieredTopic) expectFrom(from int64) {
	p.t.Helper()
	p.expectOf(p.consumer(from), p.wantFrom(from))
}

func (p *tieredTopic) expectOf(consumer *kgo.Client, want []*kgo.Record) {
	p.t.Helper()
	defer consumer.Close()
	var got []*kgo.Record
	for ctx := p.context(); len(got) < len(want) && ctx.Err() == nil; {
		fetches := consumer.PollFetches(ctx)
		got = append(got, fetches.Records()...)
		if err := fetches.Err(); err != nil && !kerr.IsRetriable(err) && !errors.Is(err, context.DeadlineExceeded) {
			p.t.Fatalf("after %d records: %v", len(got), err)
		}
	}
	p.compare(got, want)
}

// expectAll checks that no record is gone.
func (p *tieredTopic) expectAll() {
	p.t.Helper()
	p.expectOffset(listEarliest, 0)
	p.expectFrom(0)
}

// moveTo has another node lead. With a single replica, that node gets a new one.
func (p *tieredTopic) moveTo(n *testNode) {
	p.t.Helper()
	isNew := !slices.Contains(p.replicas(p.name), n.id())
	request := &adminv1.MoveTopicRequest{Name: p.name, ToBrokerId: n.id(), Replicas: isNew}
	var moved *adminv1.MoveTopicResponse
	eventually(p.t, "the move is accepted", func() bool {
		var err error
		moved, err = p.admin.Topics.MoveTopic(p.context(), request)
		return err == nil
	})
	p.wait(moved.GetOperation())
	defer func() {
		if p.t.Failed() {
			p.t.Logf("the move to node %d gave %v, and left %+v", n.id(), moved, p.image().Partition(p.id))
		}
	}()
	p.awaitImages("it leads", func(im *metadata.Image) bool { return int32(im.Partition(p.id).Leader) == n.id() })
}

// otherNode is a node that does not lead the partition.
func (p *tieredTopic) otherNode() *testNode { return p.nodes[(p.leader(p.name)+1)%len(p.nodes)] }

func (p *tieredTopic) deleteBefore(offset int64) {
	p.t.Helper()
	var before kadm.Offsets
	before.AddOffset(p.name, 0, offset, -1)
	var deleted kadm.DeleteRecordsResponse
	eventually(p.t, "DeleteRecords is answered", func() bool {
		all, err := kadm.NewClient(p.producer).DeleteRecords(p.context(), before)
		deleted, _ = all.Lookup(p.name, 0)
		return err == nil && !kerr.IsRetriable(deleted.Err)
	})
	if deleted.Err != nil || deleted.LowWatermark != offset {
		p.t.Fatalf("DeleteRecords before %d: %+v", offset, deleted)
	}
}
