package apptest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/internal/xslices"
	"github.com/ister-mq/ister/scenarios/internal/run"
)

// No further run is begun after shrinkRunsMax runs or shrinkTimeMax. One that is under way ends at shrinkCutOff.
const (
	shrinkRunsMax = 8
	shrinkTimeMax = time.Minute
	shrinkCutOff  = 2 * time.Minute
)

// Shrunk is the fewest faults that were seen to cause a failure.
type Shrunk struct {
	Faults    []string `json:"faults"`
	Repro     string   `json:"repro"`
	Directory string   `json:"directory"` // of the run that had just these
	Runs      int      `json:"runs"`      // that the search took
}

// Shrinker runs a failed test again with fewer faults.
type Shrinker struct {
	Plan    *Plan
	Options run.Options
	// Repro is the command that runs the test with other faults.
	Repro func(faults []string) string
	Say   func(string)
}

// Shrink returns nil if it is interrupted. The runs are below the failed one's directory; only the smallest stays.
func (s Shrinker) Shrink(ctx context.Context, failed *runfile.Run) *Shrunk {
	hit, guesses := s.suspects(failed)
	faultsAt := func(indexes []int) []Fault {
		return xslices.Map(indexes, func(i int) Fault { return s.Plan.Faults[i] })
	}
	bounded, cancel := context.WithTimeout(ctx, shrinkCutOff)
	defer cancel()
	best, began, next := &Shrunk{Directory: failed.Directory}, time.Now(), s.Plan.after(failed)
	next.StopEarly = true
	isOver := func() bool {
		return best.Runs == shrinkRunsMax || time.Since(began) > shrinkTimeMax || ctx.Err() != nil
	}
	fewest := minimize(hit, guesses, isOver, func(indexes []int) bool {
		best.Runs++
		faults, options := faultsAt(indexes), s.Options
		options.RunsDir, options.RunID = filepath.Join(failed.Directory, "shrink"), fmt.Sprint(best.Runs)
		options.Show, options.Repro = nil, s.Repro(Names(faults))
		s.Say("shrinking: trying " + List(Names(faults)))
		record, err := Execute(bounded, next.With(faults...), options)
		if err != nil {
			return false
		}
		next = next.after(record)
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
	best.Faults = Names(faultsAt(fewest))
	best.Repro = s.Repro(best.Faults)
	return best
}

// List is names of faults as --faults takes them.
func List(names []string) string {
	if len(names) == 0 {
		return "none"
	}
	return strings.Join(names, ",")
}

// suspects are the faults that hit, and what to try first: the fault with the most violations after it. Where only the
// clock ties the two, no fault at all is tried before that.
func (s Shrinker) suspects(failed *runfile.Run) (hit []int, first [][]int) {
	ids := s.Plan.stepIDs()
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
		if i := slices.Index(ids, v.FaultStep); i >= 0 {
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
