//go:build linux

package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/admin/client"
)

// What the usual cluster of wide.txt holds.
const (
	usualTopics  = 37 // besides orders; every third has a schema
	usualGroups  = 23 // besides mirror and live
	usualRecords = 26_000
)

// unevenPartitions are the partition counts of the topics, in turn.
var unevenPartitions = []int32{1, 3, 1, 2, 7, 1, 5}

// ordersPartitions is the partition count of the topic that has half of the records.
const ordersPartitions = 11

func wideTopic(i int) string { return fmt.Sprintf("team%d.events-%d", i%9, i) }

// populate gives a cluster size times the usual topics, groups and records. The group mirror has offsets in every
// topic. The group live has a member that never commits, until leave is called.
func populate(ctx context.Context, u *user, size int) (leave func(), _ error) {
	admin, err := u.patientAdmin()
	if err != nil {
		return nil, err
	}
	defer admin.Close()
	topics := usualTopics * size
	for turn, partitions := range unevenPartitions {
		var names []string
		for i := turn; i < topics; i += len(unevenPartitions) {
			names = append(names, wideTopic(i))
		}
		answers, err := admin.CreateTopics(ctx, partitions, 3, nil, names...)
		if err := cmp.Or(err, answers.Error()); err != nil {
			return nil, fmt.Errorf("create topics: %w", err)
		}
	}
	if err := u.createTopic(ctx, "orders", ordersPartitions); err != nil {
		return nil, err
	}
	if err := u.writeOrders(ctx, topics, usualRecords*size); err != nil {
		return nil, fmt.Errorf("write records: %w", err)
	}
	if err := commitGroups(ctx, admin, topics, usualGroups*size); err != nil {
		return nil, fmt.Errorf("commit offsets: %w", err)
	}
	if err := u.writeInputs(size); err != nil {
		return nil, err
	}
	if err := u.registerSchemas(ctx, topics); err != nil {
		return nil, fmt.Errorf("register schemas: %w", err)
	}
	member, err := u.kafka(kgo.ConsumerGroup("live"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
	if err != nil {
		return nil, err
	}
	if err := member.PollRecords(ctx, 1).Err(); err != nil {
		member.Close()
		return nil, fmt.Errorf("join a group: %w", err)
	}
	return member.Close, nil
}

func order(i int) string {
	return fmt.Sprintf(`{"order":%d,"note":%q}`, i, strings.Repeat("fragile ", i%41))
}

// writeOrders writes half of the records to the topic orders, and then the rest to one other topic after the other.
func (c endpoint) writeOrders(ctx context.Context, topics, count int) error {
	const javaBatchBytes = 16 << 10
	producer, err := c.kafka(kgo.ProducerBatchMaxBytes(javaBatchBytes), kgo.MaxBufferedRecords(count),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		return err
	}
	defer producer.Close()
	records := make([]*kgo.Record, count)
	for i := range records {
		records[i] = &kgo.Record{Topic: "orders", Key: fmt.Append(nil, i), Value: []byte(order(i))}
		if half := count / 2; i >= half {
			records[i].Topic = wideTopic((i - half) * topics / (count - half))
		}
	}
	return producer.ProduceSync(ctx, records...).FirstErr()
}

// commitGroups makes groups that have read a record of one to four topics, and mirror, which has read one of each.
func commitGroups(ctx context.Context, admin *kadm.Client, topics, groups int) error {
	commit := func(group string, first, count int) error {
		var offsets kadm.Offsets
		for i := first; i < first+count; i++ {
			offsets.AddOffset(wideTopic(i%topics), 0, 1, -1)
		}
		return admin.CommitAllOffsets(ctx, group, offsets)
	}
	for i := range groups {
		if err := commit(fmt.Sprint("service-", i), 5*i, 1+i%4); err != nil {
			return err
		}
	}
	return commit("mirror", 0, topics)
}

const orderSchema = `{"type":"record","name":"Order","fields":[{"name":"id%d","type":"long","default":0}]}`

// writeInputs writes the files that rows read.
func (u *user) writeInputs(size int) error {
	var lines strings.Builder
	for i := range usualRecords * size / 10 {
		lines.WriteString(order(i) + "\n")
	}
	for name, content := range map[string]string{
		"lines": lines.String(), "order.avsc": fmt.Sprintf(orderSchema, 0), "password": "a password for the benchmark",
	} {
		if err := os.WriteFile(filepath.Join(u.dir, name), []byte(content), 0o600); err != nil {
			return err
		}
	}
	return nil
}

func (u *user) registerSchemas(ctx context.Context, topics int) error {
	for i := 0; i < topics; i += 3 {
		schema := client.Schema{Text: fmt.Sprintf(orderSchema, i)}
		if _, err := u.Admin.Schemas().Register(ctx, wideTopic(i)+"-value", schema, false); err != nil {
			return err
		}
	}
	return nil
}
