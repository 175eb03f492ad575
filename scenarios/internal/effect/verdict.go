package effect

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// Kind is a kind of violation.
type Kind string

// The kinds.
const (
	Lost           Kind = "lost"
	Duplicated     Kind = "duplicated"
	Reordered      Kind = "reordered"
	AbortedEffect  Kind = "aborted"    // an input of an aborted transaction has an output
	FilteredEffect Kind = "filtered"   // an input that must be filtered out has an output
	UnknownID      Kind = "unknown_id" // an output names no input
	Differs        Kind = "differs"    // a result is not that of the runs without faults
)

// Kinds lists them in the order of reports.
var Kinds = []Kind{Lost, Duplicated, Reordered, AbortedEffect, FilteredEffect, UnknownID, Differs}

// Label is the kind as it reads after a count.
func (k Kind) Label() string {
	switch k {
	case AbortedEffect:
		return "from aborted transactions"
	case FilteredEffect:
		return "not filtered out"
	case UnknownID:
		return "without a known id"
	case Differs:
		return "different from the runs without faults"
	}
	return string(k)
}

// Violation is one input whose outputs are wrong, or one output without an input.
type Violation struct {
	Kind    Kind      `json:"kind"`
	ID      string    `json:"id"`
	Message string    `json:"message"`
	At      time.Time `json:"at,omitzero"` // the moment at which to read the program's log
	// Fault is the fault before it, or nil. Tied says that deliveries, commits or ids link the two, not only the clock.
	Fault *Fault `json:"fault,omitempty"`
	Tied  bool   `json:"tied,omitempty"`
	// Bug is an index into the verdict's Bugs.
	Bug int `json:"bug"`

	judge  *judge // that found it
	target string // the output that it is in, where there are several
	// Indexes into the evidence, or none. output is the one without an input, or the one that overtook.
	input, output int32
}

const none = -1

// Verdict is what the evidence shows. It refers to the evidence, which must not change while History or Log are used.
type Verdict struct {
	Program string      `json:"program"`
	Expect  Expectation `json:"expect"`
	Inputs  int         `json:"inputs"`
	Outputs int         `json:"outputs"`
	// Complete counts the inputs that need outputs and have them.
	Complete int `json:"complete"`
	// Missing counts the acknowledged inputs that lack outputs and are not known to be lost; Overdue those of them
	// that the group has committed, which are lost unless their outputs come before the evidence is Settled.
	Missing int `json:"missing"`
	Overdue int `json:"overdue"`
	// Aborted, Filtered and Unacknowledged count the inputs that have no output and need none.
	Aborted        int `json:"aborted,omitempty"`
	Filtered       int `json:"filtered,omitempty"`
	Unacknowledged int `json:"unacknowledged,omitempty"`
	// Waived counts those that need none for another reason than a filter.
	Waived map[Waiver]int `json:"waived,omitempty"`
	// Parked counts the inputs that are in a dead-letter topic.
	Parked int `json:"parked,omitempty"`
	// Compared says for each output how it was compared with the runs without faults.
	Compared []string `json:"compared,omitempty"`
	// Unseen says what that comparison has left out, wholly or in part.
	Unseen []string `json:"unseen,omitempty"`
	// Truncated counts the rows that a crash cut short, and that the expectation allows.
	Truncated int `json:"truncated,omitempty"`
	// Duplicates counts the outputs too many; Excused those of them that the expectation allows.
	Duplicates int          `json:"duplicates"`
	Excused    int          `json:"excused"`
	Counts     map[Kind]int `json:"counts"`
	// Violations are by kind, then in the order of the evidence. Each is certain, also before the evidence is Settled.
	Violations []Violation `json:"violations"`
	Bugs       []Bug       `json:"bugs,omitempty"`
	// Doubt says why the absence of violations proves nothing; "" when it does.
	Doubt string `json:"doubt,omitempty"`

	// Accepted are the known failures that appeared, and are no Violations. Those of Exceeded appeared too often, and
	// are. Those of Absent did not appear, though their faults hit.
	Accepted []Accepted `json:"accepted,omitempty"`
	Exceeded []Accepted `json:"exceeded,omitempty"`
	Absent   []Known    `json:"absent,omitempty"`

	judge       *judge
	evidence    *Evidence
	unexplained int // those of Excused that no fault can have caused
}

// judge holds the indexes of one judgement.
type judge struct {
	*Evidence
	*trace
	v *Verdict

	inputs       []inputBrief
	outputs      []outputBrief
	outputTopics []string
	inputOf      []int32 // by output; none for an unknown id
	// The outputs of input i are grouped[starts[i]:starts[i+1]], in the order of the evidence.
	starts, grouped []int32

	found     map[Kind][]Violation
	neighbors []neighbors // by input; made for the first input that may be lost
	sortedLog []LogLine   // made by the first call of Log
}

// Judge judges the evidence. It returns an error only for evidence that contradicts its own documentation.
func Judge(e *Evidence) (*Verdict, error) {
	if err := e.validate(); err != nil {
		return nil, err
	}
	judge := judgeTargets
	if e.Expect == SameResult {
		judge = judgeOne
	}
	v, err := judge(e)
	if err == nil {
		v.accept(e)
		v.diagnose()
	}
	return v, err
}

