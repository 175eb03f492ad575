package kafkaops

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// JournalTopic holds the state of an operation while it runs or is interrupted. It has one partition.
const JournalTopic = "__ister_moves"

const (
	// Entries are written in journalFormat. Those of firstFormat have a subset of its fields, and are read alike.
	firstFormat, journalFormat = 1, 2
	// heartbeatEvery is how often a call repeats its last entry, and lease how long others wait for that before they
	// take it for dead. Clocks are not compared: a reader watches the end offset.
	heartbeatEvery = time.Second
	lease          = 6 * time.Second
	// writeAttempts bounds how often a write is repeated that others' void records have pushed aside.
	writeAttempts = 5
	// tailRecords is how many records a read of the journal takes at first. Most records count.
	tailRecords = 32
)

// state is all that a later call needs in order to go on, or to put the cluster back.
type state struct {
	// Goal is nil once the operation has ended. Only what could not be cancelled or put back may then be left.
	Goal *Goal `json:"goal,omitempty"`
	Call *Call `json:"call,omitempty"`
	// Batch are the moves that may be under way, and TopicIDs those of their topics.
	Batch    []Move            `json:"batch,omitempty"`
	TopicIDs map[string]string `json:"topic_ids,omitempty"`
	// Done counts the user's partitions that have been moved.
	Done     int       `json:"done,omitempty"`
	Settings []setting `json:"settings,omitempty"`
	Progress string    `json:"progress,omitempty"`
	// Proof is the prefix of the topics that a proof of this operation may have made.
	Proof string `json:"proof,omitempty"`
	// IsJudging says that the moves have ended, and that the call waits for its proof.
	IsJudging bool `json:"judging,omitempty"`
	// Unproven are the proofs that have not passed. Those that have ended stay until somebody overrides them.
	Unproven []Proof `json:"unproven,omitempty"`
	// Passed is the proof of a call that has stopped before its goal, and has found no loss. The next proof goes on from it.
	Passed *Proof `json:"passed,omitempty"`
	// Emptied are the brokers that a decommission has emptied, and that Kafka has not cordoned. No plan fills them until
	// they are uncordoned or unregistered.
	Emptied []int32 `json:"emptied,omitempty"`
}

// hasChanges reports whether anything in the cluster is not as it was.
func (s state) hasChanges() bool { return len(s.Batch) > 0 || len(s.Settings) > 0 }

// entry is one record of the journal. It counts only if it has landed at Offset, where its writer saw the journal end.
// So of two calls that write on the same knowledge, exactly one succeeds.
type entry struct {
	Format int   `json:"format"`
	Offset int64 `json:"offset"`
	// Writer is unique to one call. Released says that this call has ended, so that nobody need wait for its lease.
	Writer   string `json:"writer"`
	Released bool   `json:"released,omitempty"`
	State    state  `json:"state"`
	// Cancels is the writer whom this record asks to stop, and Throttles the one whom it asks to go on at Rate. Such a
	// record never counts, so it needs no luck in a race.
	Cancels   string `json:"cancels,omitempty"`
	Throttles string `json:"throttles,omitempty"`
	Rate      int64  `json:"rate,omitempty"`
}

func (e entry) isHeld() bool { return e.Writer != "" && !e.Released }

// journal is one call's handle of the journal.
type journal struct {
	kafka  *wire
	writer string
	// isCancelled says that a load has met a request to stop for this writer, and askedRate is the last rate asked of it.
	isCancelled atomic.Bool
	askedRate   atomic.Int64
	// isLost says that somebody has deleted the topic under this writer. Writes fail until it is claimed again.
	isLost atomic.Bool

	// turn is held for a write, since heartbeats come from a goroutine of their own. It guards the fields below.
	turn chan struct{}
	last entry // the last one that counts; zero if there is none
	end  int64
	// next is the state of the last save, whether or not that has succeeded.
	next state
	// isUnsure says that the outcome of the last write is unknown.
	isUnsure bool
}

// errSuperseded says that another call has written the journal. Whatever there is to put back is now up to that one.
var errSuperseded = refuse(adminv1.Refusal_PRECONDITION, reasonConflict,
	"another call has taken this operation over", "see `ister kafka status`")

var errCancelled = refuse(adminv1.Refusal_PRECONDITION, "OPERATION_CANCELLED",
	"`ister kafka cancel` has ended the operation, and its configs are put back", "find out why before you repeat it")

