package apptest

import (
	"context"
	"fmt"
	"slices"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/run"
)

// Whether a fault shows a bug depends on threads and timers that no seed fixes. So up to repeatedFaultsMax faults are
// injected for several rounds in one run.
const (
	rounds            = 4
	repeatedFaultsMax = 3
)

// insisting is the plan with several rounds of its faults. It is inconclusive if one of them hits in no round.
func (p *Plan) insisting() *Plan {
	other := p.With(p.Faults...)
	if len(p.Faults) <= repeatedFaultsMax {
		other.Faults = slices.Repeat(p.Faults, rounds)
	}
	other.hitOnce = true
	return other
}

// Rate is how the runs of a replay ended.
type Rate struct {
	Runs int `json:"runs"`
	// Failed counts the runs with a recorded kind of violation, FailedOtherwise those with only other kinds.
	Failed          int `json:"failed"`
	FailedOtherwise int `json:"failed_otherwise"`
	Passed          int `json:"passed"`
	// Inconclusive counts those in which a fault never fired, or that have no verdict for another reason.
	Inconclusive int      `json:"inconclusive"`
	Directories  []string `json:"directories"`
}

// String is the rate as in "failed again in 9 of 10".
func (r Rate) String() string {
	line := fmt.Sprintf("failed again in %d of %d", r.Failed, r.Runs)
	if r.FailedOtherwise > 0 {
		line += fmt.Sprintf(", in another way in %d", r.FailedOtherwise)
	}
	if r.Inconclusive > 0 {
		line += fmt.Sprintf(", had no verdict in %d", r.Inconclusive)
	}
	return line
}

// add counts a run, and returns its weight: the heaviest run stands for the replay.
func (r *Rate) add(record *runfile.Run, violations []string) (weight int) {
	r.Runs, r.Directories = r.Runs+1, append(r.Directories, record.Directory)
	switch {
	case record.Verdict == runfile.Interrupted || record.ExitCode == runfile.ExitLeftovers:
		weight = 4
	case record.ExitCode != runfile.ExitPass:
		weight = 1
	}
	switch {
	case failsWith(record, violations):
		r.Failed++
		return max(weight, 3)
	case record.Verdict == runfile.Fail:
		r.FailedOtherwise++
		return max(weight, 2)
	case record.Verdict == runfile.Pass:
		r.Passed++
	default:
		r.Inconclusive++
	}
	return weight
}

// Replayer runs a recorded failure again.
type Replayer struct {
	Plan       *Plan
	Options    run.Options
	Violations []string // as in Recording
	Times      int
	// Show gives the display of a run, which is counted from 1.
	Show func(n int, p *Plan) runfile.Sink
	// Ended is told of each run.
	Ended func(n int, r *runfile.Run)
}

// Replay returns the run that stands for all: the first that failed again, and a pass only if all have passed. It ends
// early when the program or the machine does not work at all.
func (x Replayer) Replay(ctx context.Context) (*runfile.Run, Rate, error) {
	var rate Rate
	var worst *runfile.Run
	heaviest, plan := -1, x.Plan.insisting()
	for n := 1; n <= x.Times; n++ {
		options := x.Options
		if options.Show = x.Show(n, plan); options.RunID != "" && n > 1 {
			options.RunID += fmt.Sprint("-", n)
		}
		record, err := Execute(ctx, plan, options)
		if err != nil {
			return nil, rate, err
		}
		if weight := rate.add(record, x.Violations); weight > heaviest {
			heaviest, worst = weight, record
		}
		x.Ended(n, record)
		if !slices.Contains([]int{runfile.ExitPass, runfile.ExitFail, runfile.ExitInconclusive}, record.ExitCode) {
			break
		}
		plan = plan.after(record)
	}
	return worst, rate, nil
}
