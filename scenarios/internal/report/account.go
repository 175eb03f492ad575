package report

import (
	"cmp"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/effect"
	"github.com/ister-mq/ister/scenarios/internal/history"
	"github.com/ister-mq/ister/scenarios/internal/verdict"
)

// The bounds of an account. Agents read run.json, so it holds less than the page.
const (
	pageViolationsMax   = 200
	recordViolationsMax = 50
	recordUnfoldedMax   = 4 // violations with their history and log
	recordIncidentsMax  = 40
	lineBytesMax        = 400
)

// Judged is the verdict on a program, with the step that took its evidence.
type Judged struct {
	Step string `json:"step"`
	*effect.Verdict

	evidence *effect.Evidence
}

// JudgePrograms judges each evidence file of package effect in a run's directory.
func JudgePrograms(dir fs.FS) ([]Judged, error) {
	names, err := fs.Glob(dir, effect.FileName("*"))
	if err != nil {
		return nil, err
	}
	var all []Judged
	for _, name := range names {
		program, err := judgeFile(dir, name)
		if err != nil {
			return nil, fmt.Errorf("judge %s: %w", name, err)
		}
		all = append(all, program)
	}
	return all, nil
}

func judgeFile(dir fs.FS, name string) (program Judged, err error) {
	file, err := dir.Open(name)
	if err != nil {
		return program, err
	}
	defer func() { _ = file.Close() }()
	if program.evidence, err = effect.Decode(file); err != nil {
		return program, err
	}
	program.Step, _ = effect.StepOf(name)
	program.Verdict, err = effect.Judge(program.evidence)
	return program, err
}

// account is what a run's evidence shows.
type account struct {
	Programs   []runfile.Program
	Timeline   []runfile.Incident // by time
	Violations []unfolded
	Omitted    int // violations
	OfBrokers  []runfile.ViolationCount

	run    *runfile.Run
	judged []Judged
}

// unfolded is a violation with its history. One by a broker has an Excerpt.
type unfolded struct {
	runfile.Violation
	Excerpt *Excerpt
	atNS    *int64 // when a broker's violation is thought to have happened, by the history's clock
}

// Explain adds to the record of a run that has ended the verdicts on its programs, its timeline and its violations.
// h may be nil.
func Explain(r *runfile.Run, h *history.History, dir fs.FS) error {
	// Judging the history of a soak once more takes a while, and only a run that failed has anything to show in it.
	a, err := accountOf(r, cmp.Or(h, &history.History{}), dir, r.Verdict == runfile.Fail)
	if err != nil {
		return err
	}
	r.Programs, r.Violations = a.Programs, nil
	r.ViolationCounts = a.OfBrokers
	r.Timeline, r.TimelineOmitted = mostTelling(a.Timeline, recordIncidentsMax)
	seen := map[group]bool{}
	for _, v := range a.Violations[:min(len(a.Violations), recordViolationsMax)] {
		if g := groupOf(v.Violation); seen[g] || len(seen) == recordUnfoldedMax {
			v.History, v.Log = nil, nil
		} else {
			seen[g] = true
		}
		r.Violations = append(r.Violations, v.Violation)
	}
	r.ViolationsOmitted = a.Omitted + len(a.Violations) - len(r.Violations)
	return nil
}

// group is the violations that one example stands for.
type group struct {
	kind, fault string
	bug         int
}

func groupOf(v runfile.Violation) group { return group{v.Kind, v.Fault + v.FaultStep, v.Bug} }

// accountOf reads the evidence. dir may be nil.
func accountOf(r *runfile.Run, h *history.History, dir fs.FS, judgeHistory bool) (*account, error) {
	a := &account{run: r}
	a.addSteps(h)
	if dir != nil {
		var err error
		if a.judged, err = JudgePrograms(dir); err != nil {
			return nil, err
		}
	}
	for _, program := range a.judged {
		a.addProgram(program)
	}
	if judgeHistory {
		if err := a.addBrokerViolations(h, dir); err != nil {
			return nil, err
		}
	}
	slices.SortStableFunc(a.Timeline, func(x, y runfile.Incident) int { return cmp.Compare(x.AtMS, y.AtMS) })
	return a, nil
}

// Headlines say what was found, in a line for each program, one for the brokers, and one for each bug.
func (a *account) Headlines() []string {
	found := &runfile.Run{Programs: a.Programs, ViolationCounts: a.OfBrokers}
	return append(headlines(found), bugLines(a.Programs)...)
}

