package broker

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/backup"
	"github.com/ister-mq/ister/admin/client"
)

// usedTopic is a topic with a group and a transactional id of the same name.
type usedTopic struct {
	*testCluster
	name   string
	kafka  *kgo.Client
	writer *kgo.Client // nil unless a transaction is open
	ending kgo.TransactionEndTry
}

// topicStates are the kinds of state that a cluster keeps about a topic, each with a way to cause it.
var topicStates = map[string]func(*usedTopic){
	"producer":          func(u *usedTopic) { u.writeWith(u.eagerClient()) },
	"committed-offset":  func(u *usedTopic) { u.setPosition(u.name, u.name, 2, "") },
	"records-to-commit": func(u *usedTopic) { u.beginWith(kgo.TryCommit, u.name) },
	"records-to-abort":  func(u *usedTopic) { u.beginWith(kgo.TryAbort, u.name) },
	"offset-to-commit":  func(u *usedTopic) { u.leavePending(kgo.TryCommit) },
	"offset-to-abort":   func(u *usedTopic) { u.leavePending(kgo.TryAbort) },
	"share-position": func(u *usedTopic) {
		eventually(u.t, "the share group has a position", func() bool {
			altered, err := kadm.NewClient(u.kafka).AlterShareGroupOffsets(u.context(), u.name, u.offset(2))
			return errors.Join(err, altered.Error()) == nil
		})
	},
	"log-start": func(u *usedTopic) {
		deleted, err := kadm.NewClient(u.kafka).DeleteRecords(u.context(), u.offset(2))
		u.mustNot(errors.Join(err, deleted.Error()))
	},
	"setting": func(u *usedTopic) {
		change := []kadm.AlterConfig{{Name: "retention.ms", Value: new("77777777")}}
		altered, err := kadm.NewClient(u.kafka).AlterTopicConfigs(u.context(), change, u.name)
		u.mustNot(err)
		u.mustNot(altered[0].Err)
	},
}

func (u *usedTopic) offset(at int64) (offsets kadm.Offsets) {
	offsets.AddOffset(u.name, 0, at, -1)
	return offsets
}

func (u *usedTopic) writeWith(producer *kgo.Client) {
	u.mustNot(producer.ProduceSync(u.context(), &kgo.Record{Topic: u.name}).FirstErr())
}

// beginWith opens a transaction with a record for a topic.
func (u *usedTopic) beginWith(ending kgo.TransactionEndTry, topic string) {
	u.ending = ending
	u.writer = u.client(kgo.TransactionalID(u.name), kgo.TransactionTimeout(10*time.Minute), kgo.AlwaysRetryEOF())
	u.mustNot(u.writer.BeginTransaction())
	u.mustNot(u.writer.ProduceSync(u.context(), &kgo.Record{Topic: topic}).FirstErr())
}

func (u *usedTopic) leavePending(ending kgo.TransactionEndTry) {
	u.beginWith(ending, "output")
	request := kmsg.NewPtrTxnOffsetCommitRequest()
	request.TransactionalID = u.name
	request.Group = u.name
	var err error
	request.ProducerID, request.ProducerEpoch, err = u.writer.ProducerID(u.context())
	u.mustNot(err)
	request.Topics = []kmsg.TxnOffsetCommitRequestTopic{{
		Topic: u.name, TopicID: u.nodes[0].broker.Image().TopicByKafkaName(u.name).ID,
		Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 2, LeaderEpoch: -1}},
	}}
	eventually(u.t, "the offset is pending", func() bool {
		response, err := request.RequestWith(u.context(), u.kafka)
		return err == nil && response.Topics[0].Partitions[0].ErrorCode == 0
	})
}

func (u *usedTopic) endTransaction() {
	if u.writer == nil {
		return
	}
	u.mustNot(u.writer.EndTransaction(u.context(), u.ending))
	eventually(u.t, "the markers are written", func() bool {
		described, _ := kadm.NewClient(u.kafka).DescribeTransactions(u.context(), u.name)
		return slices.Contains([]string{"CompleteCommit", "CompleteAbort"}, described[u.name].State)
	})
}

// shownState is all that clients and operators are shown about a topic.
type shownState struct {
	Start, Stable, End          int64
	Producers                   int
	Retention                   string
	Fetched, Position           int64 // of the group, by OffsetFetch and by the admin API
	IsUnstable, IsInTransaction bool
}

func (u *usedTopic) shown() (s shownState) {
	eventually(u.t, "the state of "+u.name+" is shown", func() bool {
		s = shownState{}
		return errors.Join(u.showLog(&s), u.showGroup(&s), u.showTransaction(&s)) == nil
	})
	return s
}

func (u *usedTopic) showLog(s *shownState) error {
	admin := kadm.NewClient(u.kafka)
	s.Start = u.listed(admin.ListStartOffsets, u.name)
	s.Stable = u.listed(admin.ListCommittedOffsets, u.name)
	s.End = u.listed(admin.ListEndOffsets, u.name)
	s.Retention = u.nodes[0].broker.Image().TopicByKafkaName(u.name).Config["retention.ms"]
	described, err := admin.DescribeProducers(u.context(), kadm.TopicsSet{u.name: {0: {}}})
	partition := described[u.name].Partitions[0]
	s.Producers = len(partition.ActiveProducers)
	return errors.Join(err, partition.Err)
}

