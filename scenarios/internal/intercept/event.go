package intercept

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/internal/leaf/plural"
)

// Partition is a partition of a topic.
type Partition struct {
	Topic string
	Index int32
}

func (p Partition) String() string { return fmt.Sprintf("%s/%d", p.Topic, p.Index) }

func comparePartitions(a, b Partition) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Index, b.Index))
}

// Span is the offsets of a partition from From up to, and without, To.
type Span struct {
	Partition
	From, To int64
}

func (s Span) String() string {
	if s.To-s.From == 1 {
		return fmt.Sprintf("%s offset %d", s.Partition, s.From)
	}
	return fmt.Sprintf("%s offsets %d-%d", s.Partition, s.From, s.To-1)
}

// describeSpans names the first few.
func describeSpans(spans []Span) string {
	const shown = 3
	spans = slices.SortedFunc(slices.Values(spans), func(a, b Span) int {
		return comparePartitions(a.Partition, b.Partition)
	})
	text := strings.Join(each(spans[:min(shown, len(spans))], (*Span).String), ", ")
	if len(spans) > shown {
		text += " and " + plural.Count(len(spans)-shown, "more partition")
	}
	return text
}

func records(spans []Span) (n int64) {
	for _, s := range spans {
		n += s.To - s.From
	}
	return n
}

// EventKind is what a copy did, or what happened to it.
type EventKind string

// The kinds of events.
const (
	// Connected is a copy's first request.
	Connected EventKind = "connected"
	// Joined is a completed join of a group, or with Err one that was refused for good.
	Joined EventKind = "joined"
	// Assigned has all partitions that the copy owns from now on, in Spans without offsets.
	Assigned EventKind = "assigned"
	// Abandoned is a member of a cooperative group that rejoins without its partitions, though nobody has revoked them.
	Abandoned EventKind = "abandoned"
	// Left is a member that left by itself.
	Left EventKind = "left"
	// Expelled is a member that lost its session: by a fault or Expire (Injected), or as the broker told it.
	Expelled EventKind = "expelled"
	// Delivered is the records of a fetch response. Clients prefetch and discard, so they need not have been processed;
	// but an offset that was delivered once was not consumed twice.
	Delivered EventKind = "delivered"
	// Produced is the records of a produce request. With Err, a span is 0 to the number of records. With acks=0 the Err
	// is NoResponse.
	Produced EventKind = "produced"
	// Committed is an offset commit: To is the committed offset, From the one before it. If it is Transactional, it
	// counts only with the copy's next TxnCommitted.
	Committed EventKind = "committed"
	// Acknowledged is records that a share consumer has accepted or rejected. Without Err they are never delivered
	// again. A share consumer commits no offsets.
	Acknowledged EventKind = "acknowledged"
	// TxnCommitted is an EndTxn that commits.
	TxnCommitted EventKind = "txn-committed"
	// TxnAborted is an EndTxn that aborts, or a timeout by a fault or Expire (Injected).
	TxnAborted EventKind = "txn-aborted"
)

// NoResponse is the Err of a request without a response. Its outcome is unknown, unless the event is Injected: then
// the broker never got it.
const NoResponse = "no response"

// Event is something that the proxy saw. A request whose partitions had different outcomes gives one for each outcome.
type Event struct {
	At    time.Time // when the outcome was known
	Sent  time.Time // when the request came
	Copy  string
	Kind  EventKind
	Group string
	Spans []Span // the receiver may keep them, and must not change them

	Transactional bool
	Err           string // "": it took effect; else the name of a Kafka error, or NoResponse
	Lost          bool   // the copy never got the response
	Injected      bool   // the proxy caused it, not the broker
}

// Status is what a copy has done so far. Its lists are sorted.
type Status struct {
	Copy                  string
	Expired               bool
	Connections, Requests int64
	LastRequest           time.Time
	Problem               string // why a connection could not be served, the last time
	LastError             string // that a broker gave it for a join, a produce or a commit

	Groups     []string // that it tried to join, or has offsets in
	Subscribed []string
	Member     bool // it is in a group now
	Stable     bool // it is a member, has its assignment, and no rebalance is pending
	Assigned   []Partition

	Fetching []string // topics that it has sent a fetch for; its start position is fixed by then
	Writing  []string // topics that it has sent a produce for
	Missing  []string // topics that it has asked for, and that did not exist the last time

	Delivered, Produced int64 // records; the latter acknowledged, or sent with acks=0
	Commits             int64 // that succeeded; of a share consumer, requests with acknowledgements

	Idempotent, Transactional, ReadCommitted bool
}

// describe completes the status. The caller holds proxy.mu.
func (e *Endpoint) describe() Status {
	s := e.status
	s.Copy, s.Expired, s.Assigned = e.name, e.ended(), e.assigned()
	s.Member = slices.ContainsFunc(e.members, (*member).joined)
	s.Stable = s.Member && e.rebalancing() == ""
	return s
}

// with adds a name to a sorted list. It never changes the list in place, so a Status can be handed out.
func with(names []string, name string) []string {
	at, found := slices.BinarySearch(names, name)
	if found {
		return names
	}
	return slices.Insert(slices.Clone(names), at, name)
}
