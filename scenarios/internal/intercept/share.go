package intercept

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The acknowledge types of KIP-932 that finish a record.
const (
	acknowledgeAccept = 1
	acknowledgeReject = 3
)

// appendFinished adds the offsets of an acknowledgement batch that are accepted or rejected. A batch has one type for
// all its offsets, or one for each.
func appendFinished(spans []Span, at Partition, first, last int64, types []int8) []Span {
	for i, kind := range types {
		s := Span{at, first + int64(i), first + int64(i) + 1}
		if len(types) == 1 {
			s.To = last + 1
		}
		switch n := len(spans) - 1; {
		case kind != acknowledgeAccept && kind != acknowledgeReject:
		case n >= 0 && spans[n].Partition == at && spans[n].To == s.From:
			spans[n].To = s.To
		default:
			spans = append(spans, s)
		}
	}
	return spans
}

// observeShareRequest notes which records a request finishes. It runs under proxy.mu.
func (e *Endpoint) observeShareRequest(x *exchange) {
	if _, id := shareMember(x.request); id != "" {
		e.proxy.shareSessions[x.conn] = id
	}
	switch r := x.request.(type) {
	case *kmsg.ShareFetchRequest:
		for _, t := range r.Topics {
			topic := e.proxy.topic("", t.TopicID)
			e.status.Fetching = with(e.status.Fetching, topic)
			for _, part := range t.Partitions {
				for _, b := range part.AcknowledgementBatches {
					at := Partition{topic, part.Partition}
					x.spans = appendFinished(x.spans, at, b.FirstOffset, b.LastOffset, b.AcknowledgeTypes)
				}
			}
		}
	case *kmsg.ShareAcknowledgeRequest:
		for _, t := range r.Topics {
			for _, part := range t.Partitions {
				for _, b := range part.AcknowledgementBatches {
					at := Partition{e.proxy.topic("", t.TopicID), part.Partition}
					x.spans = appendFinished(x.spans, at, b.FirstOffset, b.LastOffset, b.AcknowledgeTypes)
				}
			}
		}
	}
}

// shareMember returns the group and the member id of a ShareFetch or a ShareAcknowledge.
func shareMember(request kmsg.Request) (group, id string) {
	var g, m *string
	switch r := request.(type) {
	case *kmsg.ShareFetchRequest:
		g, m = r.GroupID, r.MemberID
	case *kmsg.ShareAcknowledgeRequest:
		g, m = r.GroupID, r.MemberID
	}
	if g == nil || m == nil {
		return "", ""
	}
	return *g, *m
}

// acknowledgements groups the spans of a ShareFetch or a ShareAcknowledge by Event.Err. It runs under proxy.mu.
func (e *Endpoint) acknowledgements(x *exchange) map[string][]Span {
	codes, whole := map[Partition]int16{}, int16(0)
	switch r := x.response.(type) {
	case *kmsg.ShareFetchResponse:
		whole = r.ErrorCode
		for _, t := range r.Topics {
			for _, part := range t.Partitions {
				codes[Partition{e.proxy.topic("", t.TopicID), part.Partition}] = part.AcknowledgeErrorCode
			}
		}
	case *kmsg.ShareAcknowledgeResponse:
		whole = r.ErrorCode
		for _, t := range r.Topics {
			for _, part := range t.Partitions {
				codes[Partition{e.proxy.topic("", t.TopicID), part.Partition}] = part.ErrorCode
			}
		}
	}
	outcomes := map[string][]Span{}
	for _, s := range x.spans {
		name := NoResponse
		if code, ok := codes[s.Partition]; whole != 0 {
			name = errorName(whole)
		} else if ok {
			name = errorName(code)
		}
		outcomes[name] = append(outcomes[name], s)
	}
	return outcomes
}

// observeAcknowledged runs under proxy.mu.
func (e *Endpoint) observeAcknowledged(x *exchange) {
	event, outcomes := x.event(Acknowledged), e.acknowledgements(x)
	event.Group, _ = shareMember(x.request)
	if len(outcomes[""]) > 0 {
		e.status.Commits++
	}
	e.emitEach(event, outcomes)
}

// releaseLocks breaks the connections of a share group's member that has lost its session, as the outage would have
// that it stands for. A broker releases the records that were acquired on a connection when that ends; else they would
// wait for the lock to time out. The member may acquire more until it learns of its expulsion, so that is a time to
// call this again. It runs under mu.
func (p *Proxy) releaseLocks(member string) {
	for c, id := range p.shareSessions {
		if id == member || c.open.Err() != nil {
			c.hangUp()
			delete(p.shareSessions, c)
		}
	}
}
