package histories

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// entry is a record that a client has sent. It has the same offset in every copy of its topic.
type entry struct {
	number int
	key    string
	value  []byte // nil in a tombstone
	// sentAt is when it was first sent. A retry or a gateway may append it behind all that was sent by mayArriveUntil.
	sentAt, mayArriveUntil time.Time
	// offset is unknownOffset until the record was acknowledged or read.
	offset int64
	schema *schema // nil if the value names none
	// mayStrayTo is set while a request that names its topic by name alone may reach a later topic of that name, or
	// a partition that the model did not have.
	mayStrayTo model.TopicName
	// wasReleased says that some log was allowed to lose it.
	wasReleased bool

	transaction *transaction // nil: it is in none
	// lineage is that of the topic that it was sent to. markedBefore is an offset before which its transaction has
	// its marker there, or 0 if none is known.
	lineage      string
	markedBefore int64
}

const unknownOffset = -1

// String names the record in a violation.
func (e *entry) String() string { return fmt.Sprintf("record %d (offset %d)", e.number, e.offset) }

// schema is what the id in a value meant when the record was written.
type schema struct {
	id    int
	field string // No other schema has a field of this name.
}

// claim is what a log owes of a record. A record without a claim must not be read.
type claim int

const (
	// pending is a record whose producer has no answer yet, or never got one.
	pending claim = iota + 1
	// required is a record that was acknowledged or read.
	required
	// awaited is a record of a standby's source, which may have arrived.
	awaited
	// released is a record of which a command or a setting has said that it may go.
	released
)

// log is the model of a partition.
type log struct {
	claims map[*entry]claim
	// ever has all records that the log may have had, in the order in which they were sent.
	ever []*entry
	// start and end are the largest earliest and latest offsets that a client was told.
	start, end int64
	// stable is the largest latest offset that a read_committed client was told.
	stable int64
	// positions are the least that each group's committed offset may be.
	positions map[string]int64
	// rewinds counts how often one of them was lowered.
	rewinds int
	// copied is how many of the records that the source of a standby ever had are in ever.
	copied int
	// losses counts how often its end was given up.
	losses int
	// producers are idempotent ones that the log has to remember.
	producers []*producer
	// committedEpoch is the newest generation or member epoch in which a member has committed an offset.
	committedEpoch int32
}

func newLog() *log { return &log{claims: map[*entry]claim{}, positions: map[string]int64{}} }

func (l *log) add(e *entry, c claim) {
	l.claims[e] = c
	l.ever = append(l.ever, e)
}

// release lets records go.
func (l *log) release(which func(*entry) bool) {
	for e := range l.claims {
		if which(e) {
			l.claims[e], e.wasReleased = released, true
		}
	}
}

func everything(*entry) bool { return true }

// othersOfKey are the records that have the key of e, and may be committed.
func (l *log) othersOfKey(e *entry) []*entry {
	return xslices.Filter(l.ever, func(other *entry) bool {
		return other.key == e.key && other != e && !other.isUncommitted()
	})
}

func (l *log) mayBeOverwritten(e *entry) bool {
	mayBeLater := func(other *entry) bool { return other.offset > e.offset || other.offset == unknownOffset }
	return slices.ContainsFunc(l.othersOfKey(e), mayBeLater)
}

// loseFrom lets the records from an offset on go, and their offsets be given out again. A transaction whose marker is
// lost may be aborted.
func (l *log) loseFrom(offset int64) {
	l.release(func(e *entry) bool {
		mayLoseMarker := e.transaction != nil && (e.markedBefore == 0 || e.markedBefore > offset)
		return e.offset >= offset || e.offset == unknownOffset || mayLoseMarker
	})
	l.start, l.end = min(l.start, offset), min(l.end, offset)
	l.stable = 0
	l.producers = nil
	l.losses++
}

// allowLater lets a copy from an earlier moment have what its original got since.
func (l *log) allowLater(original *log) {
	for _, e := range original.ever[min(len(l.ever), len(original.ever)):] {
		l.add(e, released)
	}
}

