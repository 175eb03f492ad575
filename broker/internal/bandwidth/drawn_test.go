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

var works = []string{"join", "removal", "return", "replay"}

const warmUp = 10 * time.Second

// shape is a cluster whose weakest broker has load of its rate, and some work for it.
type shape struct {
	work              string
	brokers, batch    int
	rate, load        float64
	delay, sync       time.Duration
	isUnequal, isDisk bool
}

func drawShape(r *rand.Rand) shape {
	between := func(least, most float64) float64 { return least * math.Pow(most/least, r.Float64()) }
	s := shape{
		work: works[r.IntN(len(works))], brokers: 3 + r.IntN(4),
		rate: math.Round(between(1e6, 1e9)), load: 0.6, isUnequal: r.IntN(3) == 0, isDisk: r.IntN(4) == 0,
		delay: seconds(between(50e-6, 10e-3)), sync: seconds(between(200e-6, 10e-3)),
	}
	s.batch = int(min(s.rate/between(100, 300), 2e6))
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
	w.delay, w.sync, w.batch = s.delay, s.sync, s.batch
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
	}
	each := 0.4 * s.rate / float64(len(targets))
	switch {
	case s.work == "return":
		each /= float64(len(sources))
	case s.isDisk && s.work == "replay": // It uses only the links.
		each *= 6
	}
	for _, from := range sources {
		for _, to := range targets {
			all = append(all, w.startCopy(from, to, 25*each, each/6))
		}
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
		w.run(tickInterval)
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
	o.slowness = (w.now - began).Seconds() / w.leastTime(work, used)
	return o
}

// leastTime is the bytes over the spare bandwidth of the tightest resource, in seconds.
func (w *world) leastTime(work []*backlog, used map[*resource]float64) (least float64) {
	needs := map[*resource]float64{}
	for _, c := range work {
		for _, r := range []*resource{&c.from.out, &c.to.in, &c.to.disk} {
			if r.rate > 0 {
				needs[r] += c.copied / (r.rate - used[r])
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
		{"done in 1.5 times the least time", 60, func(o outcome) bool { return o.slowness <= 1.5 }},
		{"done in twice the least time", 95, func(o outcome) bool { return o.slowness <= 2 }},
	} {
		count := xslices.Count(all, rule.holds)
		t.Logf("%s: %d of %d", rule.name, count, clusters)
		if count < clusters*rule.percent/100 {
			t.Errorf("want %d %%", rule.percent)
		}
	}
}
