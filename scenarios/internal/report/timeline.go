package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/history"
)

// The bounds of the timeline.
const (
	laneRowsMax   = 6
	curveBinsMax  = 1500
	activityBinMS = 200 // at least
)

// timeline is lanes over one axis of time. Every position in it is a time, and the page's style turns it into a place,
// so that zooming changes only the period that is shown.
type timeline struct {
	Length int64 // ms
	Stages []timelineBar
	Ticks  []timelineBar
	Lanes  []lane
}

// lane has rows of bars, or a curve.
type lane struct {
	Title, Note string
	Class       string
	Rows        [][]timelineBar
	Curve       string // an SVG path with ms for x, and 100 to 0 for y
}

type timelineBar struct {
	period
	Next         int64 // how far its label may reach
	Label, Class string
	Anchor       string // of the moment that a click selects, or ""
}

func timelineOf(h *history.History, a *account, all *moments, gaps []gapBlock, leaders *leadership) timeline {
	t := timeline{Length: all.Whole.To}
	seconds := float64(t.Length) / 1000
	for _, at := range timeTicks(0, seconds) {
		if at/seconds < 0.95 { // a label at the very end would stick out
			t.Ticks = append(t.Ticks, timelineBar{period: period{From: int64(at * 1000)}, Label: seconds1(at, seconds)})
		}
	}
	t.addSteps(all)
	t.addRecords(h, a)
	t.addGaps(gaps)
	for i, row := range leaders.stretches(t.Length) {
		t.Lanes = append(t.Lanes, lane{Title: leaders.brokers[i] + " leads", Class: "broker", Rows: [][]timelineBar{row}})
	}
	if leaders.omitted > 0 {
		t.Lanes = append(t.Lanes, lane{Note: "and " + plural.Count(leaders.omitted, "other broker")})
	}
	return t
}

func (t *timeline) addSteps(all *moments) {
	var steps, faults, violations []timelineBar
	for _, m := range slices.Concat(all.Steps, all.Incidents) {
		b := timelineBar{period: m.period, Next: t.Length, Label: m.Title, Anchor: m.Anchor}
		if m.IsProblem {
			b.Class = "problem"
		}
		if m.IsSampled {
			b.Label += ": violations"
		} else if m.Violations > 0 {
			b.Label += ": " + plural.Count(m.Violations, "violation")
		}
		switch {
		case m.IsFault:
			faults = append(faults, b)
		case m.Step == nil || m.Step.Status != runfile.StepSkipped:
			b.Next = b.To // Beyond its bar the label would lie below a fault, and seem to last as long.
			steps = append(steps, b)
		}
	}
	for _, m := range all.Steps {
		if n := len(t.Stages); n == 0 || t.Stages[n-1].Label != m.Step.Stage {
			t.Stages = append(t.Stages, timelineBar{period: m.period, Label: m.Step.Stage})
		}
		stage := &t.Stages[len(t.Stages)-1]
		stage.To = max(stage.To, m.From+m.Step.TookMS)
		stage.Next = stage.To
	}
	for _, m := range all.Violations {
		kind, _, _ := strings.Cut(m.Title, ":")
		violations = append(violations, timelineBar{
			period: period{m.From, m.From}, Next: t.Length, Label: kind, Class: "problem", Anchor: m.Anchor,
		})
	}
	t.addBars("disturbances", "faults", faults)
	t.addBars("other steps", "", steps)
	t.addBars("violations", "", violations)
}

// addBars adds a lane in which bars that overlap get rows of their own, as far as there are rows.
func (t *timeline) addBars(title, class string, bars []timelineBar) {
	if len(bars) == 0 {
		return
	}
	slices.SortStableFunc(bars, func(a, b timelineBar) int { return cmp.Compare(a.From, b.From) })
	l := lane{Title: title, Class: class}
	for _, b := range bars {
		i := slices.IndexFunc(l.Rows, func(row []timelineBar) bool { return row[len(row)-1].To <= b.From+roundingMS })
		if i < 0 && len(l.Rows) < laneRowsMax {
			l.Rows = append(l.Rows, []timelineBar{b})
			continue
		}
		if i < 0 {
			i = laneRowsMax - 1
		}
		before := &l.Rows[i][len(l.Rows[i])-1]
		before.Next = min(before.Next, b.From)
		l.Rows[i] = append(l.Rows[i], b)
	}
	t.Lanes = append(t.Lanes, l)
}

