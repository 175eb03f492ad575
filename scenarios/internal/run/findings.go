package run

import (
	"context"
	"fmt"
	"slices"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/spec"
)

// inquiries are what the runner asks about a run that has done all its steps, whatever the file checks. Steps, checks
// and the reads of the ending have added their findings by then. The verdict is the worst of all.
//
// To add an inquiry, write a method that calls e.hold, e.note, e.unprove or e.violate, and add one line here and one
// row to the table in docs/reference/language.md. If a right file may cause the finding, ask e.pins whether it says so.
var inquiries = []func(*engine, context.Context){
	(*engine).findNothingJudged,
	(*engine).findUntested,
	(*engine).findSkipped,
	(*engine).findUnmet,
	(*engine).findGaps,
	(*engine).findOffline, // It waits for brokers that have just come back, which the next two then find serving.
	(*engine).findForks,
	(*engine).findExits,
}

// find adds a finding. The caller holds mu while steps run side by side.
func (e *engine) find(severity runfile.Severity, about runfile.About, told runfile.Failure) {
	if told.Evidence == nil && severity > runfile.Noted {
		told.Evidence = e.evidence()
	}
	told.Repro = e.record.Repro
	e.findings = append(e.findings, runfile.Finding{Severity: severity, About: about, Failure: told})
	e.record.Store(e.findings)
}

// tell adds a finding about a step, a check or the run as a whole.
func (e *engine) tell(severity runfile.Severity, told runfile.Failure) {
	e.find(severity, runfile.About{}, told)
}

// hold finds that something was measured, and holds.
func (e *engine) hold(about runfile.About) { e.find(runfile.Held, about, runfile.Failure{}) }

// note finds that something is not judged, for a reason that leaves the result whole.
func (e *engine) note(about runfile.About, why string) {
	message := fmt.Sprintf("Not judged: %s: %s.", about.Subject, why)
	e.find(runfile.Noted, about, runfile.Failure{Message: message, Observed: why})
}

// remark adds a note that is a sentence of its own.
func (e *engine) remark(format string, args ...any) {
	e.tell(runfile.Noted, runfile.Failure{Message: fmt.Sprintf(format, args...)})
}

// unprove finds that something was not done or measured. expected has the line by which a file says that it means that.
func (e *engine) unprove(about runfile.About, why, expected string) {
	told := runfile.Failure{Message: about.Subject + ": " + why, Expected: expected, Observed: why}
	e.find(runfile.Unproven, about, told)
}

// violate finds that the cluster has broken a promise. Reports show that as a criterion.
func (e *engine) violate(about runfile.About, title string, count int, detail string) {
	e.findings.Add(runfile.Violated, about, detail)
	e.addCheck(runfile.Check{
		Aspect: e.record.Aspects[len(e.record.Aspects)-1], ID: "cluster_" + about.Kind, Title: title,
		Metric: "brokers", Op: "==", Expected: "0", Value: int64(count), Observed: fmt.Sprint(count),
		Status: runfile.CheckFail, Detail: detail, Implicit: true,
	})
}

// pins reports that the file says what it expects of an output: a check reads it, holds, and would not hold with
// another value.
func (e *engine) pins(ref spec.Ref, other any) bool {
	values := e.proven()
	return slices.ContainsFunc(checksOf(e.options.Scenario.Aspects), func(c *spec.Check) bool {
		return slices.Contains(c.Reads(), ref) && holdsAsMeant(c, values) && !holdsIn(c, replaced(values, ref, other))
	})
}
