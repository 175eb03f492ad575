package explore

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/internal/leaf/text"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/internal/runfile"
)

// finding is a Finding with the plan of its file.
type finding struct {
	Finding
	id      string
	plan    Plan
	symptom Symptom
	// isSettled says that its plan will not change any more.
	isSettled bool
}

// messageMax bounds what a comment says of a failure.
const messageMax = 300

func oneLine(message string) string {
	return text.Abridge(text.Line(strings.Join(strings.Fields(message), " ")), messageMax)
}

// add reports a failure as it is, so that its file exists whatever happens next. The caller holds mu.
func (e *explorer) add(f failure) *finding {
	found := &finding{plan: f.plan, symptom: f.symptom, id: e.options.ID + "-" + f.symptom.Kind}
	if same := xslices.Count(e.found, func(known *finding) bool { return known.Kind == f.symptom.Kind }); same > 0 {
		found.id += fmt.Sprintf("-%d", same+1)
	}
	found.Finding = Finding{
		Kind: f.symptom.Kind, Message: f.symptom.Message, Verdict: runfile.Fail, Seen: 1, Evidence: f.run.Directory,
	}
	if f.symptom.rank == rankStep {
		found.Verdict = runfile.StepError
	}
	e.found = append(e.found, found)
	e.write(found)
	return found
}

// write saves the file of a finding. The caller holds mu.
func (e *explorer) write(f *finding) {
	f.Plan, f.Steps = f.plan.String(), countSteps(e.steps(f.plan))
	comment := []string{
		fmt.Sprintf("Found by `ister scenario explore --seed %d`. %s", e.options.Seed, f.Reliability()),
		"What failed: " + oneLine(f.Message),
	}
	var err error
	f.File, f.Command, err = e.host.Keep(f.id, e.File(f.plan, f.id, comment...))
	e.fail(err)
}

// explain counts a failure for a finding that has its symptom and a part of its faults. The caller holds mu.
func (e *explorer) explain(f failure) bool {
	known, isKnown := xslices.Find(e.found, func(known *finding) bool {
		sameKind := func(f Fault) string { return f.Name }
		return known.isSettled && known.Kind == f.symptom.Kind && f.plan.contains(known.plan, sameKind)
	})
	if isKnown {
		known.Seen++
		e.host.Discard(f.run)
	}
	return isKnown
}

// reportWaiting reports the failures for whose shrinking there was no time. The caller holds mu.
func (e *explorer) reportWaiting() {
	for _, f := range e.waiting {
		if !e.explain(f) {
			e.add(f).isSettled = true
		}
	}
}

// investigate shrinks a finding, and sees how often its file fails again.
func (e *explorer) investigate(ctx context.Context, f *finding) {
	began := time.Now()
	defer func() {
		e.mu.Lock()
		defer e.mu.Unlock()
		e.spent += time.Since(began)
		e.shrinking = slices.DeleteFunc(e.shrinking, func(kind string) bool { return kind == f.Kind })
		f.isSettled = true
		e.tell(fmt.Sprintf("found %s: %s. %s", f.Kind, f.File, f.Reliability()))
	}()
	// Half of the time that is left stays for the confirmations, and for other failures.
	limit := (e.options.Budget - time.Since(e.began)) / 2
	isOver := func() bool { return e.isOver(ctx) || time.Since(began) > limit }
	fails := func(p Plan) bool {
		// A check that the plan never owed is not in its file. Only this goroutine changes f.plan.
		if e.isSameFile(p, f.plan) {
			return true
		}
		hasFailed, _ := e.repeat(ctx, f, p, "shrinking")
		return hasFailed
	}
	path := shrink(f.plan, f.symptom.check, fails, isOver)

	// A cut that one run has accepted may have left a file that seldom fails. The plan before it gets a chance too.
	var best Finding
	var bestPlan Plan
	path = slices.CompactFunc(path, e.isSameFile)
	for i, p := range slices.Backward(path[max(0, len(path)-2):]) {
		isFirst := i == min(len(path), 2)-1
		failed, runs := e.confirm(ctx, f, p)
		if isFirst || failed > best.Repeated {
			best.Repeated, best.Reruns, bestPlan = failed, runs, p
		}
		if failed >= reliable || isOver() {
			break
		}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	f.plan, f.Repeated, f.Reruns = bestPlan, best.Repeated, best.Reruns
	e.write(f)
}

func (e *explorer) isSameFile(a, b Plan) bool { return bytes.Equal(e.File(a, ""), e.File(b, "")) }

// confirm runs a plan again and again. Runs that prove nothing are not counted.
func (e *explorer) confirm(ctx context.Context, f *finding, p Plan) (failed, runs int) {
	for attempt := 0; runs < confirmations && attempt < 2*confirmations && !e.isOver(ctx); attempt++ {
		hasFailed, isJudged := e.repeat(ctx, f, p, "confirming")
		if isJudged {
			runs++
		}
		if hasFailed {
			failed++
		}
	}
	return failed, runs
}

// repeat runs a plan for a finding. If it fails in the same way, it becomes the finding's file and evidence.
func (e *explorer) repeat(ctx context.Context, f *finding, p Plan, doing string) (isSame, isJudged bool) {
	r := e.run(ctx, p)
	if r == nil {
		return false, false
	}
	symptom, hasSymptom := xslices.Find(symptomsOf(r), func(s Symptom) bool { return s.Kind == f.Kind })
	isSame = hasFailed(r) && hasSymptom

	e.mu.Lock()
	defer e.mu.Unlock()
	switch {
	case isSame:
		e.host.Discard(&runfile.Run{Directory: f.Evidence})
		f.plan, f.Message, f.Evidence = p, symptom.Message, r.Directory
		e.write(f)
	case hasFailed(r):
		e.waiting = append(e.waiting, failure{p, symptomsOf(r)[0], r})
	default:
		e.host.Discard(r)
	}
	e.tell(fmt.Sprintf("  %s %s: %s with %s", doing, f.Kind, r.Verdict, p))
	return isSame, hasFailed(r) || r.Verdict == runfile.Pass
}
