package report

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/history"
)

// The bounds of moments.
const (
	stepsMax       = 500
	incidentsMax   = 200 // without a step of their own
	depthMax       = 4
	valuesBytesMax = 600 // of a step's inputs, and of its outputs
	errorBytesMax  = 4000
	roundingMS     = 2 // by which times of steps, and of the history, may be out of order
	settleMS       = settleNS / 1e6
)

// period is a part of a run, in ms since its first step: the clock of the history, and of the whole page.
type period struct{ From, To int64 }

func (p period) overlaps(q period) bool { return p.From <= q.To && q.From <= p.To }

// At is the beginning, for people.
func (p period) At() string { return clock(p.From) }

// Until is the end, for people.
func (p period) Until() string { return clock(p.To) }

// Lasted is the length, for people.
func (p period) Lasted() string { return duration(float64(p.To - p.From)) }

// clock writes a time of the page. page.js has the same for the axis.
func clock(ms int64) string {
	if ms < 600_000 {
		return fmt.Sprintf("%.2f s", float64(ms)/1000)
	}
	return fmt.Sprintf("%d:%02d:%05.2f", ms/3_600_000, ms/60_000%60, float64(ms%60_000)/1000)
}

// moment is what a reader can select on the page: the whole run, a step, a fault or a violation.
type moment struct {
	period
	Anchor string // its fragment, which is unique
	Title  string
	Detail string
	Step   *runfile.Step // nil unless it is one
	Depth  int           // of the step, in blocks and beside other steps
	// IsFault: it disturbed the cluster, so that what happens within settleMS after it is due to it.
	IsFault    bool
	IsProblem  bool // it failed, is a violation, or a violation or a failed check points to it
	Violations int  // that are blamed on it
	IsSampled  bool // as in runfile.Incident

	Gap     *gap // the longest; nil if no send waited
	Leaders leadersAt
}

// effects is the period in which the moment's effects are looked for.
func (m *moment) effects() period {
	if m.IsFault {
		return period{m.From, m.To + settleMS}
	}
	return m.period
}

// View is the period that the timeline shows for the moment: itself and its gap, with a margin.
func (m *moment) View() period {
	const marginMinMS = 500
	p := m.effects()
	if m.Gap != nil {
		p = period{min(p.From, m.Gap.From), max(p.To, m.Gap.To)}
	}
	margin := max(marginMinMS, (p.To-p.From)/8)
	return period{p.From - margin, p.To + margin}
}

// Error is why the step failed.
func (m *moment) Error() string { return text.Abridge(text.Lines(m.Step.Error), errorBytesMax) }

// Values are the inputs and outputs of the step.
func (m *moment) Values() (all []pair) {
	for i, values := range []map[string]any{m.Step.Inputs, m.Step.Outputs} {
		if data, err := json.Marshal(values); err == nil && len(values) > 0 {
			all = append(all, pair{[]string{"inputs", "outputs"}[i], text.Abridge(text.Line(string(data)), valuesBytesMax)})
		}
	}
	return all
}

// moments are all that can be selected on a page.
type moments struct {
	Whole        *moment
	Steps        []*moment // by their beginning
	Incidents    []*moment // faults that are no step, such as the crash of a program
	Violations   []*moment // one for each of the account's
	StepsOmitted int

	run     *runfile.Run
	anchors map[string]bool
	byID    map[string][]*moment // of steps, by their beginning
}

func momentsOf(r *runfile.Run, h *history.History, a *account, gaps []gapBlock) *moments {
	all := &moments{run: r, anchors: map[string]bool{}, byID: map[string][]*moment{}}
	end := h.End() / 1e6
	for _, s := range r.Steps {
		end = max(end, s.StartMS+s.TookMS-r.PreparedMS)
	}
	for _, x := range a.Timeline {
		end = max(end, x.AtMS+x.TookMS-r.PreparedMS)
	}
	all.Whole = &moment{period: period{0, max(1, end)}, Anchor: all.anchor("run"), Title: "The whole run"}
	all.addSteps(h)
	all.addIncidents(a.Timeline)
	for i, v := range a.Violations {
		all.addViolation(i+1, v)
	}
	for _, m := range all.All() {
		m.Gap = longestGap(gaps, m.effects())
	}
	for _, f := range r.Failures[:min(len(r.Failures), failuresMax)] {
		if m := all.OfFailure(f); m != nil {
			m.IsProblem = true
		}
	}
	all.Steps, all.StepsOmitted = mostTellingMoments(all.Steps, stepsMax)
	all.index() // so that no link leads to a step that the page omits
	all.Incidents, _ = mostTellingMoments(all.Incidents, incidentsMax)
	return all
}

