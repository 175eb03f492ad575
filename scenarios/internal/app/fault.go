package app

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/scenarios/internal/dependency"
	"github.com/ister-mq/ister/scenarios/internal/effect"
	"github.com/ister-mq/ister/scenarios/internal/intercept"
)

// The faults that act on a process at once, without waiting for a moment in the protocol.
const (
	// Kill sends SIGKILL.
	Kill intercept.Kind = "kill"
	// Restart sends SIGTERM, as a deployment does.
	Restart intercept.Kind = "restart"
)

func isDirect(kind intercept.Kind) bool { return kind == Kill || kind == Restart }

// Attempt is one fault that was asked for, and what came of it.
type Attempt struct {
	Step string
	intercept.Outcome
}

// record notes a fault that hit.
func (a *App) record(f effect.Fault) int {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.faults = append(a.faults, f)
	return len(a.faults) - 1
}

// Inject injects one fault while inputs flow, and waits as Recover does. f.Copy is a name such as "copy 1", or "" for
// any. A fault that hits nothing is no error; the verdict tells of it.
func (a *App) Inject(ctx context.Context, f intercept.Fault) (intercept.Outcome, error) {
	f.Kind, f.For = intercept.SplitDuration(f.Kind)
	if f.Kind == Outage { // It hits all services at once.
		return a.inject(ctx, f)
	}
	return a.inEachService(ctx, f, a.inject)
}

func (a *App) inject(ctx context.Context, f intercept.Fault) (intercept.Outcome, error) {
	out := intercept.Outcome{Kind: f.Kind, Detail: "the program had stalled before"}
	target, err := a.copyNamed(f.Copy)
	if err != nil {
		return out, err
	}
	a.feeder.resume()
	if !isDirect(f.Kind) { // A direct one may be meant to hit a rebalance.
		if err := a.awaitStable(ctx); err != nil {
			return out, err
		}
	}
	if a.isStopped() {
		return out, errors.New("the program no longer runs: it was stopped for its verdict, since outputs were missing")
	}
	f.Meanwhile, f.Supersede, f.IsExpendable = a.limitBacklog, a.feeder.writeCompacted, a.isOfAbortedInput
	outcomes := []intercept.Outcome{out}
	switch why := a.spares(f.Kind); {
	case a.hasStalled():
	case why != "":
		outcomes[0].Inapplicable, outcomes[0].Detail = true, why
	case f.Kind == Outage:
		outcomes, err = a.strikeOutage(ctx, f, target)
	default:
		outcomes[0], err = a.strike(ctx, f, target)
	}
	if err != nil {
		return out, err
	}
	a.feeder.resume()
	var unsettled []int
	for i := range outcomes {
		unsettled = append(unsettled, a.note(ctx, &outcomes[i])...)
	}
	if out = combine(outcomes); out.Inapplicable {
		return out, nil
	}
	if out.Hit {
		if err := a.settle(ctx, outcomes, unsettled); err != nil {
			return out, err
		}
	}
	return out, a.Recover(ctx)
}

// spares says why a fault would do harm that no program can avoid, or that cannot be judged. Else it is "".
func (a *App) spares(kind intercept.Kind) string {
	isRefusal := lasts(kind) && kind != Outage && kind != intercept.ClusterOutage
	switch {
	case isRefusal && a.proxy.Traits().Group == intercept.ShareProtocol:
		return "a share group gives a record up by itself, after a few deliveries"
	case kind == intercept.TrimInput && (a.config.isCompared() || a.config.Input == "" || len(a.site.services) > 1):
		return "the inputs that it deletes can be excused only by their ids, in the input topic of one program"
	case kind == intercept.CompactInput && a.config.isCompared():
		return "the inputs would have other offsets than in the runs without faults"
	case kind == intercept.CompactInput && (a.config.Input == "" || a.proxy.Traits().Group == intercept.ShareProtocol):
		return "the program gets its inputs by no Fetch request"
	}
	return ""
}

// note keeps an attempt, and its fault if it has hit. It returns the index of a fault that lasts until the group is
// stable: an expelled member works on until it learns of that, and a rebalance takes its time.
func (a *App) note(ctx context.Context, out *intercept.Outcome) (unsettled []int) {
	out.Copy, out.Detail = withoutProcess(out.Copy), withoutProcess(out.Detail)
	step := a.host.StepOf(ctx)
	a.mu.Lock()
	a.attempts = append(a.attempts, Attempt{step, *out})
	a.mu.Unlock()
	if !out.Hit {
		return nil
	}
	fault := effect.Fault{
		Step: step, Kind: string(out.Kind), Class: out.Class, Copy: out.Copy, Start: out.At, End: out.Until,
		Hit: out.Detail, IDs: a.idsOf(ctx, *out),
	}
	i := a.record(fault)
	if out.GaveUp { // Its copy was killed.
		fault.Class, fault.Start, fault.IDs = effect.Crash, fault.End, nil
		a.record(fault)
	}
	if out.Class == effect.Interruption || out.Class == effect.Rebalance || out.Lasted > 0 {
		return []int{i}
	}
	return nil
}

