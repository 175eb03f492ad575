package verdict

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/ister-mq/ister/scenarios/internal/history"
)

const (
	dayStart = int64(time.Second)
	aSecond  = int64(time.Second)
)

var allBounds = []history.Bound{history.BoundP99, history.BoundLag, history.BoundShare}

// dayOf is an objective for a minute of a curve, in windows of 5 s.
func dayOf(points ...history.Point) *Objective {
	end := dayStart + 60*aSecond
	return &Objective{
		Load: "l", Start: dayStart, End: end, Window: 5 * time.Second, Readers: []Reader{{}},
		Bounds: map[history.Bound]float64{history.BoundP99: 1000, history.BoundLag: 2000, history.BoundShare: 0.99},
		Offers: []history.Offer{
			{From: dayStart, To: end, Origin: dayStart, Curve: history.NewCurve(points...), Scale: 1},
		},
	}
}

// play is the history of a cluster that answers and delivers in 10 ms each. fate may change a record and its delivery.
// It drops either by setting Call or At to 0.
func play(o *Objective, fate func(*history.Send, *history.Receive)) *history.History {
	const took = int64(10 * time.Millisecond)
	h, offer := &history.History{Until: o.End + 60*aSecond}, o.Offers[0]
	for n := range offer.DueBefore(o.End) {
		due := offer.DueAt(n + 1)
		s := history.Send{Load: "l", Due: due, Call: due, Return: due + took, Outcome: history.OK, Offset: n}
		r := history.Receive{Load: "l", Offset: n, At: due + 2*took}
		fate(&s, &r)
		if s.Call != 0 {
			h.Sends = append(h.Sends, s)
		}
		if s.Call != 0 && s.Outcome == history.OK && r.At != 0 {
			r.At = max(r.At, s.Return)
			h.Receives = append(h.Receives, r)
		}
	}
	return h
}

func healthy(*history.Send, *history.Receive) {}

func missesOf(a Attainment) (windows []int) {
	for at, w := range a.Windows {
		if len(w.Missed) > 0 {
			windows = append(windows, at)
		}
	}
	return windows
}

func drawDay(random *rand.Rand) *Objective {
	var points []history.Point
	for at := time.Duration(0); at < time.Minute; at += time.Duration(random.IntN(20_000)) * time.Millisecond {
		points = append(points, history.Point{At: at, Rate: 10 + 60*random.Float64()})
	}
	return dayOf(points...)
}

// A stall of 8 s is planted in each of the ways in which clients can meet one.
func TestAStallAlwaysShowsInItsWindowsAndNowhereElse(t *testing.T) {
	const p99, lag, share = history.BoundP99, history.BoundLag, history.BoundShare
	stalls := map[string]struct {
		fate  func(s *history.Send, r *history.Receive, until int64)
		shows []history.Bound
	}{
		"answered late": {func(s *history.Send, _ *history.Receive, until int64) { s.Return = until },
			[]history.Bound{p99, share}},
		"sent late": {func(s *history.Send, _ *history.Receive, until int64) { s.Call, s.Return = until, until },
			[]history.Bound{p99, share}},
		"never sent": {func(s *history.Send, _ *history.Receive, _ int64) { s.Call = 0 },
			[]history.Bound{p99, share}},
		"never answered": {func(s *history.Send, _ *history.Receive, _ int64) { s.Outcome = history.Pending },
			[]history.Bound{p99, share}},
		"refused at once": {func(s *history.Send, _ *history.Receive, _ int64) { s.Outcome = history.Failed },
			[]history.Bound{p99, share}},
		"delivered late": {func(_ *history.Send, r *history.Receive, until int64) { r.At = until },
			[]history.Bound{lag}},
	}
	for seed := range uint64(25) {
		random := rand.New(rand.NewPCG(seed, 0))
		o := drawDay(random)
		if a := o.Judge(play(o, healthy)); len(missesOf(a)) > 0 || !a.IsSettled || a.Unacked > 0 {
			t.Fatalf("seed %d: a healthy day has %+v", seed, a)
		}
		from := o.Start + random.Int64N(50*aSecond)
		until := from + 8*aSecond
		first, _ := o.placeOf(from)
		last, _ := o.placeOf(until)
		for name, stall := range stalls {
			a := o.Judge(play(o, func(s *history.Send, r *history.Receive) {
				if s.Due >= from && s.Due < until {
					stall.fate(s, r, until)
				}
			}))
			missed := slices.Concat(a.Windows[first].Missed, a.Windows[first+1].Missed)
			for _, bound := range stall.shows {
				if !slices.Contains(missed, bound) {
					t.Errorf("seed %d, %s: %s was not missed", seed, name, bound)
				}
			}
			if misses := missesOf(a); slices.ContainsFunc(misses, func(at int) bool { return at < first || at > last }) {
				t.Errorf("seed %d, %s in windows %d to %d: %v are missed", seed, name, first, last, misses)
			}
			if want := o.Offers[0].DueBefore(o.End); a.Due != want {
				t.Errorf("seed %d, %s: the windows have %d of %d records", seed, name, a.Due, want)
			}
		}
	}
}

