package broker

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/admin/adminv1"
)

// shareSession is a share session for one partition that stays open, so that the leader holds the group's state.
type shareSession struct {
	c         *testCluster
	client    *kgo.Client
	partition int32
	epoch     int32
}

// next accepts the first record that is delivered, and returns its offset.
func (s *shareSession) next() int64 {
	s.c.t.Helper()
	var acquired []kmsg.ShareFetchResponseTopicPartitionAcquiredRecord
	fetch := func(most int32, accepted ...kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch) bool {
		topic := s.c.nodes[0].broker.Image().TopicByKafkaName("numbers")
		req := kmsg.NewPtrShareFetchRequest()
		req.GroupID, req.MemberID, req.ShareSessionEpoch = new("s"), new(fmt.Sprint("m", s.partition)), s.epoch
		req.MaxBytes, req.MaxRecords, req.MaxWaitMillis, req.ShareAcquireMode = 1<<20, most, 100, 1
		req.Topics = []kmsg.ShareFetchRequestTopic{{
			TopicID:    topic.ID,
			Partitions: []kmsg.ShareFetchRequestTopicPartition{{Partition: s.partition, AcknowledgementBatches: accepted}},
		}}
		resp, err := req.RequestWith(s.c.context(), s.client.Broker(int(topic.Partitions[s.partition].Leader)))
		s.epoch++
		if err != nil || resp.ErrorCode != 0 {
			s.epoch = 0
			return false
		}
		acquired = nil
		for _, t := range resp.Topics {
			if acquired = t.Partitions[0].AcquiredRecords; t.Partitions[0].AcknowledgeErrorCode != 0 {
				return false
			}
		}
		return true
	}
	eventually(s.c.t, "a record is delivered", func() bool { return fetch(1) && len(acquired) > 0 })
	offset := acquired[0].FirstOffset
	// The leader may have changed meanwhile. Then the record comes again, which no check here objects to.
	fetch(0, kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{
		FirstOffset: offset, LastOffset: offset, AcknowledgeTypes: []int8{1},
	})
	return offset
}

// Each of three brokers leads a partition, so the coordinator has to reach itself and others.
func TestChangedShareOffsetsApplyWhileLeadersHoldTheState(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3)
	create := &adminv1.CreateTopicRequest{Name: "/default/numbers", Partitions: 3}
	c.mustCreate(create)
	c.writeNumbers("numbers", 0, 30)
	c.configureGroup("s", map[string]string{"share.auto.offset.reset": "by_duration:P1D"})
	client := c.client()
	eventually(t, "every broker knows the group's settings", func() bool {
		return len(c.nodes[0].broker.Image().Groups)+len(c.nodes[1].broker.Image().Groups)+
			len(c.nodes[2].broker.Image().Groups) == 3
	})
	alter := func(to int64) {
		t.Helper()
		req := kmsg.NewPtrAlterShareGroupOffsetsRequest()
		req.GroupID, req.Topics = "s", []kmsg.AlterShareGroupOffsetsRequestTopic{{Topic: "numbers"}}
		for p := range int32(3) {
			req.Topics[0].Partitions = append(req.Topics[0].Partitions,
				kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: p, StartOffset: to})
		}
		eventually(t, "the offsets are altered", func() bool {
			resp, err := req.RequestWith(c.context(), c.client()) // A client keeps a coordinator that has moved.
			return err == nil && resp.ErrorCode == 0
		})
	}
	sessions := []*shareSession{{c, client, 0, 0}, {c, client, 1, 0}, {c, client, 2, 0}}
	expect := func(when string, want int64) {
		t.Helper()
		for _, s := range sessions {
			if got := s.next(); got != want {
				t.Errorf("%s: partition %d delivers offset %d, want %d", when, s.partition, got, want)
			}
		}
	}
	for _, to := range []int64{3, 9, 5} { // After 9 the leaders are at the end, and have nothing to read.
		alter(to)
		expect("after altering", to)
	}
	remove := kmsg.NewPtrDeleteShareGroupOffsetsRequest()
	remove.GroupID, remove.Topics = "s", []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: "numbers"}}
	resp, err := remove.RequestWith(c.context(), c.client())
	if err != nil || resp.ErrorCode != 0 {
		t.Fatalf("the offsets are not deleted: %v, %v", err, resp)
	}
	if err := kerr.ErrorForCode(resp.Topics[0].ErrorCode); err != nil {
		t.Fatal(err)
	}
	expect("after deleting", 0)

	alter(7)
	c.nodes[2].stop(t)
	expect("after a leader has stopped", 7)
	alter(2)
	expect("after altering under the next leader", 2)
}
