package sizing

import (
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
)

var (
	weeks     = flag.Int("weeks", 2, "how many weeks TestDrawnWeeks draws")
	firstWeek = flag.Uint64("first", 1, "the seed of the first")
	trace     = flag.Bool("changes", false, "log each change of the number")
)

const weekTick = 10 * time.Second

// week is a followed cluster with default settings, under seven daily waves.
type week struct {
	*cluster
	dice  *rand.Rand
	began time.Time
	racks int
	// weights are the partitions' parts of the traffic. Peak is the demand at noon, and trough its part at night.
	weights              []float64
	peak, trough, sharp  float64
	dayLevels            [8]float64
	noise                [][]float64 // of the last minutes, for each partition
	burst, demand        float64
	burstEnds, faultEnds time.Time
	endFault             func()
}

// newWeek draws a wave of 1 to 2 up to 1 to 5 for 5 to 10 brokers, and a lead time of 3 to 40 minutes.
func newWeek(t testing.TB, seed uint64) *week {
	dice := rand.New(rand.NewPCG(seed, 108))
	between := func(low, high float64) float64 { return low + (high-low)*dice.Float64() }
	w := &week{dice: dice, racks: 1, peak: between(5, 10) * 0.55, trough: 1 / between(2, 5), sharp: between(1, 4)}
	var racks []string
	if dice.IntN(4) == 0 {
		racks, w.racks = []string{"a", "b", "c"}, 3
	}
	w.cluster = newCluster(t, w.oracle(w.peak*w.trough*1.1), 8+dice.IntN(4), racks...)
	w.began, w.isFollowed = w.now, true
	w.readers = float64(1 + dice.IntN(2))
	w.diskCost = between(0.2, 0.5)
	w.startTime = time.Duration(between(10, 180)) * time.Second
	w.copyPart = between(0.6, 1)
	copyTime := 120 * math.Pow(20, dice.Float64())
	w.partitionBytes = int64(copyTime * 0.6 * link * 6 / 3 / float64(len(w.ids)))
	var sum float64
	for i := range w.ids {
		w.weights = append(w.weights, 1/float64(2+i/8))
		sum += w.weights[i]
	}
	for i := range w.weights {
		w.weights[i] /= sum
	}
	weekend := between(0.6, 1)
	for i := range w.dayLevels {
		w.dayLevels[i] = between(0.9, 1.1)
		if i == 3 || i == 4 {
			w.dayLevels[i] *= weekend
		}
	}
	w.lasting = make([]float64, len(w.ids))
	return w
}

// oracle is the fewest brokers that keep the target if the demand is divided evenly, in no time.
func (w *week) oracle(demand float64) int {
	return max(3, int(math.Ceil(demand/DefaultTarget/float64(w.racks)))*w.racks)
}

// wave is the demand without noise and bursts. A sharp one rises from a fifth to four fifths in 80 minutes.
func (w *week) wave() float64 {
	days := w.now.Sub(w.began).Hours() / 24
	height := (1 - math.Tanh(w.sharp*math.Cos(2*math.Pi*days))/math.Tanh(w.sharp)) / 2
	night := w.peak * w.trough
	return night + height*max(0, w.peak*w.dayLevels[int(days)]-night)
}

// once is true about once in a span.
func (w *week) once(in time.Duration) bool { return w.dice.Int64N(int64(in/weekTick)) == 0 }

// drawLoad returns the demand on the outgoing links, which is the highest.
func (w *week) drawLoad() float64 {
	if w.now.Unix()%60 == 0 || w.noise == nil { // 30 % is the standard deviation, and each draw lasts for a minute.
		draws := make([]float64, len(w.ids))
		for i := range draws {
			draws[i] = max(0, 1+0.3*w.dice.NormFloat64())
		}
		w.noise = append(w.noise[max(0, len(w.noise)-7):], draws)
		for i := range w.lasting {
			w.lasting[i] = 0
			for _, minute := range w.noise {
				w.lasting[i] += minute[i] * w.weights[i] * link
			}
		}
	}
	before := w.burst
	if w.now.After(w.burstEnds) {
		w.burst = 1
	}
	if w.once(time.Hour) {
		w.burst = 1.1 + 0.2*w.dice.Float64()
		w.burstEnds = w.now.Add(time.Duration(30+w.dice.IntN(31)) * time.Second)
	}
	if w.burst == before && w.now.Unix()%60 != 0 {
		return w.demand
	}
	level := w.wave() * w.burst
	w.demand = 0
	for i, noise := range w.noise[len(w.noise)-1] {
		part := level * w.weights[i] * noise
		w.offered[i] = part * link / (2 + w.readers)
		w.demand += part
	}
	w.brokers = nil
	return w.demand
}

