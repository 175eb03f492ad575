//go:build linux

package main

import (
	"fmt"
	"math"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// number has three significant digits, or all before the point.
func number(v float64) string {
	if v < 99.95 {
		return strconv.FormatFloat(v, 'f', min(max(2-int(math.Floor(math.Log10(max(v, 0.01)))), 0), 3), 64)
	}
	return count(int(math.Round(v)))
}

// count has commas between the thousands.
func count(n int) string { return humanize.Comma(int64(n)) }

func (f figure) format(value float64) string {
	if f.isNone || value == 0 {
		return fmt.Sprint(int(value)) + f.unit
	}
	return number(value) + f.unit
}

// describe is one turn's values.
func (w *work) describe(values []float64) string {
	var parts []string
	for i, f := range w.figures {
		if !f.overAlone && values[i] != unmeasured {
			parts = append(parts, f.label+" "+f.format(values[i]))
		}
	}
	return strings.Join(parts, "; ")
}

// value is the median of a figure's rounds. There is none for a cell with a failed round.
func (c *comparison) value(w *work, figure int, s *system) (float64, bool) {
	samples := c.samples[cell{w, s}]
	if len(samples) == 0 || c.failed[cell{w, s}] != nil {
		return 0, false
	}
	value := median(xslices.Map(samples, func(values []float64) float64 { return values[figure] }))
	if !w.figures[figure].overAlone {
		return value, value != unmeasured
	}
	small, _ := xslices.Find(c.works, func(w *work) bool { return w.name == smallAlone })
	if _, ok := c.value(small, 0, s); !ok {
		return 0, false
	}
	// The best round, since a stall of the machine in the others would make every bulk work look harmless.
	return value / slices.Min(xslices.Map(c.samples[cell{small, s}], func(values []float64) float64 { return values[0] })), true
}

// lead is how many times better Ister is than another system.
func (c *comparison) lead(w *work, figure int, other *system) (float64, bool) {
	ours, ok1 := c.value(w, figure, c.systems[0])
	theirs, ok2 := c.value(w, figure, other)
	if !ok1 || !ok2 || ours == 0 || theirs == 0 || w.figures[figure].overAlone {
		return 0, false
	}
	haveSpareCPU := c.hasSpareCPU(w, c.systems[0]) && c.hasSpareCPU(w, other)
	if other.isJVM && w.figures[figure].isLatency() && !haveSpareCPU {
		return 0, false
	}
	if w.figures[figure].isRate {
		return ours / theirs, true
	}
	return theirs / ours, true
}

// hasSpareCPU reports that a system's brokers are known to leave half of the cores during a work. Otherwise its latency
// may be mostly the wait for a core.
func (c *comparison) hasSpareCPU(w *work, s *system) bool {
	at := slices.IndexFunc(w.figures, func(f figure) bool { return f.label == cores.label })
	if at < 0 {
		return false
	}
	used, ok := c.value(w, at, s)
	return ok && used <= float64(runtime.NumCPU())/2
}

// shipped is Kafka as shipped, or nil.
func (c *comparison) shipped() *system {
	s, _ := xslices.Find(c.systems, func(s *system) bool { return s.isJVM && !s.isFlushing })
	return s
}

// times is rounded down, so that a lead that misses its goal never looks as if it met it.
func times(lead float64) string {
	if lead < 1 {
		return fmt.Sprintf("%.2f×", math.Floor(lead*100)/100)
	}
	return fmt.Sprintf("%.1f×", math.Floor(lead*10)/10)
}

func (c *comparison) goal(w *work, figure int) string {
	verdict := func(goal string, isKnown, isMet bool) string {
		switch {
		case !isKnown:
			return goal
		case isMet:
			return goal + ": met"
		}
		return goal + ": **missed**"
	}
	f := w.figures[figure]
	if f.most > 0 {
		value, ok := c.value(w, figure, c.systems[0])
		return verdict(fmt.Sprintf("at most %g%s", f.most, f.unit), ok, value <= f.most)
	}
	if f.least > 0 {
		value, ok := c.value(w, figure, c.systems[0])
		return verdict(fmt.Sprintf("at least %g%s", f.least, f.unit), ok, value >= f.least)
	}
	if f.isNone {
		value, ok := c.value(w, figure, c.systems[0])
		return verdict("none", ok, value == 0)
	}
	if f.goal > 0 && c.shipped() != nil {
		lead, ok := c.lead(w, figure, c.shipped())
		return verdict(fmt.Sprintf("%g×", f.goal), ok, lead >= f.goal)
	}
	return ""
}

// table is Markdown.
func (c *comparison) table() string {
	var b strings.Builder
	line := func(cells ...string) { fmt.Fprintf(&b, "| %s |\n", strings.Join(cells, " | ")) }
	header := []string{"Work", "Figure", c.systems[0].name}
	for _, s := range c.systems[1:] {
		header = append(header, s.name, "Lead")
	}
	line(append(header, "Goal", "Rounds")...)
	fmt.Fprintf(&b, "|---|---|%s---|--:|\n", strings.Repeat("--:|", len(header)-2))
	for _, w := range c.works {
		title, rounds := w.title, fmt.Sprint(len(c.samples[cell{w, c.systems[0]}]))
		for i, f := range w.figures {
			cells := []string{title, f.label}
			for n, s := range c.systems {
				shown, ratio := "", ""
				if value, ok := c.value(w, i, s); ok {
					shown = f.format(value)
				} else if c.failed[cell{w, s}] != nil {
					shown = "failed"
				}
				if lead, ok := c.lead(w, i, s); ok {
					ratio = times(lead)
				}
				if cells = append(cells, shown); n > 0 {
					cells = append(cells, ratio)
				}
			}
			line(append(cells, c.goal(w, i), rounds)...)
			title, rounds = "", ""
		}
	}
	b.WriteString("\n" + c.notes())
	return b.String()
}

func (c *comparison) notes() string {
	notes := []string{
		fmt.Sprintf("%s: %d cores for three brokers and the client; 3 replicas, `min.insync.replicas=2`, `acks=all`.",
			c.began.Format(time.DateOnly), runtime.NumCPU()),
		fmt.Sprintf("Medians of turns of %g s; large topics have %d MiB.", *seconds, *backlogMiB),
		fmt.Sprintf("The disk writes %s MB/s, which is %s records of 1 KiB a second for three replicas.",
			number(c.disk.speed/1e6), number(c.disk.speed/3/1024)),
		fmt.Sprintf("A sync takes %s ms, which bounds one client with one record in flight to %s/s.",
			number(milliseconds(c.disk.sync)), number(1/c.disk.sync.Seconds())),
	}
	if slices.ContainsFunc(c.works, func(w *work) bool { return w.name == "overload" }) {
		notes = append(notes, fmt.Sprintf("The overload lasts %s.", *overloadFor))
	}
	if c.disk.isTmpfs {
		notes = append(notes, "The data is on a tmpfs.")
	}
	for _, s := range c.systems {
		if s.build != "" {
			notes = append(notes, fmt.Sprintf("The column %q is `%s`.", s.name, s.build))
		}
	}
	if *linkBytes > 0 {
		notes = append(notes, fmt.Sprintf("Each connection between brokers carries %s bytes a second.",
			number(float64(*linkBytes))))
	}
	if len(c.systems) > 1 {
		notes = slices.Insert(notes, 2, "Lead is how many times better Ister is than the column before it.")
	}
	if c.shipped() != nil {
		notes = append(notes, fmt.Sprintf("Kafka had %s. Goals are against Kafka as shipped, "+
			"which acknowledges without a sync.", c.shipped().warming.describe()),
			"A latency has a lead only where the brokers of each system are known to leave half of the cores.")
	}
	return strings.Join(notes, "\n") + "\n"
}
