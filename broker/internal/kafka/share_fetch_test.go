package kafka

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/ister-mq/ister/broker/internal/refusal"
)

// Java's share consumer throws from poll at any other error of a partition, which ends most applications.
func TestShareFetchTellsAPassingErrorWithACodeThatJavaRetries(t *testing.T) {
	retried := []error{
		kerr.NotLeaderForPartition, kerr.ReplicaNotAvailable, kerr.KafkaStorageError, kerr.FencedLeaderEpoch,
		kerr.OffsetNotAvailable, kerr.UnknownTopicOrPartition, kerr.UnknownTopicID, kerr.UnknownLeaderEpoch,
	}
	for _, reason := range refusal.Reasons() {
		err := refusal.New(reason, "partition", "it cannot be read", "ask again")
		cause, told := kerr.ErrorForCode(dataCodeOf(err)), kerr.ErrorForCode(shareCodeOf(err))
		passing := kerr.IsRetriable(cause) && cause != kerr.CorruptMessage || cause == kerr.FencedStateEpoch
		if passing && !slices.Contains(retried, told) || !passing && told != cause {
			t.Errorf("%s is told as %v", reason, told)
		}
	}
}
