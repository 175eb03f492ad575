package kafka

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The answers are Kafka's, and a move that was begun is listed, replaced and taken back.
func TestPartitionsAreReassigned(t *testing.T) {
	f, addrs := startCluster(t, 4, Config{})
	f.topic(t, "orders", 3, 1, 2, 3)
	c := dial(t, addrs[0])
	ask := func(version int16, keep bool, partitions ...kmsg.AlterPartitionAssignmentsRequestTopicPartition) []int16 {
		t.Helper()
		req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
		req.AllowReplicationFactorChange = !keep
		req.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: "orders", Partitions: partitions}}
		var out []int16
		for _, p := range c.request(req, version).(*kmsg.AlterPartitionAssignmentsResponse).Topics[0].Partitions {
			if (p.ErrorCode != 0) != (p.ErrorMessage != nil) {
				t.Errorf("partition %d: error %d with message %v", p.Partition, p.ErrorCode, p.ErrorMessage)
			}
			out = append(out, p.ErrorCode)
		}
		return out
	}
	to := func(partition int32, replicas ...int32) kmsg.AlterPartitionAssignmentsRequestTopicPartition {
		return kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: partition, Replicas: replicas}
	}
	for _, step := range []struct {
		why  string
		got  []int16
		want []int16
	}{
		{"begun, unknown, and twice", ask(0, false, to(0, 4, 2, 3), to(7, 1), to(1, 1, 2, 3), to(1, 1, 2, 3)),
			[]int16{0, kerr.UnknownTopicOrPartition.Code, 0, 0}},
		{"not possible", ask(0, false, to(1, 1, 1), to(2, 1, 9), to(0, []int32{}...)),
			[]int16{kerr.InvalidReplicaAssignment.Code, kerr.InvalidReplicaAssignment.Code, kerr.InvalidReplicaAssignment.Code}},
		{"begun again and replaced", ask(1, false, to(0, 4, 2, 3), to(1, 4, 2)), []int16{0, 0}},
		{"the number of replicas is to stay", ask(1, true, to(2, 1, 2)), []int16{kerr.InvalidReplicationFactor.Code}},
		{"fewer than min ISR", ask(1, false, to(2, 1)), []int16{kerr.InvalidReplicationFactor.Code}},
		{"taken back, and nothing to take back", ask(1, false, to(1), to(2)), []int16{0, kerr.NoReassignmentInProgress.Code}},
	} {
		if !slices.Equal(step.got, step.want) {
			t.Errorf("%s: errors %v, want %v", step.why, step.got, step.want)
		}
	}
	listed := c.request(kmsg.NewPtrListPartitionReassignmentsRequest(), 0).(*kmsg.ListPartitionReassignmentsResponse)
	if len(listed.Topics) != 1 || len(listed.Topics[0].Partitions) != 1 || !slices.Equal(listed.Topics[0].Partitions[0].AddingReplicas, []int32{4}) {
		t.Errorf("under way: %+v", listed.Topics)
	}
}
