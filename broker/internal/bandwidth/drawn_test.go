package bandwidth

import (
	"flag"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/ister-mq/ister/internal/leaf/xslices"
)

var firstSeed = flag.Uint64("first", 1001, "the seed of the first drawn cluster")

var works = []string{"join", "removal", "return", "replay", "tiering"}

var classOf = map[string]Class{
	"join": Move, "removal": Move, "return": Restore, "replay": Replay, "tiering": Tiering,
}

const warmUp = 10 * time.Second

// shape is a cluster whose weakest broker has load of its rate, and some work for it.
type shape struct {
	work              string
	brokers, batch    int
	rate, load        float64
	delay, sync       time.Duration
	isUnequal, isDisk bool

	jitter time.Duration
	// isMixed gives each backlog batches of its own size, from a sixteenth to four times those of the producers.
	isMixed bool
	// pause is how long a live consumer of the first broker has paused when the work begins.
	pause time.Duration
	// change multiplies the speed of the first broker's links during the work, unless it is 0.
	change float64
	// window is that of admission, or 0.
	window int
}

// between draws a number whose logarithm is uniform.
func between(r *rand.Rand, least, most float64) float64 {
	return least * math.Pow(most/least, r.Float64())
}

// drawSteadyShape has steady links and equal batches, and no uploads.
func drawSteadyShape(r *rand.Rand) shape {
	s := shape{
		work: works[r.IntN(len(works)-1)], brokers: 3 + r.IntN(4),
		rate: math.Round(between(r, 1e6, 1e9)), load: 0.6, isUnequal: r.IntN(3) == 0, isDisk: r.IntN(4) == 0,
		delay: seconds(between(r, 50e-6, 10e-3)), sync: seconds(between(r, 200e-6, 10e-3)),
	}
	s.batch = int(min(s.rate/between(r, 100, 300), 2e6))
	return s
}

// drawShape adds what real clusters have: uploads, jitter, mixed batches, consumers that pause, and links that change.
func drawShape(r *rand.Rand) shape {
	s := drawSteadyShape(r)
	if r.IntN(len(works)) == 0 {
		s.work = "tiering"
	}
	s.isMixed = r.IntN(3) == 0
	if r.IntN(3) == 0 {
		s.jitter = seconds(between(r, 2e-3, 20e-3))
	}
	if r.IntN(3) == 0 {
		s.pause = seconds(between(r, 2, 10))
	}
	if r.IntN(3) == 0 {
		s.change = between(r, 0.85, 1.5)
	}
	return s
}

func (s shape) addBroker(w *world) *broker {
	rate := s.rate
	if s.isUnequal && len(w.brokers) > 0 {
		rate *= 1 + w.random.Float64()
	}
	if s.isDisk {
		return w.addBroker(3*rate, rate)
	}
	return w.addBroker(rate, 10*rate)
}

func (s shape) warm(r *rand.Rand) *world {
	w := newWorld(r)
	w.delay, w.jitter, w.sync, w.batch = s.delay, s.jitter, s.sync, s.batch
	w.window = s.window
	for range s.brokers {
		s.addBroker(w)
	}
	for i, b := range w.brokers {
		next := func(n int) *follower { return &follower{leader: b, node: w.brokers[(i+n)%s.brokers]} }
		w.produce(b, s.load*s.rate/3, next(1), next(2))
	}
	w.run(warmUp)
	return w
}

// begin starts work that the spare bandwidth carries in about 30 s.
func (s shape) begin(w *world) (all []*backlog) {
	sources, targets := slices.Clone(w.brokers), []*broker{&w.clients, &w.clients}
	switch s.work {
	case "join":
		targets = []*broker{s.addBroker(w), s.addBroker(w), s.addBroker(w)}
	case "removal":
		sources, targets = sources[:s.brokers/2], sources[s.brokers/2:]
	case "return":
		sources, targets = sources[1:], sources[:1]
	case "tiering":
		targets = targets[:1]
	}
	each := 0.4 * s.rate / float64(len(targets))
	switch {
	case s.work == "return":
		each /= float64(len(sources))
	case s.isDisk && targets[0] == &w.clients: // It uses only the links.
		each *= 6
	}
	for _, from := range sources {
		for _, to := range targets {
			c := &backlog{from: from, to: to, batch: s.batch, lacking: 25 * each, live: each / 6}
			c.flow.Class = classOf[s.work]
			switch {
			case c.flow.Class == Tiering:
				c.batch = 0
			case s.isMixed:
				c.batch = int(float64(s.batch) * math.Pow(2, 6*w.random.Float64()-4))
			}
			all = append(all, w.start(c))
		}
	}
	first := w.brokers[0]
	if s.pause > 0 {
		live := s.load * s.rate / 12
		all = append(all, w.startCopy(first, &w.clients, live*s.pause.Seconds(), live))
	}
	if s.change > 0 {
		w.at(w.now+seconds(5+10*w.random.Float64()), func() {
			first.out.setRate(w.now, s.change*first.out.rate)
			first.in.setRate(w.now, s.change*first.in.rate)
		})
	}
	return all
}

