package kafka

import (
	"errors"
	"fmt"
	"hash/maphash"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// A log may not know a producer whose sequence is above 0: the topic was made again, or the producer was idle for long.
// Kafka takes such a batch. But the producer may also be new, with its batch before this one refused or still under
// way. That batch would then be out of order for ever, and the client drops or reorders it (KAFKA-15591).
//
// Idempotent clients retry in order, and send no batch again while an earlier one is unanswered. So a batch is taken
//
//   - never, when it directly follows one that this listener has refused;
//   - when it is the retry of a refused batch that followed no other;
//   - at once in a cluster of one node, where no other leader can hold the batch before it.
//
// Otherwise it is refused once, which costs the client one retry.

// stream names the batches of one producer for one partition.
type stream struct {
	topic     uint64 // a hash of the name or id in the request, since the topic may be unknown yet
	partition int32
	producer  model.ProducerID
	epoch     model.ProducerEpoch
}

// refusedRun is the latest run of consecutive batches of a stream that were refused.
type refusedRun struct {
	first int32 // the sequence that it begins with
	next  int32 // the sequence after its last batch
}

// refusedRunsMax bounds each of the two generations of refusedRuns. A run matters only until its client retries.
const refusedRunsMax = 1 << 15

// refusedRuns remembers refused batches of idempotent producers. Batches that are appended do not touch it.
type refusedRuns struct {
	mu            sync.Mutex // guards both
	recent, older map[stream]refusedRun
}

var topicSeed = maphash.MakeSeed()

// note adds a batch to the run that it follows, or begins a new run with it.
func (r *refusedRuns) note(s stream, h record.Header) {
	r.mu.Lock()
	defer r.mu.Unlock()
	run, ok := r.lookUp(s)
	if !ok || run.next != h.BaseSequence {
		run.first = h.BaseSequence
	}
	run.next = record.AddSequence(h.LastSequence(), 1)
	if r.recent == nil || len(r.recent) >= refusedRunsMax {
		r.recent, r.older = map[stream]refusedRun{}, r.recent
	}
	r.recent[s] = run
}

// place reports whether a batch directly follows the run of its stream, and whether it is the first of that run.
func (r *refusedRuns) place(s stream, h record.Header) (follows, isFirst bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	run, ok := r.lookUp(s)
	return ok && run.next == h.BaseSequence, ok && run.first == h.BaseSequence
}

func (r *refusedRuns) lookUp(s stream) (refusedRun, bool) {
	run, ok := r.recent[s]
	if !ok {
		run, ok = r.older[s]
	}
	return run, ok
}

// stream reads the header of a partition's batch; false if it has none, or no sequence.
func (part *producePart) stream() (stream, record.Header, bool) {
	h, size, _ := record.Parse(part.records) // A batch that is cut short still has its header.
	s := stream{maphash.String(topicSeed, part.topic), part.index, h.ProducerID, h.ProducerEpoch}
	return s, h, size > 0 && h.Idempotent()
}

// noteRefusal remembers a refused batch if its client will send those records again.
func (p *produceCall) noteRefusal(part *producePart, code int16) {
	s, h, ok := part.stream()
	willSplit := code == kerr.MessageTooLarge.Code && h.Records > 1 // The parts keep their sequences.
	e, _ := errors.AsType[*kerr.Error](kerr.ErrorForCode(code))
	if ok && (willSplit || e != nil && e.Retriable) {
		p.call.connection.refused.note(s, h)
	}
}

// Refused implements dataapi.Order. A gap that a refused batch has left is no fault of the client. Told that it is,
// librdkafka gives up, or sends all that is unanswered again under a new epoch, also what the log already has.
func (p *produceCall) Refused(slot int, err error) error {
	part := &p.parts[p.slots[slot]]
	if s, h, ok := part.stream(); ok && refusal.Is(err, refusal.OutOfOrderSequence) {
		if follows, _ := p.call.connection.refused.place(s, h); follows {
			err = refusal.New(refusal.NodeNotReady, fmt.Sprintf("producer %d", h.ProducerID),
				fmt.Sprintf("the batch before sequence %d was refused", h.BaseSequence), "send the earlier batches first")
		}
	}
	p.noteRefusal(part, dataCodeOf(err))
	return err
}

// MayResume implements dataapi.Order.
func (p *produceCall) MayResume(slot int) error {
	s, h, _ := p.parts[p.slots[slot]].stream()
	follows, isFirst := p.call.connection.refused.place(s, h)
	// Every client retries this reason, whereas OUT_OF_ORDER_SEQUENCE_NUMBER makes some give up.
	reason := refusal.NodeNotReady
	switch {
	case follows:
	case h.IsTransactional() && p.call.header.version >= produceAdds:
		// Each such transaction has its own epoch and begins at 0, so this one has lost records (KIP-890).
		reason = refusal.OutOfOrderSequence
	case isFirst || len(p.view.Image.Nodes) == 1:
		return nil
	}
	return refusal.New(reason, fmt.Sprintf("producer %d", h.ProducerID),
		fmt.Sprintf("the log does not know producer %d, which begins at sequence %d", h.ProducerID, h.BaseSequence),
		"send the earlier batches first, or this one again")
}
