//go:build promises

package promises

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// century is a retention that no fixture outlives.
const century = "retention.ms=3153600000000"

// create makes one of everything that a format level can store.
func (c *cluster) create(level int) {
	c.t.Helper()
	c.admin("namespaces create shop")
	c.admin("topics create /shop/orders --partitions 3 --config segment.bytes=65536 --config " + century)
	c.admin("topics create /default/stamped --config " + century)
	c.admin("topics create /default/empty --partitions 2")
	c.admin("topics create /default/gone")
	c.admin("topics delete /default/gone")
	if level < 2 {
		return
	}
	c.admin("topics alter stamped --config message.timestamp.type=LogAppendTime")
	c.admin("topics create table --config cleanup.policy=compact --config segment.bytes=16384")
	c.admin("topics create ledger --partitions 2 --config " + century)
	c.admin("topics add-partitions empty --partitions 4")
	c.admin("users create anna --no-password --role admin")
	c.admin("acls allow anna read topic:shop.orders")
	// A release stored these letter by letter. If an upgrade or a restore translated them, somebody would gain a right.
	c.admin("acls allow anna write topic:/shop/orders")
	c.admin("quotas set --user User:anna --writes 1MB")
	c.admin("quotas set --client-id slow --writes 5MB")
	upsert := kadm.UpsertSCRAM{User: "ben", Mechanism: kadm.ScramSha256, Iterations: 8192, Password: "correct-horse-battery"}
	altered := must(kadm.NewClient(c.client()).AlterUserSCRAMs(c.t.Context(), nil, []kadm.UpsertSCRAM{upsert}))(c.t)
	check(c.t, altered.Error())
	if level < 3 {
		return
	}
	c.admin("topics create archive --partitions 2 --config remote.storage.enable=true --config segment.bytes=16384 " +
		"--config local.retention.ms=1 --config " + century)
	c.admin("config set num.partitions=2 log." + century)
	c.admin("groups alter work --config share.key.ordering.enable=true")
	c.eventually("the schema registry answers", func(context.Context) error {
		_, err := c.try("schemas", "config", "orders-value", "--set", "FULL")
		return err
	})
}

// writeLevel3 adds a version of a schema and records of a tiered topic. It returns once the first of these records are
// in the remote store. In round 0 they have also left the disks, so that every view reads the release's objects.
func (c *cluster) writeLevel3(round int) {
	t := c.t
	t.Helper()
	file := filepath.Join(t.TempDir(), "order.avsc")
	schema := fmt.Sprintf(`{"type":"record","name":"Order","fields":[{"name":"f%d","type":"int","default":0}]}`, round)
	check(t, os.WriteFile(file, []byte(schema), 0o600))
	c.eventually("a schema is registered", func(context.Context) error {
		_, err := c.try("schemas", "register", "orders-value", file)
		return err
	})
	var records []*kgo.Record
	for i := range 80 {
		value := fmt.Appendf(make([]byte, 1000), "%d-%d", round, i)
		records = append(records, &kgo.Record{Topic: "archive", Partition: int32(i % 2), Value: value})
	}
	client := c.client(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(8192))
	produce(t, client, records...)
	list := kadm.NewClient(client).ListLatestRemoteOffsets
	if round == 0 {
		list = kadm.NewClient(client).ListLocalLogStartOffsets
	}
	c.eventually("records are in the remote store", func(ctx context.Context) error {
		listed, err := list(ctx, "archive")
		for _, first := range records[:2] {
			if at := listed["archive"][first.Partition].Offset; err == nil && at <= first.Offset {
				err = fmt.Errorf("archive/%d is at offset %d, expected more than %d", first.Partition, at, first.Offset)
			}
		}
		return err
	})
}

// write adds records of every shape. Each round must have a number of its own.
func (c *cluster) write(level, round int) {
	t := c.t
	t.Helper()
	random := rand.NewChaCha8([32]byte{byte(round)})
	codecs := []kgo.CompressionCodec{
		kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression(),
	}
	for _, codec := range codecs {
		var records []*kgo.Record
		for i := range 90 {
			value := make([]byte, 1000)
			must(random.Read(value[:40]))(t)
			records = append(records, &kgo.Record{
				Topic: "shop.orders", Partition: int32(i % 3), Key: fmt.Appendf(nil, "%d-%d", round, i), Value: value,
				Headers: []kgo.RecordHeader{{Key: "round", Value: []byte{byte(round)}}, {Key: "null"}},
			})
			if level >= 2 {
				row := &kgo.Record{Topic: "table", Key: fmt.Appendf(nil, "row-%d", i%40), Value: value}
				if (i+round)%7 == 0 {
					row.Value = nil
				}
				records = append(records, row)
			}
		}
		records = append(records, &kgo.Record{Topic: "stamped"}, &kgo.Record{Topic: "stamped", Key: []byte{}, Value: []byte{}})
		produce(t, c.client(kgo.ProducerBatchCompression(codec), kgo.ProducerBatchMaxBytes(8192)), records...)
	}
	if level < 2 {
		return
	}
	transactions := c.client(kgo.TransactionalID("bank"), kgo.TransactionTimeout(time.Minute))
	for i, end := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort, kgo.TryCommit} {
		check(t, transactions.BeginTransaction())
		value := fmt.Appendf(nil, "round %d, transaction %d, commits: %t", round, i, end)
		produce(t, transactions, &kgo.Record{Topic: "ledger", Value: value}, &kgo.Record{Topic: "ledger", Partition: 1, Value: value})
		check(t, transactions.EndTransaction(t.Context(), end))
	}
	var offsets kadm.Offsets
	for partition := range int32(3) {
		offsets.Add(kadm.Offset{
			Topic: "shop.orders", Partition: partition, At: int64(100 + round), LeaderEpoch: -1, Metadata: "grün",
		})
	}
	check(t, kadm.NewClient(c.client()).CommitAllOffsets(t.Context(), fmt.Sprint("billing-", round), offsets))
	c.admin(fmt.Sprintf("topics delete-records /shop/orders --partition 0 --before %d", 10+round))
	if level >= 3 {
		c.writeLevel3(round)
	}
}

func produce(t *testing.T, client *kgo.Client, records ...*kgo.Record) {
	t.Helper()
	check(t, client.ProduceSync(t.Context(), records...).FirstErr())
}
