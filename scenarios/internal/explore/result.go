package explore

import (
	"fmt"
	"slices"

	"github.com/ister-mq/ister/internal/runfile"
)

// Result is what an exploration has found. As JSON it is what the command prints.
type Result struct {
	ID       string          `json:"id"`
	Setup    string          `json:"setup"`
	Seed     int64           `json:"seed"`
	Verdict  runfile.Verdict `json:"verdict"`
	ExitCode int             `json:"exit_code"`
	// Error is why it ended before its budget, if the environment is why.
	Error  string `json:"error,omitempty"`
	TookMS int64  `json:"took_ms"`
	// Runs counts all that began. Passed, Failed and Inconclusive leave out those that shrink or confirm a failure.
	Runs         int `json:"runs"`
	Passed       int `json:"passed"`
	Failed       int `json:"failed"`
	Inconclusive int `json:"inconclusive"`
	// Pairs is how many there are on this setup. PairsTried includes PairsBefore, those of earlier explorations.
	Pairs       int               `json:"pairs"`
	PairsTried  int               `json:"pairs_tried"`
	PairsBefore int               `json:"pairs_tried_before"`
	LeftOut     map[string]string `json:"left_out"`
	Findings    []Finding         `json:"findings"`
	Undecided   []Undecided       `json:"undecided"`
	Leftovers   []string          `json:"leftovers"`
}

// Finding is a failure with the file that shows it.
type Finding struct {
	Kind    string `json:"kind"`
	Message string `json:"message"`
	// Verdict is fail if an oracle saw it, and step error if another step failed.
	Verdict runfile.Verdict `json:"verdict"`
	Plan    string          `json:"plan"`
	Steps   int             `json:"steps"`
	File    string          `json:"file"`
	Command string          `json:"command"`
	// Evidence is the directory of the last run that failed in this way.
	Evidence string `json:"evidence"`
	// Seen counts the failures that it explains.
	Seen int `json:"seen"`
	// Reruns counts the conclusive runs of the file after it was shrunk, and Repeated those that failed in the same way.
	Reruns   int `json:"reruns"`
	Repeated int `json:"repeated"`
}

// Reliability says in a sentence how often the file failed again.
func (f Finding) Reliability() string {
	if f.Reruns == 0 {
		return "It has not been run again."
	}
	return fmt.Sprintf("It failed again in %d of %d runs.", f.Repeated, f.Reruns)
}

// Undecided is a plan whose runs proved nothing, such as one that twice ran out of time on a busy machine.
type Undecided struct {
	Plan     string `json:"plan"`
	Message  string `json:"message"`
	File     string `json:"file"`
	Command  string `json:"command"`
	Evidence string `json:"evidence"`
}

// conclude gives the verdict, and the exit code that a run with it has.
func (r *Result) conclude(isInterrupted bool, err error) {
	if err != nil {
		r.Error = err.Error()
	}
	switch {
	case isInterrupted:
		r.Verdict = runfile.Interrupted
	case slices.ContainsFunc(r.Findings, func(f Finding) bool { return f.Verdict == runfile.Fail }):
		r.Verdict = runfile.Fail
	case len(r.Findings) > 0:
		r.Verdict = runfile.StepError
	case err != nil:
		r.Verdict = runfile.Environment
	case r.Passed == 0:
		r.Verdict = runfile.Inconclusive
	default:
		r.Verdict = runfile.Pass
	}
	r.ExitCode = (&runfile.Run{Verdict: r.Verdict, Leftovers: r.Leftovers}).Exit()
}
