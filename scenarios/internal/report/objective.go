package report

import (
	"fmt"
	"html/template"
	"math"
	"slices"
	"strings"

	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/history"
)

// objectivesMax bounds the objectives that a page draws. A loop may judge one in each round.
const objectivesMax = 6

// pageObjective is what one step of load.objective has found.
type pageObjective struct {
	Step, Load string
	Result     string // how much was missed
	Class      string
	Bounds     string
	Charts     []template.HTML
}

// objectivesOf draws the objectives of a history, and notes how many are left out. Those with a miss come first.
func objectivesOf(h *history.History, more map[string]int) (drawn []pageObjective) {
	judged := xslices.Filter(h.Objectives, func(o history.Objective) bool { return len(o.Windows) > 0 })
	isMissed := func(o history.Objective) bool { return slices.ContainsFunc(o.Windows, hasMiss) }
	isMet := func(o history.Objective) bool { return !isMissed(o) }
	ordered := slices.Concat(xslices.Filter(judged, isMissed), xslices.Filter(judged, isMet))
	for i, o := range bounded(ordered, objectivesMax, more, "objectives") {
		drawn = append(drawn, pageObjective{
			Step: o.Step, Load: o.Load, Result: missedTime(o.Windows), Class: classOf(isMet(o)), Bounds: boundsOf(o),
			Charts: xslices.Map(objectivePlots(fmt.Sprint("objective-", i+1), o), plot.render),
		})
	}
	return drawn
}

func hasMiss(w history.ObjectiveWindow) bool { return len(w.Missed) > 0 }

func missedTime(windows []history.ObjectiveWindow) string {
	var missed, all float64
	for _, w := range windows {
		seconds := float64(w.End-w.Start) / 1e9
		all += seconds
		if hasMiss(w) {
			missed += seconds
		}
	}
	if missed == 0 {
		return fmt.Sprintf("met for %s s", number(all))
	}
	return fmt.Sprintf("missed %s of %s s", number(max(missed, 0.01)), number(all))
}

func boundsOf(o history.Objective) string {
	var words []string
	if ms, ok := o.Bounds[history.BoundP99]; ok {
		words = append(words, "p99 at most "+duration(ms))
	}
	if ms, ok := o.Bounds[history.BoundLag]; ok {
		words = append(words, "consumer lag at most "+duration(ms))
	}
	if share, ok := o.Bounds[history.BoundShare]; ok {
		words = append(words, fmt.Sprintf("at least %.6g %% of the offered rate", 100*share))
	}
	return strings.Join(words, ", ")
}

// objectivePlots are the load, the brokers and the latency, one below the other on one axis of time.
func objectivePlots(id string, o history.Objective) []plot {
	type window = history.ObjectiveWindow
	base := plot{
		from: float64(o.Windows[0].Start) / 1e9, to: float64(o.Windows[len(o.Windows)-1].End) / 1e9,
		marks: missedMarks(o.Windows), marksAreMisses: true,
	}
	// add gives a plot one more line, unless no window has its figure.
	add := func(p *plot, s series, figure func(window) *float64) {
		if slices.ContainsFunc(o.Windows, func(w window) bool { return figure(w) != nil }) {
			s.points, s.steps = windowPoints(o.Windows, figure), true
			p.series = append(p.series, s)
		}
	}
	addBound := func(p *plot, s series, bound history.Bound) {
		if ms, ok := o.Bounds[bound]; ok {
			s.points = []instant{{base.from, ms}, {base.to, ms}}
			p.series = append(p.series, s)
		}
	}

	load := base
	load.id, load.title, load.unit = id+"-load", "Offered load", "load, records/s"
	load.summary = "The records that were due in each window, and those that were acknowledged in it."
	load.hidesTimes = true
	add(&load, series{name: "offered", class: "s1", area: true}, func(w window) *float64 { return &w.OfferedRate })
	add(&load, series{name: "acknowledged", class: "s2"}, func(w window) *float64 { return &w.AckedRate })

	brokers := base
	brokers.id, brokers.title, brokers.unit = id+"-brokers", "Brokers", "brokers"
	brokers.summary = "The brokers that ran in each window, and the fewest that its offered load needed."
	brokers.hidesTimes, brokers.whole = true, true
	add(&brokers, series{name: "running", class: "s5", area: true}, func(w window) *float64 { return w.Brokers })
	if len(brokers.series) == 0 {
		brokers.unit = "brokers: not known"
	}
	add(&brokers, series{name: "oracle", class: "s6"}, func(w window) *float64 { return w.OracleBrokers })

	latency := base
	latency.id, latency.title, latency.unit = id+"-latency", "Latency", "latency, ms"
	latency.summary = "The 99th percentile of the time from when a record was due to its acknowledgement."
	latency.logarithmic = true
	add(&latency, series{name: "p99", class: "s1"}, func(w window) *float64 { return w.P99MS })
	addBound(&latency, series{name: "its bound", class: "s1 bound"}, history.BoundP99)
	if _, isBounded := o.Bounds[history.BoundLag]; isBounded {
		add(&latency, series{name: "consumer lag", class: "s3"}, func(w window) *float64 { return w.LagMS })
		addBound(&latency, series{name: "its bound", class: "s3 bound"}, history.BoundLag)
	}
	return []plot{load, brokers, latency}
}

// windowPoints holds each figure for its window. One that is unknown leaves a gap.
func windowPoints(windows []history.ObjectiveWindow, figure func(history.ObjectiveWindow) *float64) (points []instant) {
	for i, w := range windows {
		value := figure(w)
		if value == nil {
			points = append(points, instant{float64(w.Start) / 1e9, math.NaN()})
			continue
		}
		points = append(points, instant{float64(w.Start) / 1e9, *value})
		if isLast := i+1 == len(windows) || figure(windows[i+1]) == nil; isLast {
			points = append(points, instant{float64(w.End) / 1e9, *value})
		}
	}
	return points
}

// missedMarks has one mark for each run of windows that missed the same bounds.
func missedMarks(windows []history.ObjectiveWindow) (marks []mark) {
	missedBounds := func(w history.ObjectiveWindow) string {
		return strings.Join(xslices.Map(w.Missed, func(b history.Bound) string { return string(b) }), ", ")
	}
	for _, run := range xslices.Runs(windows, missedBounds) {
		if !hasMiss(run[0]) {
			continue
		}
		from, to := float64(run[0].Start)/1e9, float64(run[len(run)-1].End)/1e9
		text := fmt.Sprintf("%s to %s s: missed %s", number(from), number(to), missedBounds(run[0]))
		marks = append(marks, mark{from: from, to: to, text: text})
	}
	return marks
}
