package txn

import (
	"errors"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
)

// The log of three instances is cut after each of its records. A second coordinator takes over before the next Init.
func TestNoProducerIsGivenOutAgainAfterALoss(t *testing.T) {
	now := time.Unix(1000, 0)
	var log []record.Rec
	keep := func(out Output, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		log = append(log, out.Records...)
	}
	start := func(s *State, fresh model.ProducerID) Caller {
		producer, out, err := s.Init(now, InitRequest{ID: "x", Timeout: time.Minute, Known: NoProducer, Fresh: fresh})
		keep(out, err)
		return Caller{ID: "x", Producer: producer}
	}
	s := New(DefaultLimits())
	for instance := range 3 {
		caller := start(s, 1)
		_, out, err := s.Add(now, caller, []Partition{named("t", 0)})
		keep(out, err)
		_, out, err = s.End(now, EndRequest{Caller: caller, Commit: instance > 0, Bumps: instance == 1})
		keep(out, err)
		keep(s.Ended(now, out.Endings[0]), nil)
	}
	for last := range len(log) {
		first, second := New(DefaultLimits()), New(DefaultLimits())
		for _, r := range log[:last+1] {
			keep(Output{}, first.ReplayBeforeLoss(r))
			keep(Output{}, second.ReplayBeforeLoss(r))
		}
		wasCommitted := first.byID["x"].hasCommitted()
		decided := first.Endings()
		for _, r := range first.RetireStale(now) {
			keep(Output{}, second.Replay(r))
		}
		if len(second.RetireStale(now)) > 0 {
			t.Errorf("after record %d: the producer id is retired twice", last)
		}
		for _, e := range second.Endings() {
			if e.Marker.Commit != wasCommitted {
				t.Errorf("after record %d: the decision has changed to %+v", last, e.Marker)
			}
			if wasCommitted && stored(e.Marker) != stored(decided[0].Marker) {
				t.Errorf("after record %d: the commit marker has changed from %+v to %+v", last, decided[0].Marker, e.Marker)
			}
			second.Ended(now, e)
			zombie := InitRequest{ID: "x", Timeout: time.Minute, Known: Producer{1, e.Marker.Epoch}, Fresh: 3}
			if wasCommitted && !isFenced(second, now, zombie) {
				t.Errorf("after record %d: the instance from before the loss may go on", last)
			}
		}
		if got := start(second, 2).Producer; got != (Producer{2, 0}) {
			t.Errorf("after record %d: got producer %v, want a new producer id", last, got)
		}
	}
}

func isFenced(s *State, now time.Time, r InitRequest) bool {
	_, _, err := s.Init(now, r)
	return errors.Is(err, errFenced)
}

// stored is a marker without HasBumped, which no log has, and which a retired producer id forgets.
func stored(m record.Marker) record.Marker {
	m.HasBumped = false
	return m
}
