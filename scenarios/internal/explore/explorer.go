package explore

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/internal/runfile"
)

// Host runs files and keeps what an exploration leaves. With Options.Parallel its Run and Discard are called
// concurrently. The others are called one at a time.
type Host interface {
	// Run runs a file through the engine. An error ends the exploration.
	Run(ctx context.Context, file []byte, seed int64) (*runfile.Run, error)
	// Discard removes a run whose evidence nobody needs.
	Discard(*runfile.Run)
	// Keep writes a file for the user, in place of an earlier one of that id. It returns its path, and the command that
	// runs it.
	Keep(id string, file []byte) (path, command string, err error)
	// Progress is told one line, and the result so far, after each run.
	Progress(line string, sofar Result) error
}

// Options of an exploration.
type Options struct {
	// ID names it, and is the beginning of the ids of its files.
	ID   string
	Seed int64
	// Budget is the time after which no run begins.
	Budget time.Duration
	// Parallel is how many runs go on at once, at least 1.
	Parallel int
}

const (
	// confirmations is how often a shrunk file is run again, and reliable how often it should fail then.
	confirmations = 5
	reliable      = 4
	// shrinkShare: once a kind of failure has a file, more failures of that kind are shrunk only while shrinking has
	// taken less than one part in so many of the time.
	shrinkShare = 3
	// unfitMax is how many runs in a row may end for the environment's sake before the exploration does.
	unfitMax = 3
)

// failure is a plan that failed, and has not been shrunk yet.
type failure struct {
	plan    Plan
	symptom Symptom
	run     *runfile.Run
}

// explorer is one exploration under way.
type explorer struct {
	*Space
	options Options
	host    Host
	began   time.Time

	mu        sync.Mutex // guards everything below
	rng       *rand.Rand
	coverage  *Coverage
	result    Result
	found     []*finding
	waiting   []failure
	shrinking []string      // the kinds that are being shrunk
	spent     time.Duration // on shrinking that has ended
	retries   []Plan        // ran out of time on a busy machine, and get one more run
	unfit     int           // runs in a row
	err       error         // ends the exploration
}

// Begun is the result of an exploration before its first run.
func (s *Space) Begun(id string, seed int64, coverage *Coverage) Result {
	tried := coverage.count(s.pairs)
	return Result{
		ID: id, Setup: s.Setup, Seed: seed, Verdict: runfile.Running, LeftOut: s.LeftOut,
		Pairs: len(s.pairs), PairsBefore: tried, PairsTried: tried,
		Findings: []Finding{}, Undecided: []Undecided{}, Leftovers: []string{},
	}
}

// Explore draws and runs plans until the budget is spent or ctx ends.
func Explore(ctx context.Context, space *Space, coverage *Coverage, host Host, options Options) Result {
	e := &explorer{
		Space: space, options: options, host: host, began: time.Now(), coverage: coverage,
		rng: rand.New(rand.NewPCG(uint64(options.Seed), 4)),
	}
	e.result = space.Begun(options.ID, options.Seed, coverage)
	var workers sync.WaitGroup
	for range options.Parallel {
		workers.Go(func() {
			for !e.isOver(ctx) {
				work := e.next(ctx)
				if work == nil {
					return
				}
				work()
			}
		})
	}
	workers.Wait()

	e.mu.Lock()
	defer e.mu.Unlock()
	e.reportWaiting()
	e.result = e.sofar()
	e.result.conclude(ctx.Err() != nil, e.err)
	return e.result
}

func (e *explorer) isOver(ctx context.Context) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return ctx.Err() != nil || e.err != nil || time.Since(e.began) >= e.options.Budget
}

// next chooses what to do: shrink a failure, run a plan again, or run a new one. It is nil if nothing is left to draw.
func (e *explorer) next(ctx context.Context) func() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.waiting = slices.DeleteFunc(e.waiting, e.explain)
	if at := slices.IndexFunc(e.waiting, e.isWorthShrinking); at >= 0 {
		f := e.waiting[at]
		e.waiting = slices.Delete(e.waiting, at, at+1)
		e.shrinking = append(e.shrinking, f.symptom.Kind)
		found := e.add(f)
		return func() { e.investigate(ctx, found) }
	}
	if len(e.retries) > 0 {
		p := e.retries[0]
		e.retries = e.retries[1:]
		return func() { e.try(ctx, p, true) }
	}
	p, isDrawn := e.Draw(e.rng, e.coverage, e.isKnownToFail)
	if !isDrawn {
		return nil
	}
	e.coverage.begin(p)
	return func() { e.try(ctx, p, false) }
}

