package run

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/ister-mq/ister/internal/feature/runfile"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/history"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
	"github.com/ister-mq/ister/scenarios/internal/verdict"
)

// namedMax bounds the steps or partitions that one note names.
const namedMax = 3

// trial is one round of a step that may disturb the cluster, with what the history does not know of it.
type trial struct {
	step    *spec.Step
	aim     verb.Aim
	brokers []string // that its fault has hit
	// isAtRest says that the file had started no load yet, or had stopped all.
	isAtRest bool
	// undoneAt is when its fault ended, or 0. The history ends a kill without `for` when the process is gone.
	undoneAt int64

	// What tellCoverage finds in the history.
	from int64
	met  verdict.Contact
}

// beginTrial takes the inputs of a step before its roles are resolved, since a role says what the file aims at.
func (e *engine) beginTrial(s *spec.Step, v *verb.Verb, with map[string]any) {
	aim := v.AimOf(e.env, with)
	e.mu.Lock()
	defer e.mu.Unlock()
	isRunning := func(w *workload) bool { return w.family == loads && !w.isOver }
	isAtRest := !slices.ContainsFunc(e.workloads.all, isRunning)
	e.trials[e.recordID(s.ID)] = &trial{step: s, aim: aim, isAtRest: isAtRest}
}

// needsTraffic is false for what a file does on purpose while it runs no load: it prepares the cluster, or takes all of
// it down.
func (t *trial) needsTraffic() bool {
	prepares := t.step.Verb.Risk == spec.Additive || t.step.Use == "admin"
	isQuietOnPurpose := t.isAtRest && (prepares || t.step.Verb.Undo == "cluster.restart")
	return !isQuietOnPurpose
}

// tellCoverage records what the traffic of a run has met, and its longest gap. If every step has run, notes name what
// the verdict does not cover. They change no exit code.
func (e *engine) tellCoverage(ctx context.Context, isComplete bool) {
	h := e.env.Recorder.Live()
	coverage := verdict.CoverageOf(h)
	if gap, found := coverage.LongestGap(); found {
		e.record.LongestGap = &runfile.Gap{MS: gap.MS, Partition: nameOfSlot(gap.Slot), Open: gap.Open}
	}
	tried := e.measureTrials(h, coverage)
	if !isComplete || ctx.Err() != nil {
		return
	}
	written := append(coverage.Topics(), e.workloads.liveTopics()...)
	if slices.ContainsFunc(e.workloads.all, func(w *workload) bool { return w.family == loads }) {
		e.tellUnmet(tried, coverage)
		e.tellBystanders(ctx, tried, written)
	}
	e.tellGaps(h, coverage)
	if e.hasDisturbed {
		e.tellOffline(ctx, written)
	}
}

// measureTrials finds the traffic of each step that has disturbed the cluster, and adds it to the step's record.
func (e *engine) measureTrials(h *history.History, coverage *verdict.Coverage) (tried []*trial) {
	byStep := map[string][]history.Disturbance{}
	for _, d := range h.Disturbances {
		byStep[d.Step] = append(byStep[d.Step], d)
	}
	for i := range e.record.Steps {
		record := &e.record.Steps[i]
		t, its := e.trials[record.ID], byStep[record.ID]
		if t == nil || len(its) == 0 || record.Status != runfile.StepOK || len(t.step.Refused) > 0 {
			continue
		}
		to := its[len(its)-1].End
		if isRestart(t.step.Verb.Undo) {
			to = t.undoneAt
		}
		t.from = its[0].Start
		t.met = coverage.Between(t.from, to)
		t.brokers = verb.BrokersIn(record.Outputs["broker"])
		if len(h.Sends) > 0 && !t.met.IsFolded {
			record.PartitionsMet = new(t.met.Count())
		}
		tried = append(tried, t)
	}
	return tried
}

// tellUnmet names the faults and changes that met no send, and those that aimed at a partition without any.
func (e *engine) tellUnmet(tried []*trial, coverage *verdict.Coverage) {
	var idle, astray []string
	for _, t := range xslices.Filter(tried, (*trial).needsTraffic) {
		// A move may take less time than lies between two sends to its topic, so later ones count too.
		isAstray := func(aim history.Slot) bool { return !coverage.Between(t.from, 0).MayInclude(aim) }
		if t.met.IsNone() {
			idle = append(idle, fmt.Sprintf("%q", titleOf(t.step)))
		} else if aim, found := xslices.Find(t.aim.Partitions, isAstray); found {
			astray = append(astray, fmt.Sprintf("%s during or after %q", nameOfSlot(aim), titleOf(t.step)))
		}
	}
	if len(idle) > 0 {
		e.notCovered("no send was in flight during %s. Keep a load sending until then", fewOf(idle))
	}
	if len(astray) > 0 {
		e.notCovered("no load sent a record to %s", fewOf(astray))
	}
}

// tellBystanders names the faults whose brokers had no replica of a written topic in any round. It goes by where the
// replicas are now, so it says nothing of a run that may have moved or deleted some.
func (e *engine) tellBystanders(ctx context.Context, tried []*trial, written []string) {
	hasChanged := slices.ContainsFunc(tried, func(t *trial) bool { return t.step.Verb.Undo == "" })
	hasLostTopics := slices.ContainsFunc(e.record.Steps, func(s runfile.Step) bool {
		return s.Use == "broker.wipe" || len(verb.DeletedBy(s.Use, s.Inputs)) > 0
	})
	if hasChanged || hasLostTopics {
		return
	}
	holdsNone := map[string]bool{} // by broker
	mayHold := func(broker string) bool {
		if _, wasAsked := holdsNone[broker]; !wasAsked {
			holdsNone[broker] = verb.CensusOf(e.env).HoldsNone(ctx, broker, written)
		}
		return !holdsNone[broker]
	}
	hasHit := map[*spec.Step]bool{}
	for _, t := range tried {
		isAtReplicas := len(t.brokers) > 0 && !t.aim.IsAtRole && !t.met.IsNone()
		hasHit[t.step] = hasHit[t.step] || !isAtReplicas || slices.ContainsFunc(t.brokers, mayHold)
	}
	var missed []string
	for _, t := range tried {
		if !hasHit[t.step] {
			missed = append(missed, fmt.Sprintf("%q", titleOf(t.step)))
		}
	}
	if len(missed) > 0 {
		e.notCovered("%s hit no broker with a replica of the load's partitions. Aim at leader or follower", fewOf(missed))
	}
}

// tellOffline names the partitions without a leader that no read has come across.
func (e *engine) tellOffline(ctx context.Context, written []string) {
	if offline := verb.CensusOf(e.env).Offline(ctx, written); len(offline) > 0 {
		e.notCovered("the run ends with %s offline, where no load has sent a record", fewOf(offline))
	}
}

func (e *engine) notCovered(format string, args ...any) {
	e.record.Notes = append(e.record.Notes, "Not covered: "+fmt.Sprintf(format, args...)+".")
}

// fewOf lists the first few distinct names, and counts the others.
func fewOf(names []string) string {
	seen := map[string]bool{}
	names = xslices.Filter(names, func(name string) bool {
		isNew := !seen[name]
		seen[name] = true
		return isNew
	})
	if len(names) <= namedMax {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:namedMax], ", "), len(names)-namedMax)
}

// nameOfSlot is "orders/3", or as much of that as is known.
func nameOfSlot(s history.Slot) string {
	if s.Topic == "" || s.Partition < 0 {
		return s.Topic
	}
	return fmt.Sprintf("%s/%d", s.Topic, s.Partition)
}
