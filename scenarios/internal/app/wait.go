package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"golang.org/x/sync/errgroup"

	"github.com/ister-mq/ister/internal/sleep"
	"github.com/ister-mq/ister/scenarios/internal/effect"
)

// lookEvery is the pace of every wait.
const lookEvery = 25 * time.Millisecond

// poll looks until done is true, ctx ends, or a worker has failed.
func (a *App) poll(ctx context.Context, done func() bool) error {
	for {
		a.tellFlood()
		a.mu.Lock()
		err := a.failure
		a.mu.Unlock()
		if err != nil || done() {
			return err
		}
		if err := sleep.For(ctx, lookEvery); err != nil {
			return err
		}
	}
}

func (a *App) tellFlood() {
	i := slices.IndexFunc(a.copies, func(r *replica) bool { return r.log.flooded() })
	a.mu.Lock()
	tell := i >= 0 && !a.floodTold
	a.floodTold = a.floodTold || tell
	a.mu.Unlock()
	if tell {
		a.host.Say(a.copies[i].name + " floods its log: only the first and the last lines are kept")
	}
}

// Halted says why further faults are pointless: a violation is certain, or the program has stalled. Else it is "".
func (a *App) Halted() string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.halted
}

func (a *App) halt(why string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.halted = cmp.Or(a.halted, why)
}

// stalled notes what the program has failed to do in time.
func (a *App) stalled(what string, about *replica) {
	for _, r := range a.copies {
		if futile, last := r.exits(); futile > 0 {
			what, about = fmt.Sprintf("%s; %s keeps exiting (%s)", what, r.name, last), r
			break
		}
	}
	a.halt("the program has stalled")
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, f := range slices.Backward(a.faults) {
		if f.Step != "" {
			what += "; the last fault was " + f.Kind
			break
		}
	}
	a.stall = cmp.Or(a.stall, what+".\n"+about.log.ending())
}

func (a *App) hasStalled() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.stall != ""
}

// awaitStable waits until every copy runs and has its assignment.
func (a *App) awaitStable(ctx context.Context) error {
	began, limit := time.Now(), max(a.config.StallTimeout, a.config.StartTimeout)
	return a.poll(ctx, func() bool {
		found := a.notConsuming()
		if found != nil && time.Since(began) > limit {
			a.stalled(fmt.Sprintf("after %s, %s", limit, found.what), cmp.Or(found.about, a.copies[0]))
		}
		return found == nil || a.hasStalled()
	})
}

// Recover waits until the group is stable, and all inputs so far and some new ones have had their effects. It also
// returns when they never will, or another violation is certain: see Halted.
func (a *App) Recover(ctx context.Context) error {
	if a.hasStalled() || a.isStopped() {
		return nil
	}
	a.feeder.resume()
	if err := a.awaitStable(ctx); err != nil {
		return err
	}
	if err := a.catchUp(ctx, a.ledger.tally().inputs+2*len(a.ledger.partitions), ""); err != nil {
		return err
	}
	a.mu.Lock()
	a.recoveries = append(a.recoveries, time.Now())
	a.mu.Unlock()
	verdict, err := effect.Judge(a.evidence())
	if err == nil && len(verdict.Violations) > 0 {
		a.halt("a violation is certain")
	}
	return err
}

// catchUp waits until the first n inputs have their outputs, or the program makes no more progress on them. hint
// ends the message of a stall.
func (a *App) catchUp(ctx context.Context, n int, hint string) error {
	leastWaiting, leastOwed, since := math.MaxInt, math.MaxInt, time.Now()
	var unread error
	err := a.poll(ctx, func() bool {
		d := a.ledger.debtBefore(n)
		if d == (debt{}) || a.hasStalled() {
			return true
		}
		if owed := d.waiting + d.overdue; d.waiting < leastWaiting || owed < leastOwed {
			leastWaiting, leastOwed, since = min(leastWaiting, d.waiting), min(leastOwed, owed), time.Now()
		}
		// A program with stages commits an input long before its output, which still comes after a restart.
		patience := a.config.StallTimeout
		if d.waiting == 0 && !a.ledger.isStaged() {
			patience = a.config.Settle
		}
		if time.Since(since) < patience {
			return false
		}
		// The outputs may be there, and only the runner late.
		if unread = a.sync(ctx); unread == nil && a.ledger.debtBefore(n) != d {
			return false
		}
		if d.waiting == 0 && unread == nil {
			a.halt("inputs are lost")
		} else if ctx.Err() == nil {
			what := fmt.Sprintf("no progress for %s on %d inputs", patience, d.waiting+d.overdue)
			a.stalled(what+hint, a.ownerOfOldest())
		}
		return true
	})
	if _, isCommand := a.sink.(*commandSink); err == nil && isCommand {
		err = unread // That is the command's failure, not the program's.
	}
	return cmp.Or(ctx.Err(), err)
}

// ownerOfOldest is the copy that the oldest unfinished input is assigned to, or the first.
func (a *App) ownerOfOldest() *replica {
	partition := a.ledger.oldestOpen()
	for _, r := range a.copies {
		if p := r.process(); p != nil {
			for _, assigned := range p.endpoint.Status().Assigned {
				if assigned.Topic == a.config.Input && assigned.Index == partition {
					return r
				}
			}
		}
	}
	return a.copies[0]
}