// judgeOne takes all outputs for those of one target.
func judgeOne(e *Evidence) (*Verdict, error) {
	v := &Verdict{
		Program: e.Program, Expect: e.Expect, Inputs: len(e.Inputs), Outputs: len(e.Outputs), Counts: map[Kind]int{},
		Waived: map[Waiver]int{},
	}
	j := &judge{Evidence: e, trace: newTrace(e), v: v, found: map[Kind][]Violation{}}
	v.judge = j
	ids, keys, err := j.survey()
	if err != nil {
		return nil, err
	}
	j.addTraffic(e)
	if err := j.join(ids.First()); err != nil {
		return nil, err
	}
	if !e.Settled {
		j.doubt("the program had not finished when the evidence was taken")
	}
	if e.Expect == SameResult {
		j.compare()
	} else {
		j.count()
	}
	if e.Ordered {
		j.order(keys.First())
	}
	v.Violations = []Violation{}
	for _, kind := range Kinds {
		v.Counts[kind] = len(j.found[kind])
		v.Violations = append(v.Violations, j.found[kind]...)
	}
	j.found = nil
	return v, nil
}

func (e *Evidence) validate() error {
	if !slices.Contains(Expectations, e.Expect) && e.Expect != SameResult {
		return fmt.Errorf("the expectation is %q: expected one of %v", e.Expect, Expectations)
	}
	for _, f := range e.Faults {
		if !slices.Contains(classes, f.Class) {
			return fmt.Errorf("fault %s has the class %q: expected one of %v", f.Kind, f.Class, classes)
		}
	}
	return nil
}

func (in *Input) validate() error {
	switch {
	case in.ID == "":
		return fmt.Errorf("the input at %s has no id", in.Position)
	case in.Outcome != Acknowledged && in.Outcome != Unknown && in.Outcome != Aborted:
		return fmt.Errorf("input %s has the outcome %q: expected acknowledged, unknown or aborted", quote(in.ID), in.Outcome)
	case in.Want.Min < 0 || in.Want.Max < in.Want.Min && in.Want.Max != Unbounded:
		return fmt.Errorf("input %s wants from %d to %d outputs", quote(in.ID), in.Want.Min, in.Want.Max)
	}
	return nil
}

// join matches outputs to inputs, given where each of their ids first occurs.
func (j *judge) join(first []int32) error {
	inputs := len(j.Inputs)
	for i := range j.Inputs {
		if int(first[i]) != i {
			return fmt.Errorf("two inputs have the id %s: ids must be unique", quote(j.Inputs[i].ID))
		}
	}
	j.inputOf, j.starts = first[inputs:], make([]int32, inputs+1)
	for o, i := range j.inputOf {
		if int(i) >= inputs {
			j.inputOf[o] = none
		} else {
			j.starts[i]++
		}
	}
	for i := range inputs {
		j.starts[i+1] += j.starts[i]
	}
	// Each entry of starts is now the end of its group, and moves to the start as the group is filled backwards.
	j.grouped = make([]int32, j.starts[inputs])
	for o, i := range slices.Backward(j.inputOf) {
		if i != none {
			j.starts[i]--
			j.grouped[j.starts[i]] = int32(o)
		}
	}
	return nil
}

func (j *judge) outputsOf(input int32) []int32 { return j.grouped[j.starts[input]:j.starts[input+1]] }

func (j *judge) report(x Violation) {
	x.judge = j
	j.found[x.Kind] = append(j.found[x.Kind], x)
}

// doubt keeps the first reason.
func (j *judge) doubt(format string, args ...any) {
	if j.v.Doubt == "" {
		j.v.Doubt = fmt.Sprintf(format, args...)
	}
}

// idsInSummary is how many ids Summary names for each kind.
const idsInSummary = 3

// Summary is the verdict in one line.
func (v *Verdict) Summary() string {
	if v.evidence != nil && v.evidence.IsCutShort {
		return v.cutShortSummary()
	}
	return v.newSummary() + v.knownSummary()
}

// cutShortSummary has the stalls too, since no step has told of them.
func (v *Verdict) cutShortSummary() string {
	var found []string
	if len(v.Violations) > 0 {
		found = append(found, v.newSummary())
	}
	for _, s := range v.evidence.Stalls {
		if !s.IsAmong(v.evidence.Known) {
			found = append(found, "the program stalled: "+s.What)
		}
	}
	return "found before the run was cut short: " + strings.Join(found, "; ")
}

