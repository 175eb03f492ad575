package txn

import (
	"cmp"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
)

// Limits bound what clients may ask for and make grow.
type Limits struct {
	// TimeoutMax bounds the timeout of transactions.
	TimeoutMax time.Duration
	// Expiry is how long a transactional id without an open transaction is remembered.
	Expiry time.Duration
	// PartitionsMax bounds the partitions of one transaction.
	PartitionsMax int
	// StateBytesMax bounds a State: beyond it idle ids are forgotten, as makeRoom chooses them.
	StateBytesMax int
}

// DefaultLimits are Kafka's, with bounds where Kafka has none.
func DefaultLimits() Limits {
	return Limits{TimeoutMax: 15 * time.Minute, Expiry: 7 * 24 * time.Hour, PartitionsMax: 100_000, StateBytesMax: 64 << 20}
}

// State is the transactional ids of one partition of the internal topic. It is owned by one
// lock; its methods never wait.
type State struct {
	limits Limits
	byID   map[ID]*transaction
	open   map[ID]*transaction // those that are Ongoing, for Tick
	bytes  int                 // about what all take
	out    Output
}

// transaction is a transactional id with its latest transaction.
type transaction struct {
	id       ID
	phase    Phase
	producer Producer
	// last is the epoch that the present one came from when its client asked to go on from there: the client may not have
	// got the answer, and ask again. noEpoch when nobody may.
	last model.ProducerEpoch
	// previous is the producer id before this one, whose epochs were used up.
	previous model.ProducerID
	// next takes over as producer id when the transaction that is being ended is over; model.NoProducer: none does.
	next model.ProducerID
	// hasBumped: the latest end was one that gives the client a new epoch.
	hasBumped  bool
	timeout    time.Duration
	partitions map[Partition]bool
	started    time.Time // of the latest transaction
	updated    time.Time
	number     int64 // of the latest transaction that ended, from 1
	bytes      int
	isStale    bool // later records of it may be lost
}

// New returns an empty state.
func New(limits Limits) *State {
	return &State{limits: limits, byID: map[ID]*transaction{}, open: map[ID]*transaction{}}
}

// take ends a step.
func (s *State) take() Output {
	out := s.out
	s.out = Output{}
	return out
}

const (
	transactionBytes = 400 // about what one takes without its id and partitions
	partitionBytes   = 80
)

// write notes a change and appends the record of the transaction as it is now.
func (s *State) write(now time.Time, t *transaction) {
	t.updated = now
	s.weigh(t)
	s.out.Records = append(s.out.Records, t.record())
}

// weigh keeps what is derived from a transaction.
func (s *State) weigh(t *transaction) {
	bytes := transactionBytes + len(t.id)
	for at := range t.partitions {
		bytes += partitionBytes + len(at.Topic)
	}
	s.bytes += bytes - t.bytes
	t.bytes = bytes
	if t.phase == Ongoing {
		s.open[t.id] = t
	} else {
		delete(s.open, t.id)
	}
}

func (s *State) forget(t *transaction) {
	delete(s.byID, t.id)
	delete(s.open, t.id)
	s.bytes -= t.bytes
	s.out.Records = append(s.out.Records, record.Rec{Key: key(t.id)})
}

// isIdle reports that nothing is lost but the fencing of old producers when t is forgotten.
func (t *transaction) isIdle() bool { return t.phase != Ongoing && !t.phase.isEnding() }

// Tick aborts the transactions whose time is over. Their producers are fenced.
func (s *State) Tick(now time.Time) Output {
	var due []*transaction
	for _, t := range s.open {
		if t.started.After(now) {
			t.started = now // The coordinator before this one had a clock that was ahead.
		}
		if now.Sub(t.started) >= t.timeout {
			due = append(due, t)
		}
	}
	slices.SortFunc(due, func(a, b *transaction) int { return cmp.Compare(a.id, b.id) })
	for _, t := range due {
		// Its own producer may ask for the new epoch and go on (KIP-588).
		s.fence(now, t, t.producer.Epoch)
	}
	return s.take()
}

// Expire forgets the transactional ids that have been idle for longer than Limits.Expiry.
func (s *State) Expire(now time.Time) Output {
	for _, t := range s.idle() {
		if now.Sub(t.updated) < s.limits.Expiry {
			break
		}
		s.forget(t)
	}
	return s.take()
}

// idle lists the transactions that may be forgotten, the longest idle first.
func (s *State) idle() []*transaction {
	var out []*transaction
	for _, t := range s.byID {
		if t.isIdle() {
			out = append(out, t)
		}
	}
	slices.SortFunc(out, func(a, b *transaction) int { return cmp.Or(a.updated.Compare(b.updated), cmp.Compare(a.id, b.id)) })
	return out
}

// makeRoom forgets idle ids when all take more than they may, so many at once that it is seldom needed. It reports whether
// there is room for another one.
func (s *State) makeRoom() bool {
	if s.bytes <= s.limits.StateBytesMax {
		return true
	}
	// Ids that were used once at most go first, so that throw-away producers do not push established ones out. The
	// newest of them are spared, since their first transaction may be yet to come.
	idle, spared := s.idle(), s.limits.StateBytesMax/8
	isThrowAway := map[*transaction]bool{}
	for _, t := range slices.Backward(idle) {
		if t.number <= 1 {
			spared -= t.bytes
			isThrowAway[t] = spared < 0
		}
	}
	for _, takesAny := range []bool{false, true} {
		for _, t := range idle {
			if s.bytes > s.limits.StateBytesMax*7/8 && isThrowAway[t] != takesAny {
				s.forget(t)
			}
		}
	}
	return s.bytes <= s.limits.StateBytesMax
}

// Usage is about how many bytes the ids take, and how many they may.
func (s *State) Usage() (bytes, most int) { return s.bytes, s.limits.StateBytesMax }
