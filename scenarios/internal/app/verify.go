package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"golang.org/x/sync/errgroup"

	"github.com/ister-mq/ister/internal/leaf/rawkafka"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/scenarios/internal/effect"
	"github.com/ister-mq/ister/scenarios/internal/intercept"
)

// Result is the outcome of a test.
type Result struct {
	Evidence *effect.Evidence
	Verdict  *effect.Verdict
	Attempts []Attempt
	// Stall says what the program failed to do in time, with the end of its log; "" if it did not stall.
	Stall string
	// Unfinished counts the inputs that it had not finished then.
	Unfinished int
	// IsGone says that the stall is certain however slow the machine is: a consumer has left its group for good.
	IsGone bool
	// HadCPU says that neither the program nor the cluster waited much for a processor during the stall.
	HadCPU bool
	// StallSteps are the steps of the faults before the stalls.
	StallSteps []string
	// Shortfall says why too few faults have fired for a pass; "" if enough have.
	Shortfall string
}

// Verify stops feeding, waits until the program is done, and judges. If outputs are missing then, the copies are
// stopped first, so that whatever they still hold is written and nothing can come after the verdict.
func (a *App) Verify(ctx context.Context) (*Result, error) {
	verify := a.verifyByID
	if a.config.isCompared() {
		verify = a.verifyCompared
	}
	e, err := verify(ctx)
	if err != nil {
		a.remember()
		return nil, err
	}
	verdict, err := effect.Judge(e)
	if err != nil {
		return nil, err
	}
	r := &Result{Evidence: e, Verdict: verdict, Shortfall: a.shortfall()}
	a.mu.Lock()
	defer a.mu.Unlock()
	r.Attempts, a.remembered = slices.Clone(a.attempts), nil
	a.addStalls(r)
	return r, nil
}

func (a *App) verifyByID(ctx context.Context) (*effect.Evidence, error) {
	if err := a.finish(ctx); err != nil {
		return nil, err
	}
	e, err := a.settledEvidence(ctx)
	if err == nil {
		a.ledger.demandUnfiltered(e)
		a.excuseUnderWay(e)
		e.Reached = a.reached(ctx)
		e.Elsewhere, err = a.elsewhere(ctx)
	}
	return e, err
}

// settledEvidence is all that is known when the outputs have been read to their end.
func (a *App) settledEvidence(ctx context.Context) (_ *effect.Evidence, err error) {
	if err := a.sync(ctx); err != nil {
		return nil, fmt.Errorf("read the outputs: %w", err)
	}
	e := a.evidence()
	e.Settled, e.Log = true, a.logLines()
	e.Committed, err = a.committed(ctx)
	return e, err
}

func (a *App) logLines() (lines []effect.LogLine) {
	for _, r := range slices.Concat(a.copies, a.spare) {
		lines = append(lines, r.log.lines()...)
	}
	return lines
}

func (a *App) finish(ctx context.Context) error {
	if a.hasStalled() && a.feeder.hands != nil {
		a.noteUnfinished() // What it has not accepted is not owed after the pause.
	}
	if least := a.feeder.tape.least(); !a.hasStalled() && !a.isStopped() && least > 0 {
		a.feeder.resume()
		if err := a.catchUp(ctx, least, ""); err != nil {
			return err
		}
	}
	if err := a.feedCalmly(ctx); err != nil {
		return err
	}
	err := a.feeder.pause(ctx)
	if least := a.feeder.tape.least(); err == nil && least > 0 && a.feeder.hands == nil && !a.isStopped() && !a.hasStalled() {
		if _, err = a.feeder.playTo(ctx, least); err == nil && len(a.config.Poison) > 0 {
			err = a.feeder.writeLast(ctx, 0) // Only an input behind it shows that the program gets past poison.
		}
	}
	if err != nil {
		return fmt.Errorf("write the last inputs: %w", err)
	}
	n := a.ledger.tally().inputs
	if err := a.catchUp(ctx, n, lastInputs); err != nil {
		return err
	}
	// What is not committed may still be processed again.
	outputs, since := -1, time.Now()
	err = a.poll(ctx, func() bool {
		t := a.ledger.tally()
		if t.outputs != outputs {
			outputs, since = t.outputs, time.Now()
		}
		return t.notAllCommitted == 0 || time.Since(since) > a.config.Settle || a.Halted() != ""
	})
	if err == nil && len(a.ledger.lacking()) == 0 {
		err = a.resendFiltered(ctx)
	}
	if err != nil || a.ledger.debtBefore(n) == (debt{}) && len(a.ledger.lacking()) == 0 {
		return err
	}
	return a.stopCopies(ctx)
}

