package realnode

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

const (
	// ShareLock is how long simulated share groups lock a record.
	ShareLock = 4 * time.Second
	// ShareDeliveries is more often than any record is delivered, so that none is given up.
	ShareDeliveries = 1000
	// ShareOverlap is how long a leader that was replaced without knowing it may go on delivering.
	ShareOverlap = 2 * time.Second

	shareWait    = 500 * time.Millisecond
	shareRecords = 50
)

// The types of an Acknowledgement.
const (
	AcceptShare  int8 = 1
	ReleaseShare int8 = 2
	RejectShare  int8 = 3
)

// Acknowledgement is a range of records with the answer to all of them.
type Acknowledgement struct {
	First, Last int64
	Type        int8
}

// ShareApplication decides what a ShareClient answers, and learns what comes of that.
type ShareApplication interface {
	// Delivered gets the records of a partition, which were asked for at some time. It returns the answers to them.
	Delivered(member string, p *kmsg.ShareFetchResponseTopicPartition, asked time.Time) []Acknowledgement
	// Acknowledging is called before answers are sent, and Acknowledged once the broker has taken them.
	Acknowledging(index int32, answers []Acknowledgement)
	Acknowledged(index int32, answers []Acknowledgement)
}

// ShareClient is one life of a member of a share group (KIP-932). It speaks the protocol by hand.
type ShareClient struct {
	GroupClient
	Application ShareApplication

	assigned      []int32
	nextHeartbeat time.Time
	sessions      map[model.NodeID]*shareSession
}

// shareSession is what a member reads at one node.
type shareSession struct {
	epoch int32
	// has is false for a partition that the next request adds to the session.
	has     map[int32]bool
	answers map[int32][]Acknowledgement // for the next request
}

// Poll sends a heartbeat if one is due, and fetches once from each leader that image names. It reports whether the
// client is still a member.
func (m *ShareClient) Poll(ctx context.Context, image func() *metadata.Image) bool {
	if !time.Now().Before(m.nextHeartbeat) && !m.heartbeat(ctx) {
		return false
	}
	t := image().Topics.Get(m.TopicID)
	for _, index := range m.assigned {
		if t != nil && int(index) < len(t.Partitions) && t.Partitions[index].Leader != model.NoNode {
			m.sessionAt(t.Partitions[index].Leader).add(index)
		}
	}
	for _, node := range slices.Sorted(maps.Keys(m.sessions)) {
		if !m.fetch(ctx, node, m.sessions[node]) {
			delete(m.sessions, node) // Another one begins, and the locks of this one run out.
		}
	}
	return true
}

func (m *ShareClient) sessionAt(node model.NodeID) *shareSession {
	if m.sessions == nil {
		m.sessions = map[model.NodeID]*shareSession{}
	}
	if m.sessions[node] == nil {
		m.sessions[node] = &shareSession{has: map[int32]bool{}, answers: map[int32][]Acknowledgement{}}
	}
	return m.sessions[node]
}

func (s *shareSession) add(index int32) {
	if _, isKnown := s.has[index]; !isKnown {
		s.has[index] = false
	}
}

// heartbeat reports whether the client is still a member.
func (m *ShareClient) heartbeat(ctx context.Context) bool {
	request := kmsg.NewPtrShareGroupHeartbeatRequest()
	request.GroupID, request.MemberID, request.MemberEpoch = m.Group, m.Member, m.Epoch
	request.SubscribedTopicNames = []string{m.Topic}
	response, err := send[*kmsg.ShareGroupHeartbeatResponse](ctx, m.coordinator(), request, 0)
	if err != nil {
		return true
	}
	if code := response.ErrorCode; code != 0 {
		return code != kerr.UnknownMemberID.Code && code != kerr.FencedMemberEpoch.Code
	}
	m.Epoch = response.MemberEpoch
	m.nextHeartbeat = time.Now().Add(time.Duration(response.HeartbeatIntervalMillis) * time.Millisecond)
	if response.Assignment != nil {
		m.assigned = nil
		for _, t := range response.Assignment.TopicPartitions {
			m.assigned = append(m.assigned, t.Partitions...)
		}
	}
	return true
}

