package run

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
	"github.com/ister-mq/ister/setups"
)

var (
	aboutProcesses = runfile.About{Kind: "brokers", Subject: "the processes of the brokers"}
	aboutChanges   = runfile.About{Kind: runfile.KindChange, Subject: "the end of the run's changes"}
	aboutAgreement = runfile.About{Kind: "metadata", Subject: "the agreement of the brokers' metadata"}
)

// changesMax bounds the wait for changes after the last step. So does the run's deadline, counted anew.
const changesMax = 2 * time.Minute

const exitsTitle = "brokers that ended, crashed, froze or restarted unasked"

// findExits fails a run in which a broker has ended, crashed, frozen or restarted by itself.
func (e *engine) findExits(ctx context.Context) {
	if unasked := e.unaskedExits(ctx); len(unasked) > 0 {
		e.violate(aboutProcesses, exitsTitle, len(unasked), strings.Join(unasked, "; "))
	} else {
		e.hold(aboutProcesses)
	}
}

// blameExits tells a run that has not done all its steps of the likely cause. That does not make it a FAIL.
func (e *engine) blameExits(ctx context.Context) {
	if unasked := e.unaskedExits(ctx); len(unasked) > 0 {
		e.withdrawExcuses() // A busy machine ends no broker.
		observed := strings.Join(unasked, "; ")
		e.tell(runfile.Unproven, runfile.Failure{Message: exitsTitle, Expected: "none", Observed: observed})
	}
}

// unaskedExits describes the ends of brokers that no step explains, and notes those that a user's command may.
func (e *engine) unaskedExits(ctx context.Context) (unasked []string) {
	for _, x := range e.env.Processes.Exits(ctx) {
		if x.Command == "" {
			unasked = append(unasked, short(x.String()))
		} else {
			why := fmt.Sprintf("it %s; the command of step %q may have caused that", short(x.What), x.Command)
			e.note(runfile.About{Kind: aboutProcesses.Kind, Subject: "the process of " + x.Broker}, why)
		}
	}
	return unasked
}

const (
	// agreementMax bounds the comparison of the metadata.
	agreementMax = 15 * time.Second
	// impairedWithin bounds a question to a cluster that is left with a fault, and may have no controller to wait for.
	impairedWithin = 5 * time.Second
)

// findForks fails a run on Ister in which the metadata of a broker has differed from the others', healed or not.
func (e *engine) findForks(ctx context.Context) {
	if !e.env.HasStarted() || !e.env.IsIster() {
		return
	}
	within := agreementMax
	if e.isLeftImpaired() {
		within = impairedWithin
	}
	switch forks := e.env.Changes.Forks(ctx, within); {
	case len(forks.Found) > 0:
		detail := strings.Join(xslices.Map(forks.Found, short), "; ")
		e.violate(aboutAgreement, "brokers whose metadata forked", len(forks.Found), detail)
	case forks.Unknown == "":
		e.hold(aboutAgreement)
	case forks.IsUnknowable || e.isLeftImpaired():
		e.note(aboutAgreement, short(forks.Unknown))
	default:
		e.unprove(aboutAgreement, short(forks.Unknown), "a digest from every broker that runs")
	}
}

// noteChange notes a step that has disturbed the cluster, or may have left it with work to do. The caller holds mu.
func (e *engine) noteChange(seen *observed) {
	if !seen.isDone {
		return
	}
	s, with, out := seen.Step, seen.with, seen.out
	e.hasDisturbed = e.hasDisturbed || isDisturbance(s)
	v, _ := verb.Lookup(s.Use)
	isRequest := slices.Contains(v.Needs, setups.AbilityAdmin) || slices.Contains(v.Needs, setups.AbilityScale)
	isFault := s.Verb.Undo != "" || s.Undoes != nil || isRestart(s.Use)
	hasRunCommand := s.Use == "hand.run" && out["ran"] == true
	if hasRunCommand || (isRequest || s.Use == "admin") && !isFault && s.Verb.Risk != spec.ReadOnly {
		e.hasChanged = true
		asks := fmt.Sprint(with["command"], with["step"])
		mayCancel := strings.Contains(asks, "cancel") || with["cancel"] == true || s.Use == verb.FollowVerb
		e.hasCancelled = e.hasCancelled || mayCancel
		e.hasRunCommand = e.hasRunCommand || hasRunCommand
		e.hasFailedCommand = e.hasFailedCommand || out["exit_code"] != nil && out["exit_code"] != int64(0)
		e.hasGivenUp = with["await"] == true && out["exit_code"] != int64(0)
		e.unfinished, _ = out["unfinished"].(string)
	}
}

