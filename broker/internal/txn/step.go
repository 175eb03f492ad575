package txn

import (
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
)

// current finds the transaction of a caller who is the latest producer.
func (s *State) current(c Caller) (*transaction, error) {
	t := s.byID[c.ID]
	switch {
	case c.ID == "":
		return nil, errNoID
	case t != nil && t.next != model.NoProducer && c.Producer == t.future():
		return nil, errEnding // End has told the caller its next producer id, which counts once the markers are written.
	case t == nil || t.producer.ID != c.Producer.ID:
		return nil, errMapping
	case t.producer.Epoch != c.Producer.Epoch:
		return nil, errFenced
	}
	return t, nil
}

// Add makes partitions part of the caller's transaction, which begins with the first. It returns the number that the
// transaction's markers will have.
func (s *State) Add(now time.Time, c Caller, partitions []Partition) (int64, Output, error) {
	t, err := s.current(c)
	if err != nil {
		return 0, Output{}, err
	}
	if t.phase.isEnding() {
		return 0, Output{}, errEnding
	}
	if t.phase == Ongoing && t.hasAll(partitions...) {
		return t.number + 1, Output{}, nil
	}
	if len(t.partitions)+len(partitions) > s.limits.PartitionsMax {
		return 0, Output{}, errTooLarge
	}
	if t.phase != Ongoing {
		t.phase, t.started = Ongoing, now
	}
	for _, at := range partitions {
		t.partitions[at] = true
	}
	s.write(now, t)
	return t.number + 1, s.take(), nil
}

// Verify is Add for partitions that the caller must have added to its open transaction already. It has added them by
// name. If it now writes to a later topic of that name, that topic needs the marker too, so its partition is added.
func (s *State) Verify(now time.Time, c Caller, partitions []Partition) (int64, Output, error) {
	t, err := s.current(c)
	switch {
	case err != nil:
		return 0, Output{}, err
	case t.phase.isEnding():
		return 0, Output{}, errEnding
	case t.phase != Ongoing, !t.hasAll(partitions...) && !t.hasNames(partitions...):
		return 0, Output{}, errNotAdded
	}
	return s.Add(now, c, partitions)
}

// End decides how the caller's transaction ends. The producer is the one that the caller has from now on. The same request
// again succeeds again.
func (s *State) End(now time.Time, r EndRequest) (Producer, Output, error) {
	t := s.byID[r.ID]
	switch {
	case r.ID == "":
		return NoProducer, Output{}, errNoID
	case t != nil && t.isEndedBy(r):
		if t.hasCommitted() != r.Commit {
			return NoProducer, Output{}, errPhase
		}
		return t.future(), s.take(), nil
	case t != nil && r.Bumps && t.wasAbortedFor(r.Producer):
		return s.resume(now, t, r)
	}
	t, err := s.current(r.Caller)
	switch {
	case err != nil:
		return NoProducer, Output{}, err
	case t.phase.isEnding() && r.Bumps:
		return NoProducer, Output{}, errEnding // The caller has the new epoch, so it means its next transaction.
	case t.phase.isEnding():
		return NoProducer, Output{}, errPhase // with the other decision: the same one is a repetition
	case t.phase != Ongoing && (!r.Bumps || r.Commit):
		return NoProducer, Output{}, errPhase
	}
	// A client of transaction.version 2 may abort what has no partition yet: it gets a new epoch, so that what it sent and
	// did not get an answer to is fenced.
	if r.Bumps {
		if t.producer.Epoch >= lastEpoch {
			if r.Fresh == model.NoProducer {
				return NoProducer, Output{}, ErrNeedsProducer
			}
			t.next = r.Fresh
		}
		t.last = t.producer.Epoch
		t.producer.Epoch++
	}
	t.hasBumped = r.Bumps
	s.end(now, t, r.Commit)
	return t.future(), s.take(), nil
}

