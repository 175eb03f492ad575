package kafka

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

func init() {
	register(api{
		key: kmsg.AlterPartitionAssignments, name: "AlterPartitionReassignments", min: 0, max: 1, flexible: 0, bytesMax: 2 << 20,
		rights: rights{whole: all(mayCluster(access.Alter, access.PlacementPart))},
		start:  small(alterReassignments), isChange: true,
	})
}

// reassignments collects the changes of one request, and where their outcomes go.
type reassignments struct {
	changes []metadata.Reassignment
	answers [][]*kmsg.AlterPartitionAssignmentsResponseTopicPartition // of each change
	at      map[model.Partition]int                                   // in changes
}

// add notes a change. Of several for one partition the last one counts, as in Kafka.
func (r *reassignments) add(c metadata.Reassignment, answer *kmsg.AlterPartitionAssignmentsResponseTopicPartition) {
	i, isRepeated := r.at[c.Partition]
	if !isRepeated {
		i, r.at[c.Partition] = len(r.changes), len(r.changes)
		r.changes, r.answers = append(r.changes, c), append(r.answers, nil)
	}
	r.changes[i], r.answers[i] = c, append(r.answers[i], answer)
}

// alterReassignments begins moves, which go on as operations do that `ister admin` starts, or takes
// moves back. It answers once that is decided.
func alterReassignments(ctx context.Context, l *listener, req *kmsg.AlterPartitionAssignmentsRequest, resp *kmsg.AlterPartitionAssignmentsResponse) {
	ctx, cancel := l.adminContext(ctx, req.TimeoutMillis)
	defer cancel()
	resp.AllowReplicationFactorChange = req.AllowReplicationFactorChange
	im := l.backend.View().Image
	r := reassignments{at: map[model.Partition]int{}}
	resp.Topics = make([]kmsg.AlterPartitionAssignmentsResponseTopic, len(req.Topics))
	for i, t := range req.Topics {
		topic := im.TopicByKafkaName(t.Topic)
		out := &resp.Topics[i]
		out.Topic, out.Partitions = t.Topic, make([]kmsg.AlterPartitionAssignmentsResponseTopicPartition, len(t.Partitions))
		for j, p := range t.Partitions {
			answer := &out.Partitions[j]
			answer.Partition = p.Partition
			switch {
			case topic == nil || p.Partition < 0 || int(p.Partition) >= len(topic.Partitions):
				refuseReassignment(answer, kerr.UnknownTopicOrPartition, "")
			case p.Replicas != nil && len(p.Replicas) == 0:
				refuseReassignment(answer, kerr.InvalidReplicaAssignment, "the list of replicas is empty; null takes a reassignment back")
			default:
				r.add(metadata.Reassignment{Partition: topic.Partitions[p.Partition].ID, To: nodesOf(p.Replicas)}, answer)
			}
		}
	}
	r.propose(ctx, l, req.Version > 0 && !req.AllowReplicationFactorChange)
}

func refuseReassignment(answer *kmsg.AlterPartitionAssignmentsResponseTopicPartition, err *kerr.Error, message string) {
	message = cmp.Or(message, err.Description)
	answer.ErrorCode, answer.ErrorMessage = err.Code, errorMessage(message)
}

// propose has the controller decide, in changes of bounded size.
func (r *reassignments) propose(ctx context.Context, l *listener, keepFactor bool) {
	for at := 0; at < len(r.changes); at += metadata.PropagateMax {
		some := r.changes[at:min(at+metadata.PropagateMax, len(r.changes))]
		result, err := l.backend.Propose(ctx, &metadata.Reassign{Actor: "kafka", Changes: some, KeepFactor: keepFactor})
		decided, _ := result.(*metadata.ReassignResult)
		for i := range some {
			outcome := err
			if decided != nil && decided.Refusals[i] != nil {
				outcome = decided.Refusals[i]
			}
			for _, answer := range r.answers[at+i] {
				answer.ErrorCode, answer.ErrorMessage = reassignmentCode(outcome), messageOf(outcome)
			}
		}
	}
}

// reassignmentCode is codeOf, with the error that Kafka has for all replicas that cannot be.
func reassignmentCode(err error) int16 {
	switch r := refusal.As(err); {
	case r == nil:
	case r.Reason == refusal.InvalidArgument, r.Reason == refusal.NoPlacement, r.Reason == refusal.NotInSync, r.Reason == refusal.MinISRAtRisk:
		return kerr.InvalidReplicaAssignment.Code
	}
	return codeOf(err)
}
