package effect

import (
	"cmp"
	"slices"
	"time"
)

// DeadLetter is the Target of an output by which the program gave an input up. It stands for all that input's outputs.
const DeadLetter = -1

// judgeTargets judges each output of the program by itself, and sums the verdicts up.
func judgeTargets(e *Evidence) (*Verdict, error) {
	isDeadLetter := func(out Output) bool { return out.Target == DeadLetter }
	if len(e.Targets) <= 1 && !slices.ContainsFunc(e.Outputs, isDeadLetter) {
		return judgeOne(e)
	}
	parked := map[string]bool{}
	for _, out := range e.Outputs {
		if isDeadLetter(out) {
			parked[out.ID] = true
		}
	}
	inputs, count := slices.Clone(e.Inputs), 0
	for i := range inputs {
		if in := &inputs[i]; parked[in.ID] && in.Want.Min > 0 && in.Outcome != Aborted {
			in.Want.Min, count = 0, count+1
		}
	}
	letters, err := judgeDeadLetters(e)
	if err != nil {
		return nil, err
	}
	var sum *Verdict
	for target := range max(1, len(e.Targets)) {
		one := *e
		one.Inputs, one.parked = inputs, parked
		one.Outputs = slices.DeleteFunc(slices.Clone(e.Outputs), func(out Output) bool { return out.Target != target })
		v, err := judgeOne(&one)
		if err != nil {
			return nil, err
		}
		for i := range v.Violations {
			x := &v.Violations[i]
			if len(e.Targets) > 1 {
				x.target = e.Targets[target]
			}
			if x.Kind == Lost && len(e.Targets) > 1 {
				x.Message = "in " + e.Targets[target] + ", " + x.Message
			}
		}
		if sum == nil {
			sum = v
			for i := range int32(len(inputs)) {
				if inputs[i].Want != e.Inputs[i].Want && len(v.judge.outputsOf(i)) == 0 {
					sum.Filtered--
				}
			}
		} else {
			sum.add(v)
		}
	}
	letters.Complete, letters.Outputs, letters.Doubt = sum.Complete, 0, ""
	sum.add(letters)
	sum.Parked = count
	// A lasting fault may rightly send most inputs there, so those before the first fault must agree.
	if areMostParked(e.Inputs, parked, never) && areMostParked(e.Inputs, parked, e.firstInjection()) {
		sum.Doubt = cmp.Or(sum.Doubt, "most inputs were dead-lettered, also without a fault, so little was tested. "+
			"Give inputs that the program accepts, with --template or --sample")
	}
	return sum, nil
}

// areMostParked is about the inputs that were sent before a moment, and that want an output.
func areMostParked(inputs []Input, parked map[string]bool, before time.Time) bool {
	wanted, given := 0, 0
	for i := range inputs {
		if in := &inputs[i]; in.Want.Min > 0 && in.Outcome != Aborted && in.At.Before(before) {
			wanted++
			if parked[in.ID] {
				given++
			}
		}
	}
	return 2*given > wanted
}

// firstInjection is when the first injected fault began, or never.
func (e *Evidence) firstInjection() time.Time {
	first := never
	for _, f := range e.Faults {
		if f.isInjected() {
			first = earlier(first, f.Start)
		}
	}
	return first
}

// judgeDeadLetters allows each input one dead letter, and none from an aborted transaction. Under ExactlyOnce an input
// that has one has no output beside it, unless it has several and may have got only as far as some.
func judgeDeadLetters(e *Evidence) (*Verdict, error) {
	one := *e
	one.Inputs, one.Outputs, one.Ordered = slices.Clone(e.Inputs), nil, false
	isSole := map[string]bool{} // by the id of every input
	for i := range one.Inputs {
		in := &one.Inputs[i]
		isSole[in.ID] = e.Expect == ExactlyOnce && len(e.Targets) <= 1 && in.Want.Max == 1 && in.Outcome != Aborted
		in.Want = AtMostOne
	}
	for _, out := range e.Outputs {
		if _, known := isSole[out.ID]; known && out.Target == DeadLetter {
			out.Part = ""
			one.Outputs = append(one.Outputs, out)
		}
	}
	beside := map[string]bool{}
	for _, out := range one.Outputs {
		beside[out.ID] = isSole[out.ID]
	}
	for _, out := range e.Outputs {
		if out.Target != DeadLetter && beside[out.ID] {
			out.Part, beside[out.ID] = "", false
			one.Outputs = append(one.Outputs, out)
		}
	}
	return judgeOne(&one)
}

// add counts in the verdict on another output of the same inputs.
func (v *Verdict) add(other *Verdict) {
	v.Outputs, v.Truncated = v.Outputs+other.Outputs, v.Truncated+other.Truncated
	v.Duplicates, v.Excused = v.Duplicates+other.Duplicates, v.Excused+other.Excused
	v.unexplained += other.unexplained
	v.Complete = min(v.Complete, other.Complete)
	v.Missing, v.Overdue = max(v.Missing, other.Missing), max(v.Overdue, other.Overdue)
	v.Doubt = cmp.Or(v.Doubt, other.Doubt)
	for kind, n := range other.Counts {
		v.Counts[kind] += n
	}
	v.Violations = append(v.Violations, other.Violations...)
	slices.SortStableFunc(v.Violations, func(a, b Violation) int {
		return slices.Index(Kinds, a.Kind) - slices.Index(Kinds, b.Kind)
	})
}