// drawFaults has about two elections, two restarts and one slow disk a day.
func (w *week) drawFaults() {
	if w.once(12 * time.Hour) {
		w.elect()
	}
	nodes := w.image.SortedNodes()
	id := nodes[w.dice.IntN(len(nodes))].ID
	if w.once(40 * time.Second * time.Duration(len(nodes))) {
		w.linkError[id] = 0.1 * (w.dice.Float64() - 0.5)
	}
	switch {
	case w.endFault != nil && w.now.After(w.faultEnds):
		w.endFault()
		w.endFault = nil
	case w.endFault != nil:
	case w.once(12 * time.Hour):
		w.setDown(id, true)
		w.lastFor(time.Duration(30+w.dice.IntN(91))*time.Second, id, func() { w.setDown(id, false) })
	case w.once(24 * time.Hour):
		w.slowDisk[id] = 2 + w.dice.Float64()
		w.lastFor(time.Duration(5+w.dice.IntN(56))*time.Minute, id, func() { delete(w.slowDisk, id) })
	}
}

func (w *week) lastFor(span time.Duration, id model.NodeID, end func()) {
	w.faultEnds = w.now.Add(span)
	w.endFault = func() {
		if w.image.Nodes[id] != nil {
			end()
		}
	}
}

// outcome is that of one week. Seven waves need 13 turns.
type outcome struct {
	turns              int
	missed, brokerTime float64
}

func (o outcome) String() string {
	return fmt.Sprintf("%d turns, %.3f %% missed, %.2f times the oracle's broker time", o.turns, 100*o.missed, o.brokerTime)
}

func (w *week) run() (o outcome) {
	const ticks = int(7 * day / weekTick)
	var used, least, direction, missed int
	for i := range ticks {
		least += w.oracle(w.drawLoad())
		w.drawFaults()
		before := w.wish.Brokers
		w.tick(weekTick)
		used += len(w.image.Nodes) + len(w.starting)
		if w.isMissed {
			missed++
		}
		change := w.wish.Brokers - before
		if i == 0 || change == 0 {
			continue
		}
		if *trace {
			w.t.Logf("%v: %d for a wave of %.2f, lead %v: %s %s", w.now.Sub(w.began), w.wish.Brokers,
				w.wave()/DefaultTarget, w.wish.Lead.Round(time.Second), w.wish.Reason, w.wish.Detail())
		}
		if change < 0 && w.wish.members.fault != "" {
			w.t.Errorf("%v: the number fell although %s", w.now.Sub(w.began), w.wish.members.fault)
		}
		if change*direction < 0 {
			o.turns++
		}
		direction = change
	}
	o.missed = float64(missed) / float64(ticks)
	o.brokerTime = float64(used) / float64(least)
	return o
}

// The goals are counted, since noise has some weeks miss them. docs/performance.md has the counts.
func TestDrawnWeeks(t *testing.T) {
	var steady, served, thrifty, good int
	count := func(counter *int, holds bool) bool {
		if holds {
			*counter++
		}
		return holds
	}
	for seed := *firstWeek; seed < *firstWeek+uint64(*weeks); seed++ {
		w := newWeek(t, seed)
		o := w.run()
		isSteady := count(&steady, o.turns <= 14)
		isServed := count(&served, o.missed < 0.001)
		isThrifty := count(&thrifty, o.brokerTime <= 1.25)
		count(&good, isSteady && isServed && isThrifty)
		t.Logf("week %d: %v; %d racks, lead %v, %d looks", seed, o, w.racks, w.wish.Lead.Round(time.Second), w.gathers)
		if o.turns > 4*7 || o.missed >= 0.005 || o.brokerTime > 1.5 {
			t.Errorf("week %d: %v; no week may have twice the turns or the excess, or five times the misses", seed, o)
		}
	}
	t.Logf("of %d weeks, %d meet all goals: %d the turns, %d the missed time, %d the broker time",
		*weeks, good, steady, served, thrifty)
}
