package broker

import (
	"bytes"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/adminv1"
)

// Each test here is a bug that the tiered storage of another system has had. Two more, which need nodes to die, are
// in tier_recovery_test.go.
func TestTieringLacksTheBugsOfOthers(t *testing.T) {
	t.Parallel()
	newTierCluster(t, 3, nil).together(map[string]func(tierCluster){
		"the head stops before a failed upload":    tierCluster.headStopsAtFailure,
		"retention overtakes the uploads":          tierCluster.retentionOvertakesUploads,
		"what was stored twice is not swept":       tierCluster.storedTwiceIsKept,
		"aborted records stay hidden":              tierCluster.abortsCrossTheBorder,
		"failed uploads do not count as retained":  tierCluster.failedUploadsDoNotCount,
		"records come after all have expired":      tierCluster.recordsAfterAllExpired,
		"a read goes on past compacted offsets":    tierCluster.readsCrossCompactedGaps,
		"cold partitions share the limit of bytes": tierCluster.coldFetchKeepsItsLimit,
	})
}

// https://github.com/amazon-mq/rabbitmq-stream-s3/issues/206
func (c tierCluster) headStopsAtFailure() {
	p := c.tiered("failed-upload")
	records := p.records(100)
	var refused atomic.Int64
	p.fail(func(_ string, data []byte) storeFault {
		if !bytes.Contains(data, records[40].Value) {
			return storeWorks
		}
		refused.Add(1)
		return storeRefuses
	})
	p.send(p.producer, records...)
	eventually(c.t, "the chunk is tried again", func() bool {
		_, end := p.head()
		return refused.Load() >= 3 || end > 40
	})
	if _, end := p.head(); end > 40 {
		c.t.Fatalf("the head ends at %d, though offset 40 was never stored", end)
	}
	if local := p.offset(listEarliestLocal); local > 40 {
		c.t.Fatalf("the local log starts at %d, though offset 40 was never stored", local)
	}
	p.expectAll()
	p.heal()
	p.awaitOnlyStored(80)
	p.expectAll()
}

// https://github.com/amazon-mq/rabbitmq-stream-s3/issues/225
func (c tierCluster) retentionOvertakesUploads() {
	p := c.tiered("overtaken")
	p.offload(20)
	rule, _ := always("put", storeRefuses)
	p.fail(rule)
	end := p.write(100)
	p.set("retention.bytes", "20000")
	eventually(c.t, "retention passes what was uploaded", func() bool { return p.offset(listEarliest) > end-50 })
	p.keepMore("retention.bytes", "-1")
	p.heal()
	p.offload(40)
	start := p.offset(listEarliest)
	if start > end-18 {
		c.t.Errorf("retention of 20 kB kept only the offsets from %d to %d", start, end)
	}
	p.expectFrom(start)
}

// https://github.com/redpanda-data/redpanda/pull/9620
func (c tierCluster) storedTwiceIsKept() {
	p := c.tiered("twice")
	var puts, deletes atomic.Int64
	p.fail(func(operation string, _ []byte) storeFault {
		if operation == "delete" {
			deletes.Add(1)
		}
		if operation == "put" && slices.Contains([]int64{2, 7, 11}, puts.Add(1)) {
			return storeLosesAnswer
		}
		return storeWorks
	})
	p.offload(30)
	p.write(30)
	p.moveTo(p.otherNode()) // The new leader may store again what the old one was about to commit.
	p.offload(30)
	before := deletes.Load()
	p.offload(10)
	eventually(c.t, "the store is swept", func() bool { return deletes.Load() > before })
	p.moveTo(p.otherNode()) // This one has nothing in its cache.
	p.expectAll()
}

// https://github.com/redpanda-data/redpanda/pull/7819
func (c tierCluster) abortsCrossTheBorder() {
	p := c.create(&adminv1.CreateTopicRequest{Name: "aborts", Partitions: 1, ReplicationFactor: 1}, tieredSettings...)
	begin := func(id string) *kgo.Client {
		producer := p.newProducer(kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute))
		p.mustNot(producer.BeginTransaction())
		return producer
	}
	sendAborted := func(producer *kgo.Client) {
		p.mustNot(producer.ProduceSync(p.context(), p.records(4)...).FirstErr())
	}
	p.write(20)
	first, second, kept := begin("first"), begin("second"), begin("kept")
	sendAborted(first)
	p.send(kept, p.records(4)...)
	stable := p.write(40)
	// The second transaction holds the uploads back, so the markers of the others stay local.
	sendAborted(second)
	sendAborted(first)
	p.mustNot(first.EndTransaction(p.context(), kgo.TryAbort))
	p.mustNot(kept.EndTransaction(p.context(), kgo.TryCommit))
	p.write(20)
	p.awaitOnlyStored(stable - 16)
	if _, end := p.head(); end > stable {
		c.t.Fatalf("the head ends at %d, in a transaction that is open since %d", end, stable)
	}
	p.moveTo(p.otherNode())
	p.expectFromEveryOffset(stable)

	sendAborted(second)
	p.mustNot(second.EndTransaction(p.context(), kgo.TryAbort))
	end := p.offload(1)
	p.moveTo(p.otherNode())
	p.expectFromEveryOffset(end)
	p.expectAll()
}

