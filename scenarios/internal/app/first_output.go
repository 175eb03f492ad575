package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ister-mq/ister/scenarios/internal/intercept"
)

// firstCommitMax is a little more than the clients' default auto-commit interval.
const firstCommitMax = 6500 * time.Millisecond

// AwaitOutput returns when every copy consumes and the first inputs have had their effect. If the program does not get
// that far, the error is a *ProgramError that says why, with the end of the log.
func (a *App) AwaitOutput(ctx context.Context) error {
	if err := a.awaitReady(ctx); err != nil {
		return err
	}
	a.feeder.resume()
	fed := time.Now()
	err := a.awaitStartup(ctx, func() *finding {
		found := a.noOutput()
		if found != nil && time.Since(fed) < a.config.Settle-suspicionMax { // An output may still come in time.
			found.suspicious = false
		}
		if found != nil {
			found.what += a.unreached()
		}
		return found
	})
	if err != nil {
		return err
	}
	// Until a partition has a committed offset, its next owner begins where auto.offset.reset says, by default at the
	// end. intercept.ForgetOffsets shows that, so the other faults wait, and are not blamed for it.
	began := time.Now()
	err = a.poll(ctx, func() bool {
		return a.ledger.tally().neverCommitted == 0 || len(a.Traits().Groups) == 0 || time.Since(began) > firstCommitMax
	})
	if err != nil {
		return err
	}
	if err := a.Recover(ctx); err != nil {
		return err
	}
	a.readyAt = time.Now()
	return a.stopSpareCopies(ctx)
}

// ReadyAt is when AwaitOutput returned.
func (a *App) ReadyAt() time.Time { return a.readyAt }

// awaitReady returns when the program can be given inputs.
func (a *App) awaitReady(ctx context.Context) error {
	if err := a.awaitStartup(ctx, a.notConsuming); err != nil {
		return err
	}
	return a.fillTables(ctx)
}

// noOutput finds why no input has had an effect yet.
func (a *App) noOutput() *finding {
	t := a.ledger.tally()
	if t.known > 0 || a.config.isCompared() { // The first window may close only with the last input.
		return nil
	}
	var all intercept.Status
	for _, s := range a.proxy.Statuses() {
		all.Writing = slices.Concat(all.Writing, s.Writing, s.Missing)
		all.Fetching = slices.Concat(all.Fetching, s.Fetching, s.Subscribed)
		all.Delivered, all.LastError = all.Delivered+s.Delivered, cmp.Or(s.LastError, all.LastError)
	}
	// A topic that the program reads again is a stage of its own.
	elsewhere := slices.DeleteFunc(all.Writing, func(topic string) bool { return slices.Contains(all.Fetching, topic) })
	isOutput := func(topic string) bool { return slices.Contains(a.config.written(), topic) }
	passed := a.ledger.debtBefore(t.inputs).overdue > 0 && !a.ledger.isStaged()
	switch err := a.sink.failure(); {
	case err != nil:
		return &finding{what: err.Error(), certain: errors.Is(err, errCommandNotFound), suspicious: passed}
	case a.feeder.hands != nil && a.feeder.hands.failure() != nil:
		return &finding{what: "the program accepts no input: " + a.feeder.hands.failure().Error()}
	case t.stranger != nil:
		has := "has no id in " + a.extractor.id.String()
		if t.stranger.ID != "" {
			has = fmt.Sprintf("has the id %s, which no input has", excerpt(t.stranger.ID))
		}
		return &finding{suspicious: true, what: fmt.Sprintf("the first output %s: %s; an output must carry the id of "+
			"its input (--output-id, or output_id, says where). An aggregate is judged by --expect same-result",
			has, t.stranger.Text)}
	case a.config.Output != "" && len(elsewhere) > 0 && !slices.ContainsFunc(elsewhere, isOutput):
		what := fmt.Sprintf("the program writes to topic %s, but the output is %s", listed(elsewhere), a.config.Output)
		return &finding{what: what, suspicious: true}
	case passed && len(a.config.MoreInputs) > 0:
		return &finding{suspicious: true, what: fmt.Sprintf("the program commits offsets, but nothing appears in %s: "+
			"no two inputs have the same id here, and a join is judged by --expect same-result", a.sink)}
	case passed:
		return &finding{suspicious: true, what: fmt.Sprintf("the program commits offsets, but nothing appears in %s%s: "+
			"it may commit before it flushes its outputs, or skip the inputs, as malformed or as seen in an earlier run",
			a.sink, lastError(all))}
	case a.feeder.hands != nil:
		return &finding{what: fmt.Sprintf("the program accepts inputs, but nothing appears in %s%s", a.sink, lastError(all))}
	case all.Delivered == 0:
		return &finding{what: "the program has fetched none of the inputs" + lastError(all)}
	}
	return &finding{what: fmt.Sprintf("the program hangs: it has fetched inputs, but nothing appears in %s%s",
		a.sink, lastError(all))}
}
