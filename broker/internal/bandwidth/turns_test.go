package bandwidth

import (
	"math/rand/v2"
	"testing"
	"time"
)

// On busy processors a round takes long whatever its size, except now and then. Small turns shorten no such round.
func TestQuickRoundsDoNotSlowWorkBesideALightLoad(t *testing.T) {
	for seed := range uint64(40) {
		r := rand.New(rand.NewPCG(seed, 0))
		// The clients are a light load even beside one such batch in each round, and the slack covers a slow sync.
		c := unevenCopy{seed: seed, batch: 60_000 + r.IntN(240_000), slow: seconds(0.015 + 0.015*r.Float64())}
		steady := c.measure()
		c.quickPart = 0.05 + 0.25*r.Float64()
		if copied := c.measure(); copied < 0.8*steady {
			t.Errorf("%+v: it copies %.0f bytes, and %.0f if all syncs are slow", c, copied, steady)
		}
	}
}

// unevenCopy is a copy to a broker whose syncs are slow, except for quickPart of the time.
type unevenCopy struct {
	seed      uint64
	batch     int
	slow      time.Duration
	quickPart float64
}

// measure returns the bytes that are copied in five seconds.
func (c unevenCopy) measure() float64 {
	const quick, step = 500 * time.Microsecond, 20 * time.Millisecond
	s := shape{brokers: 3, batch: 500, rate: 1e9, load: 0.0001, delay: 100 * time.Microsecond, sync: c.slow}
	r := rand.New(rand.NewPCG(c.seed, 1))
	w := s.warm(r)
	work := w.startCopy(w.brokers[0], w.brokers[1], 1e12, 0)
	work.batch = c.batch
	for range 5 * time.Second / step {
		w.sync = c.slow
		if r.Float64() < c.quickPart {
			w.sync = quick
		}
		w.run(step)
	}
	return work.copied
}
