package bandwidth

import (
	"math/rand/v2"
	"testing"
	"time"
)

// wideShape has links of 500 MB/s, and producers of about 1 MB/s.
func wideShape(work string) shape {
	return shape{work: work, brokers: 3, batch: 10_000, rate: 500e6, load: 0.002, sync: time.Millisecond}
}

// copyTime is that of 300 MB from the first broker, to a consumer or to a new broker.
func (s shape) copyTime(w *world) time.Duration {
	to, began := &w.clients, w.now
	if s.work == "join" {
		to = s.addBroker(w)
	}
	w.finish(w.startCopy(w.brokers[0], to, 300e6, 0))
	return w.now - began
}

func TestJitterIsNoQueue(t *testing.T) {
	for _, work := range []string{"replay", "join"} {
		for seed := range uint64(20) {
			constant, jittery := wideShape(work), wideShape(work)
			constant.delay = 20 * time.Millisecond
			jittery.delay, jittery.jitter = 2*time.Millisecond, 18*time.Millisecond
			want := constant.copyTime(constant.warm(rand.New(rand.NewPCG(seed, 0))))
			w := jittery.warm(rand.New(rand.NewPCG(seed, 0)))
			got := jittery.copyTime(w)
			t.Logf("%s: %.2f times as long with jitter", work, got.Seconds()/want.Seconds())
			if load := w.brokers[0].budget.Load(); got > want*3/2 || load.Sent.Capacity != 0 {
				t.Errorf("seed %d: a %s takes %v with jitter, and %v without: %+v", seed, work, got, want, load)
			}
		}
	}
}

// The load is not light at first, and commits have no baseline that would explain the jitter.
func TestJitterThatBeginsDuringWorkHoldsItOnlyForSeconds(t *testing.T) {
	for seed := range uint64(20) {
		r := rand.New(rand.NewPCG(seed, 0))
		s := plainShape("replay", 0.3)
		s.rate, s.batch = 100e6, 50_000
		w := s.warm(r)
		c := w.startCopy(w.brokers[0], &w.clients, 1e15, 0)
		w.run(5 * time.Second)
		w.jitter = seconds(between(r, 10e-3, 60e-3))
		w.run(15 * time.Second)
		before := c.copied
		w.run(10 * time.Second)
		if part := (c.copied - before) / 10 / s.rate; part < 0.35 {
			t.Errorf("seed %d: with jitter of %v it gets %.2f", seed, w.jitter, part)
		}
	}
}

// Probes meet next to no queue, since the rest waits in the senders' sockets.
func TestShallowBufferHidesNoFullLink(t *testing.T) {
	eachHalfFull(t, func(t *testing.T, s shape, w *world) {
		for _, b := range w.brokers {
			b.out.buffer = time.Millisecond
		}
		if o := s.measure(w); o.latency > 5 || o.rate < 0.95 {
			t.Errorf("%+v", o)
		}
	})
}

// saturatedWorld has producers that offer half as much again as the links carry.
func saturatedWorld(seed uint64) (shape, *world) {
	s := plainShape("join", 1.5)
	s.window = 8 * s.batch
	return s, s.warm(rand.New(rand.NewPCG(seed, 0)))
}

func TestOnlyMovesGetHalfOfASaturatedBroker(t *testing.T) {
	for class, want := range map[Class][2]float64{Move: {0.4, 0.6}, Restore: {0.15, 0.3}} {
		for seed := range uint64(5) {
			s, w := saturatedWorld(seed)
			c := w.startCopy(w.brokers[0], s.addBroker(w), 1e15, 0)
			c.flow.Class = class
			w.run(30 * time.Second)
			if part := c.copied / 30 / s.rate; part < want[0] || part > want[1] {
				t.Errorf("seed %d: class %d gets %.2f", seed, class, part)
			}
		}
	}
}

func TestSaturationThatBeginsDuringMovesIsNoReasonForRelief(t *testing.T) {
	s := plainShape("join", 0.3)
	s.window = 8 * s.batch
	w := s.warm(fixedRandom())
	c := w.startCopy(w.brokers[0], s.addBroker(w), 1e15, 0)
	w.run(time.Second)
	w.produce(w.brokers[0], s.rate, &follower{leader: w.brokers[0], node: w.brokers[1]})
	w.run(time.Minute)
	if part := c.copied / 60 / s.rate; part > 0.3 || w.now-w.brokers[0].refusedAt > time.Second {
		t.Errorf("it gets %.2f, and producers were last held back at %v", part, w.brokers[0].refusedAt)
	}
}

// It has no producers yet. But those of its leaders wait behind its queue as soon as its first replica is in sync.
func TestReturningBrokerKeepsItsQueueShort(t *testing.T) {
	for seed := range uint64(10) {
		s := plainShape("return", 0.5)
		s.brokers = 6
		w := s.warm(rand.New(rand.NewPCG(seed, 0)))
		returned := s.addBroker(w)
		for _, from := range w.brokers[:s.brokers] {
			w.startCopy(from, returned, 1e15, 0)
		}
		w.run(10 * time.Second)
		var worst time.Duration
		for range 100 {
			w.run(TickInterval)
			worst = max(worst, returned.in.busyUntil-w.now)
		}
		if worst > 500*time.Millisecond {
			t.Errorf("seed %d: its queue reaches %v", seed, worst)
		}
	}
}
