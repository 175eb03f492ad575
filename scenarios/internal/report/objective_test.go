package report

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/ister-mq/ister/scenarios/internal/history"
)

// wave is an objective of ten minutes whose brokers come late. Nothing is acknowledged in one of its windows.
func wave() history.Objective {
	o := history.Objective{
		Step: "slo", Load: "day",
		Bounds: map[history.Bound]float64{history.BoundP99: 1000, history.BoundLag: 5000, history.BoundShare: 0.99},
	}
	offered := func(i int) float64 { return 100 + 300*min(1, max(0, 1.4-math.Abs(float64(i-55))/25)) }
	for i := range 120 {
		w := history.ObjectiveWindow{
			Start: int64(2+5*i) * 1e9, End: int64(7+5*i) * 1e9, OfferedRate: offered(i), AckedRate: offered(i),
			P99MS: new(20.0 + float64(i%7)), LagMS: new(40.0 + float64(i%5)),
			Brokers: new(max(3, math.Ceil(offered(i-8)/50))), OracleBrokers: new(max(3, math.Ceil(offered(i)/50))),
		}
		if 36 <= i && i < 44 {
			w.P99MS, w.AckedRate, w.Missed = new(300.0*float64(i-30)), 0.8*offered(i), []history.Bound{history.BoundP99}
		}
		if i == 90 {
			w.P99MS, w.LagMS, w.AckedRate, w.Missed = nil, nil, 0, []history.Bound{history.BoundShare}
		}
		o.Windows = append(o.Windows, w)
	}
	return o
}

func TestThePageDrawsAnObjectiveOnOneAxis(t *testing.T) {
	r, h, events := recorded(t, "recorded")
	h.Objectives = []history.Objective{wave()}
	h.Objectives[0].Load = "<day>"
	data, err := HTML(r, h, events, nil)
	if err != nil {
		t.Fatal(err)
	}
	parts(t, data)
	_, section, _ := strings.Cut(string(data), `<section id="objectives"`)
	section, _, _ = strings.Cut(section, "</section>")
	for text, want := range map[string]int{
		"missed 45 of 600 s": 1, "&lt;day&gt;": 1, `<svg class="chart"`: 3, `<div class="x"`: 1, "NaN": 0,
		"182 to 222 s: missed p99_ms": 3, "452 to 457 s: missed rate_share": 3, "at least 99 % of": 1,
	} {
		if got := strings.Count(section, text); got != want {
			t.Errorf("%q is there %d times, want %d", text, got, want)
		}
	}
}

func TestAMissedObjectiveIsNotLeftOut(t *testing.T) {
	met := wave()
	met.Step, met.Windows = "calm", met.Windows[:10]
	h := &history.History{Objectives: append(slices.Repeat([]history.Objective{met}, objectivesMax), wave())}
	more := map[string]int{}
	drawn := objectivesOf(h, more)
	if drawn[0].Step != "slo" || drawn[1].Result != "met for 50 s" || more["objectives"] != 1 {
		t.Errorf("first %s, then %q, and %d left out", drawn[0].Step, drawn[1].Result, more["objectives"])
	}
}

// A window is marked exactly if it was missed, and has a line exactly if its figure is known.
func TestDrawnWindowsAreMarkedAndDrawnAsTheyWere(t *testing.T) {
	draw := rand.New(rand.NewPCG(1, 0))
	for range 200 {
		var windows []history.ObjectiveWindow
		for i := range int64(1 + draw.IntN(12)) {
			w := history.ObjectiveWindow{Start: i * 1e9, End: (i + 1) * 1e9}
			w.Missed = []history.Bound{history.BoundP99, history.BoundLag}[:draw.IntN(3)]
			if draw.IntN(3) > 0 {
				w.P99MS = new(float64(draw.IntN(3)))
			}
			windows = append(windows, w)
		}
		marks := missedMarks(windows)
		points := windowPoints(windows, func(w history.ObjectiveWindow) *float64 { return w.P99MS })
		for i, w := range windows {
			middle := float64(i) + 0.5
			isMarked := slices.ContainsFunc(marks, func(m mark) bool { return m.from < middle && middle < m.to })
			shown, want := math.NaN(), math.NaN()
			if next := slices.IndexFunc(points, func(p instant) bool { return p.at > middle }); next > 0 {
				shown = points[next-1].value + 0*points[next].value // A line needs both of its ends.
			}
			if w.P99MS != nil {
				want = *w.P99MS
			}
			if isMarked != hasMiss(w) || fmt.Sprint(shown) != fmt.Sprint(want) {
				t.Fatalf("window %d of %+v: marked %v, drawn as %v", i, windows, isMarked, shown)
			}
		}
	}
}
