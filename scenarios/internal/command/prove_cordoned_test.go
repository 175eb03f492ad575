package command

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/internal/runfile"
)

// With one of three brokers cordoned, as when a decommission is resumed, Kafka refuses topics with three replicas.
func TestAProofRunsBesideACordonedBroker(t *testing.T) {
	t.Parallel()
	kafka := foreign(t)
	kafka.ControlKey(kmsg.CreateTopics.Int16(), func(request kmsg.Request) (kmsg.Response, error, bool) {
		kafka.KeepControl()
		topic := request.(*kmsg.CreateTopicsRequest).Topics[0]
		refusal := kerr.InvalidReplicationFactor
		if len(topic.ReplicaAssignment) > 0 {
			refusal = kerr.InvalidReplicaAssignment
		} else if topic.ReplicationFactor < 3 {
			return nil, nil, false
		}
		response := request.ResponseKind().(*kmsg.CreateTopicsResponse)
		response.Topics = []kmsg.CreateTopicsResponseTopic{{Topic: topic.Topic, ErrorCode: refusal.Code}}
		return response, nil, true
	})

	r, log := checked(t, kafka, t.TempDir(), "-p", "during=true", "-p", "changes_min=0")
	if r.Verdict != runfile.Pass {
		t.Errorf("%s: %+v\n%s", r.Verdict, r.Failures, log)
	}
	r, _ = checked(t, kafka, t.TempDir(), "-p", "during=true", "-p", "changes_min=0", "-p", "replication_factor=3")
	if r.Verdict == runfile.Pass {
		t.Error("three replicas were asked for, and the run passed with fewer")
	}
	onlyMine(t, kafka)
}