// All lists every moment.
func (all *moments) All() []*moment {
	return slices.Concat([]*moment{all.Whole}, all.Violations, all.Steps, all.Incidents)
}

var notInAnchor = regexp.MustCompile(`[^\w.-]+`)

// anchor makes a fragment of a name. A step that is done again has the same id, and gets a number.
func (all *moments) anchor(name string) string {
	name = notInAnchor.ReplaceAllString(name, "-")
	free := name
	for n := 2; all.anchors[free]; n++ {
		free = fmt.Sprint(name, "-", n)
	}
	all.anchors[free] = true
	return free
}

func (all *moments) addSteps(h *history.History) {
	r := all.run
	outer := map[string]string{}
	for _, s := range r.Steps {
		outer[s.ID] = cmp.Or(s.During, s.Within)
	}
	for i := range r.Steps {
		s := &r.Steps[i]
		if s.OffByDefault {
			continue
		}
		from := max(0, s.StartMS-r.PreparedMS)
		m := &moment{
			period: period{from, from + max(0, s.TookMS)}, Anchor: all.anchor("step-" + s.ID), Step: s,
			Title: oneLine(cmp.Or(shortTitle(s), s.ID)), Detail: oneLine(s.Note), IsProblem: s.Status == runfile.StepFailed,
		}
		for id := outer[s.ID]; id != "" && m.Depth < depthMax; id = outer[id] {
			m.Depth++
		}
		all.Steps = append(all.Steps, m)
	}
	// Steps are recorded when they end, so an outer one comes after those in it.
	slices.SortStableFunc(all.Steps, func(a, b *moment) int {
		return cmp.Or(cmp.Compare(a.From, b.From), cmp.Compare(a.Depth, b.Depth))
	})
	all.index()
	all.extendFaults(h)
}

func (all *moments) index() {
	clear(all.byID)
	for _, m := range all.Steps {
		all.byID[m.Step.ID] = append(all.byID[m.Step.ID], m)
	}
}

// extendFaults lets the moment of a fault last until the fault has ended, though its step may have ended at once.
func (all *moments) extendFaults(h *history.History) {
	extend := func(m *moment, to int64) {
		if m != nil {
			m.To, m.IsFault = max(m.To, to), true
		}
	}
	// The history has the end of a fault of the network or the disk, and of a freeze.
	for _, d := range h.Disturbances {
		m := all.stepAt(d.Step, d.Start/1e6+roundingMS)
		if m != nil && m.Step.Outputs["state"] != "planned" {
			extend(m, cmp.Or(d.End/1e6, all.Whole.To))
		}
	}
	down := map[string]*moment{} // by broker
	for _, m := range all.Steps {
		s := m.Step
		if s.Status != runfile.StepOK {
			continue
		}
		if s.Undoes != "" {
			extend(all.stepAt(s.Undoes, m.From), m.To)
		}
		// A scenario may also restart a broker by a step of its own, which names no step that it undoes.
		switch broker, _ := s.Inputs["broker"].(string); {
		case broker == "":
		case s.Use == "broker.kill" || s.Use == "broker.stop":
			down[broker] = m
		case s.Use == "broker.restart":
			extend(down[broker], m.To)
			delete(down, broker)
		}
	}
}

// stepAt is the last step with an id that had begun by a time, or else the first with it; nil if there is none.
func (all *moments) stepAt(id string, ms int64) (found *moment) {
	for _, m := range all.byID[id] {
		if found == nil || m.From <= ms {
			found = m
		}
	}
	return found
}

func (all *moments) addIncidents(incidents []runfile.Incident) {
	for _, x := range incidents {
		from := max(0, x.AtMS-all.run.PreparedMS)
		m := all.stepAt(x.Step, from)
		if m == nil {
			m = &moment{
				period: period{from, from}, Anchor: all.anchor(fmt.Sprint("fault-", len(all.Incidents)+1)),
				Title: x.Title, Detail: x.Detail,
			}
			all.Incidents = append(all.Incidents, m)
		}
		m.To, m.Violations = max(m.To, from+x.TookMS), m.Violations+x.Violations
		m.IsSampled = m.IsSampled || x.Sampled
		m.IsFault, m.IsProblem = m.IsFault || !x.Failed, m.IsProblem || m.Violations > 0
	}
}

