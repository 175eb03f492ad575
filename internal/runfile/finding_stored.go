package runfile

import "slices"

// The kinds that readers of a record tell from the others.
const (
	KindRecords = "records"
	KindChange  = "change"
)

// Obligation is how a record stores the worst finding about one part of its run.
type Obligation struct {
	About
	State string `json:"state"`
	Why   string `json:"why,omitempty"`
}

var stateOf = map[Severity]string{Held: "discharged", Noted: "waived", Unproven: "open", Violated: "failed"}

// Severity is that of the finding. A state that this build does not know proves nothing.
func (o Obligation) Severity() Severity {
	for severity, state := range stateOf {
		if state == o.State {
			return severity
		}
	}
	return Unproven
}

// Store derives the fields of a record that tell its findings. The verdict is not among them, since it ends the run
// for those who follow it.
func (r *Run) Store(all Findings) {
	r.Failures, r.Notes, r.Obligations = nil, nil, nil
	for _, f := range all {
		if f.Message != "" && f.Severity == Noted {
			r.Notes = append(r.Notes, f.Message)
		} else if f.Message != "" {
			r.Failures = append(r.Failures, f.Failure)
		}
		if f.Kind == "" {
			continue
		}
		stored := Obligation{f.About, stateOf[f.Severity], f.Observed}
		at := slices.IndexFunc(r.Obligations, func(o Obligation) bool { return o.About == f.About })
		if at < 0 {
			r.Obligations = append(r.Obligations, stored)
		} else if r.Obligations[at].Severity() < f.Severity {
			r.Obligations[at] = stored
		}
	}
}
