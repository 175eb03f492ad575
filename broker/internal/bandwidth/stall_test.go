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

// A broker keeps bandwidth for its clients for seconds after their burst. The work has not cost them what they leave.
func TestBurstBeforeWorkDoesNotDeepenItsCuts(t *testing.T) {
	const lostMax = 500 * time.Millisecond
	for seed := range uint64(80) {
		r := rand.New(rand.NewPCG(seed, 0))
		c := stalledCopy{
			seed: seed, load: 0.0005 + 0.002*r.Float64(), smallBytes: 1e4,
			pause: seconds(1 + 2*r.Float64()), stallAfter: seconds(r.Float64()), stall: seconds(0.2 + 0.4*r.Float64()),
		}
		usual := c.measure()
		c.burstLoad = 0.1 + 0.6*r.Float64()
		if took := c.measure(); took > usual+lostMax {
			t.Errorf("%+v: the copy takes %v, and %v without the burst", c, took, usual)
		}
	}
}

// One chunk is far more than a light load sends in a second, so the load would seem heavy for that long.
func TestUploadCostsWorkBesideALightLoadLittleTime(t *testing.T) {
	const lostMax = time.Second
	for seed := range uint64(40) {
		r := rand.New(rand.NewPCG(seed, 0))
		c := stalledCopy{
			seed: seed, load: 0.0005 + 0.002*r.Float64(), smallBytes: 1e4,
			stallAfter: seconds(r.Float64()), stall: seconds(0.02 + 0.08*r.Float64()),
		}
		usual := c.measure()
		c.uploadBytes = 1e6 + 3e6*r.Float64()
		if took := c.measure(); took > usual+lostMax {
			t.Errorf("%+v: the copy takes %v, and %v without the upload", c, took, usual)
		}
	}
}

// stalledCopy is a small copy and then a large one. All disks stall once meanwhile, while the source uploads a chunk.
// Consumers have taken burstLoad of the source's link until a pause before the copies.
type stalledCopy struct {
	seed                                     uint64
	load, burstLoad, smallBytes, uploadBytes float64
	pause, largeAfter, stallAfter, stall     time.Duration
}

func (c stalledCopy) measure() time.Duration {
	s := lightShape(c.load)
	w := s.warm(rand.New(rand.NewPCG(c.seed, 1)))
	from, to := w.brokers[0], w.brokers[1]
	w.burst(from, c.burstLoad*s.rate)
	w.run(c.pause)
	began := w.now
	w.at(began+c.stallAfter, func() {
		from.budget.Sent(Upload, int(c.uploadBytes))
		from.out.take(w.now, int(c.uploadBytes))
		for _, b := range w.brokers {
			b.disk.busyUntil = max(b.disk.busyUntil, w.now+c.stall)
		}
	})
	w.startCopy(from, to, c.smallBytes, 0)
	w.run(c.largeAfter)
	w.finish(w.startCopy(from, to, s.rate, 0))
	return w.now - began
}

// burst sends to consumers at a rate for four seconds.
func (w *world) burst(b *broker, rate float64) {
	const span, apart = 4 * time.Second, time.Millisecond
	bytes := int(rate * apart.Seconds())
	for after := time.Duration(0); after < span; after += apart {
		w.at(w.now+after, func() {
			b.budget.Sent(Client, bytes)
			b.out.take(w.now, bytes)
		})
	}
	w.run(span)
}

// A broker that joins sees its first commits beside background work, and often in a stall. It may leave again before
// it has seen many without.
func TestStallWhileJoiningCostsTheNextWorkLittleTime(t *testing.T) {
	const lostMax = time.Second
	for seed := range uint64(40) {
		r := rand.New(rand.NewPCG(seed, 0))
		load, pause := 0.0005+0.002*r.Float64(), seconds(1.5*r.Float64())
		usual := leavingTime(seed, load, 0, pause)
		stall := seconds(0.05 + 0.25*r.Float64())
		if took := leavingTime(seed, load, stall, pause); took > usual+lostMax {
			t.Errorf("seed %d: the copy takes %v after a stall of %v, and %v without", seed, took, stall, usual)
		}
	}
}

// leavingTime is that of a copy from a broker, a pause after it has joined. Its disk stalls when it begins to lead.
func leavingTime(seed uint64, load float64, stall, pause time.Duration) time.Duration {
	s := lightShape(load)
	w := s.warm(rand.New(rand.NewPCG(seed, 1)))
	first, second, joiner := w.brokers[0], w.brokers[1], s.addBroker(w)
	joining := w.startCopy(first, joiner, 2*s.rate, 0)
	w.run(time.Second)
	joiner.disk.busyUntil = max(joiner.disk.busyUntil, w.now+stall)
	w.produce(joiner, load*s.rate/3, &follower{leader: joiner, node: first}, &follower{leader: joiner, node: second})
	w.finish(joining)
	w.run(pause)
	began := w.now
	w.finish(w.startCopy(joiner, second, s.rate, 0))
	return w.now - began
}

func lightShape(load float64) shape {
	const delay, sync = 100 * time.Microsecond, 500 * time.Microsecond
	return shape{brokers: 3, batch: 500, rate: 100e6, load: load, delay: delay, sync: sync}
}

func (w *world) finish(c *backlog) {
	for c.lacking > 0 {
		w.run(TickInterval)
	}
}
