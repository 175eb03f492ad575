package realnode

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/admin/backup"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// The groups of the applications. They read partition 0 of keptTopic.
const (
	classicApplication  = "gr\xfcn"
	consumerApplication = "gr\xfdn"
	shareApplication    = "crew"
)

// applicationPause is the longest time between two steps of an application.
const applicationPause = 200 * time.Millisecond

// applications run on a cluster while it is restored: a plain, an idempotent and a transactional producer, and a
// member of each kind of group. Each ends when it has worked with the restored topic.
type applications struct {
	cluster *cluster
	dice    *dice
	// end and position are where the partition and the groups have to be after the restore.
	end, position int64
	isRestored    atomic.Bool
	work          sync.WaitGroup

	mu      sync.Mutex        // guards the fields below
	acked   map[string]int64  // has the offset of each value that a producer was promised.
	waiting map[string]string // has the last error of each application that has not ended.
}

func startApplications(c *cluster, d *dice, m *backup.Manifest) *applications {
	a := &applications{cluster: c, dice: d, acked: map[string]int64{}, waiting: map[string]string{}}
	a.end = m.Topics[slices.IndexFunc(m.Topics, func(t backup.Topic) bool { return t.KafkaName == keptTopic })].Partitions[0].End
	a.position = min(savedPosition, a.end)
	if d.intN(2) == 0 { // One of them creates its topic when it starts, before the restore or just then.
		a.work.Go(func() {
			_ = sleep.For(c.ctx, d.upTo(applicationPause))
			cl := c.load.client()
			defer cl.Close()
			_, _ = kadm.NewClient(cl).CreateTopic(c.ctx, int32(1+d.intN(3)), -1, nil, keptTopic) // It may be too late.
		})
	}
	for _, kind := range []string{"plain", "idempotent", "transactional"} {
		if d.intN(2) == 0 {
			a.start(kind, (&writer{applications: a, kind: kind}).step)
		}
	}
	a.start("classic", (&reader{applications: a, group: classicApplication, generation: -1}).stepClassic)
	a.start("consumer", (&reader{applications: a, group: consumerApplication}).stepConsumer)
	a.start("share", (&reader{applications: a, group: shareApplication}).stepShare)
	_ = sleep.For(c.ctx, time.Duration(d.intN(2))*d.upTo(10*applicationPause))
	return a
}

// errAgain has an application take another step.
var errAgain = errors.New("it has not worked with the restored topic yet")

// start repeats the step of an application until it succeeds.
func (a *applications) start(name string, step func(*kgo.Client) error) {
	a.note(name, errAgain)
	a.work.Go(func() {
		cl := a.cluster.load.client(kgo.RequestRetries(0))
		defer cl.Close()
		for err := errAgain; err != nil && a.cluster.ctx.Err() == nil; a.note(name, err) {
			_ = sleep.For(a.cluster.ctx, a.dice.upTo(applicationPause))
			err = step(cl)
		}
	})
}

func (a *applications) note(name string, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.waiting, name)
	if err != nil {
		a.waiting[name] = err.Error()
	}
}

// finish waits for the applications, and reports whether the run goes on.
func (a *applications) finish(isRestored bool) bool {
	defer a.work.Wait()
	a.isRestored.Store(true)
	return isRestored && a.cluster.until("have the applications go on after the restore", finishBound, func() string {
		a.mu.Lock()
		defer a.mu.Unlock()
		if len(a.waiting) > 0 {
			return fmt.Sprint(a.waiting)
		}
		return a.cluster.allReady()
	})
}

// isFromBackup reports whether a restore has created the topic of an id. Nodes know a topic before clients do, but
// one may have lost its power since.
func (a *applications) isFromBackup(id [16]byte) bool {
	t := a.cluster.image().Topics.Get(id)
	return t != nil && (t.IsBeingFilled() || t.RestoredFrom() != "")
}

// writer is a producer.
type writer struct {
	*applications
	kind string
	sent int
}