// fetch answers what was delivered before, and gets more. It reports whether the session can go on.
func (m *ShareClient) fetch(ctx context.Context, node model.NodeID, s *shareSession) bool {
	answers := s.answers
	s.answers = map[int32][]Acknowledgement{}
	topic := kmsg.NewShareFetchRequestTopic()
	topic.TopicID = m.TopicID
	for _, index := range slices.Sorted(maps.Keys(s.has)) {
		if s.has[index] && len(answers[index]) == 0 {
			continue
		}
		s.has[index] = true
		p := kmsg.NewShareFetchRequestTopicPartition()
		p.Partition = index
		for _, a := range answers[index] {
			p.AcknowledgementBatches = append(p.AcknowledgementBatches,
				kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{
					FirstOffset: a.First, LastOffset: a.Last, AcknowledgeTypes: []int8{a.Type},
				})
		}
		topic.Partitions = append(topic.Partitions, p)
		m.Application.Acknowledging(index, answers[index])
	}
	request := kmsg.NewPtrShareFetchRequest()
	request.GroupID, request.MemberID, request.ShareSessionEpoch = &m.Group, &m.Member, s.epoch
	request.MaxWaitMillis, request.MinBytes, request.MaxBytes = int32(shareWait.Milliseconds()), 1, 1<<20
	request.MaxRecords, request.BatchSize = shareRecords, shareRecords
	if len(topic.Partitions) > 0 {
		request.Topics = []kmsg.ShareFetchRequestTopic{topic}
	}
	asked := time.Now()
	response, err := send[*kmsg.ShareFetchResponse](ctx, m.Client.Broker(int(node)), request, shareWait)
	if err != nil {
		m.Client.ForceMetadataRefresh() // The node may be new to this client.
		return false
	}
	if response.ErrorCode != 0 {
		return false
	}
	s.epoch++
	isWell := true
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			if p.AcknowledgeErrorCode == 0 {
				m.Application.Acknowledged(p.Partition, answers[p.Partition])
			}
			isWell = isWell && p.ErrorCode == 0
			s.answers[p.Partition] = append(s.answers[p.Partition], m.Application.Delivered(m.Member, &p, asked)...)
		}
	}
	return isWell
}

// ShareLeave closes the client's sessions with their last answers, and leaves the group. What fails runs out by itself.
func (m *ShareClient) ShareLeave(ctx context.Context) {
	for _, node := range slices.Sorted(maps.Keys(m.sessions)) {
		m.closeSession(ctx, node, m.sessions[node])
	}
	request := kmsg.NewPtrShareGroupHeartbeatRequest()
	request.GroupID, request.MemberID, request.MemberEpoch = m.Group, m.Member, -1
	_, _ = send[*kmsg.ShareGroupHeartbeatResponse](ctx, m.Client, request, 0)
}

func (m *ShareClient) closeSession(ctx context.Context, node model.NodeID, s *shareSession) {
	topic := kmsg.NewShareAcknowledgeRequestTopic()
	topic.TopicID = m.TopicID
	for _, index := range slices.Sorted(maps.Keys(s.answers)) {
		if len(s.answers[index]) == 0 {
			continue
		}
		p := kmsg.NewShareAcknowledgeRequestTopicPartition()
		p.Partition = index
		for _, a := range s.answers[index] {
			p.AcknowledgementBatches = append(p.AcknowledgementBatches,
				kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{
					FirstOffset: a.First, LastOffset: a.Last, AcknowledgeTypes: []int8{a.Type},
				})
		}
		topic.Partitions = append(topic.Partitions, p)
		m.Application.Acknowledging(index, s.answers[index])
	}
	request := kmsg.NewPtrShareAcknowledgeRequest()
	request.GroupID, request.MemberID, request.ShareSessionEpoch = &m.Group, &m.Member, -1
	request.Topics = []kmsg.ShareAcknowledgeRequestTopic{topic}
	response, err := send[*kmsg.ShareAcknowledgeResponse](ctx, m.Client.Broker(int(node)), request, 0)
	if err != nil || response.ErrorCode != 0 {
		return
	}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode == 0 {
				m.Application.Acknowledged(p.Partition, s.answers[p.Partition])
			}
		}
	}
}