var errJournalLost = refuse(adminv1.Refusal_PRECONDITION, reasonConflict,
	"stopped: somebody has deleted the topic "+JournalTopic+", which has the state of the operation",
	"have what deletes unknown topics leave that one alone, and repeat the command")

// ask appends a request to the call that holds the journal.
func (j *journal) ask(ctx context.Context, request entry) error {
	request.Format, request.Offset = journalFormat, -1
	record, err := json.Marshal(request)
	if err == nil {
		_, err = j.kafka.appendJournal(ctx, record)
	}
	return err
}

// load finds the last entry that counts, however many other records follow it.
func (j *journal) load(ctx context.Context) error {
	for count := tailRecords; ; count *= tailRecords {
		tail, end, err := j.kafka.readJournal(ctx, count)
		if err != nil {
			return err
		}
		last, err := j.scan(tail, end)
		if err != nil {
			return err
		}
		if last.Writer != "" || len(tail) < count {
			j.last, j.end = last, end
			return nil
		}
	}
}

// scan returns the last entry that counts, and notes the requests that have come after it.
func (j *journal) scan(tail [][]byte, end int64) (entry, error) {
	hasRate := false
	for i, record := range slices.Backward(tail) {
		var e entry
		err := json.Unmarshal(record, &e)
		switch {
		case e.Format > journalFormat:
			return entry{}, refuse(adminv1.Refusal_PRECONDITION, "UNSUPPORTED_FORMAT",
				fmt.Sprintf("the topic %s has an entry of format %d, expected at most %d", JournalTopic, e.Format, journalFormat),
				"use the release of ister that wrote it")
		case err != nil || e.Format < firstFormat: // Somebody else has produced it.
		case e.Offset == end-int64(len(tail)-i):
			return e, nil
		case j.writer == "":
		case e.Cancels == j.writer:
			j.isCancelled.Store(true)
		case e.Throttles == j.writer && !hasRate:
			hasRate = true
			j.askedRate.Store(e.Rate)
		}
	}
	return entry{}, nil
}

// isAlive watches the journal for so long, and reports whether a call is writing it.
func (j *journal) isAlive(ctx context.Context, patience time.Duration) (bool, error) {
	for began, seen := time.Now(), j.last.Offset; j.last.isHeld(); {
		if j.last.Offset != seen {
			return true, nil
		}
		if time.Since(began) >= patience {
			break
		}
		if err := errors.Join(sleep.For(ctx, heartbeatEvery), j.load(ctx)); err != nil {
			return false, err
		}
	}
	return false, nil
}

// save appends a state. After nil, no other call had written since this one last knew.
func (j *journal) save(ctx context.Context, s state, isReleased bool) error {
	return j.write(ctx, &s, isReleased)
}

// heartbeat repeats the last state.
func (j *journal) heartbeat(ctx context.Context) error { return j.write(ctx, nil, false) }

func (j *journal) write(ctx context.Context, s *state, isReleased bool) error {
	select {
	case j.turn <- struct{}{}:
		defer func() { <-j.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if s != nil {
		j.next = *s
	}
	for range writeAttempts {
		if err := j.checkHeld(ctx); err != nil {
			return err
		}
		e := entry{Format: journalFormat, Offset: j.end, Writer: j.writer, Released: isReleased, State: j.next}
		if rate := j.askedRate.Load(); rate > 0 && e.State.Call != nil {
			e.State.Call = new(*e.State.Call)
			e.State.Call.Throttle = rate
		}
		record, err := json.Marshal(e)
		if err != nil {
			return fmt.Errorf("encode the journal: %w", err)
		}
		j.isUnsure = true
		offset, err := j.kafka.appendJournal(ctx, record)
		if err != nil {
			return err
		}
		if offset == e.Offset {
			j.last, j.end, j.isUnsure = e, offset+1, false
			return nil
		}
	}
	return fmt.Errorf("write %s: other records came first %d times", JournalTopic, writeAttempts)
}

// checkHeld finds out what has become of the journal, if the last write has not landed where it should.
func (j *journal) checkHeld(ctx context.Context) error {
	if j.isLost.Load() {
		return errJournalLost
	}
	if !j.isUnsure {
		return nil
	}
	known := j.last
	if err := j.load(ctx); err != nil {
		return err
	}
	isAsKnown := j.last.Writer == known.Writer && j.last.Offset == known.Offset
	switch {
	case j.last.Writer == j.writer || isAsKnown:
		return nil
	case j.last.Writer == "" && known.Writer == j.writer:
		j.isLost.Store(true)
		return errJournalLost
	}
	j.last = known // So every later write finds the same.
	return errSuperseded
}