// step writes one record with a new client, as a program does that is started again and again.
func (w *writer) step(*kgo.Client) error {
	isLast := w.isRestored.Load()
	options := []kgo.Opt{kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0), kgo.UnknownTopicRetries(-1)}
	switch w.kind {
	case "plain":
		options = append(options, kgo.DisableIdempotentWrite())
	case "transactional":
		options = append(options, kgo.TransactionalID("application"), kgo.TransactionTimeout(transferTimeout))
	}
	cl := w.cluster.load.client(options...)
	defer cl.Close()
	ctx, cancel := context.WithTimeout(w.cluster.ctx, transferTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, cl.Close)()         // An idempotent producer never gives up a record that it has sent.
	if _, _, err := cl.ProducerID(ctx); err != nil { // See load.identified.
		return err
	}
	isTransaction := w.kind == "transactional"
	if isTransaction {
		if err := cl.BeginTransaction(); err != nil {
			return err
		}
	}
	w.sent++
	r := &kgo.Record{Topic: keptTopic, Value: fmt.Appendf(nil, "%s %d", w.kind, w.sent)}
	err := cl.ProduceSync(ctx, r).FirstErr()
	if err == nil && isTransaction {
		err = cl.EndTransaction(ctx, kgo.TryCommit)
	}
	if err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.acked[string(r.Value)] = r.Offset; !isLast {
		return errAgain
	}
	return nil
}

// reader is a member of a group that speaks the protocol by hand.
type reader struct {
	*applications
	group      string
	member     string
	generation int32
}

// coordinator finds the group's coordinator anew for each heartbeat.
func (r *reader) coordinator(cl *kgo.Client) kmsg.Requestor {
	return &coordinatorClient{client: cl, group: r.group}
}

func (r *reader) stepClassic(cl *kgo.Client) error {
	if r.generation >= 0 {
		beat := kmsg.NewPtrHeartbeatRequest()
		beat.Group, beat.MemberID, beat.Generation = r.group, r.member, r.generation
		if answer, err := ask[*kmsg.HeartbeatResponse](r.cluster, cl, beat, 0); err == nil && answer.ErrorCode == 0 {
			return r.read(cl)
		}
	}
	const session = 6 * time.Second
	r.generation = -1
	join := kmsg.NewPtrJoinGroupRequest()
	join.Group, join.MemberID, join.ProtocolType = r.group, r.member, "consumer"
	join.SessionTimeoutMillis, join.RebalanceTimeoutMillis = int32(session.Milliseconds()), int32(session.Milliseconds())
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{keptTopic}}
	join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}}
	joined, err := ask[*kmsg.JoinGroupResponse](r.cluster, cl, join, session)
	if err != nil {
		return err
	}
	if r.member = joined.MemberID; joined.ErrorCode == kerr.UnknownMemberID.Code {
		r.member = ""
	}
	if joined.ErrorCode != 0 {
		return kerr.ErrorForCode(joined.ErrorCode)
	}
	sync := kmsg.NewPtrSyncGroupRequest()
	sync.Group, sync.MemberID, sync.Generation = r.group, r.member, joined.Generation
	sync.ProtocolType, sync.Protocol = &join.ProtocolType, joined.Protocol
	synced, err := ask[*kmsg.SyncGroupResponse](r.cluster, cl, sync, session)
	if err == nil && synced.ErrorCode == 0 {
		r.generation = joined.Generation
	}
	return errors.Join(err, errAgain)
}

func (r *reader) stepConsumer(cl *kgo.Client) error {
	r.member = "member"
	beat := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	beat.Group, beat.MemberID, beat.MemberEpoch = r.group, r.member, r.generation
	beat.SubscribedTopicNames, beat.Topics = []string{keptTopic}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	beat.RebalanceTimeoutMillis = int32(finishBound.Milliseconds())
	answer, err := ask[*kmsg.ConsumerGroupHeartbeatResponse](r.cluster, r.coordinator(cl), beat, 0)
	if r.generation = 0; err != nil || answer.ErrorCode != 0 {
		return errors.Join(err, errAgain)
	}
	r.generation = answer.MemberEpoch
	return r.read(cl)
}

// partition looks the topic up, as a client does.
func (r *reader) partition(cl *kgo.Client) (id [16]byte, leader int32, _ error) {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: kmsg.StringPtr(keptTopic)}}
	answer, err := ask[*kmsg.MetadataResponse](r.cluster, cl, request, 0)
	if err != nil || len(answer.Topics) != 1 || len(answer.Topics[0].Partitions) == 0 {
		return id, 0, errors.Join(err, kerr.UnknownTopicOrPartition)
	}
	t := answer.Topics[0]
	if leader = t.Partitions[0].Leader; leader < 0 && len(t.Partitions[0].ISR) > 0 {
		leader = t.Partitions[0].ISR[0] // This client does not wait for a leader, so that the broker has to refuse it.
	}
	return t.TopicID, leader, nil
}