// topic is the model of a topic.
type topic struct {
	id   model.TopicID
	name model.TopicName
	logs []*log
	// schema is that of the values that clients write to it; nil: they write plain bytes.
	schema *schema
	// follows is set until a standby is promoted.
	follows *following
	// wasStandby stays true then.
	wasStandby bool
	// lineage names the backups out of which it has come, the oldest first.
	lineage string
	// queue is nil unless a share group reads it.
	queue *queue

	// retention is what the topic's settings said when they were last looked at.
	retention retention
	// isTiered is as it was then. wasTiered and wasCompacted stay true.
	isTiered, wasTiered, wasCompacted bool
	untieredAt                        time.Time
	// losses counts how often the end of one of its logs was given up.
	losses int
	// mayGo says that the operator has asked for its deletion.
	mayGo bool
	// isUnknown marks a topic that has come back from a time of which there is no model. It may have any
	// record, until it is read.
	isUnknown bool
	// isWarned says that a command has spoken of the schemas of its records.
	isWarned bool
	// touched are the features that have met the topic or its original.
	touched map[feature]bool
}

// following is the model of a standby's link to its source.
type following struct {
	site   *site
	source model.TopicID
	keys   *regexp.Regexp // nil: all
	// seeds are the machines whose addresses it was given; nil if the source is in its own cluster.
	seeds []*machine
	// isHeldBack says that its delay is longer than any history, so that nothing may arrive.
	isHeldBack bool
	// isDetached says that the source is lost, has lost records, or has none of those addresses any more, so that
	// nothing more has to arrive.
	isDetached bool
	// mayBePromoted says that the answer to a promotion was lost, which may still take effect.
	mayBePromoted bool
}

func newTopic() *topic { return &topic{retention: keepAll, touched: map[feature]bool{}} }

func unknownTopic() *topic {
	t := newTopic()
	t.isUnknown, t.wasCompacted, t.isWarned, t.touched[transactions] = true, true, true, true
	return t
}

func (t *topic) clone() *topic {
	c := *t
	c.logs, c.touched, c.queue = nil, maps.Clone(t.touched), nil
	for _, l := range t.logs {
		one := *l
		one.claims, one.ever, one.positions = maps.Clone(l.claims), slices.Clone(l.ever), maps.Clone(l.positions)
		one.producers, one.committedEpoch = nil, 0 // A copy does not know the clients of its original.
		one.stable = 0
		c.logs = append(c.logs, &one)
	}
	if t.follows != nil {
		follows := *t.follows
		c.follows = &follows
	}
	return &c
}

func (t *topic) grow(partitions int) {
	for len(t.logs) < partitions {
		t.logs = append(t.logs, newLog())
	}
}

func (t *topic) release(which func(*entry) bool) {
	for _, l := range t.logs {
		l.release(which)
	}
}

// retention bounds what a log keeps. A negative number is no bound.
type retention struct{ ms, bytes int64 }

var keepAll = retention{-1, -1}

// and has the tighter of each bound.
func (r retention) and(other retention) retention {
	tighter := func(a, b int64) int64 {
		if a < 0 || b < 0 {
			return max(a, b)
		}
		return min(a, b)
	}
	return retention{tighter(r.ms, other.ms), tighter(r.bytes, other.bytes)}
}

const (
	// expiryMargin covers the time until a leader learns of a changed setting.
	expiryMargin = 2 * time.Second
	// overheadBytes is more than a log stores for a record beside its value, with a batch and a marker of its own.
	overheadBytes = 300
)

// expire releases what retention may have taken by now.
func (l *log) expire(r retention) {
	if r == keepAll {
		return
	}
	var byArrival []*entry
	if r.bytes >= 0 {
		byArrival = slices.SortedFunc(slices.Values(l.ever), func(a, b *entry) int {
			return b.mayArriveUntil.Compare(a.mayArriveUntil)
		})
	}
	behind := int64(0) // the bytes that may be in the log behind e
	for _, e := range slices.Backward(l.ever) {
		for len(byArrival) > 0 && !byArrival[0].mayArriveUntil.Before(e.sentAt) {
			behind += int64(len(byArrival[0].value)) + overheadBytes
			byArrival = byArrival[1:]
		}
		isOld := r.ms >= 0 && (time.Since(e.sentAt)+expiryMargin).Milliseconds() >= r.ms
		isBeyond := r.bytes >= 0 && behind >= r.bytes/2 // Requests that are under way at once overtake each other.
		if (isOld || isBeyond) && l.claims[e] != 0 {
			l.claims[e], e.wasReleased = released, true
		}
	}
}
