package effect

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/ister-mq/ister/internal/leaf/plural"
)

const stateTheFilter = "State the filter with --where, or switch it off for the test"

// count compares the number of each input's outputs with what it wants.
func (j *judge) count() {
	var parts []string // reused
	var firstMissing *Input
	indistinct, optional := 0, 0
	for i := range int32(len(j.Inputs)) {
		in, outputs := &j.inputs[i], j.outputsOf(i)
		switch {
		case len(outputs) > 0:
		case in.isAborted:
			j.v.Aborted++
		case in.want.Min == 0 && j.Inputs[i].Waiver != "":
			j.v.Waived[j.Inputs[i].Waiver]++
		case in.want.Min == 0:
			j.v.Filtered++
			if in.want.Max != 0 && !j.parked[j.Inputs[i].ID] {
				optional++
			}
		case in.isUnknown:
			j.v.Unacknowledged++
		}
		if in.isForbidden() {
			j.forbid(i)
			continue
		}
		distinct, unnamed := len(outputs), 0
		if len(outputs) > 1 {
			parts = parts[:0]
			for _, o := range outputs {
				if part := j.Outputs[o].Part; part != "" {
					parts = append(parts, part)
				}
			}
			slices.Sort(parts)
			unnamed = len(outputs) - len(parts)
			distinct = unnamed + len(slices.Compact(parts))
		}
		extra := len(outputs) - distinct
		if in.want.Max != Unbounded {
			extra += max(0, distinct-in.want.Max)
		} else if unnamed > 1 {
			indistinct++
		}
		if extra > 0 {
			j.duplicated(i, extra)
		}
		switch {
		case in.want.Min > 0 && distinct >= in.want.Min:
			j.v.Complete++
		case distinct < in.want.Min && !in.isUnknown && !j.lost(i, distinct):
			j.v.Missing++
			firstMissing = cmp.Or(firstMissing, &j.Inputs[i])
		}
	}
	j.unknownIDs()
	switch {
	case firstMissing != nil:
		j.doubt("the program did not finish: %s had neither outputs nor a committed offset, the first being id %s (%s)",
			plural.Count(j.v.Missing, "input"), quote(firstMissing.ID), firstMissing.Position)
	case len(j.grouped) == 0:
		j.doubt("none of the %s has an output, so nothing was tested", plural.Count(len(j.Inputs), "input"))
	case indistinct > 0 && j.Expect != AtLeastOnce:
		j.doubt("duplicates cannot be told from the several outputs of %s: name what tells one input's outputs apart, "+
			"or their number", plural.Count(indistinct, "input"))
	case j.FilterVaries:
		j.doubt("the program's filter does not depend on the input alone, so a loss cannot be told from it. %s",
			stateTheFilter)
	case optional > 0 && j.HandedBy != "":
		j.doubt("%s sent %s had no output and cannot be sent again, so a loss cannot be told from the program's filter. %s",
			plural.Count(optional, "input"), j.HandedBy, stateTheFilter)
	case j.Settled:
		j.doubtShortfalls()
	}
}

// forbid reports an input that must have no output and has one.
func (j *judge) forbid(i int32) {
	in, outputs := &j.Inputs[i], j.outputsOf(i)
	if len(outputs) == 0 {
		return
	}
	kind, why := FilteredEffect, "it does not match the filter"
	if in.Outcome == Aborted {
		kind, why = AbortedEffect, "its transaction was aborted"
	}
	j.report(Violation{
		Kind: kind, ID: in.ID, At: j.writtenAt(outputs[0]), input: i, output: none,
		Message: fmt.Sprintf("id %s has an output (%s), but %s", quote(in.ID), j.places(outputs), why),
	})
}

func (j *judge) duplicated(i int32, extra int) {
	j.v.Duplicates += extra
	var isExcused bool
	var mishap *Fault
	if j.Expect == MinimalDuplicates {
		isExcused, mishap = j.excuse(i)
	}
	if j.Expect == AtLeastOnce && j.Settled && !j.mayBeRepeated(i) {
		j.v.unexplained += extra
	}
	if j.Expect == AtLeastOnce || isExcused {
		j.v.Excused += extra
		return
	}
	if mishap != nil {
		j.doubt("id %s has a duplicate that no injected fault excuses: %s. A busy machine can cause that too, so run "+
			"the test again", quote(j.Inputs[i].ID), mishap)
		return
	}
	if j.Expect == MinimalDuplicates && !j.Settled && !j.pastExcuse(i) {
		return
	}
	in, outputs := &j.Inputs[i], j.outputsOf(i)
	message := fmt.Sprintf("id %s has %d outputs instead of %d (%s)",
		quote(in.ID), len(outputs), len(outputs)-extra, j.places(outputs))
	deliveries := j.deliveriesOf(in.Position)
	switch {
	case j.staged || len(deliveries) == 0:
	case len(deliveries) == 1:
		message += ", though it was delivered only once"
	default:
		message += fmt.Sprintf(": it was delivered to %s, and again to %s", deliveries[0].Copy, last(deliveries).Copy)
	}
	x := Violation{Kind: Duplicated, ID: in.ID, Message: message, At: j.writtenAt(last(outputs)), input: i, output: none}
	j.blameDuplicate(&x)
	j.report(x)
}