// awaitChanges waits, while the loads go on, until the cluster has finished what the steps have begun.
func (e *engine) awaitChanges(ctx context.Context) {
	if !e.hasChanged || !e.env.HasStarted() {
		return
	}
	changes := e.env.Changes.AwaitChanges(ctx, 0)
	// That a condition has seen a change begin is no reason to leave it untested.
	isHopeless := changes.IsHidden || !changes.IsMoving && (e.isLeftImpaired() || e.expectsState(stuckState))
	switch {
	case e.unfinished != "": // The step's bounds on time have not covered the rest, even if that is over by now.
		changes.Left = e.unfinished
	case changes.Left != "" && !isHopeless && !e.hasGivenUp:
		e.reopenWorkloads() // An earlier read has not seen what the rest of a change loses.
		changes = e.env.Changes.AwaitChanges(ctx, min(changesMax, e.deadline()))
	}
	if changes.Earlier != "" {
		e.note(runfile.About{Kind: runfile.KindChange, Subject: "a change that began before the run"}, short(changes.Earlier))
	}
	switch left := short(changes.Left); {
	case left == "":
		e.findAbandoned(ctx)
	case changes.IsHidden:
		e.note(aboutChanges, left+"; the steps have to wait for them")
	case e.expectsState(stuckState), e.expectsState(runningState):
		e.note(aboutChanges, left+"; a condition of the file expects that")
	default:
		e.unprove(aboutChanges, left,
			"every change carried out: allow more time, repeat it, cancel it in a step, or end with "+expectOperation("BLOCKED"))
	}
}

func expectOperation(state string) string {
	return `{admin: cluster operations list, until: 'any(json.operations, .state == "` + state + `")'}`
}

// findAbandoned finds a change that has ended without being done.
func (e *engine) findAbandoned(ctx context.Context) {
	abandoned, err := e.env.Changes.Abandoned(ctx)
	if err != nil {
		e.unprove(aboutChanges, short("how they have ended cannot be read: "+err.Error()), "a cluster that answers")
		return
	}
	e.hold(aboutChanges)
	for _, a := range abandoned {
		switch {
		case a.IsOverruled:
			e.unprove(aboutChanges, short(a.What), "every change carried out: repeat it, or cancel it in a step")
		case !a.HasFailed && e.hasCancelled:
		case !a.HasFailed && e.hasRunCommand, e.hasFailedCommand, e.expectsState(abandonedState):
			e.note(aboutChanges, short(a.What))
		default:
			e.unprove(aboutChanges, short(a.What), "every change carried out, or a step such as "+expectOperation("FAILED"))
		}
	}
}

// isLeftImpaired reports that a fault still lasts, or that most brokers are down.
func (e *engine) isLeftImpaired() bool {
	brokers := e.env.Cluster.Brokers()
	running := xslices.Count(brokers, func(b setups.Broker) bool { return b.Running })
	return len(e.lasting) > 0 || running <= len(brokers)/2
}

// These match the names by which a condition asks for a change that is not done.
var (
	abandonedState = regexp.MustCompile(`\b(FAILED|CANCELLED)\b`)
	stuckState     = regexp.MustCompile(`\b(OPERATION_BLOCKED|BROKER_LEAVING|BLOCKED|DRAINING)\b`)
	runningState   = regexp.MustCompile(`\b(RUNNING|ADDING)\b`)
)

// expectsState reports that a condition names such a state, and that a step which it reads has seen that state.
func (e *engine) expectsState(states *regexp.Regexp) bool {
	values := e.proven()
	return slices.ContainsFunc(conditionsOf(e.options.Scenario), func(c *spec.Check) bool {
		return asksFor(c, values, states)
	})
}

func asksFor(c *spec.Check, values spec.Values, states *regexp.Regexp) bool {
	named := states.FindAllString(strings.ToUpper(c.Metric.String()+" "+c.Value.String()), -1)
	return slices.ContainsFunc(c.Metric.Reads(), func(ref spec.Ref) bool {
		outputs, _ := values[ref.Step].(map[string]any)
		seen := strings.ToUpper(fmt.Sprint(outputs[ref.Output]))
		return slices.ContainsFunc(named, func(state string) bool { return strings.Contains(seen, state) })
	})
}

// reopenWorkloads has the ending read again what can be read again.
func (e *engine) reopenWorkloads() {
	for _, w := range e.workloads.all {
		if w.isFinal && w.gone == "" && w.isRepeatable() {
			w.isFinal, w.wasReopened, w.isDisturbed = false, true, true
		}
	}
}