// isWorthShrinking keeps one kind of failure from taking the whole budget.
func (e *explorer) isWorthShrinking(f failure) bool {
	if slices.Contains(e.shrinking, f.symptom.Kind) {
		return false // The other one may explain it.
	}
	isNew := !slices.ContainsFunc(e.found, func(known *finding) bool { return known.Kind == f.symptom.Kind })
	return isNew || e.spent*shrinkShare < time.Since(e.began)*time.Duration(e.options.Parallel)
}

// isKnownToFail reports that a plan has all that makes a finding fail. A run of it would show nothing new.
func (e *explorer) isKnownToFail(p Plan) bool {
	return slices.ContainsFunc(e.found, func(known *finding) bool {
		return known.Repeated*2 > confirmations && p.contains(known.plan, Fault.form)
	})
}

// run runs a plan. It is nil if that was interrupted or could not begin.
func (e *explorer) run(ctx context.Context, p Plan) *runfile.Run {
	e.mu.Lock()
	e.result.Runs++
	seed := e.options.Seed + int64(e.result.Runs)
	e.mu.Unlock()

	r, err := e.host.Run(ctx, e.File(p, "explore"), seed)

	e.mu.Lock()
	defer e.mu.Unlock()
	if err != nil {
		e.fail(err)
		return nil
	}
	e.result.Leftovers = append(e.result.Leftovers, r.Leftovers...)
	switch {
	case r.Verdict == runfile.Interrupted:
		e.host.Discard(r)
		return nil
	case r.Verdict != runfile.Environment:
		e.unfit = 0
	case slices.ContainsFunc(r.Steps, findsNoBuild): // No later upgrade would fare better.
		e.fail(fmt.Errorf("the upgrade in %s could not be done: %s", r.Directory, whyOf(r)))
	case e.unfit+1 < unfitMax:
		e.unfit++
	default:
		e.fail(fmt.Errorf("%d runs in a row could not be done, last %s: %s", unfitMax, r.Directory, whyOf(r)))
	}
	return r
}

// fail ends the exploration. The caller holds mu.
func (e *explorer) fail(err error) {
	if e.err == nil {
		e.err = err
	}
}

func findsNoBuild(s runfile.Step) bool {
	return s.Use == "build.find" && s.Status == runfile.StepFailed
}

func hasFailed(r *runfile.Run) bool {
	return r.Verdict == runfile.Fail || r.Verdict == runfile.StepError
}

func whyOf(r *runfile.Run) string {
	if symptoms := symptomsOf(r); len(symptoms) > 0 {
		return symptoms[0].Message
	}
	return "nothing was judged"
}

// try runs a plan that was drawn.
func (e *explorer) try(ctx context.Context, p Plan, isRetry bool) {
	r := e.run(ctx, p)
	if r == nil {
		return
	}
	if r.Verdict == runfile.Pass || r.Verdict == runfile.Inconclusive && !isRetry {
		e.host.Discard(r)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	line := fmt.Sprintf("%-12s %3.0f s  %s", r.Verdict, float64(r.TookMS)/1000, p)
	switch {
	case r.Verdict == runfile.Pass:
		e.result.Passed++
		e.coverage.judged(p)
		e.tell(line)
		return
	case hasFailed(r):
		e.result.Failed++
		e.coverage.judged(p)
		e.waiting = append(e.waiting, failure{p, symptomsOf(r)[0], r})
	case r.Verdict == runfile.Inconclusive && !isRetry:
		e.result.Inconclusive++
		e.retries = append(e.retries, p)
	default:
		e.result.Inconclusive++
		e.undecided(p, r)
	}
	e.tell(line + ": " + whyOf(r))
}

// undecided keeps the file of a plan that proved nothing. The caller holds mu.
func (e *explorer) undecided(p Plan, r *runfile.Run) {
	id := fmt.Sprintf("%s-undecided-%d", e.options.ID, len(e.result.Undecided)+1)
	comment := []string{"Written by `ister scenario explore`. Its runs proved nothing: " + oneLine(whyOf(r))}
	path, command, err := e.host.Keep(id, e.File(p, id, comment...))
	e.fail(err)
	e.result.Undecided = append(e.result.Undecided, Undecided{p.String(), whyOf(r), path, command, r.Directory})
}

// tell reports progress. The caller holds mu.
func (e *explorer) tell(line string) {
	if err := e.host.Progress(line, e.sofar()); err != nil {
		e.fail(fmt.Errorf("record the progress: %w", err))
	}
}

// sofar is a copy of the result. The caller holds mu.
func (e *explorer) sofar() Result {
	r := e.result
	r.TookMS, r.PairsTried = time.Since(e.began).Milliseconds(), e.coverage.count(e.pairs)
	r.Findings = append([]Finding{}, xslices.Map(e.found, func(f *finding) Finding { return f.Finding })...)
	return r
}