func (u *usedTopic) showGroup(s *shownState) error {
	described, err := u.admin.Groups.DescribeGroup(u.context(), &adminv1.DescribeGroupRequest{GroupId: u.name})
	if err != nil && !client.IsReason(err, "GROUP_NOT_FOUND") {
		return err
	}
	for _, p := range described.GetGroup().GetPositions() {
		s.Position = p.GetCommitted().GetValue()
	}
	request := kmsg.NewPtrOffsetFetchRequest()
	request.RequireStable = true
	request.Group = u.name
	request.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: u.name, Partitions: []int32{0}}}
	response, err := request.RequestWith(u.context(), u.kafka)
	if err != nil || response.ErrorCode != 0 {
		return errors.Join(err, kerr.CoordinatorNotAvailable)
	}
	p := response.Topics[0].Partitions[0]
	s.Fetched = max(0, p.Offset)
	s.IsUnstable = p.ErrorCode == kerr.UnstableOffsetCommit.Code
	if s.IsUnstable {
		return nil
	}
	return kerr.ErrorForCode(p.ErrorCode)
}

func (u *usedTopic) showTransaction(s *shownState) error {
	if u.writer == nil {
		return nil
	}
	described, err := kadm.NewClient(u.kafka).DescribeTransactions(u.context(), u.name)
	s.IsInTransaction = described[u.name].Topics.Lookup(u.name, 0)
	return errors.Join(err, described[u.name].Err)
}

// succession is a cluster with two topics for each kind of state. One is created again, and the other is restored.
type succession struct {
	*testCluster
	created, restored []*usedTopic
	store             backup.Store
	saved             *backup.Manifest
}

// savedRecords is the number of records that each topic has in the backup.
const savedRecords = 3

func newSuccession(t *testing.T, nodes int) *succession {
	s := &succession{testCluster: newTestCluster(t, nodes)}
	kafka := s.eagerClient(kgo.DisableIdempotentWrite(), kgo.AlwaysRetryEOF())
	create := func(name string) *usedTopic {
		u := &usedTopic{testCluster: s.testCluster, name: name, kafka: kafka}
		s.mustCreate(&adminv1.CreateTopicRequest{Name: "/default/" + name})
		for range savedRecords {
			u.writeWith(kafka)
		}
		return u
	}
	states := slices.Sorted(maps.Keys(topicStates))
	for _, state := range states {
		s.restored = append(s.restored, create("restored-"+state))
	}
	s.store, _ = newStore(t)
	s.saved = s.backUp(s.store).Manifest
	create("output")
	for i, state := range states {
		s.created = append(s.created, create("created-"+state))
		s.awaitSpread()
		for _, u := range []*usedTopic{s.created[i], s.restored[i]} {
			before := u.shown()
			topicStates[state](u)
			eventually(t, u.name+" shows its state", func() bool { return u.shown() != before })
		}
	}
	return s
}

func (s *succession) replaceTopics() {
	for _, u := range slices.Concat(s.created, s.restored) {
		_, err := s.admin.Topics.DeleteTopic(s.context(), &adminv1.DeleteTopicRequest{Name: "/default/" + u.name})
		s.mustNot(err)
	}
	for _, u := range s.created {
		s.mustCreate(&adminv1.CreateTopicRequest{Name: "/default/" + u.name})
	}
	s.awaitSpread()
	_, err := backup.Restore(s.context(), s.backupOptions(s.store), s.saved, backup.What{})
	s.mustNot(err)
	s.awaitSpread()
}

// replaceCoordinators restarts each node in turn, so that every coordinator loads its state from the log.
func (s *succession) replaceCoordinators() {
	for _, n := range s.nodes {
		n.stop(s.t)
		n.start(s.t)
		n.ready(s.t)
	}
}

func (s *succession) expectNoState(when string) {
	for _, u := range slices.Concat(s.created, s.restored) {
		var want shownState
		if slices.Contains(s.restored, u) {
			want = shownState{Stable: savedRecords, End: savedRecords}
		}
		if got := u.shown(); got != want {
			s.t.Errorf("%s, %s shows %+v, expected %+v", when, u.name, got, want)
		}
	}
}

// The rule: state belongs to a topic's id, so a later topic of the same name shows none of it. Each kind of state meets
// both kinds of successor, with and without new coordinators between all steps.
func TestStateBelongsToTheTopicID(t *testing.T) {
	t.Parallel()
	for nodes, between := range map[int]func(*succession){1: func(*succession) {}, 3: (*succession).replaceCoordinators} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			t.Parallel()
			s := newSuccession(t, nodes)
			between(s)
			s.replaceTopics()
			between(s)
			s.expectNoState("while transactions are open")
			for _, u := range slices.Concat(s.created, s.restored) {
				u.endTransaction()
			}
			s.expectNoState("after the transactions")
			between(s)
			s.expectNoState("at the end")
		})
	}
}
