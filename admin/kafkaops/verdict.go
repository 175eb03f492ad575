package kafkaops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/internal/runfile"
)

// Prover runs a proof beside the moves.
type Prover interface {
	// Start returns once the proof has its baseline, with the absolute directory of its run. since is that of an earlier
	// proof of the operation, with whose last look this one compares too, or "".
	Start(ctx context.Context, since string) (directory string, err error)
	// End waits for the verdict. By then AwaitMoves returns, which the proof may wait for. If ctx ends first, the proof
	// goes on by itself and the verdict is runfile.Running. After a Start that has failed, End stops what is left of it.
	End(ctx context.Context) Proof
}

// Proof is how a proof has ended. See proof_parts.go for those of an operation that takes several calls.
type Proof struct {
	Verdict runfile.Verdict `json:"verdict"`
	// Why says what keeps it from a pass, where that is known.
	Why string `json:"why,omitempty"`
	// Directory has the evidence, on the machine of Caller. It is "" if the proof has left none.
	Directory string `json:"directory"`
	// Goal is the words of the operation, and Caller the process that drove it. Run fills both in.
	Goal   string `json:"goal,omitempty"`
	Caller string `json:"caller,omitempty"`

	// hasReadBack says that it has found all that it owes, even if too little has happened for a pass.
	hasReadBack bool
}

func (p Proof) hasFailed() bool { return p.Verdict == runfile.Fail }

// String says in one clause that the proof has not passed.
func (p Proof) String() string {
	how := "has ended without a verdict"
	if p.hasFailed() {
		how = "has failed"
	} else if p.isOpen() {
		how = "has not seen the operation end"
	}
	if p.Why != "" {
		how += " (" + p.Why + ")"
	}
	return fmt.Sprintf("the proof of %q %s", p.Goal, how)
}

func (p Proof) advice() string {
	evidence := "the report of " + p.Caller
	if p.Directory != "" {
		evidence = p.Directory + " of " + p.Caller
	}
	if p.isOpen() {
		return "keep every broker and its data, and repeat the command with --prove on the machine that has " + evidence
	}
	return "keep every broker and its data, and see " + evidence +
		"; if nothing was lost, run `ister kafka override-proof`"
}

// blocker keeps every broker from being removed: its disks may have the only copy of what was lost.
func (p Proof) blocker() Finding {
	return Finding{Code: reasonUnknown, Severity: SeverityError, Object: "proof", Message: p.String(), Remedy: p.advice()}
}

func (p Proof) refusal() *client.Refusal {
	if p.hasFailed() {
		return refuse(adminv1.Refusal_INTERNAL, "PROOF_FAILED", p.String(), p.advice())
	}
	return refuse(adminv1.Refusal_UNAVAILABLE, "PROOF_INCONCLUSIVE", p.String(), p.advice())
}

// startProof starts this call's part of the proof, and has the journal say so before anything moves under it.
func (r *run) startProof(ctx context.Context, since string) error {
	r.tell("starting the proof's traffic")
	r.isProving = true
	directory, err := r.options.Prover.Start(ctx, since)
	if err != nil {
		return err
	}
	r.isWatched = true
	r.state.replacePart(r.own(Proof{Verdict: runfile.Running, Directory: directory}))
	return insist(ctx, func() error { return r.save(ctx) })
}

func (r *run) own(p Proof) Proof {
	p.Goal, p.Caller = r.goal.String(), r.journal.writer
	return p
}

// endProof waits for the verdict. An interrupt leaves the proof some time for it, since a loss may be why somebody has
// stopped the call.
func (r *run) endProof(ctx context.Context) {
	waiting, giveUp := context.WithCancel(context.WithoutCancel(ctx))
	var timing sync.WaitGroup
	timing.Go(func() {
		select {
		case <-ctx.Done():
			_ = sleep.For(waiting, patience) // Either end is the time to give up.
			giveUp()
		case <-waiting.Done():
		}
	})
	r.proof = new(r.own(r.options.Prover.End(waiting)))
	giveUp()
	timing.Wait()
}

// awaitVerdict lets the proof end, and keeps in the journal what the next call has to know of it.
func (r *run) awaitVerdict(ctx context.Context) error {
	if !r.isProving {
		return nil
	}
	lasting := context.WithoutCancel(ctx)
	note := func() error { return insist(lasting, func() error { return r.claim(lasting, nil) }) }
	// If this write fails, either a heartbeat makes up for it, or the proof takes this call for dead. It ends in both cases.
	r.state.IsJudging = true
	r.tell("waiting for the proof's verdict")
	err := note()
	r.endProof(ctx)
	r.state.IsJudging = false
	if !r.proof.isOpen() { // Otherwise it still has its topics.
		r.state.Proof = ""
	}
	switch {
	case !r.isWatched && !r.proof.hasFailed(): // Nothing has moved under it.
	case r.isReached && r.proof.Verdict == runfile.Pass:
		r.state.dropPart(r.journal.writer)
		r.state.Passed = nil
	case r.isReached && r.proof.HoldsAsPart():
		// It has ended too soon, as it does when this process is frozen. A repetition proves the rest.
		r.proof.Verdict, r.proof.hasReadBack = runfile.Running, false
		r.state.replacePart(*r.proof)
	default:
		r.state.replacePart(*r.proof)
	}
	if errors.Is(err, errSuperseded) {
		return err
	}
	return note()
}

// withVerdict is the error of a run whose own proof may not have passed. Records that were lost matter more than why
// the moves have stopped.
func (r *run) withVerdict(ctx context.Context, err error) error {
	if r.isProving && r.proof == nil { // Another call has taken over, or the cleanup has failed.
		r.endProof(ctx)
	}
	switch {
	case r.proof == nil || r.proof.Verdict == runfile.Pass:
		return err
	case r.proof.hasFailed():
		return r.proof.refusal()
	case r.isReached:
		return cmp.Or(ctx.Err(), error(r.proof.refusal()))
	}
	return err
}

// isBoundBy reports whether a proof that has not passed fails this call. It does so for a decommission, and for a
// repetition of the same command.
func (r *run) isBoundBy(p Proof) bool {
	return r.goal.Kind == Decommission || p.Goal == r.goal.String()
}

// earlierVerdict fails the call while the journal has a proof that binds it. It only warns of others.
func (r *run) earlierVerdict() error {
	failed := xslices.Filter(r.state.Unproven, Proof.hasFailed)
	for _, p := range slices.Concat(failed, without(r.state.Unproven, failed)) {
		if !r.isBoundBy(p) {
			r.found.add(SeverityWarning, reasonUnknown, "proof", p.String(), p.advice())
			continue
		}
		refusal := p.refusal()
		if !p.hasFailed() {
			refusal.Kind = adminv1.Refusal_PRECONDITION // Trying again does not help.
		}
		return refusal
	}
	return nil
}

// OverrideProofs takes the proofs that have not passed out of the journal, and returns them. It is for a person who has
// seen their evidence. An interrupted operation stays as it is.
func (c *Cluster) OverrideProofs(ctx context.Context) ([]Proof, error) {
	r := c.newRun(Goal{}, Options{})
	if err := r.awaitLease(ctx); err != nil {
		return nil, err
	}
	r.adopt()
	overridden := append([]Proof{}, r.state.Unproven...)
	if len(overridden) == 0 {
		return overridden, nil
	}
	r.state.Unproven, r.state.Passed = nil, nil
	return overridden, r.amend(ctx)
}
