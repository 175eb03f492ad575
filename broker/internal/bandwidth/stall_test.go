package bandwidth

import (
	"math/rand/v2"
	"testing"
	"time"
)

// An operation begins with changes of leaders and with its smallest replicas. So commits and syncs stall just when the
// budget has seen next to nothing of the work.
func TestShortStallCostsWorkBesideALightLoadLittleTime(t *testing.T) {
	const lostMax = time.Second
	for seed := range uint64(80) {
		r := rand.New(rand.NewPCG(seed, 0))
		c := stalledCopy{
			seed: seed, load: 0.0005 + 0.002*r.Float64(), smallBytes: 1e4 + 5e5*r.Float64(),
			largeAfter: seconds(1.5 * r.Float64()), stallAfter: seconds(1.5 * r.Float64()),
		}
		usual := c.measure()
		c.stall = seconds(0.02 + 0.18*r.Float64())
		if took := c.measure(); took > usual+lostMax {
			t.Errorf("%+v: the copy takes %v, and %v without the stall", c, took, usual)
		}
	}
}

// stalledCopy is a small copy and then a large one. All disks stall once meanwhile.
type stalledCopy struct {
	seed                          uint64
	load, smallBytes              float64
	largeAfter, stallAfter, stall time.Duration
}

func (c stalledCopy) measure() time.Duration {
	s := shape{brokers: 3, batch: 500, rate: 100e6, load: c.load, delay: 100 * time.Microsecond, sync: 500 * time.Microsecond}
	w := s.warm(rand.New(rand.NewPCG(c.seed, 1)))
	began, from, to := w.now, w.brokers[0], w.brokers[1]
	w.at(began+c.stallAfter, func() {
		for _, b := range w.brokers {
			b.disk.busyUntil = max(b.disk.busyUntil, w.now+c.stall)
		}
	})
	w.startCopy(from, to, c.smallBytes, 0)
	w.run(c.largeAfter)
	large := w.startCopy(from, to, s.rate, 0)
	for large.lacking > 0 {
		w.run(tickInterval)
	}
	return w.now - began
}
