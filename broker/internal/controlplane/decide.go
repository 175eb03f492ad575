package controlplane

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"github.com/ister-mq/ister/broker/internal/claim"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/quorum"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

const (
	// commandsPerEntry bounds the commands decided for one raft entry.
	commandsPerEntry = 256
	// decideAttempts bounds how often a stale command is decided again.
	decideAttempts = 8
	commitTimeout  = 5 * time.Second
)

// request is one command that waits to be decided. Reply has room for one
// outcome and gets exactly one, unless the request is abandoned.
type request struct {
	cmd   metadata.Command
	claim *metadata.Claim // nil: it leaves no receipt
	reply chan outcome
	// stage is left once: by the decider, or by a caller who gives up.
	stage atomic.Int32
	// recheck may refuse the command when its turn has come. It may be nil.
	recheck func() error
	// awaitsFate has the caller withdraw the request at its deadline, or else wait for the decider's reply.
	awaitsFate bool
}

// The values of request.stage.
const (
	requestQueued = iota
	requestTaken
	requestAbandoned
)

// take reports whether the request is still to be decided.
func (r *request) take() bool {
	r.stage.CompareAndSwap(requestQueued, requestTaken)
	return r.stage.Load() == requestTaken
}

// abandon withdraws a command that its sender repeats by itself, and which a slow controller would so decide many
// times. It reports whether it was in time. A client's command stays: it may look for the effect later.
func (r *request) abandon() bool {
	isRepeated := r.awaitsFate
	switch r.cmd.(type) {
	case *metadata.AlterISR, *metadata.ReportCopies, *metadata.SetLease:
		isRepeated = true
	}
	return isRepeated && r.withdraw()
}

// withdraw makes sure that the decider does not take the request. It reports false if that is too late.
func (r *request) withdraw() bool {
	r.stage.CompareAndSwap(requestQueued, requestAbandoned)
	return r.stage.Load() == requestAbandoned
}

func (r *request) decide(im *metadata.Image, env metadata.Env) (metadata.Decision, error) {
	if err := im.CheckServed(r.cmd); err != nil {
		return metadata.Decision{}, err
	}
	if r.recheck != nil {
		if err := r.recheck(); err != nil {
			return metadata.Decision{}, err
		}
	}
	return r.claim.Decide(im, r.cmd, env)
}

// outcome is what became of a command. Revision has the change applied.
type outcome struct {
	result   any
	revision model.Revision
	err      error
	// isWritten is false for a command that had nothing to do.
	isWritten bool
}

// submit queues a command and waits for its outcome.
func (term *controllerTerm) submit(ctx context.Context, cmd metadata.Command) outcome {
	return term.submitRequest(ctx, &request{cmd: cmd})
}

// submitRequest is submit for a request with options.
func (term *controllerTerm) submitRequest(ctx context.Context, r *request) outcome {
	cmd := r.cmd
	if err := term.unreached(cmd); err != nil {
		return outcome{err: err}
	}
	if c, ok := cmd.(*metadata.RegisterNode); ok {
		if err := term.refuseDuplicate(ctx, c); err != nil {
			return outcome{err: err}
		}
	}
	// This command mostly writes nothing, so a controller that was replaced could answer it without a newer hold.
	if _, isRead := cmd.(*metadata.BeginCompaction); isRead && term.quorum.Barrier(ctx) != nil {
		return outcome{err: term.plane.notController()}
	}
	r.claim = claim.Of(ctx)
	r.reply = make(chan outcome, 1)
	select {
	case <-term.done:
		return outcome{err: term.plane.notController()}
	default:
	}
	if ctx.Err() != nil { // The checks that led to the command may have been cut short.
		return outcome{err: errNotInTime()}
	}
	select {
	case term.queue <- r:
	default:
		return outcome{err: refusal.New(refusal.Overloaded, "controller", fmt.Sprintf("%d commands wait to be decided", queueSize), "retry later")}
	}
	select {
	case out := <-r.reply:
		return term.awaitStore(ctx, cmd, out)
	case <-ctx.Done():
		if isAbandoned := r.abandon(); !isAbandoned && r.awaitsFate {
			return <-r.reply
		}
		return outcome{err: errNotInTime()}
	case <-term.done:
	}
	// The term is over: the decider or drain answers soon, unless the request
	// came in after both had looked.
	t := time.NewTimer(commitTimeout)
	defer t.Stop()
	select {
	case out := <-r.reply:
		return out
	case <-ctx.Done():
	case <-t.C:
	}
	return outcome{err: refusal.New(refusal.OutcomeUnknown, "", "this node stopped being the controller meanwhile", "look at the present state before you repeat it")}
}

func errNotInTime() error {
	return refusal.New(refusal.OutcomeUnknown, "", "the command was not decided in time",
		"look at the present state before you repeat it")
}

// decide is the controller's only writer: it decides commands in order, each on
// the image the ones before it lead to.
func (term *controllerTerm) decide(ctx context.Context) {
	batch := make([]*request, 0, commandsPerEntry)
	for {
		select {
		case r := <-term.queue:
			batch = append(batch[:0], r)
		case <-ctx.Done():
			return
		}
	more:
		for len(batch) < commandsPerEntry {
			select {
			case r := <-term.queue:
				batch = append(batch, r)
			default:
				break more
			}
		}
		term.round(ctx, batch)
		clear(batch)
	}
}

