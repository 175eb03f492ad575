package clientload

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"
)

func between(random *rand.Rand, low, high float64) float64 {
	return low * math.Pow(high/low, random.Float64())
}

func drawWorld(seed uint64) *world {
	random := rand.New(rand.NewPCG(seed, 0))
	w := newWorld(random)
	w.direction = Direction(random.IntN(int(directions)))
	w.peers = 1 + random.IntN(3)
	w.roundTrip = seconds(between(random, 0.0001, 0.02))
	w.jitter = seconds(random.Float64() * w.roundTrip.Seconds() / 2)
	w.burst = seconds(between(random, 0.0001, 0.02))
	w.rate = between(random, 1e6, 100e6)
	return w
}

// offer has clients use a part of the link, in batches that take up to 30 ms of it.
func (w *world) offer(load float64) {
	w.clients = load * w.rate
	w.batch = w.rate * between(w.random, 0.003, 0.03)
}

// Each drawn broker has five phases of a minute. Each has a load of its own, and may change the speed of the link.
func TestLinkLoadIsWithin15PointsAMinuteAfterAnyChange(t *testing.T) {
	worst := 0.0
	for seed := range uint64(300) {
		w := drawWorld(seed)
		for phase := range 5 {
			if w.random.IntN(2) == 0 {
				w.rate = between(w.random, 1e6, 100e6)
			}
			load := []float64{0.01, 0.3, 0.6, 0.9}[w.random.IntN(4)]
			w.offer(load)
			w.run(time.Minute)
			got := w.gauge.Figure()
			worst = max(worst, math.Abs(got.Ratio-load))
			isNamed := load < 0.3 || got.Resource == linkResources[w.direction]
			if !got.IsKnown() || !isNamed || math.Abs(got.Ratio-load) > 0.15 {
				t.Errorf("seed %d, phase %d: %+v at %.2f of %.0f bytes a second", seed, phase, got, load, w.rate)
			}
		}
	}
	t.Logf("the worst error is %.0f points", 100*worst)
}

func TestPaddingStaysWithinItsBounds(t *testing.T) {
	const length = 10 * time.Minute
	for seed := range uint64(100) {
		w := drawWorld(seed)
		load := between(w.random, 0.04, 0.9)
		w.offer(load)
		w.run(length)
		measurements := savedMax + float64(length/earnInterval)
		if most := measurements * 1.5 * paddingTime.Seconds() * w.clients; w.padding > most {
			t.Errorf("seed %d: %.0f bytes of padding, at most %.0f", seed, w.padding, most)
		}
		if part := w.padding / w.reading.Bytes[w.direction].Clients; part > 0.05 {
			t.Errorf("seed %d: the padding is %.3f of the clients' bytes", seed, part)
		}
		if w.longestQueue > 200*time.Millisecond {
			t.Errorf("seed %d: a queue of %v at a load of %.2f", seed, w.longestQueue, load)
		}
	}
}

func TestLinkIsNotMeasuredWithoutNeed(t *testing.T) {
	for name, arrange := range map[string]func(*world){
		"idle":      func(w *world) { w.clients = 0 },
		"a trickle": func(w *world) { w.clients, w.batch = trickleMax/2, 1000 },
		"throttled": func(w *world) { w.reading.ThrottledBy = DiskTime },
		"declared": func(w *world) {
			w.gauge = NewGauge(true)
			w.reading.Capacity = [directions]int64{1e9, 1e9}
		},
	} {
		w := drawWorld(1)
		w.offer(0.5)
		arrange(w)
		w.run(10 * time.Minute)
		if figure := w.gauge.Figure(); w.padding > 0 || !figure.IsKnown() {
			t.Errorf("%s: %.0f bytes of padding, and %+v", name, w.padding, figure)
		}
	}
}

func TestBackgroundWorkPutsAMeasurementOffButNotForEver(t *testing.T) {
	w := drawWorld(1)
	w.offer(0.5)
	w.reading.HasBackground = true
	w.run(10 * time.Second)
	first := w.padding
	w.run(postponedMax - time.Minute)
	if first == 0 || w.padding > first {
		t.Errorf("%.0f bytes of padding at first, and %.0f later", first, w.padding)
	}
	w.run(2 * time.Minute)
	if w.padding == first {
		t.Error("the capacity is never renewed")
	}
}