// read asks where to go on, and fetches there. In a topic that is not the restored one it commits instead.
func (r *reader) read(cl *kgo.Client) error {
	id, leader, err := r.partition(cl)
	if err != nil {
		return err
	}
	if !r.isFromBackup(id) {
		return errors.Join(r.commitInOld(cl, id), errAgain)
	}
	request := kmsg.NewPtrOffsetFetchRequest()
	request.RequireStable = r.group == consumerApplication
	request.Groups = []kmsg.OffsetFetchRequestGroup{{Group: r.group, MemberEpoch: -1,
		Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: keptTopic, TopicID: id, Partitions: []int32{0}}}}}
	told, err := ask[*kmsg.OffsetFetchResponse](r.cluster, cl, request, 0)
	if err != nil || len(told.Groups) != 1 || told.Groups[0].ErrorCode != 0 || len(told.Groups[0].Topics) != 1 {
		return errors.Join(err, errors.New("the coordinator tells no position"))
	}
	at := told.Groups[0].Topics[0].Partitions[0]
	if at.ErrorCode != 0 {
		return kerr.ErrorForCode(at.ErrorCode)
	}
	if at.Offset != r.position {
		r.cluster.fail("restore-closed", "group %q was told to go on at %d, and was at %d", r.group, at.Offset, r.position)
	}
	one := kmsg.NewFetchRequestTopicPartition()
	one.PartitionMaxBytes = 1
	fetch := kmsg.NewPtrFetchRequest()
	fetch.Topics = []kmsg.FetchRequestTopic{{TopicID: id, Partitions: []kmsg.FetchRequestTopicPartition{one}}}
	got, err := ask[*kmsg.FetchResponse](r.cluster, cl.Broker(int(leader)), fetch, 0)
	if err != nil || len(got.Topics) != 1 {
		return errors.Join(err, errAgain)
	}
	p := got.Topics[0].Partitions[0]
	if p.ErrorCode == 0 && r.cluster.image().Topics.Get(id) != nil && r.cluster.image().Topics.Get(id).IsClosed() {
		r.cluster.fail("restore-closed", "a consumer read up to %d of %d in a topic under restore", p.HighWatermark, r.end)
	}
	return kerr.ErrorForCode(p.ErrorCode)
}

// commitInOld commits for a topic that an application has created.
func (r *reader) commitInOld(cl *kgo.Client, id [16]byte) error {
	if r.cluster.image().Topics.Get(id) == nil {
		return nil
	}
	commit := kmsg.NewPtrOffsetCommitRequest()
	commit.Group, commit.MemberID, commit.Generation = r.group, r.member, r.generation
	commit.Topics = []kmsg.OffsetCommitRequestTopic{
		{TopicID: id, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{LeaderEpoch: -1}}},
	}
	_, err := ask[*kmsg.OffsetCommitResponse](r.cluster, cl, commit, 0)
	return err
}

func (r *reader) stepShare(cl *kgo.Client) error {
	r.member = "member"
	beat := kmsg.NewPtrShareGroupHeartbeatRequest()
	beat.GroupID, beat.MemberID, beat.MemberEpoch = r.group, r.member, r.generation
	beat.SubscribedTopicNames = []string{keptTopic}
	answer, err := ask[*kmsg.ShareGroupHeartbeatResponse](r.cluster, r.coordinator(cl), beat, 0)
	if r.generation = 0; err != nil || answer.ErrorCode != 0 {
		return errors.Join(err, errAgain)
	}
	r.generation = answer.MemberEpoch
	id, leader, err := r.partition(cl)
	if err != nil {
		return err
	}
	fetch := kmsg.NewPtrShareFetchRequest()
	fetch.GroupID, fetch.MemberID, fetch.MaxBytes, fetch.MaxRecords, fetch.BatchSize = &r.group, &r.member, 1<<20, 1, 1
	fetch.Topics = []kmsg.ShareFetchRequestTopic{{TopicID: id, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}}
	got, err := ask[*kmsg.ShareFetchResponse](r.cluster, cl.Broker(int(leader)), fetch, 0)
	switch {
	case err != nil || !r.isFromBackup(id):
		return errors.Join(err, errAgain)
	case r.position == r.end && r.isRestored.Load():
		return nil // There may be nothing to deliver.
	case len(got.Topics) == 0 || len(got.Topics[0].Partitions[0].AcquiredRecords) == 0:
		return errAgain
	}
	// Records of an answer that was lost stay locked, so later ones may come first.
	if first := got.Topics[0].Partitions[0].AcquiredRecords[0].FirstOffset; first < r.position {
		r.cluster.fail("restore-closed", "the share group was given offset %d, and was at %d", first, r.position)
	}
	return nil
}