func TestARecordCountsInTheWindowInWhichItWasDue(t *testing.T) {
	o := dayOf(history.Point{Rate: 10})
	a := o.Judge(play(o, func(s *history.Send, _ *history.Receive) { s.Return = s.Due + 900*int64(time.Millisecond) }))
	first := a.Windows[0]
	spillsOver := first.OfferedRate == 10 && first.AckedRate < 9
	if len(missesOf(a)) > 0 || *first.Share != 1 || *first.P99MS != 900 || !spillsOver {
		t.Errorf("missed %v, and the first window is %+v", missesOf(a), first)
	}
}

func TestALagThatCannotBeMeasuredIsNotMet(t *testing.T) {
	for name, fate := range map[string]func(*history.Send, *history.Receive){
		"nothing delivered":    func(_ *history.Send, r *history.Receive) { r.At = 0 },
		"nothing acknowledged": func(s *history.Send, _ *history.Receive) { s.Outcome = history.Unknown },
		"only a group reads":   func(_ *history.Send, r *history.Receive) { r.Subscription = "g" },
	} {
		o := dayOf(history.Point{Rate: 10})
		o.Bounds = map[history.Bound]float64{history.BoundLag: 1e9}
		if a := o.Judge(play(o, fate)); len(missesOf(a)) != 12 {
			t.Errorf("%s: only %v are missed", name, missesOf(a))
		}
	}
}

func TestAGroupLagsFromItsStart(t *testing.T) {
	o := dayOf(history.Point{Rate: 10})
	began := o.Start + 20*aSecond
	h := play(o, func(_ *history.Send, r *history.Receive) { r.Subscription, r.At = "g", max(r.At, began+aSecond) })
	for since, want := range map[int64]int{began: 0, 0: 4} {
		o.Readers = []Reader{{"g", since}}
		if got := missesOf(o.Judge(h)); len(got) != want {
			t.Errorf("since %d: %v are missed, want %d", since, got, want)
		}
	}
}

func TestPausesAndStopsOfTheRunnerMissNothing(t *testing.T) {
	o := dayOf(history.Point{Rate: 10})
	o.Offers[0].To = o.Start + 30*aSecond // The producer then stands at a hold.
	stop := history.Stop{From: o.Start + 3*aSecond, To: o.Start + 12*aSecond}
	h := play(o, func(s *history.Send, _ *history.Receive) {
		if s.Due >= stop.From && s.Due < stop.To {
			s.Call, s.Return = stop.To, stop.To+1
		}
	})
	h.Stops = history.Stops{stop}
	if a := o.Judge(h); len(missesOf(a)) > 0 || a.Due != 300 || a.Windows[11].P99MS != nil {
		t.Errorf("%v are missed, and %d records due", missesOf(a), a.Due)
	}
}

