package runfile

import (
	"fmt"
	"strings"
)

// Severity is how much a finding weighs. A greater one is worse.
type Severity int

// The severities. Held and Noted do not bear on the verdict.
const (
	Held       Severity = iota // it was measured, and holds
	Noted                      // the file has asked for it, or it leaves the result whole
	Unproven                   // something was not done, or not measured
	StepBroke                  // a step did not do its work
	Unfit                      // the machine cannot run this
	Violated                   // it was measured, and does not hold
	Terminated                 // somebody has ended the run
)

var verdictOf = [...]Verdict{
	Held: Pass, Noted: Pass, Unproven: Inconclusive, StepBroke: StepError, Unfit: Environment, Violated: Fail,
	Terminated: Interrupted,
}

// About is the part of a run that a finding is about.
type About struct {
	// Kind is records, offsets, fault, check, step, brokers, change, metadata or partitions.
	Kind string `json:"kind"`
	// Subject names it for a reader, as in "the records of the load".
	Subject string `json:"subject"`
}

// Finding is one thing that a run has found out. Reports tell it by its Message, unless that is "" since another
// finding tells it.
type Finding struct {
	Severity Severity
	About    // zero for a check or a step that has failed, which the record lists anyway
	Failure
}

// Findings are all that decides the verdict of a scenario, an exploration's run, a proof or a test of a program.
type Findings []Finding

// Add appends a finding that has no message.
func (all *Findings) Add(severity Severity, about About, why string) {
	*all = append(*all, Finding{severity, about, Failure{Observed: why}})
}

func (all Findings) worst() (worst Severity) {
	for _, f := range all {
		worst = max(worst, f.Severity)
	}
	return worst
}

// Verdict is that of the worst finding. Without any, nothing has been measured.
func (all Findings) Verdict() Verdict {
	if len(all) == 0 {
		return Inconclusive
	}
	return verdictOf[all.worst()]
}

// reasonsMax bounds the findings that Reason names.
const reasonsMax = 3

// Reason names the worst findings in one line. It is "" for a pass.
func (all Findings) Reason() string {
	if len(all) == 0 {
		return "nothing was measured"
	}
	var named []string
	worst := max(all.worst(), Unproven)
	for _, f := range all {
		if f.Severity == worst {
			named = append(named, strings.TrimSuffix(f.Subject+": "+f.Observed, ": "))
		}
	}
	if more := len(named) - reasonsMax; more > 0 {
		named = append(named[:reasonsMax], fmt.Sprintf("and %d more", more))
	}
	return strings.Join(named, "; ")
}

// Severity is that of a check as a finding. A guard that fails shows only that the run has not tested its subject.
func (c Check) Severity() Severity {
	switch {
	case c.Status == CheckPass:
		return Held
	case c.Status == CheckFail && !c.Guard:
		return Violated
	}
	return Unproven
}