// sync reads the outputs to their end. Its own limit is generous, since it measures the runner and not the program.
func (a *App) sync(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, max(a.config.StallTimeout, 15*time.Second))
	defer cancel()
	return a.sink.sync(ctx)
}

// Result is the outcome of a test.
type Result struct {
	Evidence *effect.Evidence
	Verdict  *effect.Verdict
	Attempts []Attempt
	// Stall says what the program failed to do in time, with the end of its log; "" if it did not stall.
	Stall string
}

// Verify stops feeding, waits until the program is done, and judges. If outputs are missing then, the copies are
// stopped first, so that whatever they still hold is written and nothing can come after the verdict.
func (a *App) Verify(ctx context.Context) (*Result, error) {
	if err := a.finish(ctx); err != nil {
		return nil, err
	}
	if err := a.sync(ctx); err != nil {
		return nil, fmt.Errorf("read the outputs: %w", err)
	}
	e := a.evidence()
	e.Settled = true
	committed, err := a.committed(ctx)
	if err != nil {
		return nil, err
	}
	e.Committed = committed
	for _, r := range a.copies {
		e.Log = append(e.Log, r.log.lines()...)
	}
	verdict, err := effect.Judge(e)
	a.mu.Lock()
	defer a.mu.Unlock()
	return &Result{Evidence: e, Verdict: verdict, Attempts: slices.Clone(a.attempts), Stall: a.stall}, err
}

func (a *App) finish(ctx context.Context) error {
	if err := a.feeder.pause(ctx); err != nil {
		return fmt.Errorf("write the last inputs: %w", err)
	}
	n := a.ledger.tally().inputs
	if err := a.catchUp(ctx, n, ", the last ones: it may be waiting for a full batch"); err != nil {
		return err
	}
	// What is not committed may still be processed again.
	outputs, since := -1, time.Now()
	err := a.poll(ctx, func() bool {
		t := a.ledger.tally()
		if t.outputs != outputs {
			outputs, since = t.outputs, time.Now()
		}
		return t.notAllCommitted == 0 || time.Since(since) > a.config.Settle || a.Halted() != ""
	})
	if err != nil || a.ledger.debtBefore(n) == (debt{}) {
		return err
	}
	a.halt("the program was stopped for its verdict")
	var stopping errgroup.Group
	for _, r := range a.copies {
		if p := r.retire(); p != nil {
			stopping.Go(func() error { return p.stop(ctx) })
		}
	}
	return stopping.Wait()
}

// committed asks the cluster for the committed offsets. Of several groups the slowest counts.
func (a *App) committed(ctx context.Context) ([]effect.Position, error) {
	least := map[int32]int64{}
	for _, group := range a.ledger.groups() {
		offsets, err := a.offsetsOf(ctx, group)
		if err != nil {
			return nil, fmt.Errorf("fetch the offsets of group %s: %w", excerpt(group), err)
		}
		for partition, o := range offsets[a.config.Input] {
			if before, ok := least[partition]; o.At >= 0 && (!ok || o.At < before) {
				least[partition] = o.At
			}
		}
	}
	var positions []effect.Position
	for partition, offset := range least {
		positions = append(positions, effect.Position{Topic: a.config.Input, Partition: partition, Offset: offset})
	}
	slices.SortFunc(positions, func(x, y effect.Position) int { return cmp.Compare(x.Partition, y.Partition) })
	return positions, nil
}

func (a *App) offsetsOf(ctx context.Context, group string) (kadm.OffsetResponses, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for {
		offsets, err := kadm.NewClient(a.feeder.client).FetchOffsets(ctx, group)
		if err = cmp.Or(err, offsets.Error()); err == nil {
			return offsets, nil
		}
		if waitErr := sleep.For(ctx, retryAfter); waitErr != nil {
			return nil, errors.Join(err, waitErr)
		}
	}
}

// evidence is all that is known now.
func (a *App) evidence() *effect.Evidence {
	outages := a.host.Outages()
	a.mu.Lock()
	faults := slices.Clone(a.faults)
	for _, f := range outages {
		// A broker is killed in an instant, but clients feel it until they have recovered.
		i := slices.IndexFunc(a.recoveries, func(at time.Time) bool { return !f.End.IsZero() && at.After(f.End) })
		if f.End = (time.Time{}); i >= 0 {
			f.End = a.recoveries[i]
		}
		faults = append(faults, f)
	}
	a.mu.Unlock()
	e := a.ledger.snapshot(faults)
	slices.SortStableFunc(e.Faults, func(x, y effect.Fault) int {
		return cmp.Or(x.Start.Compare(y.Start), strings.Compare(x.Step, y.Step))
	})
	e.Program, e.Expect, e.Ordered, e.Start = a.config.Name, a.config.Expect, a.config.Ordered, a.host.Began
	return e
}

// Progress counts the inputs and the outputs so far.
func (a *App) Progress() (inputs, outputs int) {
	t := a.ledger.tally()
	return t.inputs, t.outputs
}