// newSummary leaves the known failures out.
func (v *Verdict) newSummary() string {
	if len(v.Violations) == 0 {
		if v.Doubt != "" {
			return v.Doubt
		}
		summary := v.passSummary()
		if slices.ContainsFunc(v.Accepted, func(a Accepted) bool { return !a.isStall() }) {
			summary = fmt.Sprintf("%s and %s, with no new violation", plural.Count(v.Inputs, "input"), plural.Count(v.Outputs, "output"))
		}
		if v.evidence != nil && v.evidence.Omissions != "" {
			summary = v.evidence.Omissions + ". Under the other faults, " + summary
		}
		return summary + v.ownExits()
	}
	var parts []string
	for rest := v.Violations; len(rest) > 0; {
		ofKind := rest[:v.Counts[rest[0].Kind]]
		rest = rest[len(ofKind):]
		part := fmt.Sprintf("%d %s", len(ofKind), ofKind[0].Kind.Label())
		if ofKind[0].input != none {
			part += " (" + someIDs(ofKind) + ")"
		}
		if faults := blamed(ofKind, func(f *Fault) string { return f.Kind }); len(faults) > 0 {
			part += " after " + strings.Join(faults, ", ")
		}
		parts = append(parts, part)
	}
	return strings.Join(parts, "; ")
}

// OwnExit is the Kind of the Fault that stands for a copy which has exited by itself.
const OwnExit = "exit"

// ownExits tells of what breaks no expectation, and may not be what the program is meant to do.
func (v *Verdict) ownExits() string {
	if v.evidence == nil {
		return ""
	}
	if exits := xslices.Count(v.evidence.Faults, func(f Fault) bool { return f.Kind == OwnExit }); exits > 0 {
		return fmt.Sprintf("; the program exited by itself %s, and was restarted", plural.Count(exits, "time"))
	}
	return ""
}

// passSummary accounts for the inputs that rightly have no output: fewer outputs than inputs would read as a loss.
func (v *Verdict) passSummary() string {
	if v.Expect == SameResult {
		summary := fmt.Sprintf("%s gave the same result as without faults: %s", plural.Count(v.Inputs, "input"),
			strings.Join(v.Compared, "; "))
		if len(v.Unseen) > 0 {
			summary = strings.Join(v.Unseen, "; ") + ". In all else, " + summary
		}
		return summary
	}
	var without []string
	for _, x := range []struct {
		n   int
		why string
	}{{v.Aborted, "aborted"}, {v.Filtered, "filtered out"}, {v.Parked, "dead-lettered"},
		{v.Unacknowledged, "unacknowledged"}, {v.Waived[Deleted], string(Deleted)},
		{v.Waived[BeforeStart], string(BeforeStart)}, {v.Waived[Poison], string(Poison)}} {
		if x.n > 0 {
			without = append(without, fmt.Sprint(x.n, " ", x.why))
		}
	}
	inputs, duplicates := plural.Count(v.Inputs, "input"), "no duplicates"
	if len(without) > 0 {
		inputs += " (" + strings.Join(without, ", ") + ")"
	}
	if v.Excused > 0 {
		duplicates = fmt.Sprintf("%s that %s allows", plural.Count(v.Excused, "duplicate"), v.Expect)
	}
	summary := fmt.Sprintf("%s and %s, with %s", inputs, plural.Count(v.Outputs, "output"), duplicates)
	if v.unexplained > 0 {
		summary += fmt.Sprintf("; no fault explains %d of them, so if an input has several outputs, %s",
			v.unexplained, nameTheOutputs)
	}
	switch {
	case v.Truncated == 1:
		summary += "; 1 line was cut short by a crash"
	case v.Truncated > 1:
		summary += fmt.Sprintf("; %d lines were cut short by crashes", v.Truncated)
	}
	return summary
}

func someIDs(violations []Violation) string {
	if len(violations) == 1 {
		return "id " + quote(violations[0].ID)
	}
	var ids []string
	for _, x := range violations[:min(len(violations), idsInSummary)] {
		ids = append(ids, quote(x.ID))
	}
	if len(violations) > idsInSummary {
		ids = append(ids, "...")
	}
	return "ids " + strings.Join(ids, ", ")
}

// Blamed returns the steps of the faults before the violations, that with the most violations first.
func (v *Verdict) Blamed() []string {
	return blamed(v.Violations, func(f *Fault) string { return f.Step })
}

func blamed(violations []Violation, nameOf func(*Fault) string) []string {
	var names []string
	counts := map[string]int{}
	for _, x := range violations {
		if x.Fault == nil || nameOf(x.Fault) == "" {
			continue
		}
		name := nameOf(x.Fault)
		counts[name]++
		if counts[name] == 1 {
			names = append(names, name)
		}
	}
	slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(counts[b], counts[a]) })
	return names
}

// String names a record's place, or a row's.
func (p Position) String() string {
	switch {
	case p.Topic == "":
		return "line " + strconv.FormatInt(p.Offset, 10)
	case p.Offset < 0:
		return p.Topic
	}
	return p.Topic + "/" + strconv.Itoa(int(p.Partition)) + " offset " + strconv.FormatInt(p.Offset, 10)
}

// quotedBytesMax bounds a user's id, key or output within a message.
const quotedBytesMax = 80

func quote(s string) string { return text.Abridge(text.Show(s), quotedBytesMax) }

// quoteLong is for a whole value, or a sentence with a user's text in it.
func quoteLong(s string) string { return text.Abridge(text.Line(s), 2*quotedBytesMax) }