// settle waits until the group is stable after a hit, and ends the faults that last until then.
func (a *App) settle(ctx context.Context, outcomes []intercept.Outcome, unsettled []int) error {
	if outcomes[0].Kind == intercept.TrimInput {
		if err := a.excuseDeleted(ctx, outcomes[0].Spans); err != nil {
			return err
		}
	}
	a.ledger.pass(outcomes[0].Skipped)
	if err := a.awaitBackoff(ctx, outcomes); err != nil {
		return err
	}
	if err := a.awaitStable(ctx); err != nil {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, i := range unsettled {
		a.faults[i].End = time.Now()
	}
	return nil
}

// A program that keeps up is idle most of the time, and loses nothing to a fault that comes then. So its effects are
// slow from busyAfter before such a fault, for at most busyFor, which covers the heartbeat that tells of a rebalance.
const busyAfter, busyFor = 500 * time.Millisecond, 4 * time.Second

// keepBusy gives the program a backlog, until the function that it returns is called.
func (a *App) keepBusy(ctx context.Context) (release func()) {
	slowUntil := func(end time.Time) {
		a.proxy.SlowUntil(end)
		a.dependencies.proxy.SlowUntil(end)
	}
	slowUntil(time.Now().Add(busyFor))
	_ = sleep.For(ctx, busyAfter) // The fault reports the end of ctx.
	return func() { slowUntil(time.Time{}) }
}

// idsOf names the outputs that a fault of a produce request has hit. A crash can also cost those that were not sent.
func (a *App) idsOf(ctx context.Context, out intercept.Outcome) (ids []string) {
	if out.Class != effect.ProduceError && out.Class != effect.Rejection {
		return nil
	}
	decoder := &topicSink{codec: a.codec}
	for _, r := range out.Records {
		record := &kgo.Record{Topic: r.Topic, Key: r.Key, Value: r.Value, Headers: r.Headers}
		if id := a.outputOf(ctx, decoder, record, false).ID; a.ledger.knows(id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// copyNamed returns nil for "".
func (a *App) copyNamed(name string) (*replica, error) {
	i := slices.IndexFunc(a.copies, func(r *replica) bool { return r.name == name || fmt.Sprint(r.number) == name })
	switch {
	case i >= 0:
		return a.copies[i], nil
	case name != "":
		return nil, fmt.Errorf("there is no %s: expected copy 1 to copy %d", excerpt(name), len(a.copies))
	}
	return nil, nil
}

// strike does the fault itself.
func (a *App) strike(ctx context.Context, f intercept.Fault, target *replica) (intercept.Outcome, error) {
	direct := isDirect(f.Kind)
	if f.Kind == Restart || f.Kind == intercept.Rebalance || f.Kind == intercept.Expel {
		defer a.keepBusy(ctx)()
	}
	if lasts(f.Kind) {
		f.GivenUp = a.watchForGivingUp()
	}
	if f.Kind == intercept.TrimInput {
		f.Topic = a.config.Input
	}
	if target == nil && direct {
		target = a.chooseCopy()
	}
	var p *process
	if target != nil {
		if err := a.poll(ctx, func() bool { p = target.process(); return p != nil }); err != nil {
			return intercept.Outcome{}, err
		}
		f.Copy = p.name
	}
	if _, ok := dependency.Lookup(f.Kind); ok {
		return a.dependencies.proxy.Inject(ctx, f)
	}
	if !direct {
		if f.Topic == "" && len(a.config.written()) == 1 && !a.config.isCompared() {
			f.Topic = a.config.Output
		}
		return a.proxy.Inject(ctx, f)
	}
	out := intercept.Outcome{Kind: f.Kind, Hit: true, Copy: target.name, At: time.Now(), Detail: "killed " + target.name}
	if f.Kind == Kill {
		err := p.Kill()
		out.Until, out.Class = time.Now(), effect.Crash
		return out, err
	}
	if err := p.stop(ctx); err != nil {
		return out, err
	}
	out.Until, out.Detail = time.Now(), "stopped "+target.name+" with SIGTERM"
	out.Class = effect.Rebalance
	if !p.left { // It has no handler, or ran out of time: that is a kill.
		out.Class = effect.Crash
		if len(p.endpoint.Status().Groups) > 0 {
			out.Detail += "; it did not leave its group"
		}
	}
	return out, nil
}

// chooseCopy chooses by the seed, among the copies that have work if there are any.
func (a *App) chooseCopy() *replica {
	busy := slices.DeleteFunc(slices.Clone(a.copies), func(r *replica) bool {
		p := r.process()
		return p == nil || len(p.endpoint.Status().Assigned) == 0
	})
	if len(busy) == 0 {
		busy = a.copies
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	return busy[a.random.IntN(len(busy))]
}
