package apptest

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/run"
	"github.com/ister-mq/ister/scenarios/internal/spec"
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

	violations []string // the criteria that failed in that run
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
	hits := s.Plan.suspects(failed)
	faultsAt := func(indexes []int) []Fault {
		return xslices.Map(indexes, func(i int) Fault { return hits[i].Fault })
	}
	bounded, cancel := context.WithTimeout(ctx, shrinkCutOff)
	defer cancel()
	best := &Shrunk{Directory: failed.Directory, violations: failedCriteria(failed)}
	began, next := time.Now(), s.Plan.after(failed)
	next.StopEarly = true
	isOver := func() bool {
		return best.Runs == shrinkRunsMax || time.Since(began) > shrinkTimeMax || ctx.Err() != nil
	}
	fewest := minimize(upTo(len(hits)), guesses(hits, failed), isOver, func(indexes []int) bool {
		best.Runs++
		faults, options := faultsAt(indexes), s.Options
		options.RunsDir, options.RunID = filepath.Join(failed.Directory, "shrink"), fmt.Sprint(best.Runs)
		options.Show, options.Repro = nil, s.Repro(Names(faults))
		s.Say("shrinking: trying " + List(Names(faults)))
		plan := next.With(faults...)
		if len(faults) == 1 {
			plan = plan.insisting()
		}
		record, err := Execute(bounded, plan, options)
		if err != nil {
			return false
		}
		next = next.after(record)
		same, spare := failsWith(record, failedCriteria(failed)), record.Directory
		if same {
			spare, best.Directory, best.violations = best.Directory, record.Directory, failedCriteria(record)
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

// suspects are the faults that hit. If each violation is tied to a fault, they end with the last such fault.
func (p *Plan) suspects(failed *runfile.Run) []hit {
	hits, last := p.hits(failed), -1
	for _, v := range failed.Violations {
		i := blamed(hits, v)
		if !v.Tied || i < 0 {
			return hits
		}
		last = max(last, i)
	}
	if last < 0 {
		return hits
	}
	return hits[:last+1]
}

// blamed is the index of the fault that a violation is blamed on, or -1.
func blamed(hits []hit, v runfile.Violation) int {
	return slices.IndexFunc(hits, func(h hit) bool { return slices.Contains(h.ids, v.FaultStep) })
}

func faultsOf(hits []hit) []Fault { return xslices.Map(hits, func(h hit) Fault { return h.Fault }) }

// upTo is the indexes below n.
func upTo(n int) []int {
	indexes := make([]int, n)
	for i := range indexes {
		indexes[i] = i
	}
	return indexes
}

// guesses are the sets to try first: each of the most blamed faults alone, and then the first of them with all that
// came before it. Where only the clock ties violations to faults, no fault at all is tried before those.
func guesses(hits []hit, failed *runfile.Run) [][]int {
	const aloneMax = 3
	if len(hits) == 0 {
		return nil
	}
	blames, tied := map[int]int{}, false
	for _, v := range failed.Violations {
		if i := blamed(hits, v); i >= 0 && v.Tied {
			blames[i], tied = blames[i]+len(failed.Violations), true // One that is tied outweighs all that are not.
		} else if i >= 0 {
			blames[i]++
		}
	}
	for _, step := range stallSteps(failed) {
		if i := blamed(hits, runfile.Violation{FaultStep: step}); i >= 0 {
			blames[i]++
		}
	}
	if len(blames) == 0 {
		blames[len(hits)-1] = 1
	}
	order := slices.SortedFunc(maps.Keys(blames), func(a, b int) int {
		return cmp.Or(cmp.Compare(blames[b], blames[a]), cmp.Compare(a, b))
	})
	var sets [][]int
	if !tied && len(failed.Violations) > 0 {
		sets = append(sets, []int{})
	}
	for _, i := range order[:min(len(order), aloneMax)] {
		sets = append(sets, []int{i})
	}
	return append(sets, upTo(order[0]+1))
}

// stallSteps are the steps of the faults after which the program stalled.
func stallSteps(r *runfile.Run) []string {
	verify, _ := xslices.Find(r.Steps, func(s runfile.Step) bool { return s.ID == verifyStep })
	steps, _ := verify.Outputs["stall_steps"].([]any)
	return xslices.Map(steps, spec.Format)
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
	if slices.ContainsFunc(guesses, shrinks) && len(failing) <= 1 {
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

// failedCriteria are the ids of the criteria that failed, each of which is a kind of violation.
func failedCriteria(r *runfile.Run) []string {
	failed := xslices.Filter(r.Criteria, func(c runfile.Check) bool { return c.Status == runfile.CheckFail })
	return xslices.Map(failed, func(c runfile.Check) string { return c.ID })
}

// failsWith reports whether one of these criteria failed.
func failsWith(r *runfile.Run, criteria []string) bool {
	return slices.ContainsFunc(failedCriteria(r), func(id string) bool { return slices.Contains(criteria, id) })
}