// wasAbortedFor reports that the coordinator aborted the latest transaction of a producer, after a timeout or for an
// operator, and that no other instance has asked for the transactional id: that would have cleared last.
func (t *transaction) wasAbortedFor(p Producer) bool {
	isAborted := t.phase == PrepareAbort || t.phase == CompleteAbort
	return isAborted && t.last != noEpoch && p == Producer{t.producer.ID, t.last}
}

// resume answers a producer of transaction.version 2 that ends a transaction which the coordinator has aborted. Such a
// client does not call Init to recover: it aborts, and takes its next epoch from the answer. It gets what Init would
// give it.
func (s *State) resume(now time.Time, t *transaction, r EndRequest) (Producer, Output, error) {
	switch {
	case r.Commit:
		return NoProducer, Output{}, errAborted
	case t.phase.isEnding():
		return NoProducer, Output{}, errEnding
	case t.producer.Epoch <= lastEpoch:
		return t.producer, Output{}, nil
	}
	if err := t.renew(InitRequest{Known: r.Producer, Fresh: r.Fresh}); err != nil {
		return NoProducer, Output{}, err
	}
	t.hasBumped = true // isEndedBy knows a repetition by it.
	s.write(now, t)
	return t.producer, s.take(), nil
}

// Abort ends the open transaction of a transactional id without its producer, which may go on with a new epoch.
func (s *State) Abort(now time.Time, id ID) (Output, error) {
	t := s.byID[id]
	switch {
	case t == nil:
		return Output{}, errNotFound
	case t.phase != Ongoing:
		return Output{}, NothingToAbort(id)
	}
	s.fence(now, t, t.producer.Epoch)
	return s.take(), nil
}

// isEndedBy reports that a request is the one that ended the latest transaction.
func (t *transaction) isEndedBy(r EndRequest) bool {
	switch {
	case !t.phase.isEnding() && t.phase != CompleteCommit && t.phase != CompleteAbort:
		return false
	case !t.hasBumped:
		return !r.Bumps && t.producer == r.Producer
	case t.previous == r.Producer.ID && t.producer.Epoch == 0:
		return r.Producer.Epoch == lastEpoch
	}
	return t.producer.ID == r.Producer.ID && t.producer.Epoch == r.Producer.Epoch+1
}

func (t *transaction) hasCommitted() bool {
	return t.phase == PrepareCommit || t.phase == CompleteCommit
}

// future is the producer that a client has once the present end is complete.
func (t *transaction) future() Producer {
	if t.next != model.NoProducer {
		return Producer{t.next, 0}
	}
	return t.producer
}

// end writes the decision down.
func (s *State) end(now time.Time, t *transaction, commit bool) {
	t.number++
	if t.phase != Ongoing {
		t.started = now // An abort of nothing is a transaction of its own.
	}
	t.phase = PrepareAbort
	if commit {
		t.phase = PrepareCommit
	}
	if len(t.partitions) == 0 {
		t.complete()
		s.write(now, t)
		return
	}
	s.write(now, t)
	s.out.Endings = append(s.out.Endings, t.ending())
}

// ending is what is to be written to the partitions of a transaction that is being ended.
func (t *transaction) ending() Ending {
	return Ending{ID: t.id, Partitions: partitionsOf(t), Marker: record.Marker{
		Producer: t.producer.ID, Epoch: t.markerEpoch(), Commit: t.phase == PrepareCommit, Decision: t.number,
		HasBumped: t.hasBumped,
	}}
}

// Ended says that every partition has its marker. It does nothing when it is told twice.
func (s *State) Ended(now time.Time, e Ending) Output {
	t := s.byID[e.ID]
	if t == nil || !t.phase.isEnding() || t.number != e.Marker.Decision {
		return Output{}
	}
	t.complete()
	s.write(now, t)
	return s.take()
}

func (t *transaction) complete() {
	if t.isRetiredCommit() {
		t.last = noEpoch
	}
	if t.phase == PrepareCommit {
		t.phase = CompleteCommit
	} else {
		t.phase = CompleteAbort
	}
	if t.next != model.NoProducer {
		t.previous, t.producer, t.next = t.producer.ID, Producer{t.next, 0}, model.NoProducer
	}
	clear(t.partitions)
}