// movers are the verbs that move partitions without being a disturbance in the history.
var movers = []string{"brokers.rebalance", "broker.unload", "topic.move"}

// addSteps puts on the timeline the steps that disturbed the cluster, moved something, or failed, and the faults that
// hit nothing.
func (a *account) addSteps(h *history.History) {
	disturbs := map[string]bool{}
	for _, d := range h.Disturbances {
		disturbs[d.Step] = true
	}
	for _, s := range a.run.Steps {
		if s.Status == runfile.StepSkipped {
			continue
		}
		failed, missed := s.Status == runfile.StepFailed, s.Outputs["hit"] == false && s.Outputs["applies"] != false
		if failed || missed || s.Outputs["state"] != "planned" && (disturbs[s.ID] || slices.Contains(movers, s.Use)) {
			a.Timeline = append(a.Timeline, runfile.Incident{
				Step: s.ID, Title: oneLine(s.Title), Detail: oneLine(cmp.Or(firstLine(s.Error), s.Note)),
				AtMS: s.StartMS, TookMS: s.TookMS, Failed: failed,
			})
		}
	}
}

// incidentOf returns the index of a fault in the timeline, and adds it if it is not there.
func (a *account) incidentOf(f *effect.Fault) int {
	at := a.ms(f.Start)
	i := slices.IndexFunc(a.Timeline, func(known runfile.Incident) bool {
		return known.Step == f.Step && (f.Class == effect.Outage || known.AtMS == at && known.Title == oneLine(f.Kind))
	})
	if i >= 0 {
		return i
	}
	end := a.run.TookMS
	if !f.End.IsZero() {
		end = a.ms(f.End)
	}
	a.Timeline = append(a.Timeline, runfile.Incident{
		Step: f.Step, Title: oneLine(f.Kind), Detail: oneLine(f.Hit), AtMS: at, TookMS: max(0, end-at),
	})
	return len(a.Timeline) - 1
}

func (a *account) addProgram(p Judged) {
	counts := map[string]int{}
	for kind, n := range p.Counts {
		counts[string(kind)] = n
	}
	bugsBefore := 0
	for _, earlier := range a.Programs {
		bugsBefore += len(earlier.Bugs)
	}
	a.Programs = append(a.Programs, runfile.Program{
		Step: p.Step, Name: oneLine(p.Program), Expect: string(p.Expect), Inputs: p.Inputs, Outputs: p.Outputs,
		Duplicates: p.Duplicates, Excused: p.Excused, Counts: counts, Summary: text.Line(p.Summary()),
		Traits: oneLine(p.evidence.Traits.Text), Bugs: bugsOf(p.Verdict),
	})
	incidents := map[*effect.Fault]int{}
	for i := range p.evidence.Faults {
		f := &p.evidence.Faults[i]
		incidents[f] = a.incidentOf(f)
	}
	// The example of each bug leads, and then the first violation of each kind and fault. So a bound cuts off
	// repetitions, not causes.
	type cause struct {
		kind  effect.Kind
		fault *effect.Fault
	}
	seen := map[cause]bool{}
	var first, others []effect.Violation
	for _, b := range p.Bugs {
		x := p.Violations[b.Example]
		seen[cause{x.Kind, x.Fault}], first = true, append(first, x)
	}
	for i, x := range p.Violations {
		if x.Fault != nil {
			if _, ok := incidents[x.Fault]; !ok {
				incidents[x.Fault] = a.incidentOf(x.Fault) // a failed commit, which is no entry of Faults
			}
			a.Timeline[incidents[x.Fault]].Violations++
		}
		if c := (cause{x.Kind, x.Fault}); !seen[c] {
			seen[c], first = true, append(first, x)
		} else if i != p.Bugs[x.Bug].Example {
			others = append(others, x)
		}
	}
	all := append(first, others...)
	room := min(len(all), max(0, pageViolationsMax-len(a.Violations)))
	a.Omitted += len(all) - room
	for _, x := range all[:room] {
		v := violationOf(x)
		v.Bug = bugsBefore + x.Bug + 1
		for _, m := range p.History(x) {
			v.History = append(v.History, runfile.Line{AtMS: a.msIfKnown(m.At), Text: oneLine(m.Text), Marked: m.Fault})
		}
		for _, l := range p.Log(x) {
			v.Log = append(v.Log, runfile.Line{
				AtMS: a.msIfKnown(l.At), Source: oneLine(l.Copy), Text: oneLine(l.Text), Marked: x.Tells(l.Text),
			})
		}
		a.Violations = append(a.Violations, unfolded{Violation: v})
	}
}

