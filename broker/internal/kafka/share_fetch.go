package kafka

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

func init() {
	register(api{
		key: kmsg.ShareFetch, name: "ShareFetch", min: 1, max: 2, flexible: 0, bytesMax: 2 << 20,
		rights: rights{whole: all(may(access.Read, access.Group)), each: all(may(access.Read, access.Topic))},
		start:  (*connection).startShareFetch,
	})
}

const (
	// shareFetchBytesMax bounds the records of one answer. They are copied once when it is written.
	shareFetchBytesMax = 2 << 20
)

// The modes in which a client wants records (KIP-1206).
const shareStrict = 1 // no more than it says, also when that cuts a batch

// startShareFetch starts the long poll and returns at once, as startFetch does.
func (c *connection) startShareFetch(ctx context.Context, k *call, body []byte) error {
	if err := c.enterLarge(ctx, k); err != nil {
		c.finish(k)
		return err
	}
	decoded, err := c.decode(ctx, k, body)
	if decoded == nil {
		return err
	}
	f := &shareFetchCall{c: c, req: decoded.(*kmsg.ShareFetchRequest), resp: k.response.(*kmsg.ShareFetchResponse)}
	if refused := f.resolve(ctx); refused != nil {
		f.resp.ErrorCode, f.resp.ErrorMessage = refused.Code, &refused.Description
		return c.pushAnswered(ctx, k)
	}
	if len(f.fetch.Partitions) > 0 {
		if err := c.hold(ctx, k, f.fetch.Reads.MaxBytes); err != nil { // for the copy
			c.finish(k)
			return err
		}
	}
	k.after = f.release
	if err := c.push(ctx, k); err != nil {
		return err
	}
	c.fetches.Go(func() {
		ids := f.fetch.Partitions
		watch := k.watchRead(f.fetch.MaxWait, len(ids), func(i int) model.Partition { return ids[i] })
		f.run(ctx)
		watch.stop()
		c.queue.complete(k)
	})
	return nil
}

// shareFetchCall is one request: first the member's answers to what it has, then more records.
type shareFetchCall struct {
	c       *connection
	req     *kmsg.ShareFetchRequest
	resp    *kmsg.ShareFetchResponse
	who     ShareMember
	session *shareSession
	said    []ShareAcknowledgement
	fetch   ShareFetch
	denied  []model.Partition // of the session, which the client may not read any more
	closed  []model.Partition // of the session, which are being restored
	free    func()
}

func (f *shareFetchCall) release() {
	if f.free != nil {
		f.free()
	}
	f.fetch.Reads.Drop()
}

// resolve judges the request and finds its session.
func (f *shareFetchCall) resolve(ctx context.Context) *kerr.Error {
	who, isNamed := shareMemberOf(f.req.GroupID, f.req.MemberID)
	if !isNamed {
		return kerr.InvalidRequest
	}
	// A request that prolongs locks fetches nothing, and has to say so (KIP-1222).
	if r := f.req; r.IsRenewAck && (r.MaxBytes != 0 || r.MinBytes != 0 || r.MaxRecords != 0 || r.MaxWaitMillis != 0) {
		return kerr.InvalidRequest
	}
	f.who = who
	im := f.c.backend.View().Image
	var add, forget []model.Partition
	for _, t := range f.req.Topics {
		for _, p := range t.Partitions {
			id := model.Partition{Topic: t.TopicID, Index: p.Partition}
			add = append(add, id)
			if len(p.AcknowledgementBatches) == 0 {
				continue
			}
			one := ShareAcknowledgement{ID: id, IsRenewal: f.req.IsRenewAck}
			for _, b := range p.AcknowledgementBatches {
				one.Answers = append(one.Answers, acknowledgementOf(b.FirstOffset, b.LastOffset, b.AcknowledgeTypes))
			}
			f.said = append(f.said, one)
		}
	}
	if len(add) > fetchSparePartitions+2*im.PartitionCount() {
		return kerr.InvalidRequest // many more than there are
	}
	for _, t := range f.req.ForgottenTopicsData {
		for _, index := range t.Partitions {
			forget = append(forget, model.Partition{Topic: t.TopicID, Index: index})
		}
	}
	sessions := &f.c.shares
	var refused *kerr.Error
	if f.req.ShareSessionEpoch == shareSessionNew {
		if len(f.said) > 0 {
			return kerr.InvalidRequest
		}
		f.session, refused = sessions.begin(ctx, who, f.c.backend)
	} else {
		f.session, refused = sessions.next(who, f.req.ShareSessionEpoch)
	}
	if refused != nil {
		return refused
	}
	sessions.touch(f.session, f.said)
	if f.req.ShareSessionEpoch == shareSessionLast || f.req.IsRenewAck {
		return nil
	}
	f.fetch = ShareFetch{
		Partitions: sessions.change(f.session, add, forget),
		MaxWait:    min(time.Duration(max(0, f.req.MaxWaitMillis))*time.Millisecond, f.c.cfg.WaitMax),
		RecordsMax: int(f.req.MaxRecords), IsStrict: f.req.ShareAcquireMode == shareStrict,
		Reads: dataapi.FetchRequest{MaxBytes: min(max(0, int(f.req.MaxBytes)), shareFetchBytesMax), Memory: f.c.memory},
	}
	f.fetch.Partitions = slices.DeleteFunc(f.fetch.Partitions, func(id model.Partition) bool {
		t := im.Topics.Get(id.Topic)
		if t == nil || f.c.guard.mayUse(access.Read, t.ID, t.Name.Kafka()) {
			return false
		}
		f.c.guard.report(kmsg.ShareFetch, access.Read, access.Resource{Type: access.Topic, Name: t.Name.Kafka()})
		f.denied = append(f.denied, id)
		return true
	})
	f.fetch.Partitions = slices.DeleteFunc(f.fetch.Partitions, func(id model.Partition) bool {
		if t := im.Topics.Get(id.Topic); t == nil || !t.IsClosed() {
			return false
		}
		f.closed = append(f.closed, id)
		return true
	})
	return nil
}

