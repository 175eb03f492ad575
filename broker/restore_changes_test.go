package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/adminv1/adminv1connect"
	"github.com/ister-mq/ister/admin/backup"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/xslices"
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

// beforeAlterations calls a function before each request that changes the settings of a topic.
type beforeAlterations struct {
	adminv1connect.TopicsServiceClient
	do func(*adminv1.AlterTopicRequest)
}

func (b beforeAlterations) AlterTopic(ctx context.Context,
	request *adminv1.AlterTopicRequest) (*adminv1.AlterTopicResponse, error) {
	b.do(request)
	return b.TopicsServiceClient.AlterTopic(ctx, request)
}

// A request that was under way at an interruption can reach the controller after another restore has ended.
func TestLateRequestOfARestoreLeavesTheRestoredTopicsAsTheyAre(t *testing.T) {
	t.Parallel()
	store, m := savedOrders(t)
	c := newTestCluster(t, 1)
	topics := func() []*adminv1.Topic {
		listed, err := c.admin.Topics.ListTopics(c.context(), &adminv1.ListTopicsRequest{})
		c.mustNot(err)
		return slices.DeleteFunc(listed.GetTopics(), func(t *adminv1.Topic) bool { return t.GetKafkaName()[0] == '_' })
	}
	states := func() []string {
		return xslices.Map(topics(), func(t *adminv1.Topic) string {
			return fmt.Sprint(t.GetName(), t.GetConfig(), t.GetRestoredFrom())
		})
	}
	for step, isInterrupted := 1, true; isInterrupted; step++ {
		c.createTopic("orders", "early")
		ctx, interrupt := context.WithCancel(c.context())
		options, admin := c.backupOptions(store), *c.admin
		var sent []*adminv1.AlterTopicRequest
		keep := func(request *adminv1.AlterTopicRequest) { sent = append(sent, request) }
		admin.Topics, options.Admin = beforeAlterations{&changes{c.admin.Topics, step, interrupt}, keep}, &admin
		_, err := backup.Restore(ctx, options, m, backup.What{SetAside: true})
		interrupt()
		if isInterrupted = errors.Is(err, context.Canceled); isInterrupted {
			_, err = backup.Restore(c.context(), options, m, backup.What{SetAside: true})
		}
		c.mustNot(err)
		for _, late := range sent {
			before := states()
			if _, err := c.admin.Topics.AlterTopic(c.context(), late); !client.IsReason(err, "TOPIC_NOT_FOUND") {
				c.mustNot(err)
			}
			if after := states(); !slices.Equal(before, after) {
				t.Errorf("interrupted after change %d: %v turns %q into %q", step, late, before, after)
			}
		}
		for _, topic := range topics() {
			_, err := c.admin.Topics.DeleteTopic(c.context(), &adminv1.DeleteTopicRequest{Name: topic.GetName()})
			c.mustNot(err)
		}
	}
}

func TestRestoreSetsAsideATopicThatWasCreatedAgainSinceItsPlan(t *testing.T) {
	t.Parallel()
	store, m := savedOrders(t)
	c := newTestCluster(t, 1)
	c.createTopic("orders", "first")
	createAgain := sync.OnceFunc(func() {
		_, err := c.admin.Topics.DeleteTopic(c.context(), &adminv1.DeleteTopicRequest{Name: ordersName})
		c.mustNot(err)
		c.createTopic("orders", "second")
	})
	options, admin := c.backupOptions(store), *c.admin
	admin.Topics = beforeAlterations{c.admin.Topics, func(*adminv1.AlterTopicRequest) { createAgain() }}
	options.Admin = &admin
	got, err := backup.Restore(c.context(), options, m, backup.What{SetAside: true})
	c.mustNot(err)
	c.expectValues("orders", "0", "1", "2", "3")
	c.expectValues(strings.TrimPrefix(got.Topics[0].SetAside, "/default/"), "second")
}

func TestRestoreCreatesATopicAgainThatWasDeletedSinceItsPlan(t *testing.T) {
	t.Parallel()
	store, m := savedOrders(t)
	c := newTestCluster(t, 1)
	origin := m.ID + " from topic " + m.Topics[0].ID
	c.mustCreate(&adminv1.CreateTopicRequest{
		Name: ordersName, Config: map[string]string{"restore.in.progress": "true", "restore.backup": origin},
	})
	deleteOnce := sync.OnceFunc(func() {
		_, err := c.admin.Topics.DeleteTopic(c.context(), &adminv1.DeleteTopicRequest{Name: ordersName})
		c.mustNot(err)
	})
	_, err := backup.Restore(c.context(), c.backupOptions(beforeListing{store, deleteOnce}), m, backup.What{})
	c.mustNot(err)
	c.expectValues("orders", "0", "1", "2", "3")
}

// beforeListing calls a function before the store is listed, which a restore does between its plan and its changes.
type beforeListing struct {
	backup.Store
	do func()
}

func (s beforeListing) List(ctx context.Context, prefix string) ([]backup.Object, error) {
	s.do()
	return s.Store.List(ctx, prefix)
}
