package load

import (
	"slices"
	"sync"
	"time"

	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/scenarios/internal/history"
)

// steady is the curve of a rate that does not change.
var steady = history.NewCurve(history.Point{Rate: 1})

// schedule says when the records of a load are due. Only the sender changes it, and anyone may read it.
type schedule struct {
	mu     sync.Mutex
	offers []history.Offer // guarded by mu, in order of time
	origin int64           // guarded by mu: the instant of the curve's time 0, which each pause moves forward
	end    int64           // guarded by mu: when the sender ended; history.Never until then
}

// open adds an offer of so many records, or of history.Never for no limit, and gives it its origin and its end.
func (s *schedule) open(offer history.Offer, records int64) history.Offer {
	s.mu.Lock()
	defer s.mu.Unlock()
	offer.Origin, offer.To = s.origin, history.Never
	if offer.Curve == steady {
		offer.Origin = offer.From
	}
	if records < history.Never {
		offer.To = offer.From
		if records > 0 {
			offer.To = min(offer.DueAt(records)+1, history.Never)
		}
	}
	s.offers = append(s.offers, offer)
	return offer
}

// close ends the last offer at an instant, unless it has ended before.
func (s *schedule) close(at int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	last := &s.offers[len(s.offers)-1]
	last.To = min(last.To, at)
}

// postpone moves the rest of the curve by the length of a pause.
func (s *schedule) postpone(ns int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.origin += ns
}

func (s *schedule) finish(at int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.end = at
}

// Offers say when the load's records were due. The first begins when the load did. end is when the load has ended, or
// history.Never.
func (l *Load) Offers() (offers []history.Offer, end int64) {
	l.schedule.mu.Lock()
	defer l.schedule.mu.Unlock()
	return slices.Clone(l.schedule.offers), l.schedule.end
}

// shapes are those of the config, with the rate that was set last. A withheld topic has none. The topics have these
// rates at the peak of the curve.
func (l *Load) shapes() ([]Shape, *history.Curve) {
	shapes, curve := slices.Clone(l.config.Shapes), l.config.Curve
	rate := float64(l.rate.Load())
	if rate > 0 || curve == nil {
		curve = steady
	}
	for i, topic := range l.config.Topics {
		if rate > 0 {
			shapes[i].Rate = rate
		}
		if weight := shapes[i].Weight; weight != nil {
			shapes[i].Rate *= *weight
		}
		if l.topics.isWithheld(topic) {
			shapes[i].Rate = 0
		}
	}
	return shapes, curve
}

// rates are the records a second that each topic gets now.
func (l *Load) rates() []float64 {
	shapes, curve := l.shapes()
	l.schedule.mu.Lock()
	age := time.Duration(max(l.recorder.Now()-l.schedule.origin, 0))
	l.schedule.mu.Unlock()
	level := curve.RateAt(age) / curve.Peak()
	rates := make([]float64, len(shapes))
	for i, s := range shapes {
		rates[i] = s.Rate * level
	}
	return rates
}

// Rate is how many records a second it sends now to all topics together.
func (l *Load) Rate() (rate float64) {
	for _, one := range l.rates() {
		rate += one
	}
	return rate
}

// SetRate sets how many records a second the load sends to each topic, times its weight. 0 restores the rates that it
// began with, or its curve, whose time has gone on. It returns the value that was set before.
func (l *Load) SetRate(rate int64) (previous int64) {
	previous = l.rate.Swap(rate)
	sleep.Wake(l.rateChanged)
	return previous
}
