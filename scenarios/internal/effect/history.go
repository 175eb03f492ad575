package effect

import (
	"fmt"
	"slices"
	"sort"
	"time"
)

// Moment is one line of a record's history.
type Moment struct {
	At    time.Time `json:"at,omitzero"` // zero for a row, which has no time
	Text  string    `json:"text"`
	Fault bool      `json:"fault,omitempty"` // it is the violation's Fault
}

// Bounds on what History and Log return.
const (
	repeatsMax = 10 // deliveries, and outputs
	logBefore  = 12
	logAfter   = 12 // enough for most stack traces
)

// History returns what happened to a violation's record, by time.
func (v *Verdict) History(x Violation) []Moment {
	j := v.judge
	var moments []Moment
	if x.input != none {
		moments = j.inputHistory(x.input)
	}
	if x.output != none {
		what := "an output without an id"
		if id := j.Outputs[x.output].ID; id != "" {
			what = "an output with id " + quote(id)
		}
		moments = append(moments, j.outputMoment(x.output, what))
	}
	if f := x.Fault; f != nil {
		moments = append(moments, Moment{At: f.Start, Text: f.String(), Fault: true})
	}
	slices.SortStableFunc(moments, func(a, b Moment) int { return orNever(a.At).Compare(orNever(b.At)) })
	return moments
}

// String says what the fault is and what it hit.
func (f *Fault) String() string {
	if f.Hit == "" {
		return f.Kind
	}
	return f.Kind + ": " + f.Hit
}

func (j *judge) inputHistory(input int32) []Moment {
	in := &j.Inputs[input]
	written := "written to " + in.String()
	if in.Key != "" {
		written += " with key " + quote(in.Key)
	}
	switch in.Outcome {
	case Aborted:
		written += ", in a transaction that was aborted"
	case Unknown:
		written += ", without an acknowledgement"
	}
	moments := []Moment{{At: in.At, Text: written}}
	deliveries := j.deliveriesOf(in.Position)
	for _, d := range deliveries[:min(len(deliveries), repeatsMax)] {
		moments = append(moments, Moment{
			At: d.At, Text: fmt.Sprintf("fetched by %s (offsets %d to %d)", d.Copy, d.Offset, d.Last),
		})
	}
	outputs := j.outputsOf(input)
	for _, o := range outputs[:min(len(outputs), repeatsMax)] {
		what := "its output"
		if part := j.Outputs[o].Part; part != "" {
			what += " " + quote(part)
		}
		moments = append(moments, j.outputMoment(o, what))
	}
	if more := max(0, len(deliveries)-repeatsMax) + max(0, len(outputs)-repeatsMax); more > 0 {
		moments = append(moments, Moment{Text: fmt.Sprintf("and %d more deliveries and outputs", more)})
	}
	return append(moments, j.commitHistory(in, deliveries)...)
}

func (j *judge) outputMoment(output int32, what string) Moment {
	out := &j.Outputs[output]
	if w := j.writeOf(output); w != nil {
		return Moment{At: w.At, Text: fmt.Sprintf("%s wrote %s to %s", w.Copy, what, out.Position)}
	}
	if out.Topic == "" {
		return Moment{Text: fmt.Sprintf("the output command printed %s in %s", what, out.Position)}
	}
	return Moment{At: out.At, Text: fmt.Sprintf("%s was read from %s", what, out.Position)}
}

// commitHistory has the commit that covered an input for good, and the first attempt of each holder before that.
func (j *judge) commitHistory(in *Input, deliveries []*Delivery) []Moment {
	var moments []Moment
	var shown []*Commit
	show := func(c *Commit) {
		if slices.Contains(shown, c) {
			return
		}
		shown = append(shown, c)
		line := fmt.Sprintf("%s committed %s", c.Copy, c.Position)
		switch {
		case !c.Applied:
			line = fmt.Sprintf("%s failed to commit %s: %s", c.Copy, c.Position, c.Error)
		case c.Error != "":
			line += ", but got " + c.Error
		}
		moments = append(moments, Moment{At: c.At, Text: line})
	}
	if commit := j.commitPast(in.Position); commit != nil {
		show(commit.Commit)
	}
	for _, d := range deliveries[:min(len(deliveries), repeatsMax)] {
		var first *Commit
		for i := range j.Commits {
			c := &j.Commits[i]
			covers := c.Topic == in.Topic && c.Partition == in.Partition && c.Offset > in.Offset
			if covers && c.Copy == d.Copy && !c.At.Before(d.At) && (first == nil || c.At.Before(first.At)) {
				first = c
			}
		}
		if first != nil && (first.Error != "" || first.Applied) && !first.At.After(j.safeFrom(in.Position)) {
			show(first)
		}
	}
	return moments
}

// Log returns the lines around a violation's moment: those of the copies that handled its record, or of all where
// that is not known.
func (v *Verdict) Log(x Violation) []LogLine {
	j := v.judge
	if j.sortedLog == nil {
		j.sortedLog = slices.Clone(j.Log)
		slices.SortStableFunc(j.sortedLog, func(a, b LogLine) int { return a.At.Compare(b.At) })
	}
	var copies []string
	moment := x.At
	if x.input != none {
		if deliveries, known := j.holders(&j.Inputs[x.input]); known {
			for _, d := range deliveries {
				copies = append(copies, d.Copy)
			}
			if moment.IsZero() {
				moment = last(deliveries).At
			}
		}
	}
	// A log that names copies otherwise than the proxy does is better shown whole than not at all.
	all := !slices.ContainsFunc(j.sortedLog, func(l LogLine) bool { return slices.Contains(copies, l.Copy) })
	moment = orNever(moment)
	at := sort.Search(len(j.sortedLog), func(i int) bool { return j.sortedLog[i].At.After(moment) })
	var lines []LogLine
	take := func(from, step, most int) {
		for i := from; i >= 0 && i < len(j.sortedLog) && most > 0; i += step {
			if all || slices.Contains(copies, j.sortedLog[i].Copy) {
				lines, most = append(lines, j.sortedLog[i]), most-1
			}
		}
	}
	take(at-1, -1, logBefore)
	slices.Reverse(lines)
	take(at, 1, logAfter)
	return lines
}
