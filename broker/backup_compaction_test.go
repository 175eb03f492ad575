package broker

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/adminv1/adminv1connect"
	"github.com/ister-mq/ister/admin/backup"
	"github.com/ister-mq/ister/admin/client"
)

// afterMoment does something once a backup has its moment, and before it copies.
type afterMoment struct {
	adminv1connect.TransactionsServiceClient
	do func()
}

func (a afterMoment) ReleaseCommits(ctx context.Context,
	request *adminv1.ReleaseCommitsRequest) (*adminv1.ReleaseCommitsResponse, error) {
	released, err := a.TransactionsServiceClient.ReleaseCommits(ctx, request)
	if released.GetUnbroken() {
		a.do()
	}
	return released, err
}

func (c *testCluster) compactEagerly(topic string) {
	c.t.Helper()
	request := &adminv1.AlterTopicRequest{Name: "/default/" + topic, Config: map[string]string{
		"cleanup.policy": "compact", "segment.bytes": "16384", "min.cleanable.dirty.ratio": "0",
	}}
	c.mustChange("", func() error { return ignoreResult(c.admin.Topics.AlterTopic(c.context(), request)) })
	c.awaitSpread() // A node that loses its quorum next would never hear of it.
}

// rewrite writes one key so many times, each in a segment of its own.
func (c *testCluster) rewrite(topic string, times int) {
	c.t.Helper()
	producer := c.client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	for range times {
		r := &kgo.Record{Topic: topic, Key: []byte("k"), Value: make([]byte, 17_000)}
		if err := producer.ProduceSync(c.context(), r).FirstErr(); err != nil {
			c.t.Fatal(err)
		}
	}
}

func (c *testCluster) awaitCompacted(topic string, offset int64) {
	c.t.Helper()
	eventually(c.t, topic+" is compacted", func() bool {
		reader := c.client(kgo.ConsumeTopics(topic))
		defer reader.Close()
		records := reader.PollFetches(c.context()).Records()
		return len(records) > 0 && records[0].Offset > offset
	})
}

// The topic t1 is not in the backup. It shows that whole rounds of compaction have passed.
func TestBackupHasAKeyThatIsRewrittenMeanwhile(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 1)
	for _, topic := range c.topics(2) {
		c.compactEagerly(topic)
	}
	c.rewrite("t0", 1)
	c.admin.Transactions = afterMoment{c.admin.Transactions, func() {
		node := c.nodes[0]
		node.stop(t) // The leader and the controller forget what they have in memory.
		node.compactionInterval = 20 * time.Millisecond
		node.start(t)
		node.ready(t)
		c.rewrite("t0", 3)
		for round := range int64(3) {
			c.rewrite("t1", 3)
			c.awaitCompacted("t1", 3*round)
		}
	}}
	store, _ := newStore(t)
	made, err := backup.Create(t.Context(), c.backupOptions(store), []string{"t0"})
	if err != nil || !made.Manifest.Consistent || made.BytesCopied/17_000 != 1 {
		t.Fatalf("got %d bytes, expected the one record that the topic had: %v", made.BytesCopied, err)
	}
	c.awaitCompacted("t0", 0)
}

func TestBackupFailsIfCompactionWasNotHeldThroughout(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 1)
	c.rewrite(c.topics(1)[0], 1)
	becomeCompacted := func() { c.compactEagerly("t0") }
	loseHold := func() {
		request := &adminv1.ReleaseCompactionRequest{HoldId: c.nodes[0].broker.Image().CompactionHolds[0].ID}
		if _, err := c.admin.Topics.ReleaseCompaction(c.context(), request); err != nil {
			t.Fatal(err)
		}
	}
	store, _ := newStore(t)
	transactions := c.admin.Transactions
	for i, meanwhile := range []func(){becomeCompacted, loseHold} {
		c.admin.Transactions = afterMoment{transactions, meanwhile}
		_, err := backup.Create(c.context(), c.backupOptions(store), nil)
		if ids, _ := backup.IDs(c.context(), store); !client.IsReason(err, backup.ReasonCompacted) || len(ids) > 0 {
			t.Errorf("case %d: got the backups %v and %v, expected %s", i, ids, err, backup.ReasonCompacted)
		}
	}
}
