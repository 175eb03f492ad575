package command

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/run"
)

// No further run is begun after shrinkRunsMax runs or shrinkTimeMax.
const (
	shrinkRunsMax = 8
	shrinkTimeMax = time.Minute
)

// shrunk is the fewest faults that were seen to cause a failure.
type shrunk struct {
	Faults    []string `json:"faults"`
	Repro     string   `json:"repro"`
	Directory string   `json:"directory"` // of the run that had just these
	Runs      int      `json:"runs"`      // that the search took
}

// shrinker runs a failed test again with fewer faults.
type shrinker struct {
	plan    *testPlan
	options run.Options
	repro   func(faults string) string
	say     func(string)
}

// shrink returns nil if it is interrupted. The runs are below the failed one's directory; only the smallest stays.
func (s *shrinker) shrink(ctx context.Context, failed *runfile.Run) *shrunk {
	hit, blamed := s.suspects(failed)
	best, began := &shrunk{Directory: failed.Directory}, time.Now()
	nextID := firstIDOf(s.plan) + inputsOf(failed)
	isOver := func() bool {
		return best.Runs == shrinkRunsMax || time.Since(began) > shrinkTimeMax || ctx.Err() != nil
	}
	fewest := minimize(hit, blamed, isOver, func(faults []int) bool {
		plan, options := s.with(faults), s.options
		// The program may remember ids in a store of its own, and would then skip them.
		plan.start["first_id"] = nextID
		best.Runs++
		options.RunsDir, options.RunID = filepath.Join(failed.Directory, "shrink"), fmt.Sprint(best.Runs)
		options.Show, options.Repro = nil, s.repro(plan.faultNames())
		s.say("shrinking: trying " + plan.faultNames())
		record, err := plan.execute(ctx, options)
		if err != nil {
			return false
		}
		nextID += inputsOf(record)
		same, spare := failsAlike(failed, record), record.Directory
		if same {
			spare, best.Directory = best.Directory, record.Directory
		}
		if spare != failed.Directory && len(record.Leftovers) == 0 {
			_ = os.RemoveAll(spare) // What stays only takes room.
		}
		return same
	})
	if ctx.Err() != nil {
		return nil
	}
	plan := s.with(fewest)
	best.Faults, best.Repro = []string{}, s.repro(plan.faultNames())
	for _, f := range plan.faults {
		best.Faults = append(best.Faults, f.name)
	}
	return best
}

// with is the plan with only some of its faults.
func (s *shrinker) with(faults []int) *testPlan {
	plan := *s.plan
	plan.start, plan.faults, plan.chosen = maps.Clone(plan.start), nil, true
	for _, i := range faults {
		plan.faults = append(plan.faults, s.plan.faults[i])
	}
	return &plan
}

// suspects are the faults that hit, and what to try first: the fault with the most violations after it. Where only the
// clock ties the two, no fault at all is tried before that.
func (s *shrinker) suspects(failed *runfile.Run) (hit []int, first [][]int) {
	ids := s.plan.stepIDs()
	for _, step := range failed.Steps {
		if i := slices.Index(ids, step.ID); i >= 0 && step.Status == runfile.StepOK && step.Outputs["hit"] != false {
			hit = append(hit, i)
		}
	}
	if len(hit) == 0 {
		return nil, nil
	}
	blames, blamed, tied := map[int]int{}, hit[len(hit)-1], false
	for _, v := range failed.Violations {
		tied = tied || v.Tied
		if i := s.plan.faultOf(v.FaultStep); i >= 0 {
			if blames[i]++; blames[i] > blames[blamed] {
				blamed = i
			}
		}
	}
	if !tied && len(failed.Violations) > 0 {
		first = append(first, []int{})
	}
	return hit, append(first, []int{blamed})
}

// minimize returns the smallest set that it finds to fail. It tries the first guesses, and then drops ever smaller
// chunks, as delta debugging does. No set is tried twice.
func minimize(failing []int, guesses [][]int, isOver func() bool, fails func([]int) bool) []int {
	tried := map[string]bool{}
	shrinks := func(candidate []int) bool {
		key := fmt.Sprint(candidate)
		if len(candidate) >= len(failing) || tried[key] || isOver() {
			return false
		}
		if tried[key] = true; !fails(candidate) {
			return false
		}
		failing = candidate
		return true
	}
	if slices.ContainsFunc(guesses, shrinks) {
		return failing
	}
	for chunk := (len(failing) + 1) / 2; chunk > 0; chunk /= 2 {
		for at := 0; at < len(failing); {
			rest := slices.Delete(slices.Clone(failing), at, min(at+chunk, len(failing)))
			if len(rest) == 0 || !shrinks(rest) {
				at += chunk
			}
		}
	}
	return failing
}

// failsAlike reports whether a criterion that failed in one run failed in the other too.
func failsAlike(a, b *runfile.Run) bool {
	return slices.ContainsFunc(a.Criteria, func(x runfile.Check) bool {
		return x.Status == runfile.CheckFail && slices.ContainsFunc(b.Criteria, func(y runfile.Check) bool {
			return y.ID == x.ID && y.Status == runfile.CheckFail
		})
	})
}

func firstIDOf(p *testPlan) int64 {
	first, _ := p.start["first_id"].(int64)
	return max(1, first)
}

// inputsOf is how many ids a run has used. One without a verdict may have used some, but few.
func inputsOf(r *runfile.Run) int64 {
	const unknown = 100_000
	if len(r.Programs) == 0 {
		return unknown
	}
	return int64(r.Programs[0].Inputs)
}