// addViolation adds the moment of a violation: that of the fault that is blamed for a broker's, and the history of the
// record for a program's.
func (all *moments) addViolation(number int, v unfolded) {
	m := &moment{
		period: all.Whole.period, Anchor: all.anchor(fmt.Sprint("violation-", number)), Title: v.Kind + ": " + v.Message,
		Detail: causeOf(v.Violation), IsProblem: true,
	}
	var times []int64
	for _, l := range v.History {
		if l.AtMS != nil {
			times = append(times, max(0, *l.AtMS-all.run.PreparedMS))
		}
	}
	switch {
	case v.atNS != nil:
		m.period = period{*v.atNS / 1e6, *v.atNS / 1e6}
		if fault := all.stepAt(v.FaultStep, m.From); fault != nil {
			m.To = max(m.To, fault.To)
		}
	case len(times) > 0:
		m.period = period{slices.Min(times), slices.Max(times)}
	}
	all.Violations = append(all.Violations, m)
}

// mostTellingMoments keeps so many moments in their order: first the problems, then the faults.
func mostTellingMoments(all []*moment, most int) (kept []*moment, omitted int) {
	isKept := map[*moment]bool{}
	for pass := range 3 {
		for _, m := range all {
			if len(isKept) < most && (m.IsProblem || pass == 1 && m.IsFault || pass == 2) {
				isKept[m] = true
			}
		}
	}
	return slices.DeleteFunc(slices.Clone(all), func(m *moment) bool { return !isKept[m] }), len(all) - len(isKept)
}

var stepInMetric = regexp.MustCompile(`(\w+)\.\w`)

// OfCheck is the moment that a check is about, or nil.
func (all *moments) OfCheck(c runfile.Check) *moment {
	ids := []string{c.Step}
	for _, match := range stepInMetric.FindAllStringSubmatch(c.Metric, -1) {
		ids = append(ids, match[1])
	}
	for _, id := range ids {
		m := all.stepAt(id, c.AtMS-all.run.PreparedMS)
		if id == "" || m == nil {
			continue
		}
		// A step such as load.during only measures what happened during another.
		if measured, ok := m.Step.Inputs["step"].(string); ok {
			return all.ofGap(c, m, cmp.Or(all.stepAt(measured, m.From), m))
		}
		countsViolations := strings.HasSuffix(m.Step.Use, ".verify") && !strings.Contains(c.Metric, "_ms")
		if countsViolations && c.Status == runfile.CheckFail && len(all.Violations) > 0 {
			return all.Violations[0]
		}
		return all.ofGap(c, m, m)
	}
	return nil
}

// ofGap is the moment that shows the produce gap which a check has read from a step. That is the fault in which it
// lay, or else the first step. It is otherwise for a check on something else.
func (all *moments) ofGap(c runfile.Check, reading, otherwise *moment) *moment {
	const output, roundedToMS = "produce_gap_ms", 0.1
	ms, hasGap := reading.Step.Outputs[output].(float64)
	showsIt := func(m *moment) bool { return m.Gap != nil && math.Abs(m.Gap.ms-ms) <= roundedToMS }
	if !hasGap || !strings.Contains(c.Metric, output) || otherwise.IsFault && showsIt(otherwise) {
		return otherwise
	}
	// The effects of one fault may reach into the next, so the last one that began in time is the cause.
	var fault, step *moment
	for _, m := range slices.Concat(all.Steps, all.Incidents) {
		if !showsIt(m) {
			continue
		}
		step = cmp.Or(step, m)
		if m.IsFault && (fault == nil || m.From <= m.Gap.From) {
			fault = m
		}
	}
	return cmp.Or(fault, step, otherwise)
}

// OfFailure is the moment of a failure's check or step, or nil.
func (all *moments) OfFailure(f runfile.Failure) *moment {
	for _, c := range slices.Concat(all.run.Criteria, all.run.Guards) {
		if f.Check == c.Key() {
			return all.OfCheck(c)
		}
	}
	for _, m := range all.Steps {
		if m.Step.Status == runfile.StepFailed && strings.HasPrefix(f.Message, "step "+m.Step.ID+" ") {
			return m
		}
	}
	return nil
}

// first is the moment on which the page opens.
func (all *moments) first() *moment {
	if len(all.Violations) > 0 {
		return all.Violations[0]
	}
	for _, f := range all.run.Failures {
		if m := all.OfFailure(f); m != nil {
			return m
		}
	}
	return all.Whole
}