// lost reports an input that lacks outputs if they can no longer come, and says whether it did.
func (j *judge) lost(i int32, has int) bool {
	in := &j.Inputs[i]
	acknowledged := j.sourceOf[i].acknowledged.covering(in.Offset)
	committed := in.Offset >= 0 && j.sourceOf[i].committed > in.Offset || len(acknowledged) > 0 || j.HandedBy != ""
	if !j.Settled && !in.IsSettled {
		if committed {
			j.v.Overdue++
		}
		return false
	}
	// An input that is not committed will be delivered again, however far the program got. Only where the program
	// keeps its offsets elsewhere does a later input's output show that it has moved on.
	if !committed && (j.usesCommits || j.Shared || j.neighborsOf(i).after == none) {
		return false
	}
	if topic := j.Elsewhere[in.ID]; topic != "" {
		j.doubt("id %s has no output, but is in topic %s. If that is a dead-letter topic, pass --dead-letters %[2]s",
			quote(in.ID), topic)
		return true
	}
	lacks := "no output"
	if has > 0 {
		lacks = fmt.Sprintf("%d of its %d outputs", has, in.Want.Min)
	}
	x := Violation{Kind: Lost, ID: in.ID, At: in.At, input: i, output: none}
	why := "later inputs of its partition have theirs"
	if committed {
		why = "its offset was committed"
	}
	if commit := j.commitPast(in.Position); commit != nil {
		why, x.At = commit.Copy+" committed its offset", commit.At
	}
	where := in.String()
	switch {
	case len(acknowledged) > 0:
		why, x.At = acknowledged[0].Copy+" acknowledged it", acknowledged[0].At
	case j.HandedBy != "":
		where, why = "sent "+j.HandedBy, "the program accepted it"
	case len(j.Deliveries) > 0 && len(j.deliveriesOf(in.Position)) == 0:
		why += " without fetching it (does it begin at the latest offset?)"
	}
	x.Message = fmt.Sprintf("id %s (%s) has %s, but %s", quote(in.ID), where, lacks, why)
	if topic := j.Reached[in.ID]; topic != "" {
		x.Message = fmt.Sprintf("id %s (%s) has %s, though it got as far as topic %s", quote(in.ID), where, lacks, topic)
	}
	if in.Unfiltered {
		x.Message += "; it was not filtered out, since it had an output when it was sent again without faults"
	}
	j.blameLoss(&x)
	j.report(x)
	return true
}

// truncationsAllowed is one row for each crash. Such a row is an attempt that was repeated, like a duplicate; if it
// was not repeated, its input is lost.
func (j *judge) truncationsAllowed() int {
	allowed := 0
	for _, f := range j.Faults {
		if f.Class == Crash && j.Expect != ExactlyOnce {
			allowed++
		}
	}
	return allowed
}

func (j *judge) unknownIDs() {
	allowed := j.truncationsAllowed()
	for o, i := range j.inputOf {
		if i != none {
			continue
		}
		out := &j.Outputs[o]
		if out.Topic == "" && !j.Settled {
			continue // the command may have printed a row that was half written
		}
		if out.Truncated && j.v.Truncated < allowed {
			j.v.Truncated++
			continue
		}
		message := fmt.Sprintf("the output at %s has the id %s, which no input has", out.Position, quote(out.ID))
		if out.Truncated {
			message = fmt.Sprintf("the output at %s is cut short", out.Position)
		} else if out.ID == "" {
			message = fmt.Sprintf("the output at %s has no id", out.Position)
		}
		if out.Text != "" {
			message += ": " + quote(out.Text)
		}
		x := Violation{Kind: UnknownID, ID: out.ID, Message: message, input: none, output: int32(o)}
		x.At = j.writtenAt(x.output)
		x.Fault = j.lastFaultBefore(x.At)
		j.report(x)
	}
}

// placesMax bounds the outputs that a message lists.
const placesMax = 3

func (j *judge) places(outputs []int32) string {
	var places []string
	for _, o := range outputs[:min(len(outputs), placesMax)] {
		places = append(places, j.Outputs[o].String())
	}
	if len(outputs) > placesMax {
		places = append(places, "...")
	}
	return strings.Join(places, ", ")
}

// neighbors are the nearest inputs of the same partition that have an output, or none.
type neighbors struct{ before, after int32 }

func (j *judge) neighborsOf(input int32) neighbors {
	if j.neighbors != nil {
		return j.neighbors[input]
	}
	j.neighbors = make([]neighbors, len(j.Inputs))
	for _, p := range j.partitions {
		p.inputs = make([]located, 0, p.inputCount)
	}
	for i, p := range j.sourceOf {
		j.neighbors[i] = neighbors{none, none}
		if in := &j.inputs[i]; in.offset >= 0 {
			p.inputs = append(p.inputs, located{in.offset, int32(i)})
		}
	}
	for _, p := range j.partitions {
		slices.SortFunc(p.inputs, func(a, b located) int { return cmp.Compare(a.offset, b.offset) })
		before, after := int32(none), int32(none)
		for k := range p.inputs {
			up, down := p.inputs[k].input, p.inputs[len(p.inputs)-1-k].input
			j.neighbors[up].before, j.neighbors[down].after = before, after
			if len(j.outputsOf(up)) > 0 {
				before = up
			}
			if len(j.outputsOf(down)) > 0 {
				after = down
			}
		}
	}
	return j.neighbors[input]
}

func last[T any](s []T) T { return s[len(s)-1] }
