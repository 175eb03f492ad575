package broker

import (
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/admin/adminv1"
)

// epochEnd asks OffsetForLeaderEpoch until the answer is no error.
func (p *tieredTopic) epochEnd(epoch int32) (answer kmsg.OffsetForLeaderEpochResponseTopicPartition) {
	p.t.Helper()
	eventually(p.t, "OffsetForLeaderEpoch answers", func() bool {
		part := kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
		part.LeaderEpoch = epoch
		request := kmsg.NewPtrOffsetForLeaderEpochRequest()
		request.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{
			{Topic: p.name, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{part}},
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

// expectEpochs checks the ends of the leader epochs that the records have, and the epoch of the first record.
func (p *tieredTopic) expectEpochs(ends map[int32]int64) {
	p.t.Helper()
	for epoch, end := range ends {
		eventually(p.t, "the epoch ends where it did", func() bool {
			got := p.epochEnd(epoch)
			return got.LeaderEpoch == epoch && got.EndOffset == end
		})
	}
	eventually(p.t, "the earliest offset has its epoch", func() bool {
		return p.list(listEarliest).LeaderEpoch == slices.Min(slices.Collect(maps.Keys(ends)))
	})
}

func onlyTheStoreIsLeft(t *testing.T) {
	old := newTierCluster(t, 1, nil)
	old.configureBrokers(0, pairs("log.retention.ms", "-1"))
	p := old.create(&adminv1.CreateTopicRequest{Name: "orders", Partitions: 3}, tieredSettings...)
	ends := map[int32]int64{}
	for range 2 {
		epoch := int32(old.image().Partition(p.id).LeaderEpoch)
		ends[epoch] = p.write(12)
		old.restart(func() {})
	}
	aborting := p.newProducer(kgo.TransactionalID("aborting"), kgo.TransactionTimeout(10*time.Minute))
	p.mustNot(aborting.BeginTransaction())
	p.mustNot(aborting.ProduceSync(p.context(), p.records(4)...).FirstErr())
	p.mustNot(aborting.EndTransaction(p.context(), kgo.TryAbort))
	stored := p.offload(20)
	p.deleteBefore(2)
	p.expectEpochs(ends)
	emptied, deleted := old.tiered("emptied"), old.tiered("deleted")
	emptiedEnd := emptied.write(30)
	emptied.deleteBefore(emptiedEnd)
	deleted.offload(10)
	deleted.producer.Close()
	old.mustRun("topics", "delete", "deleted")
	old.awaitDescribed("orders", "emptied")

	c := newTierCluster(t, 1, map[string]string{"remote-store": ""})
	c.store.dir = old.store.dir
	if printed := c.mustRun("store", "list", c.store.dir); !strings.Contains(printed, "/default/orders") ||
		strings.Contains(printed, "deleted") {
		t.Errorf("the list is %s", printed)
	}
	if printed, exit := c.run("store", "restore", c.store.dir); exit == 0 || !strings.Contains(printed, "is running") {
		t.Fatalf("the store of a running cluster: %d, %s", exit, printed)
	}
	old.nodes[0].kill()
	if printed := c.mustRun("store", "restore", c.store.dir, "--dry-run"); !strings.Contains(printed, " 2 to ") ||
		c.image().Tier != nil {
		t.Fatalf("the dry run says %s, and leaves the store %+v", printed, c.image().Tier)
	}
	c.mustRun("store", "restore", c.store.dir, "--topic", "orders")
	c.awaitFinding("STORE_UNKNOWN_TOPIC")
	c.mustRun("store", "restore", c.store.dir)
	c.followAdvice()
	c.mustRun("store", "restore")
	c.mustRun("store", "restore", "--topic", "orders", "--as", "orders")
	if printed, exit := c.run("store", "restore", "--topic", "orders", "--as", "twin"); exit != 3 {
		t.Errorf("a restore under a second name ends with %d: %s", exit, printed)
	}

	restored := c.image().TopicByKafkaName("orders")
	if len(restored.Partitions) != 3 || restored.RetentionMs() != -1 ||
		restored.Config["local.retention.bytes"] != "1" || c.image().Tier.Topics.Len() != 2 {
		t.Errorf("restored %+v, among %d topics", restored, c.image().Tier.Topics.Len())
	}
	for _, one := range []*tieredTopic{p, emptied} {
		one.tierCluster, one.id.Topic = c, c.image().TopicByKafkaName(one.name).ID
	}
	emptied.want = nil
	emptied.goOnFrom(emptiedEnd)
	_, end := p.head()
	if end < stored {
		t.Fatalf("the topic ends at %d, and the store had it up to %d", end, stored)
	}
	p.want = slices.DeleteFunc(p.want, func(r *kgo.Record) bool { return r.Offset >= end })
	p.goOnFrom(end)
	p.expectOffset(listEarliest, 2)
	p.expectEpochs(ends)

	// The old cluster comes back, and can do no harm.
	old.restart(func() {})
	old.mustRun("topics", "delete", "orders")
	old.awaitFinding("STORE_REFUSED")
	c.restart(func() {})
	p.expectFrom(2)
}

// A restore is rehearsed on a copy of the store. The long grace keeps the purge of the rehearsal's topic pending.
func TestTopicDeletedInACopyOfTheStoreIsRestoredFromTheOriginal(t *testing.T) {
	t.Parallel()
	old := newTierCluster(t, 1, nil)
	p := old.tiered("orders")
	stored := p.offload(20)
	old.tiered("other")
	old.awaitDescribed("orders", "other")
	old.nodes[0].kill()
	rehearsal := t.TempDir()
	old.mustNot(os.CopyFS(rehearsal, os.DirFS(old.store.dir)))

	c := newTierCluster(t, 1, map[string]string{"remote-store": "", "retired-grace": "1h"})
	c.store.dir = old.store.dir
	c.mustRun("store", "restore", rehearsal, "--topic", "orders")
	c.mustRun("topics", "delete", "orders")
	printed := c.mustRun("store", "restore", c.store.dir)
	restored := c.image().TopicByKafkaName("orders")
	if purges := c.image().Tier.Purges; restored == nil || len(purges) > 0 {
		t.Fatalf("the restore leaves the purges %v, and says: %s", purges, printed)
	}
	p.tierCluster, p.id.Topic = c, restored.ID
	c.awaitDescribed("orders", "other")
	_, end := p.head()
	if end < stored {
		t.Fatalf("the topic ends at %d, and the store had it up to %d", end, stored)
	}
	p.want = p.want[:end]
	p.expectFrom(0)
}
