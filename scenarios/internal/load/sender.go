package load

import (
	"context"
	"time"

	"github.com/ister-mq/ister/scenarios/internal/history"
)

const (
	// sendEvery is the least time for which the sender sleeps.
	sendEvery = time.Millisecond
	// promptWithin is how late a sender may be only because it has not had its turn on the machine.
	promptWithin = 250 * time.Millisecond
)

// sender gives a load's records to its client when they are due, topic by topic in turn, so that a topic's records are
// evenly spaced. Sends that fell behind, because the machine was busy or the client full, are made up for at once, and
// keep the time at which they were due.
type sender struct {
	*Load
	n      int64   // the records so far that count towards Messages and Holds
	holds  []int64 // that are still to come
	offer  history.Offer
	before int64 // n when the offer began
	// heldUntil is when SendAtMost last kept a record back. That delay is the runner's, so no record is due earlier.
	heldUntil int64
}

// newSender begins the load's schedule now.
func newSender(l *Load) *sender {
	s := &sender{Load: l, holds: l.config.Holds}
	l.schedule.origin, l.schedule.end = l.recorder.Now(), history.Never
	// A second look at the clock would leave out the start of the curve, and so its last record.
	s.openOfferAt(l.schedule.origin)
	return s
}

func (s *sender) run(ctx context.Context) {
	defer close(s.sending)
	defer func() { s.schedule.finish(s.closeOffer()) }()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for s.hasMore() && ctx.Err() == nil {
		if s.isAtHold() {
			s.passHold(ctx)
			continue
		}
		probes := s.probes
		if !s.hasRoom() {
			probes = nil
		}
		timer.Reset(max(time.Duration(s.nextDue()-s.recorder.Now()), sendEvery))
		select {
		case <-ctx.Done():
		case done := <-s.early:
			if s.hasRoom() {
				s.sendNext()
			}
			close(done)
		case f := <-s.fillers:
			s.sendRecord(f)
		case at := <-probes:
			s.sendTo(at, filler{})
		case resume := <-s.suspend:
			s.pause(ctx, resume)
			s.openOffer()
		case <-s.rateChanged:
			s.closeOffer()
			s.openOffer()
		case <-timer.C:
		}
		s.sendDue(ctx)
	}
}

func (s *sender) hasMore() bool { return s.config.Messages == 0 || s.n < s.config.Messages }

func (s *sender) isAtHold() bool { return len(s.holds) > 0 && s.n == s.holds[0] }

func (s *sender) nextDue() int64 { return s.offer.DueAt(s.n - s.before + 1) }

// sendDue sends the records that are due by now, as far as the client has room for them.
func (s *sender) sendDue(ctx context.Context) {
	now := s.recorder.Now()
	for s.hasMore() && !s.isAtHold() && s.nextDue() <= now && s.hasRoom() && ctx.Err() == nil {
		if s.isAtSentMax() {
			s.heldUntil = now
			return
		}
		s.sendNext()
	}
}

// sendNext sends the next record of the offer, also if it is not due yet.
func (s *sender) sendNext() {
	var f filler
	if due := s.nextDue(); due != history.Never {
		f.due = max(due, s.heldUntil)
	}
	s.sendRecord(f)
	s.n++
}

func (s *sender) openOffer() { s.openOfferAt(s.recorder.Now()) }

// openOfferAt has records fall due from an instant on, at the rate that was set last, up to the next hold or the last
// record.
func (s *sender) openOfferAt(from int64) {
	shapes, curve := s.shapes()
	s.turns.reshape(shapes)
	records := history.Never
	if s.config.Messages > 0 {
		records = s.config.Messages - s.n
	}
	if len(s.holds) > 0 && s.holds[0] >= s.n {
		records = min(records, s.holds[0]-s.n)
	}
	offer := history.Offer{From: from, Curve: curve, Scale: s.turns.rate / curve.Peak()}
	s.offer, s.before = s.schedule.open(offer, records), s.n
}

// closeOffer ends the offer now, and returns that instant. The records that the sender is behind by are never sent. If
// it has only not had its turn yet, the offer ends before them, so that they are not held against the cluster.
func (s *sender) closeOffer() (now int64) {
	now = s.recorder.Now()
	due := s.nextDue()
	if isPrompt := now-due < int64(promptWithin) && s.hasRoom(); isPrompt {
		s.schedule.close(min(now, due))
	} else {
		s.schedule.close(now)
	}
	return now
}

// passHold waits for a Release, and sends the record after the hold at once.
func (s *sender) passHold(ctx context.Context) {
	s.holds = s.holds[1:]
	s.pause(ctx, s.release)
	if ctx.Err() != nil {
		return
	}
	s.sendRecord(filler{})
	s.n++
	s.openOffer()
	s.resumed <- struct{}{}
}

// pause sends nothing until it is told to go on or ctx ends. No records fall due meanwhile, and the curve stands still.
func (s *sender) pause(ctx context.Context, goOn <-chan struct{}) {
	began := s.closeOffer()
	s.isPaused.Store(true)
	defer func() {
		s.isPaused.Store(false)
		s.schedule.postpone(s.recorder.Now() - began)
	}()
	for {
		select {
		case <-ctx.Done():
			return
		case <-goOn:
			return
		case done := <-s.early:
			close(done)
		}
	}
}