func violationOf(x effect.Violation) runfile.Violation {
	v := runfile.Violation{Kind: string(x.Kind), ID: text.Encode(x.ID), Message: text.Line(x.Message), Tied: x.Tied}
	if x.Fault != nil {
		v.Fault, v.FaultStep = oneLine(x.Fault.Kind), x.Fault.Step
	}
	return v
}

// addBrokerViolations adds what the runner's own clients saw. The history's clock starts with the first step.
func (a *account) addBrokerViolations(h *history.History, dir fs.FS) error {
	excerpts, kinds, err := violations(h)
	if err != nil {
		return err
	}
	a.OfBrokers = kinds
	omitted := -len(excerpts)
	for _, kind := range kinds {
		omitted += kind.Count
	}
	a.Omitted += max(0, omitted)
	onRunsClock := func(ns int64) time.Time {
		return a.run.StartedAt.Add(time.Duration(a.run.PreparedMS)*time.Millisecond + time.Duration(ns))
	}
	moments := make([]time.Time, len(excerpts))
	first := len(a.Violations)
	for i := range excerpts {
		e := &excerpts[i]
		v := runfile.Violation{Kind: string(e.finding.Check), Message: text.Line(e.finding.Message)}
		for _, entry := range e.Entries {
			line := runfile.Line{AtMS: a.msIfKnown(onRunsClock(entry.at)), Text: oneLine(entry.String()), Marked: entry.Subject}
			v.History = append(v.History, line)
		}
		var atNS *int64
		if subject := slices.IndexFunc(e.Entries, func(entry Entry) bool { return entry.Subject }); subject >= 0 {
			at, lost := e.Entries[subject].at, e.finding.Check == verdict.AckedLost
			if d := nearestDisturbance(h, at, lost); d != nil {
				v.Fault, v.FaultStep, at = "step "+oneLine(d.Step), d.Step, max(at, d.Start)
				if k := slices.IndexFunc(a.Timeline, func(x runfile.Incident) bool { return x.Step == d.Step }); k >= 0 {
					a.Timeline[k].Violations++
					a.Timeline[k].Sampled = omitted != 0 || len(kinds) > 1
				}
			}
			moments[i], atNS = onRunsClock(at), &at
		}
		a.Violations = append(a.Violations, unfolded{v, e, atNS})
	}
	for i, lines := range brokerLogs(dir, moments) {
		v := &a.Violations[first+i]
		for _, l := range lines {
			v.Log = append(v.Log, runfile.Line{AtMS: a.msIfKnown(l.at), Source: oneLine(l.broker), Text: oneLine(l.text)})
		}
	}
	return nil
}

// nearestDisturbance is the last that began before a moment, or nil. A record that was acknowledged then can only have
// been lost by one that had not ended, so for a loss it is the first of those.
func nearestDisturbance(h *history.History, at int64, lost bool) *history.Disturbance {
	var before *history.Disturbance
	for i := range h.Disturbances {
		d := &h.Disturbances[i]
		if lost && (d.End == 0 || d.End >= at) {
			return d
		}
		if d.Start <= at {
			before = d
		}
	}
	return before
}

// String is an entry as one line.
func (e Entry) String() string {
	parts := []string{e.What}
	for _, field := range []pair{{"", e.UID}, {"offset ", e.Offset}, {"epoch ", e.Epoch}, {"", e.Outcome}} {
		if field.Value != "" {
			parts = append(parts, field.Name+field.Value)
		}
	}
	return strings.Join(parts, ", ")
}

func (a *account) ms(at time.Time) int64 { return at.Sub(a.run.StartedAt).Milliseconds() }

func (a *account) msIfKnown(at time.Time) *int64 {
	if at.IsZero() {
		return nil
	}
	return new(a.ms(at))
}

// oneLine makes one bounded line of anybody's text.
func oneLine(s string) string {
	return text.Abridge(text.Line(strings.ReplaceAll(s, "\t", "  ")), lineBytesMax)
}

// mostTelling returns at most so many incidents in their order, and how many it omits. It keeps first those that
// failed or are blamed.
func mostTelling(all []runfile.Incident, most int) (kept []runfile.Incident, omitted int) {
	keep := make([]bool, len(all))
	for _, telling := range []bool{true, false} {
		for i, x := range all {
			if most > 0 && telling == (x.Failed || x.Violations > 0) {
				keep[i], most = true, most-1
			}
		}
	}
	for i, x := range all {
		if keep[i] {
			kept = append(kept, x)
		}
	}
	return kept, len(all) - len(kept)
}
