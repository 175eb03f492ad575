// Package history is the record of everything that clients saw during a run:
// every send with its outcome, every receive, every acknowledgement of a
// consumer, every disturbance, and every complete read at the end. It is judged
// by package verdict, during the run and again offline.
//
// Times are monotonic nanoseconds since the history began. Unknown outcomes stay
// unknown: a send whose answer was lost is neither ok nor failed.
package history

import "slices"

// Outcome of a send, as its client knows it.
type Outcome string

// The outcomes. Pending sends had no answer when the history was taken; they are
// judged as unknown.
const (
	OK      Outcome = "ok"
	Failed  Outcome = "failed"  // refused for certain: must never be visible
	Unknown Outcome = "unknown" // may be visible 0 or 1 times
	Pending Outcome = "pending"
)

// Slot is one partition of one topic, as clients name it.
type Slot struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
}

// Send is one record given to a producer.
type Send struct {
	Slot
	Load     string `json:"load"`
	Producer string `json:"producer"`
	UID      string `json:"uid"` // unique in the history
	Key      string `json:"key"`
	// Seq counts the producer's records on this topic from 0.
	Seq  int64  `json:"seq"`
	CRC  uint32 `json:"crc"`
	Call int64  `json:"call"`
	// Due is when the load's rate asked for it; 0 for a record that was sent out of turn.
	Due int64 `json:"due,omitempty"`
	// Stored: it was written before the load began, and has no latency.
	Stored bool `json:"stored,omitempty"`
	// Return is 0 while pending.
	Return  int64   `json:"return"`
	Outcome Outcome `json:"outcome"`
	Offset  int64   `json:"offset"` // when ok, else -1
	// Epoch and Broker are the leader epoch and broker of the ack, -1 unknown.
	Epoch  int32  `json:"epoch"`
	Broker int32  `json:"broker"`
	Error  string `json:"error,omitempty"`
	// Idempotent: the producer numbered its batches, so a second copy under the
	// same producer id and epoch is the broker's fault.
	Idempotent bool `json:"idempotent"`
	// MayRepeat: the producer retries without idempotence, so it may write a record twice, or out of order.
	MayRepeat bool `json:"may_repeat,omitempty"`
	// LeaderOnly: the producer asked for acks=1.
	LeaderOnly bool `json:"leader_only,omitempty"`
	// Transaction names the transaction that it was sent in; "" is none. Such a send is ok
	// once that was committed, and failed once it was aborted.
	Transaction string `json:"transaction,omitempty"`
	// Cause is the uid of the record that this one was made from, and Amount what it adds to
	// its account, which is its key. The amounts of one cause have the sum 0.
	Cause  string `json:"cause,omitempty"`
	Amount int64  `json:"amount,omitempty"`
	// Counted: a Period has its waits.
	Counted bool `json:"counted,omitempty"`
}

// Since is the instant from which its latency counts: when it was due, unless it was sent before that.
func (s *Send) Since() int64 {
	if s.Due == 0 {
		return s.Call
	}
	return min(s.Due, s.Call)
}

// Receive is one record delivered to a consumer.
type Receive struct {
	Slot
	Load     string `json:"load"`
	Consumer string `json:"consumer"`
	// Subscription names the readers that share deliveries and acknowledge them;
	// "" is a plain reader of the log.
	Subscription string `json:"subscription,omitempty"`
	// Session changes when the consumer starts over; a plain reader's offsets
	// within one session go up by 1.
	Session int    `json:"session"`
	Offset  int64  `json:"offset"`
	UID     string `json:"uid"`
	Key     string `json:"key"`
	CRC     uint32 `json:"crc"`
	Epoch   int32  `json:"epoch"`
	At      int64  `json:"at"`
	// ProducerID and ProducerEpoch come from the batch; -1 when not idempotent.
	ProducerID    int64 `json:"producer_id"`
	ProducerEpoch int16 `json:"producer_epoch"`
	// Redelivered marks a delivery that the broker flagged as a repeat.
	Redelivered bool `json:"redelivered,omitempty"`
	// Stable: nothing up to here was undecided when a reader of committed records got this
	// one, and it had been given all of that.
	Stable bool `json:"stable,omitempty"`
}

// Ack is a consumer's word about one delivery.
type Ack struct {
	Slot
	Load         string `json:"load"`
	Consumer     string `json:"consumer"`
	Subscription string `json:"subscription"`
	Offset       int64  `json:"offset"`
	At           int64  `json:"at"`
	// Nack asks for the record again.
	Nack bool `json:"nack,omitempty"`
	// Unknown: it had no answer, so that the record may come again or not.
	Unknown bool `json:"unknown,omitempty"`
}

// Disturbance is something the run did to the cluster.
type Disturbance struct {
	Step   string `json:"step"`
	Kind   string `json:"kind"` // the verb
	Target string `json:"target,omitempty"`
	Start  int64  `json:"start"`
	End    int64  `json:"end"` // 0 while it lasts
}

