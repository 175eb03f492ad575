// Package obligation has the one rule by which a run comes to its verdict. Scenarios, `scenario explore`,
// `scenario prove`, `ister kafka --prove` and `ister test` all use it.
//
// A run incurs obligations by what it does, whatever its author has remembered to check: it has to read back each
// acknowledged record and committed offset after the last disturbance, each of its faults has to take effect and last,
// and each of its checks has to be able to fail. It passes only if each is discharged, or waived by name. So what
// nobody has judged makes a run inconclusive, and never counts as passed.
//
// The package has no clock and no I/O, and knows nothing of how an obligation is measured.
package obligation

import (
	"fmt"
	"slices"
	"strings"
)

// Kind is what an obligation asks of a run.
type Kind string

// The kinds.
const (
	Records  Kind = "records"  // acknowledged records are read back after the last disturbance
	Offsets  Kind = "offsets"  // committed offsets are read back after the last disturbance
	Fault    Kind = "fault"    // a fault takes effect, and lasts
	Check    Kind = "check"    // a check is judged, and could have failed
	Step     Kind = "step"     // a step of the plan is done
	Brokers  Kind = "brokers"  // no broker ends, crashes or restarts unless a step asks for it
	Change   Kind = "change"   // the changes that the run has begun have ended
	Metadata Kind = "metadata" // the brokers agree on the metadata
)

// State is how far an obligation has been met.
type State string

// The states. Any other value, as from a newer version's file, counts as Open.
const (
	Open       State = "open"       // nothing has been measured that decides it
	Discharged State = "discharged" // it was measured, and holds
	Failed     State = "failed"     // it was measured, and does not hold
	Waived     State = "waived"     // the user has said by name that it need not hold
)

// Obligation is one thing that a run owes. Kind and Subject identify it in its ledger.
type Obligation struct {
	Kind Kind `json:"kind"`
	// Subject names it for a reader, as in "the records of topic orders".
	Subject string `json:"subject"`
	State   State  `json:"state"`
	// Why is a clause that explains the state. It is "" for one that is discharged.
	Why string `json:"why,omitempty"`
}

// String gives the subject, and the reason for its state if there is one.
func (o Obligation) String() string {
	if o.Why == "" {
		return o.Subject
	}
	return o.Subject + ": " + o.Why
}

// Ledger has the obligations of a run, in the order in which they were incurred. The zero value is empty and ready for
// use, and JSON keeps all of it. It is not safe for concurrent use.
//
// A failure stays: only Waive ends it. Discharge, Fail and Waive add an obligation that the ledger does not have yet.
type Ledger []Obligation

// Incur opens an obligation, also one that was discharged or waived before. why says what is missing for as long as it
// stays open.
func (l *Ledger) Incur(kind Kind, subject, why string) { l.set(Obligation{kind, subject, Open, why}) }

// Discharge notes that an obligation was measured, and holds.
func (l *Ledger) Discharge(kind Kind, subject string) {
	l.set(Obligation{kind, subject, Discharged, ""})
}

// Fail notes that an obligation was measured, and does not hold. The first reason is kept.
func (l *Ledger) Fail(kind Kind, subject, why string) { l.set(Obligation{kind, subject, Failed, why}) }

// Waive releases the run from an obligation, also from one that has failed. why names what the user has said or done.
func (l *Ledger) Waive(kind Kind, subject, why string) { l.set(Obligation{kind, subject, Waived, why}) }

// Disturb opens again the records and offsets that have been read back, since something has happened that can lose
// them.
func (l *Ledger) Disturb(why string) {
	for i, o := range *l {
		if o.State == Discharged && (o.Kind == Records || o.Kind == Offsets) {
			(*l)[i] = Obligation{o.Kind, o.Subject, Open, why}
		}
	}
}

// Merge takes in the ledger of a later part of the same operation, such as a proof that was repeated. What the later
// part does not name stays as it is.
func (l *Ledger) Merge(later Ledger) {
	for _, o := range later {
		l.set(o)
	}
}

func (l *Ledger) set(o Obligation) {
	i := slices.IndexFunc(*l, func(old Obligation) bool { return old.Kind == o.Kind && old.Subject == o.Subject })
	switch {
	case i < 0:
		*l = append(*l, o)
	case (*l)[i].State != Failed || o.State == Waived:
		(*l)[i] = o
	}
}

// In lists the obligations that are in a state.
func (l Ledger) In(state State) Ledger {
	var found Ledger
	for _, o := range l {
		isKnown := o.State == Discharged || o.State == Failed || o.State == Waived
		if o.State == state || !isKnown && state == Open {
			found = append(found, o)
		}
	}
	return found
}

// Verdict is what a ledger amounts to. Its values are those of the verdicts in a run's record.
type Verdict string

// The verdicts.
const (
	Pass         Verdict = "pass"
	Fail         Verdict = "fail"
	Inconclusive Verdict = "inconclusive"
)

// Verdict is Fail if an obligation has failed, whatever else is open. It is Pass if none is open and at least one is
// discharged, since a run that has measured nothing has shown nothing.
func (l Ledger) Verdict() Verdict {
	switch {
	case len(l.In(Failed)) > 0:
		return Fail
	case len(l.In(Open)) > 0 || len(l.In(Discharged)) == 0:
		return Inconclusive
	}
	return Pass
}

// namedMax bounds the obligations that Reason names.
const namedMax = 3

// Reason says in one line why the verdict is not Pass, by naming what has failed, or else what is open. It is "" for a
// Pass.
func (l Ledger) Reason() string {
	blamed := l.In(Failed)
	if len(blamed) == 0 {
		blamed = l.In(Open)
	}
	if len(blamed) == 0 && l.Verdict() != Pass {
		return "nothing was measured"
	}
	var named []string
	for _, o := range blamed[:min(len(blamed), namedMax)] {
		named = append(named, o.String())
	}
	if more := len(blamed) - namedMax; more > 0 {
		named = append(named, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(named, "; ")
}
