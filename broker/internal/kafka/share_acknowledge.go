package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/share"
)

func init() {
	register(api{
		key: kmsg.ShareAcknowledge, name: "ShareAcknowledge", min: 1, max: 2, flexible: 0, bytesMax: 2 << 20,
		rights: rights{whole: all(may(access.Read, access.Group)), each: all(may(access.Read, access.Topic))},
		start:  later(shareAcknowledge),
	})
}

// shareMemberIDMax is the length of a UUID as text, and what Kafka allows.
const shareMemberIDMax = 36

// shareMemberOf names who asks; false without a group or a member.
func shareMemberOf(id, member *string) (ShareMember, bool) {
	if id == nil || member == nil || *id == "" || *member == "" || len(*member) > shareMemberIDMax {
		return ShareMember{}, false
	}
	return ShareMember{Group: group.ID(*id), Member: share.Member(*member)}, true
}

func shareAcknowledge(ctx context.Context, k *call, req *kmsg.ShareAcknowledgeRequest, resp *kmsg.ShareAcknowledgeResponse,
	answered func()) {
	l := k.connection.listener
	refuse := func(e *kerr.Error) {
		resp.ErrorCode, resp.ErrorMessage = e.Code, &e.Description
		answered()
	}
	who, isNamed := shareMemberOf(req.GroupID, req.MemberID)
	if !isNamed {
		refuse(kerr.InvalidRequest)
		return
	}
	if req.ShareSessionEpoch == shareSessionNew { // only a fetch opens one
		refuse(kerr.InvalidShareSessionEpoch)
		return
	}
	session, refused := l.shares.next(who, req.ShareSessionEpoch)
	if refused != nil {
		refuse(refused)
		return
	}
	var all []ShareAcknowledgement
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			one := ShareAcknowledgement{ID: model.Partition{Topic: t.TopicID, Index: p.Partition}, IsRenewal: req.IsRenewAck}
			for _, b := range p.AcknowledgementBatches {
				one.Answers = append(one.Answers, acknowledgementOf(b.FirstOffset, b.LastOffset, b.AcknowledgeTypes))
			}
			all = append(all, one)
		}
	}
	im := l.backend.View().Image
	resp.AcquisitionLockTimeoutMillis = int32(im.GroupNumber(string(who.Group), metadata.KeyShareLock))
	l.shares.touch(session, all)
	k.connection.fetches.Go(func() {
		l.answerAcknowledged(resp, all, l.backend.AcknowledgeShares(ctx, who, all))
		if req.ShareSessionEpoch == shareSessionLast {
			l.shares.end(who, session, l.backend)
		}
		answered()
	})
}

func (l *listener) answerAcknowledged(resp *kmsg.ShareAcknowledgeResponse, all []ShareAcknowledgement, errs []error) {
	leaders := hints{backend: l.backend}
	for i, a := range all {
		out := kmsg.NewShareAcknowledgeResponseTopicPartition()
		out.Partition, out.ErrorCode, out.ErrorMessage = a.ID.Index, dataCodeOf(errs[i]), messageOf(errs[i])
		out.CurrentLeader.LeaderID, out.CurrentLeader.LeaderEpoch = -1, -1
		if out.ErrorCode == kerr.NotLeaderForPartition.Code {
			if hint := leaders.add(a.ID); hint != nil {
				out.CurrentLeader.LeaderID, out.CurrentLeader.LeaderEpoch = int32(hint.leader), int32(hint.epoch)
			}
		}
		if n := len(resp.Topics); n == 0 || resp.Topics[n-1].TopicID != a.ID.Topic {
			resp.Topics = append(resp.Topics, kmsg.ShareAcknowledgeResponseTopic{TopicID: a.ID.Topic})
		}
		t := &resp.Topics[len(resp.Topics)-1]
		t.Partitions = append(t.Partitions, out)
	}
	for _, n := range leaders.nodes {
		host, port, _ := hostPort(leaders.view, n)
		resp.NodeEndpoints = append(
			resp.NodeEndpoints,
			kmsg.ShareAcknowledgeResponseNodeEndpoint{NodeID: int32(n.ID), Host: host, Port: port, Rack: optional(n.Rack)},
		)
	}
}
