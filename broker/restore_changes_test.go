package broker

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/backup"
	"github.com/ister-mq/ister/admin/client"
)

// These tests change a topic whose restore was interrupted.

const ordersName = "/default/orders"

// interruptedRestore leaves the topic orders closed and empty. The function runs the restore again.
func interruptedRestore(t *testing.T) (*testCluster, func(backup.What) (backup.Restored, error)) {
	store, m := savedOrders(t)
	c := newTestCluster(t, 1)
	ctx, interrupt := context.WithCancel(c.context())
	defer interrupt()
	options, admin := c.backupOptions(store), *c.admin
	admin.Topics, options.Admin = &changes{c.admin.Topics, 1, interrupt}, &admin
	if _, err := backup.Restore(ctx, options, m, backup.What{}); !errors.Is(err, context.Canceled) {
		t.Fatal("the restore was not interrupted:", err)
	}
	return c, func(what backup.What) (backup.Restored, error) {
		return backup.Restore(c.context(), c.backupOptions(store), m, what)
	}
}

func TestAlterConfigsKeepsTheStateOfARestore(t *testing.T) {
	t.Parallel()
	c, restore := interruptedRestore(t)
	replaceSettings := func() *adminv1.Topic {
		settings := []kadm.AlterConfig{{Name: "retention.ms", Value: kadm.StringPtr("864000000")}}
		answers, err := kadm.NewClient(c.client()).AlterTopicConfigsState(c.context(), settings, "orders")
		c.mustNot(err)
		c.mustNot(answers[0].Err)
		described, err := c.admin.Topics.DescribeTopic(c.context(), &adminv1.DescribeTopicRequest{Name: ordersName})
		c.mustNot(err)
		return described.GetTopic()
	}
	if config := replaceSettings().GetConfig(); config["restore.in.progress"] != "true" || len(config) != 3 {
		t.Fatal("the closed topic has the settings", config)
	}
	_, err := restore(backup.What{})
	c.mustNot(err)
	if topic := replaceSettings(); topic.GetRestoredFrom() == "" {
		t.Error("the restored topic has lost its origin:", topic)
	}
}

func TestTopicUnderRestoreKeepsItsPartitionsAndRecords(t *testing.T) {
	t.Parallel()
	c, restore := interruptedRestore(t)
	more := &adminv1.AddPartitionsRequest{Name: ordersName, Partitions: 2}
	if _, err := c.admin.Topics.AddPartitions(c.context(), more); !client.IsReason(err, "TOPIC_PROTECTED") {
		t.Error("AddPartitions:", err)
	}
	cl := c.client()
	if made, err := kadm.NewClient(cl).UpdatePartitions(c.context(), 3, "orders"); err != nil || made.Error() == nil {
		t.Error("CreatePartitions:", made, err)
	}
	_, err := c.admin.Topics.DeleteRecords(c.context(), &adminv1.DeleteRecordsRequest{
		Name: ordersName, Before: &adminv1.DeleteRecordsRequest_Everything{Everything: true},
	})
	if !client.IsReason(err, "TOPIC_PROTECTED") {
		t.Error("DeleteRecords of the admin API:", err)
	}
	deletion := kmsg.NewPtrDeleteRecordsRequest()
	deletion.Topics = []kmsg.DeleteRecordsRequestTopic{
		{Topic: "orders", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: -1}}},
	}
	answer, err := deletion.RequestWith(c.context(), cl.SeedBrokers()[0])
	c.mustNot(err)
	if err := kerr.ErrorForCode(answer.Topics[0].Partitions[0].ErrorCode); !errors.Is(err, kerr.PolicyViolation) {
		t.Error("DeleteRecords of Kafka:", err)
	}
	_, err = restore(backup.What{})
	c.mustNot(err)
	c.expectValues("orders", "0", "1", "2", "3")
	_, err = c.admin.Topics.AddPartitions(c.context(), more)
	c.mustNot(err)
}

func TestTopicThatWasOpenedByHandIsNotTakenForRestored(t *testing.T) {
	t.Parallel()
	c, restore := interruptedRestore(t)
	open := &adminv1.AlterTopicRequest{Name: ordersName, DeleteConfig: []string{"restore.in.progress"}}
	_, err := c.admin.Topics.AlterTopic(c.context(), open)
	c.mustNot(err)
	producer := c.eagerClient(kgo.DefaultProduceTopic("orders"))
	c.mustNot(producer.ProduceSync(c.context(), kgo.StringRecord("live")).FirstErr())
	_, err = restore(backup.What{})
	if !client.IsReason(err, backup.ReasonDiffers) || !strings.Contains(err.Error(), "ends at offset 1, expected 4") {
		t.Fatal("the restore of a topic that lacks records:", err)
	}
	got, err := restore(backup.What{SetAside: true})
	c.mustNot(err)
	c.expectValues("orders", "0", "1", "2", "3")
	c.expectValues(strings.TrimPrefix(got.Topics[0].SetAside, "/default/"), "live")
	if _, err := restore(backup.What{}); !client.IsReason(err, "TOPIC_EXISTS") {
		t.Error("the restore of a whole topic:", err)
	}
}