// noteUnfinished counts what a program that has stalled still owes.
func (a *App) noteUnfinished() {
	waiting := a.ledger.debtBefore(a.ledger.tally().inputs).waiting
	a.mu.Lock()
	defer a.mu.Unlock()
	a.unfinished = max(a.unfinished, waiting)
}

// stopCopies ends the program for good.
func (a *App) stopCopies(ctx context.Context) error {
	a.examineStall(ctx)
	a.halt("the program was stopped for its verdict")
	err := a.endCopies(ctx)
	if a.hasStalled() {
		a.noteUnfinished()
	}
	return err
}

func (a *App) endCopies(ctx context.Context) error {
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
	least := map[intercept.Partition]int64{}
	for _, group := range a.ledger.groups() {
		offsets, err := a.offsetsOf(ctx, group)
		if err != nil {
			return nil, fmt.Errorf("fetch the offsets of group %s: %w", excerpt(group), err)
		}
		offsets.Each(func(o kadm.OffsetResponse) {
			at := intercept.Partition{Topic: o.Topic, Index: o.Partition}
			if before, ok := least[at]; a.ledger.partitions[at] != nil && o.At >= 0 && (!ok || o.At < before) {
				least[at] = o.At
			}
		})
	}
	var positions []effect.Position
	for at, offset := range least {
		positions = append(positions, effect.Position{Topic: at.Topic, Partition: at.Index, Offset: offset})
	}
	slices.SortFunc(positions, func(x, y effect.Position) int {
		return cmp.Or(cmp.Compare(x.Topic, y.Topic), cmp.Compare(x.Partition, y.Partition))
	})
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
		rawkafka.RefreshBrokers(ctx, a.feeder.client)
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
	recoveries := a.recoveries
	var stalls []effect.Stall
	for _, s := range a.stalls() {
		stalls = append(stalls, s.Stall)
	}
	a.mu.Unlock()
	e := a.ledger.snapshot(faults)
	e.Known, e.Stalls, e.Omissions = a.known, stalls, a.demanded().Omissions()
	for i := range e.Faults {
		isLater := func(at time.Time) bool { return !e.Faults[i].End.IsZero() && at.After(e.Faults[i].End) }
		if k := slices.IndexFunc(recoveries, isLater); k >= 0 {
			e.Faults[i].Recovered = recoveries[k]
		}
	}
	slices.SortStableFunc(e.Faults, func(x, y effect.Fault) int {
		return cmp.Or(x.Start.Compare(y.Start), strings.Compare(x.Step, y.Step))
	})
	e.Program, e.Expect, e.Ordered, e.Start = a.config.Name, a.config.Expect, a.config.Ordered, a.host.Began
	t := a.proxy.Traits()
	allowAborted(e, t)
	e.Shared = e.Shared || t.Group == intercept.ShareProtocol
	e.Traits = effect.Traits{
		Text: t.String(), WeakAcks: t.Produces && t.Acks >= 0, Idempotent: t.Idempotent, Transactional: t.Transactional,
		CommitsByTime: t.CommitsByTimer, ReadCommitted: t.ReadCommitted, Consumer: t.Consumer, Producer: t.Producer,
	}
	return e
}

// Progress counts the inputs and the outputs so far.
func (a *App) Progress() (inputs, outputs int) {
	t := a.ledger.tally()
	return t.inputs, t.outputs
}