func (f *shareFetchCall) run(ctx context.Context) {
	backend := f.c.backend
	answer := map[model.Partition]*kmsg.ShareFetchResponseTopicPartition{}
	var order []model.Partition
	at := func(id model.Partition) *kmsg.ShareFetchResponseTopicPartition {
		if answer[id] == nil {
			p := kmsg.NewShareFetchResponseTopicPartition()
			p.Partition, p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch = id.Index, -1, -1
			answer[id] = &p
			order = append(order, id)
		}
		return answer[id]
	}
	if len(f.said) > 0 {
		for i, err := range backend.AcknowledgeShares(ctx, f.who, f.said) {
			p := at(f.said[i].ID)
			p.AcknowledgeErrorCode, p.AcknowledgeErrorMessage = dataCodeOf(err), messageOf(err)
		}
		f.fetch.MaxWait = 0 // the client waits for these answers
	}
	for _, id := range f.denied {
		at(id).ErrorCode = kerr.TopicAuthorizationFailed.Code
	}
	for _, id := range f.closed {
		at(id).ErrorCode = kerr.NotLeaderForPartition.Code
	}
	leaders := hints{backend: backend}
	if f.req.ShareSessionEpoch == shareSessionLast {
		f.c.shares.end(f.who, f.session, backend)
	} else if len(f.fetch.Partitions) > 0 {
		var got ShareFetched
		if f.fetch.RecordsMax > 0 { // A member that asks for no records only acknowledges.
			got = backend.FetchShares(ctx, f.who, &f.fetch)
		}
		f.free = got.Release
		for i := range got.Partitions {
			fillShared(at(got.Partitions[i].ID), &got.Partitions[i], int64(f.req.BatchSize), &leaders)
		}
		for _, id := range f.c.shares.tell(f.session) {
			at(id)
		}
	}
	f.resp.AcquisitionLockTimeoutMillis = int32(backend.View().Image.GroupNumber(string(f.who.Group), metadata.KeyShareLock))
	byTopic := map[model.TopicID]int{}
	for _, id := range order {
		if p := answer[id]; p.ErrorCode == 0 && p.AcknowledgeErrorCode == 0 {
			p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch = 0, 0 // Kafka's default; only errors have a hint.
		}
		i, isThere := byTopic[id.Topic]
		if !isThere {
			i = len(f.resp.Topics)
			byTopic[id.Topic] = i
			f.resp.Topics = append(f.resp.Topics, kmsg.ShareFetchResponseTopic{TopicID: id.Topic})
		}
		f.resp.Topics[i].Partitions = append(f.resp.Topics[i].Partitions, *answer[id])
	}
	for _, n := range leaders.nodes {
		host, port, _ := hostPort(leaders.view, n)
		f.resp.NodeEndpoints = append(
			f.resp.NodeEndpoints,
			kmsg.ShareFetchResponseNodeEndpoint{NodeID: int32(n.ID), Host: host, Port: port, Rack: optional(n.Rack)},
		)
	}
}

// shareCodeOf is the error of a partition that cannot be fetched from. Java's share consumer retries after only a few
// codes, and throws the others at the application. So any other passing error, such as a group coordinator that is
// away, is told as REPLICA_NOT_AVAILABLE.
func shareCodeOf(err error) int16 {
	code := dataCodeOf(err)
	switch cause := kerr.ErrorForCode(code); cause {
	case kerr.NotLeaderForPartition, kerr.KafkaStorageError, kerr.FencedLeaderEpoch, kerr.UnknownLeaderEpoch,
		kerr.OffsetNotAvailable, kerr.UnknownTopicOrPartition, kerr.UnknownTopicID, kerr.CorruptMessage:
	default:
		if kerr.IsRetriable(cause) || cause == kerr.FencedStateEpoch {
			return kerr.ReplicaNotAvailable.Code
		}
	}
	return code
}

// fillShared answers for one partition. Neighbouring records that were delivered equally often are one range, which ends
// with the batch in which it reaches rangeSize.
func fillShared(out *kmsg.ShareFetchResponseTopicPartition, p *SharePartition, rangeSize int64, leaders *hints) {
	out.ErrorCode, out.ErrorMessage, out.Records = shareCodeOf(p.Err), messageOf(p.Err), p.Records
	if out.ErrorCode == kerr.NotLeaderForPartition.Code {
		if hint := leaders.add(p.ID); hint != nil {
			out.CurrentLeader.LeaderID, out.CurrentLeader.LeaderEpoch = int32(hint.leader), int32(hint.epoch)
		}
	}
	for _, l := range p.Locked {
		if n := len(out.AcquiredRecords); n > 0 {
			last := &out.AcquiredRecords[n-1]
			first := int64(l.First)
			if last.LastOffset+1 == first && last.DeliveryCount == l.Deliveries && first-last.FirstOffset < rangeSize {
				last.LastOffset = int64(l.Last)
				continue
			}
		}
		out.AcquiredRecords = append(out.AcquiredRecords, kmsg.ShareFetchResponseTopicPartitionAcquiredRecord{
			FirstOffset: int64(l.First), LastOffset: int64(l.Last), DeliveryCount: l.Deliveries,
		})
	}
}

// sharedBytes is the size of the records in an answer.
func sharedBytes(resp *kmsg.ShareFetchResponse) int {
	bytes := 0
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			bytes += len(t.Partitions[i].Records)
		}
	}
	return bytes
}