// Consumers fall behind on a link that has narrowed, and what they read is then background work.
func TestLinkThatNarrowsIsMeasuredAgainWithinSeconds(t *testing.T) {
	for _, hasBackground := range []bool{false, true} {
		w := drawWorld(1)
		w.rate = 20e6
		w.offer(0.2)
		w.run(20 * time.Second)
		w.rate = 2e6
		w.offer(0.8)
		if hasBackground {
			w.reading.HasBackground = true
			w.reading.Capacity[w.direction] = 1.8e6
		}
		w.run(15 * time.Second)
		if got := w.gauge.Figure(); math.Abs(got.Ratio-0.8) > 0.15 {
			t.Errorf("beside background work %v: %+v", hasBackground, got)
		}
	}
}

func TestCapacityIsAssumedFromPeersUntilItIsMeasuredAndThenAges(t *testing.T) {
	w := drawWorld(1)
	w.direction, w.rate = In, 2e6
	w.offer(0.5)
	w.advance(epoch.Add(2 * time.Second))
	if got := w.gauge.Figure(); got.Unknown != Measuring {
		t.Errorf("at first: %+v", got)
	}
	peers := []Response{{Capacity: [directions]int64{In: 9e9}}, {}, {Capacity: [directions]int64{In: 1e6}}}
	w.gauge.Answered(w.now, Request{}, append(peers, Response{Capacity: [directions]int64{In: 10e6}}))
	if got := w.gauge.Capacity(In); got != 10e6 || w.gauge.Respond(w.now, Request{}).Capacity[In] != 0 {
		t.Errorf("it assumes %d, or passes that on", got)
	}
	w.run(time.Minute)
	if got := w.gauge.Capacity(In); math.Abs(float64(got)-w.rate) > 0.15*w.rate {
		t.Errorf("it measures %d", got)
	}
	w.clients = 0
	w.run(capacityKept + time.Minute)
	if got := w.gauge.Capacity(In); got != 0 {
		t.Errorf("it keeps %d", got)
	}
}

// All brokers get their traffic at the same moment, and look for a turn at drawn times.
func TestNeighboursTakeTurnsAndAllHaveMeasuredWithinAMinute(t *testing.T) {
	for seed := range uint64(50) {
		random := rand.New(rand.NewPCG(seed, 0))
		gauges := make([]*Gauge, 2+random.IntN(20))
		lookAt, usedUntil := make([]time.Time, len(gauges)), make([]time.Time, len(gauges))
		ends := map[int]func(){}
		for i := range gauges {
			gauges[i] = NewGauge(false)
		}
		var reading Reading
		for step := range 600 {
			now := epoch.Add(time.Duration(step) * ReadingInterval / 10)
			reading.At = now
			for d := range directions {
				reading.Bytes[d].Clients += 1e5
				reading.Bytes[d].All += 1e5
			}
			for _, i := range random.Perm(len(gauges)) {
				g := gauges[i]
				if step%10 == 0 {
					g.Note(reading)
				}
				if now.Before(lookAt[i]) {
					continue
				}
				lookAt[i] = now.Add(seconds(0.5 + random.Float64()/2))
				if end := ends[i]; end != nil {
					end()
					delete(ends, i)
					continue
				}
				request, isDue := g.NextRequest(now)
				if !isDue {
					continue
				}
				var responses []Response
				users := []int{i}
				for next := 1; next <= min(3, len(gauges)-1); next++ {
					peer := (i + next) % len(gauges)
					responses = append(responses, gauges[peer].Respond(now, request))
					if responses[next-1].GivesTurn {
						users = append(users, peer)
					}
				}
				m := g.Answered(now, request, responses)
				if m == nil {
					continue
				}
				until := now.Add(MeasurementTimeMax)
				for _, user := range users {
					if now.Before(usedUntil[user]) {
						t.Fatalf("seed %d: two measurements share the link of broker %d", seed, user)
					}
					usedUntil[user] = until
				}
				for m.Send(now, 0) && len(m.acks) < 100 {
					m.Acknowledged(now.Add(time.Duration(len(m.acks))*time.Millisecond), 0)
				}
				lookAt[i] = until
				ends[i] = func() { g.Measured(until, m, 1e6) }
			}
		}
		for i, g := range gauges {
			if len(g.links[In].samples) == 0 || len(g.links[Out].samples) == 0 {
				t.Errorf("seed %d: broker %d of %d has not measured both directions", seed, i, len(gauges))
			}
		}
	}
}