func TestAProducerThatStillOwesRecordsIsNotSettled(t *testing.T) {
	o := dayOf(history.Point{Rate: 10})
	a := o.Judge(play(o, func(s *history.Send, _ *history.Receive) {
		if s.Due > o.End-20*aSecond {
			s.Call = 0
		}
	}))
	if a.IsSettled || !a.IsP99Open || a.Unacked != 200 || !slices.Equal(a.Windows[11].Missed, allBounds) {
		t.Errorf("got %+v", a)
	}
}

func TestLatencyDuringAStepCountsFromWhenARecordWasDue(t *testing.T) {
	o := dayOf(history.Point{Rate: 10})
	h := play(o, func(s *history.Send, _ *history.Receive) { s.Call, s.Return = s.Call+3*aSecond, s.Return+3*aSecond })
	fromDue, fromCall := Observe(h, "l", o.Start, o.End, 0), ObserveSent(h, "l", o.Start, o.End)
	if fromDue.P99MS != 3010 || fromCall.P99MS != 10 {
		t.Errorf("p99 is %v ms, and %v ms from the call", fromDue.P99MS, fromCall.P99MS)
	}
}

func TestBrokerTimeIsSummedOrUnknown(t *testing.T) {
	o := dayOf(history.Point{Rate: 10})
	o.Brokers = BrokerCounts{{0, 3}, {o.Start + 11*aSecond, 4}, {o.Start + 41*aSecond, 2}}
	a := o.Judge(play(o, healthy))
	if *a.BrokerSeconds != 3*11+4*30+2*19 || *a.Windows[2].Brokers != 3.8 || a.OracleSeconds != nil {
		t.Errorf("got %v s, and %v brokers in the third window", *a.BrokerSeconds, *a.Windows[2].Brokers)
	}
	o.Brokers[2].Brokers = UnknownBrokers
	a = o.Judge(play(o, healthy))
	if a.BrokerSeconds != nil || a.Windows[8].Brokers != nil || *a.Windows[7].Brokers != 4 {
		t.Errorf("a cluster that was not seen has %+v", a)
	}
}

func TestTheOracleEqualsTheFewestBrokersAtEachMillisecond(t *testing.T) {
	for seed := range uint64(60) {
		random := rand.New(rand.NewPCG(seed, 1))
		o := drawDay(random)
		o.Oracle = Oracle{BrokerRate: 3 + 30*random.Float64(), BrokersMin: 1 + random.IntN(4)}
		o.Offers[0].To -= random.Int64N(10 * aSecond)
		offer, want := o.Offers[0], 0.0
		for at := time.Millisecond / 2; at < time.Minute; at += time.Millisecond {
			needed := 0.0
			if o.Start+int64(at) < offer.To {
				needed = math.Ceil(offer.Curve.RateAt(at) / o.Oracle.BrokerRate)
			}
			want += max(needed, float64(o.Oracle.BrokersMin)) / 1000
		}
		if got := *o.Judge(&history.History{}).OracleSeconds; math.Abs(got-want) > 0.05 {
			t.Errorf("seed %d: %f broker seconds, want %f", seed, got, want)
		}
	}
	full := Oracle{BrokerRate: 0.1, BrokersMin: 1}
	if got := full.meanOver(history.Ramp{FromRate: 0.1 * 3, ToRate: 0.1 * 3}); got != 3 {
		t.Errorf("a rate that fills three brokers needs %v", got)
	}
}

// A pass over all records for each window would take the most windows hundreds of times as long as one.
func TestTheCostOfAnObjectiveIsRecordsPlusWindows(t *testing.T) {
	o := dayOf(history.Point{Rate: 400})
	h := play(o, healthy)
	fastest := func(windows time.Duration) time.Duration {
		o.Window = time.Minute / windows
		best := time.Duration(math.MaxInt64)
		for range 5 {
			began := time.Now()
			o.Judge(h)
			best = min(best, time.Since(began))
		}
		return best
	}
	if one, most := fastest(1), fastest(history.ObjectiveWindowsMax); most > 10*one {
		t.Errorf("one window takes %s, and %d take %s", one, history.ObjectiveWindowsMax, most)
	}
}