func (t *timeline) addRecords(h *history.History, a *account) {
	var acknowledged []int64
	for i := range h.Sends {
		if s := &h.Sends[i]; s.Outcome == history.OK && !s.Counted {
			acknowledged = append(acknowledged, s.Return/1e6)
		}
	}
	t.addActivity("acknowledged", acknowledged, h.Periods...)
	for _, p := range a.judged {
		var inputs, outputs []int64
		for i := range p.evidence.Inputs {
			inputs = append(inputs, a.ms(p.evidence.Inputs[i].At)-a.run.PreparedMS)
		}
		for i := range p.evidence.Outputs {
			if at := p.evidence.Outputs[i].At; !at.IsZero() {
				outputs = append(outputs, a.ms(at)-a.run.PreparedMS)
			}
		}
		t.addActivity("inputs", inputs)
		t.addActivity("outputs", outputs)
	}
}

// binOf is the bin of a time, among so many over the whole timeline.
func (t *timeline) binOf(ms int64, bins int) int {
	return min(bins-1, max(0, int(float64(ms)/float64(t.Length)*float64(bins))))
}

// addActivity draws how many of the times fall into each bin.
func (t *timeline) addActivity(title string, times []int64, folded ...history.Period) {
	bins := make([]float64, min(curveBinsMax, max(1, t.Length/activityBinMS)))
	for _, ms := range times {
		bins[t.binOf(ms, len(bins))]++
	}
	for _, p := range folded {
		first, last := t.binOf(p.From/1e6, len(bins)), t.binOf(p.To/1e6, len(bins))
		for k := first; k <= last; k++ {
			bins[k] += float64(p.Acked) / float64(last-first+1)
		}
	}
	busy := slices.DeleteFunc(slices.Sorted(slices.Values(bins)), func(n float64) bool { return n == 0 })
	if len(busy) == 0 {
		return
	}
	// The burst after an outage is cut off, or it would flatten all the rest.
	highest, width := min(busy[len(busy)-1], 3*busy[len(busy)/2]), float64(t.Length)/float64(len(bins))
	var outline strings.Builder
	for i, n := range bins {
		_, _ = fmt.Fprintf(&outline, "V%.0fH%.0f", 100-100*min(1, n/highest), float64(i+1)*width)
	}
	t.Lanes = append(t.Lanes, lane{
		Title: title, Note: "0 to " + number(highest/width*1000) + "/s", Class: "s5",
		Curve: "M0 100" + outline.String() + "V100Z",
	})
}

// addGaps draws the longest gap that begins in each bin, as a box that is as high as it is long.
func (t *timeline) addGaps(gaps []gapBlock) {
	longest := longestGap(gaps, period{0, t.Length})
	if longest == nil || longest.ms == 0 {
		return
	}
	bins := make([]*gap, curveBinsMax)
	for _, block := range gaps {
		for i := range block.gaps {
			g := &block.gaps[i]
			if k := t.binOf(g.From, len(bins)); bins[k] == nil || g.ms > bins[k].ms {
				bins[k] = g
			}
		}
	}
	var outline strings.Builder
	for _, g := range bins {
		if g != nil {
			_, _ = fmt.Fprintf(&outline, "M%d 100V%.0fH%dV100", g.From, 100-100*g.ms/longest.ms, g.To)
		}
	}
	t.Lanes = append(t.Lanes, lane{
		Title: "produce gaps", Note: "0 to " + duration(longest.ms), Class: "s2", Curve: outline.String(),
	})
}