// https://github.com/apache/kafka/pull/16959
func (c tierCluster) failedUploadsDoNotCount() {
	p := c.tiered("failed-count", "retention.bytes", "130000")
	p.offload(40)
	rule, lost := always("put", storeLosesAnswer)
	p.fail(rule)
	p.write(40)
	eventually(c.t, "more was put than retention leaves room for", func() bool { return lost.Load() >= 8 })
	p.heal()
	p.awaitOnlyStored(80)
	p.expectAll()
}

// https://github.com/redpanda-data/redpanda/pull/30303
func (c tierCluster) recordsAfterAllExpired() {
	p := c.tiered("expired")
	p.offload(40)
	rule, refused := always("delete", storeRefuses)
	p.fail(rule)
	end := p.write(1)
	p.set("retention.ms", "1")
	eventually(c.t, "all has expired", func() bool { return p.offset(listEarliest) == end })
	eventually(c.t, "the clean-up fails", func() bool { return refused.Load() > 0 })
	p.keepMore("retention.ms", "-1")
	old := p.chunks()
	p.offload(30)
	p.expectOffset(listEarliest, end)
	p.expectOffset(0, end)
	p.expectFetchError(end-1, kerr.OffsetOutOfRange)
	p.expectFrom(end)

	p.heal()
	p.awaitGone(old)
	p.moveTo(p.otherNode())
	p.expectFrom(end)
}

// https://github.com/apache/kafka/pull/15060
func (c tierCluster) readsCrossCompactedGaps() {
	p := c.create(&adminv1.CreateTopicRequest{Name: "gaps", Partitions: 1, ReplicationFactor: 1},
		"cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0")
	// Compaction leaves the first two of each five records: ends of batches, whole batches and ends of segments go.
	records := p.records(80)
	for i, r := range records {
		if i%5 >= 2 {
			r.Key = []byte("rewritten")
		}
	}
	p.send(p.producer, records...)
	p.write(20)
	p.want = slices.DeleteFunc(p.want, func(r *kgo.Record) bool { return r.Offset%5 >= 2 && r.Offset < 79 })
	eventually(c.t, "the log is compacted", func() bool {
		got, _, err := p.fetch(77)
		return err == nil && len(got) > 0 && got[0].Offset == 79
	})
	p.set("cleanup.policy", "delete")
	p.set(tieredSettings...)
	p.expectFromEveryOffset(p.offload(1))
	p.expectAll()
}

// https://github.com/apache/kafka/pull/20706
func (c tierCluster) coldFetchKeepsItsLimit() {
	const partitions, batchBytes, limit = 50, 20_000, 30_000
	p := c.create(&adminv1.CreateTopicRequest{Name: "cold", Partitions: partitions, ReplicationFactor: 1},
		"remote.storage.enable", "true", "local.retention.bytes", "0")
	producer := c.eagerClient(kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	var records []*kgo.Record
	for i := range int32(partitions) {
		records = append(records, &kgo.Record{Topic: p.name, Partition: i, Value: make([]byte, batchBytes)})
	}
	p.mustNot(producer.ProduceSync(p.context(), records...).FirstErr())
	for p.id.Index = range int32(partitions) {
		p.awaitOnlyStored(1)
	}
	offsets := make([]int64, partitions)
	eventually(c.t, "every partition is read", func() bool {
		for _, n := range c.nodes {
			response, err := p.fetchRequest(limit, offsets...).RequestWith(p.context(), producer.Broker(int(n.id())))
			if err != nil {
				continue
			}
			total := 0
			for _, part := range response.Topics[0].Partitions {
				if total += len(part.RecordBatches); len(part.RecordBatches) > batchBytes {
					offsets[part.Partition] = 1
				}
			}
			if total > limit {
				c.t.Fatalf("a fetch of at most %d bytes got %d", limit, total)
			}
		}
		return !slices.Contains(offsets, 0)
	})
}
