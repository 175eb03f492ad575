package run

import (
	"context"
	"fmt"
	"slices"

	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/history"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
	"github.com/ister-mq/ister/scenarios/internal/verdict"
)

// namedMax bounds the partitions that one finding names.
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

	// What measureTraffic finds in the history.
	from int64
	met  verdict.Contact
}

// beginTrial needs the inputs before their roles are resolved, since a role says what the file aims at.
func (e *engine) beginTrial(_ context.Context, s *observed) {
	v, _ := verb.Lookup(s.Use)
	s.aim = v.AimOf(e.env.ClusterEnv, s.with)
	e.mu.Lock()
	defer e.mu.Unlock()
	e.trials[e.recordID(s.ID)] = &trial{step: s.Step, aim: s.aim, isAtRest: !e.hasRunningLoad()}
}

func (e *engine) oweSends(s *observed) { e.env.Traffic.OweSends(s.aim) }

// hasRunningLoad reports a load that the file has started and not stopped. The caller holds mu.
func (e *engine) hasRunningLoad() bool {
	return slices.ContainsFunc(e.workloads.all, func(w *workload) bool { return w.family == loads && !w.isOver })
}

// needsTraffic is false for what a file does on purpose while it runs no load: it prepares the cluster, or takes all of
// it down.
func (t *trial) needsTraffic() bool {
	prepares := t.step.Verb.Risk == spec.Additive || t.step.Use == "admin"
	isQuietOnPurpose := t.isAtRest && (prepares || t.step.Verb.Undo == "cluster.restart")
	return !isQuietOnPurpose
}

// measureTraffic records what the traffic of a run has met, and its longest gap. It does so once.
func (e *engine) measureTraffic() {
	if e.coverage != nil {
		return
	}
	h := e.env.Recorder.Live()
	e.coverage = verdict.CoverageOf(h)
	if gap, found := e.coverage.LongestGap(); found {
		e.record.LongestGap = &runfile.Gap{MS: gap.MS, Partition: nameOfSlot(gap.Slot), Open: gap.Open}
	}
	e.tried = e.measureTrials(h, e.coverage)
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

// findUnmet finds the faults and changes that met no send, or none of those that they were aimed at.
func (e *engine) findUnmet(ctx context.Context) {
	if !slices.ContainsFunc(e.workloads.all, func(w *workload) bool { return w.family == loads }) {
		return
	}
	bystanders, isTold := e.bystanders(ctx), map[*spec.Step]bool{}
	for _, t := range xslices.Filter(e.tried, (*trial).needsTraffic) {
		// A move may take less time than lies between two sends to its topic, so later ones count too.
		aim, isAstray := xslices.Find(t.aim.Partitions, func(aim history.Slot) bool {
			return !e.coverage.Between(t.from, 0).MayInclude(aim)
		})
		why, remedy, meant := "", "", noErrors
		if t.isAtRest { // A load that began later has counted only some of the errors.
			meant = someAcks
		}
		switch {
		case isTold[t.step]:
			continue
		case t.met.IsNone():
			why, remedy, meant = "no send was in flight during it", "a load that sends until then", noSends
		case isAstray && !e.expectsOutage(0):
			why, remedy = "no load sent a record to "+nameOfSlot(aim)+" during or after it", "a load on that topic"
		case bystanders[t.step]:
			why, remedy = "it hit no broker with a replica of the load's partitions", "a fault on leader or follower"
		default:
			continue
		}
		isTold[t.step] = true
		if e.expectsDuring(t.step, meant) {
			e.note(aboutFault(t.step), why+", as the file expects")
		} else {
			line := fmt.Sprintf("{load.during: {step: %s}, expect: %s %s}", t.step.ID, meant.output, meant.is)
			e.unprove(aboutFault(t.step), why, remedy+", or a later step that says so: "+line)
		}
	}
}

// expectation is a condition on a count of load.during, with a count that it rules out.
type expectation struct {
	output, is string
	rulesOut   int64
}

var (
	noSends  = expectation{"in_flight", "== 0", 1}
	noErrors = expectation{"errors", "== 0", 1}
	someAcks = expectation{"acked_after", "> 0", 0}
)

// expectsDuring reports that the file has such a check for a step.
func (e *engine) expectsDuring(step *spec.Step, meant expectation) bool {
	return slices.ContainsFunc(e.options.Scenario.AllSteps(), func(s *spec.Step) bool {
		isOfStep := s.Use == "load.during" && s.With["step"] != nil && s.With["step"].String() == step.ID
		return isOfStep && e.pins(spec.Ref{Step: s.ID, Output: meant.output}, meant.rulesOut)
	})
}

// bystanders are the faults whose brokers had no replica of a written topic in any round. It goes by where the replicas
// are now, so it says nothing of a run that may have moved or deleted some.
func (e *engine) bystanders(ctx context.Context) map[*spec.Step]bool {
	hasChanged := slices.ContainsFunc(e.tried, func(t *trial) bool { return t.step.Verb.Undo == "" })
	hasLostTopics := slices.ContainsFunc(e.record.Steps, func(s runfile.Step) bool {
		return s.Use == "broker.wipe" || len(verb.DeletedBy(s.Use, s.Inputs)) > 0
	})
	if hasChanged || hasLostTopics {
		return nil
	}
	written := append(e.coverage.Topics(), e.workloads.liveTopics()...)
	holdsNone := map[string]bool{} // by broker
	mayHold := func(broker string) bool {
		if _, wasAsked := holdsNone[broker]; !wasAsked {
			holdsNone[broker] = verb.CensusOf(e.env.ClusterEnv).HoldsNone(ctx, broker, written)
		}
		return !holdsNone[broker]
	}
	hasMissed := map[*spec.Step]bool{}
	for _, t := range e.tried {
		if always, wasTried := hasMissed[t.step]; always || !wasTried {
			hasMissed[t.step] = len(t.brokers) > 0 && !t.aim.IsAtRole && !slices.ContainsFunc(t.brokers, mayHold)
		}
	}
	return hasMissed
}

// nameOfSlot is "orders/3", or as much of that as is known.
func nameOfSlot(s history.Slot) string {
	if s.Topic == "" || s.Partition < 0 {
		return s.Topic
	}
	return fmt.Sprintf("%s/%d", s.Topic, s.Partition)
}
