package kafka

import (
	"context"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/txn"
)

// No refusal that passes by itself may reach a transactional producer as an error that some client takes as fatal.
func TestCoordinatorsAnswerPassingErrorsAsKafkaDoes(t *testing.T) {
	passing := []error{context.DeadlineExceeded, refusal.New(refusal.NotEnoughReplicas, "s", "m", "")}
	for _, reason := range refusal.Reasons() {
		switch refusal.KindOf(reason) {
		case refusal.Redirect, refusal.Unavailable, refusal.Exhausted:
			passing = append(passing, refusal.New(reason, "s", "m", ""))
		}
	}
	retried := []int16{kerr.NotCoordinator.Code, kerr.CoordinatorNotAvailable.Code, kerr.CoordinatorLoadInProgress.Code}
	for _, err := range passing {
		code := coordinatorCode(err, 0, 2, 4)
		if !slices.Contains(retried, code) && code != kerr.ConcurrentTransactions.Code {
			t.Errorf("%v is answered with %v", err, kerr.ErrorForCode(code))
		}
		if code := txnOffsetCode(err, 0); !slices.Contains(retried, code) {
			t.Errorf("TxnOffsetCommit answers %v with %v", err, kerr.ErrorForCode(code))
		}
	}
}

func TestTxnOffsetCommitAnswersErrorsThatItsVersionsKnow(t *testing.T) {
	a := apiOf(kmsg.TxnOffsetCommit.Int16())
	for reason, want := range map[refusal.Reason]*kerr.Error{
		refusal.StaleMember:            kerr.IllegalGeneration,
		refusal.GroupNotFound:          kerr.IllegalGeneration,
		refusal.ProducerFenced:         kerr.InvalidProducerEpoch,
		refusal.ConcurrentTransactions: kerr.CoordinatorLoadInProgress,
	} {
		for version := a.min; version <= a.max; version++ {
			want := want
			if version >= txnOffsetCommitTopicIDs && want == kerr.IllegalGeneration {
				want = codes[reason]
			}
			if got := txnOffsetCode(refusal.New(reason, "s", "m", ""), version); got != want.Code {
				t.Errorf("version %d answers %s with %v, want %s", version, reason, kerr.ErrorForCode(got), want.Message)
			}
		}
	}
}

// Java sends no EndTxn after a refused AddPartitionsToTxn, so a partition that was added all the same would keep the
// transaction open.
func TestNoPartitionIsAddedBesideADeniedOne(t *testing.T) {
	f, addrs := startCluster(t, 1, Config{})
	f.topic(t, "public", 1)
	f.topic(t, "secret", 1)
	secure(t, f, allow(access.Anonymous, access.Write, access.Topic, "public"),
		allow(access.Anonymous, access.Write, access.TransactionalID, "x"))
	c := dial(t, addrs[0])
	begin := kmsg.NewPtrInitProducerIDRequest()
	begin.TransactionalID, begin.TransactionTimeoutMillis = kmsg.StringPtr("x"), 60_000
	p := c.request(begin, 4).(*kmsg.InitProducerIDResponse)
	add := kmsg.NewPtrAddPartitionsToTxnRequest()
	add.TransactionalID, add.ProducerID, add.ProducerEpoch = "x", p.ProducerID, p.ProducerEpoch
	add.Topics = []kmsg.AddPartitionsToTxnRequestTopic{
		{Topic: "public", Partitions: []int32{0}}, {Topic: "secret", Partitions: []int32{0}},
	}
	var got []int16
	for _, topic := range c.request(add, 3).(*kmsg.AddPartitionsToTxnResponse).Topics {
		got = append(got, topic.Partitions[0].ErrorCode)
	}
	if want := []int16{kerr.OperationNotAttempted.Code, kerr.TopicAuthorizationFailed.Code}; !slices.Equal(got, want) {
		t.Errorf("errors %v, want %v", got, want)
	}
	if d, err := (&fakeNode{fakeCluster: f}).DescribeTransaction("x"); err != nil || d.Phase != txn.Empty {
		t.Errorf("the transaction is %s, %v", d.Phase, err)
	}
}

func TestEitherOfKafkasACLsAllowsWriteTxnMarkers(t *testing.T) {
	for action, want := range map[access.Action]int16{
		access.Alter: 0, access.ClusterAction: 0, access.Describe: kerr.ClusterAuthorizationFailed.Code,
	} {
		f, addrs := startCluster(t, 1, Config{})
		f.topic(t, "t", 1)
		secure(t, f, allow(access.Anonymous, action, access.Cluster, access.ClusterResource.Name))
		req := kmsg.NewPtrWriteTxnMarkersRequest()
		req.Markers = []kmsg.WriteTxnMarkersRequestMarker{{
			ProducerID: 7, Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: "t", Partitions: []int32{0}}},
		}}
		got := dial(t, addrs[0]).request(req, 1).(*kmsg.WriteTxnMarkersResponse).Markers
		if len(got) != 1 || got[0].ProducerID != 7 || got[0].Topics[0].Partitions[0].ErrorCode != want {
			t.Errorf("with %v: %+v, want error %d", action, got, want)
		}
	}
}