// outcome is what clients felt: the least of the offered rate in 10 s, and p99 over that before. slowness is the time
// of the work over the least that was possible.
type outcome struct {
	rate, latency, slowness float64
	hasEnded                bool
}

func p99(acks []ack) float64 {
	var all []float64
	for _, a := range acks {
		all = append(all, a.took.Seconds())
	}
	slices.Sort(all)
	return all[len(all)*99/100]
}

func (s shape) measure(w *world) outcome {
	before, began := len(w.acks), w.now
	used := map[*resource]float64{}
	for _, b := range w.brokers {
		for _, r := range []*resource{&b.out, &b.in, &b.disk} {
			used[r] = r.bytes / began.Seconds()
		}
	}
	work := s.begin(w)
	o := outcome{rate: 1}
	for !o.hasEnded && w.now < 10*time.Minute {
		w.run(TickInterval)
		o.hasEnded = !slices.ContainsFunc(work, func(c *backlog) bool { return c.lacking > 0 })
	}
	o.latency = p99(w.acks[before:]) / p99(w.acks[:before])
	acked := make([]float64, 1+(w.now-began)/warmUp)
	for _, a := range w.acks[before:] {
		acked[(a.at-began)/warmUp] += float64(a.bytes)
	}
	for _, bytes := range acked[:len(acked)-1] {
		o.rate = min(o.rate, bytes/warmUp.Seconds()/(s.load*s.rate/3*float64(s.brokers)))
	}
	o.slowness = (w.now - began).Seconds() / w.leastTime(work, used, began)
	return o
}

// leastTime is the bytes over the spare bandwidth of the tightest resource, in seconds.
func (w *world) leastTime(work []*backlog, used map[*resource]float64, began time.Duration) (least float64) {
	needs := map[*resource]float64{}
	for _, c := range work {
		for _, r := range []*resource{&c.from.out, &c.to.in, &c.to.disk} {
			if r.rate > 0 {
				needs[r] += c.copied / (r.meanRate(began, w.now) - used[r])
				least = max(least, needs[r])
			}
		}
	}
	return least
}

// The bounds leave room for chance below the true rates, which docs/performance.md has.
func TestClientsDoNotFeelBackgroundWorkInDrawnClusters(t *testing.T) {
	const clusters = 300
	var all []outcome
	for seed := *firstSeed; seed < *firstSeed+clusters; seed++ {
		r := rand.New(rand.NewPCG(seed, 0))
		s := drawShape(r)
		o := s.measure(s.warm(r))
		if !o.hasEnded {
			t.Errorf("seed %d: %+v: the work does not end", seed, s)
		}
		all = append(all, o)
	}
	for _, rule := range []struct {
		name    string
		percent int
		holds   func(outcome) bool
	}{
		{"95 % of the rate in every 10 s", 98, func(o outcome) bool { return o.rate >= 0.95 }},
		{"p99 within 3 times that before", 91, func(o outcome) bool { return o.latency <= 3 }},
		{"done in 1.5 times the least time", 78, func(o outcome) bool { return o.slowness <= 1.5 }},
		{"done in twice the least time", 95, func(o outcome) bool { return o.slowness <= 2 }},
	} {
		count := xslices.Count(all, rule.holds)
		t.Logf("%s: %d of %d", rule.name, count, clusters)
		if count < clusters*rule.percent/100 {
			t.Errorf("want %d %%", rule.percent)
		}
	}
}