// Read is one complete read of a load's topics by a fresh reader.
type Read struct {
	ID    string `json:"id"`
	Load  string `json:"load"`
	Begin int64  `json:"begin"`
	End   int64  `json:"end"`
	// Marks say from where to where each partition was read.
	Marks []Mark `json:"marks"`
	// Records are what was read, in any order across partitions.
	Records []Receive `json:"records"`
	// Spans stand for the records whose sends have left the history. The file has each on a line of its own.
	Spans []Span `json:"-"`
	// Drained: consumers of this load had stopped sending acks and were given
	// everything, so that what was never delivered counts.
	Drained bool `json:"drained"`
	// Committed: aborted records and the markers of transactions were left out, so that
	// offsets have gaps.
	Committed bool `json:"committed,omitempty"`
	// RestoredTo is the moment of the backup that the topics came back from, or 0. What was acknowledged or seen after
	// it may be missing, but only at the end of a log.
	RestoredTo int64 `json:"restored_to,omitempty"`
	// Deleted has the topics of the load that steps have deleted, each with the instant. What they held until then is
	// judged by an earlier read.
	Deleted map[string]int64 `json:"deleted,omitempty"`
	// Halted are the subscriptions that a step has stopped or slowed down, so that they need not have come to the end.
	Halted []string `json:"halted,omitempty"`
	// Resets are the moves of its consumers' positions that are the run's own doing, oldest first.
	Resets []Reset `json:"resets,omitempty"`
}

// Reset is a move of a subscription's position on one partition, by a reset of its offset or by the removal of records
// that it had not consumed. The records in [From, To) are no longer due, and those from To on are due again.
type Reset struct {
	Slot
	Subscription string `json:"subscription"`
	From         int64  `json:"from"`
	To           int64  `json:"to"`
	At           int64  `json:"at"`
}

// Mark is the extent of a read on one partition: [From, HighWatermark).
type Mark struct {
	Slot
	From          int64 `json:"from"`
	HighWatermark int64 `json:"high_watermark"`
	// Compacted: the log need not hold a record any more once it has a later one of the same key.
	Compacted bool `json:"compacted,omitempty"`
	// CompactedUntil, unless it is 0, limits that to the records that were sent before this instant.
	CompactedUntil int64 `json:"compacted_until,omitempty"`
	// Unexpired: a record below From is lost, unless it was sent before the instant ExpiredBefore, so that retention
	// may have taken it, or it is below the offset DeletedBelow, up to which a step has deleted records.
	Unexpired     bool  `json:"unexpired,omitempty"`
	ExpiredBefore int64 `json:"expired_before,omitempty"`
	DeletedBelow  int64 `json:"deleted_below,omitempty"`
	// Added: the topic got this partition while the load ran, which moves keys to other partitions.
	Added bool `json:"added,omitempty"`
	// Earlier is the log's start before the last step that gave records a reason to be missing, with the reasons that
	// they had until then. It has its instant in At, and may have an Earlier of its own.
	Earlier *Mark `json:"earlier,omitempty"`
	At      int64 `json:"at,omitempty"`
}

// History is the whole record.
type History struct {
	// Partial: it was read from a journal, whose runner ended before the run did.
	// A violation in it is one; that there is none says nothing.
	Partial bool
	// Until is when it was taken from a recorder that goes on, else 0. It is not saved.
	Until        int64
	Sends        []Send
	Receives     []Receive
	Acks         []Ack
	Disturbances []Disturbance
	Reads        []Read
	Stops        Stops
	Objectives   []Objective
	// Spans and Periods stand for the sends and receives that were folded. Neither list is changed in place.
	Spans   []Span
	Periods []Period
}

// End is the last instant that the history knows of. What waits in it has waited until then.
func (h *History) End() int64 {
	end := h.Until
	for i := range h.Sends {
		end = max(end, h.Sends[i].Call, h.Sends[i].Return)
	}
	for i := range h.Receives {
		end = max(end, h.Receives[i].At)
	}
	for _, d := range h.Disturbances {
		end = max(end, d.Start, d.End)
	}
	for i := range h.Reads {
		end = max(end, h.Reads[i].End)
	}
	return end
}

// Of returns the part that belongs to one load; disturbances belong to all.
func (h *History) Of(load string) *History {
	out := &History{Partial: h.Partial, Until: h.Until, Disturbances: h.Disturbances, Stops: h.Stops}
	out.Spans = slices.DeleteFunc(slices.Clone(h.Spans), func(s Span) bool { return s.Load != load })
	out.Periods = slices.DeleteFunc(slices.Clone(h.Periods), func(p Period) bool { return p.Load != load })
	for _, s := range h.Sends {
		if s.Load == load {
			out.Sends = append(out.Sends, s)
		}
	}
	for _, r := range h.Receives {
		if r.Load == load {
			out.Receives = append(out.Receives, r)
		}
	}
	for _, a := range h.Acks {
		if a.Load == load {
			out.Acks = append(out.Acks, a)
		}
	}
	for _, r := range h.Reads {
		if r.Load == load {
			out.Reads = append(out.Reads, r)
		}
	}
	return out
}