// verdict is a request with its answer, to be given when what it rests on is
// committed.
type verdict struct {
	request *request
	outcome outcome
	batch   int // its index in the entry; -1: nothing to write
	isrs    []isrChange
}

// round decides and commits some requests; each gets its reply.
func (term *controllerTerm) round(ctx context.Context, requests []*request) {
	for attempt := 0; len(requests) > 0 && ctx.Err() == nil; attempt++ {
		if attempt == decideAttempts {
			for _, r := range requests {
				r.reply <- outcome{err: refusal.New(refusal.StaleRevision, "", "the metadata changed again and again meanwhile", "retry")}
			}
			return
		}
		verdicts, entry, err := term.judge(requests)
		if err != nil {
			if len(requests) > 1 { // too large together: one by one
				for i := range requests {
					term.round(ctx, requests[i:i+1])
				}
				return
			}
			requests[0].reply <- outcome{err: err}
			return
		}
		requests = term.commit(ctx, verdicts, entry)
	}
	for _, r := range requests {
		r.reply <- outcome{err: term.plane.notController()}
	}
}

// judge decides requests on successive images.
func (term *controllerTerm) judge(requests []*request) ([]verdict, []byte, error) {
	draft := metadata.NewDraft(term.plane.Image())
	env := metadata.Env{Now: term.plane.now().UTC(), NewUUID: func() [16]byte { return uuid.New() }}
	env.Pressures = term.pressures
	verdicts := make([]verdict, 0, len(requests))
	var batches []metadata.Batch
	for _, r := range requests {
		v := verdict{request: r, batch: -1}
		if !r.take() {
			continue
		}
		im := draft.Image()
		d, err := r.decide(im, env)
		switch {
		case err != nil:
			v.outcome.err = err
		case len(d.Records) == 0:
			v.outcome.result = d.Result
		default:
			b := metadata.Batch{Base: im.Revision, Records: d.Records, AvoidsColumns: im.Level < metadata.Level2}
			v.isrs = isrChanges(im, d.Records)
			draft.Apply(b)
			v.outcome.result, v.batch = d.Result, len(batches)
			v.outcome.isWritten = true
			batches = append(batches, b)
		}
		v.outcome.revision = draft.Image().Revision
		verdicts = append(verdicts, v)
	}
	if len(batches) == 0 {
		return verdicts, nil, nil
	}
	entry, err := metadata.EncodeBatches(batches)
	if err != nil {
		return nil, nil, fmt.Errorf("encode metadata: %w", err)
	}
	if len(entry) > quorum.EntrySizeMax {
		return nil, nil, refusal.New(refusal.InvalidArgument, "", fmt.Sprintf("the change is %d bytes, at most %d fit the metadata log", len(entry), quorum.EntrySizeMax), "split it")
	}
	return verdicts, entry, nil
}

// commit proposes an entry and answers; it returns the requests to be decided
// again because their base was stale.
func (term *controllerTerm) commit(ctx context.Context, verdicts []verdict, entry []byte) (again []*request) {
	var applied []bool
	if entry != nil {
		result, err := term.propose(ctx, entry)
		if err != nil {
			term.fail(verdicts, err)
			return nil
		}
		if applied = result.([]bool); applied == nil {
			term.fail(verdicts, errors.New("this node cannot read the metadata any further"))
			return nil
		}
	}
	stale := false
	for _, v := range verdicts {
		if v.batch >= 0 {
			stale = stale || !applied[v.batch]
		}
		if stale {
			again = append(again, v.request)
			continue
		}
		term.isrs.write(term.plane.log, v.request.cmd, term.plane.Image(), v.isrs, time.Now())
		v.request.reply <- v.outcome
	}
	return again
}

// propose waits for an entry as long as the term lasts. Whatever was decided before it arrived would be stale, and only
// make every member slower.
func (term *controllerTerm) propose(ctx context.Context, entry []byte) (any, error) {
	waiting, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	// The end of the term must not hide the fate of an entry: raft tells it.
	stop := context.AfterFunc(ctx, func() {
		_ = sleep.For(waiting, commitTimeout+term.plane.commitDelay())
		cancel()
	})
	defer stop()
	result, _, err := term.quorum.Propose(waiting, entry)
	return result, err
}

// fail answers a round whose entry was not committed for certain. Refusals given
// before the first batch rest on committed state and stand.
func (term *controllerTerm) fail(verdicts []verdict, err error) {
	var no error
	switch {
	case errors.Is(err, quorum.ErrNotController), errors.Is(err, quorum.ErrClosed):
		no = term.plane.notController()
	case errors.Is(err, quorum.ErrBusy):
		no = refusal.New(refusal.Overloaded, "controller", err.Error(), "retry later")
	default:
		no = refusal.New(refusal.OutcomeUnknown, "", err.Error(), "look at the present state before you repeat it")
	}
	written := false
	for _, v := range verdicts {
		written = written || v.batch >= 0
		if written {
			v.outcome = outcome{err: no}
		}
		v.request.reply <- v.outcome
	}
}
