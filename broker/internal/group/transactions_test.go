package group

import (
	"errors"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
)

// commitAt commits an offset of the group g. The zero Transaction stands for a commit outside of one.
func commitAt(t *testing.T, s *State, now time.Time, offset model.Offset, in Transaction) {
	t.Helper()
	r := &CommitRequest{
		Caller:  Caller{Group: "g", Generation: -1},
		Offsets: []Commit{{TopicPartition{Topic: "t"}, Offset{Offset: offset}}},
	}
	var err error
	if in == (Transaction{}) {
		_, _, err = s.Commit(now, r)
	} else {
		_, _, err = s.CommitInTransaction(now, r, in)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// The clock of the next coordinator may be behind, and two commits may come within one millisecond.
func TestLaterCommitCountsWhateverTheClockSays(t *testing.T) {
	now := time.Unix(1000, 0)
	one, other := Transaction{Producer: 1, Number: 1}, Transaction{Producer: 2, Number: 1}
	for _, behind := range []time.Duration{0, time.Minute} {
		for _, order := range [][2]Transaction{{{}, one}, {one, {}}, {one, other}, {other, one}} {
			s := New(DefaultLimits())
			commitAt(t, s, now, 10, order[0])
			commitAt(t, s, now.Add(-behind), 20, order[1])
			s.EndTransaction(now, record.Marker{Producer: 1, Decision: 1, Commit: true})
			s.EndTransaction(now, record.Marker{Producer: 2, Decision: 1, Commit: true})
			if got, _ := s.Offset("g", TopicPartition{Topic: "t"}); got.Offset != 20 {
				t.Errorf("commits in %v, the clock %v behind: the offset is %d", order, behind, got.Offset)
			}
		}
	}
}

// A coordinator of transactions that was cut off for long repeats its last marker when it is back.
func TestOldMarkerDoesNotEndALaterTransaction(t *testing.T) {
	now, s := time.Unix(1000, 0), New(DefaultLimits())
	old := record.Marker{Producer: 1, Decision: 1, Commit: true}
	commitAt(t, s, now, 10, Transaction{Producer: 1, Number: 1})
	s.EndTransaction(now, old)
	now = now.Add(2 * endedKept)
	s.Expire(now)
	commitAt(t, s, now, 20, Transaction{Producer: 1, Number: 2})
	s.EndTransaction(now, old)
	s.EndTransaction(now, record.Marker{Producer: 1, Decision: 2})
	if got, _ := s.Offset("g", TopicPartition{Topic: "t"}); got.Offset != 10 {
		t.Errorf("the offset is %d, which an aborted transaction committed", got.Offset)
	}
}

// Each case is judged on the coordinator that deleted, and on one that replays its records.
func TestDeletedOffsetsDoNotReturnWithTheirTransaction(t *testing.T) {
	now, at := time.Unix(1000, 0), TopicPartition{Topic: "t"}
	deletions := map[string]func(*State) (Output, error){
		"group": func(s *State) (Output, error) { return s.Delete("g") },
		"offset": func(s *State) (Output, error) {
			_, out, err := s.DeleteOffsets("g", []TopicPartition{at})
			return out, err
		},
	}
	for name, remove := range deletions {
		for _, before := range []string{"nothing", "a commit", "another coordinator"} {
			t.Run(name+" after "+before, func(t *testing.T) {
				s := New(DefaultLimits())
				if before == "a commit" {
					commitAt(t, s, now, 10, Transaction{})
				}
				commitAt(t, s, now, 20, Transaction{Producer: 1, Number: 1})
				next := fromSnapshot(t, s)
				if before == "another coordinator" {
					s = fromSnapshot(t, s)
					s.Loaded(now, nil)
				}
				out, err := remove(s)
				if err != nil {
					t.Fatal(err)
				}
				replayAll(t, next, record.Header{}, out.Records)
				next.Loaded(now, nil)
				for _, s := range []*State{s, next} {
					s.EndTransaction(now, record.Marker{Producer: 1, Decision: 1, Commit: true})
					if got, ok := s.Offset("g", at); ok {
						t.Errorf("offset %d is back", got.Offset)
					}
					if name == "group" && (len(s.IDs()) > 0 || s.bytes != 0) {
						t.Errorf("the groups %v and %d bytes are left", s.IDs(), s.bytes)
					}
				}
			})
		}
	}
}

// fromSnapshot replays the group g and the transaction of producer 1 into a new State.
func fromSnapshot(t *testing.T, s *State) *State {
	t.Helper()
	next := New(DefaultLimits())
	replayAll(t, next, record.Header{}, s.Snapshot("g"))
	_, pending := s.TransactionSnapshot(1)
	options := record.BuildOptions{Transactional: true, Producer: &record.Producer{ID: 1}}
	_, _, h, err := record.Next(record.Build(options, pending...))
	if err != nil {
		t.Fatal(err)
	}
	replayAll(t, next, h, pending)
	return next
}

func replayAll(t *testing.T, s *State, h record.Header, records []record.Rec) {
	t.Helper()
	for _, r := range records {
		if err := s.ReplayBatch(h, r); err != nil {
			t.Fatal(err)
		}
	}
}

// A loss in the log of groups can take a transaction's abort, and the offsets of the producer's next one too.
func TestOffsetsDoNotCountWithTheCommitOfALaterTransaction(t *testing.T) {
	now := time.Unix(1000, 0)
	for _, hasLaterOffset := range []bool{false, true} {
		for _, failsOver := range []bool{false, true} {
			s := New(DefaultLimits())
			commitAt(t, s, now, 10, Transaction{Producer: 1, Number: 5})
			if failsOver {
				s = fromSnapshot(t, s)
			}
			if hasLaterOffset {
				offsets := []Commit{{TopicPartition: TopicPartition{Topic: "u"}}}
				other := &CommitRequest{Group: "other", Generation: -1, Offsets: offsets}
				if _, _, err := s.CommitInTransaction(now, other, Transaction{Producer: 1, Number: 6}); err != nil {
					t.Fatal(err)
				}
			}
			s.EndTransaction(now, record.Marker{Producer: 1, Commit: true, Decision: 6})
			_, hasOther := s.Offset("other", TopicPartition{Topic: "u"})
			if len(s.groups["g"].offsets) > 0 || s.IsPending("g", nil) || hasOther != hasLaterOffset {
				t.Errorf("later offset %t, failover %t: the earlier transaction has left %v, and the later counts: %t",
					hasLaterOffset, failsOver, s.groups["g"].offsets, hasOther)
			}
		}
	}
}

// A snapshot does not say which transactions have ended.
func TestLateOffsetsDoNotJoinTheNextTransaction(t *testing.T) {
	now, s := time.Unix(1000, 0), New(DefaultLimits())
	s.EndTransaction(now, record.Marker{Producer: 1, Decision: 5})
	commitAt(t, s, now, 10, Transaction{Producer: 1, Number: 6})
	s = fromSnapshot(t, s)
	late := &CommitRequest{Group: "g", Generation: -1, Offsets: []Commit{{TopicPartition: TopicPartition{Topic: "u"}}}}
	_, _, err := s.CommitInTransaction(now, late, Transaction{Producer: 1, Number: 5})
	if !errors.Is(err, errTransactionOver) {
		t.Errorf("got %v, want that the transaction is over", err)
	}
}
