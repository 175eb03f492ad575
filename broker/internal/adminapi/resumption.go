package adminapi

import (
	"context"
	"crypto/sha256"
	"fmt"

	"github.com/ister-mq/ister/broker/internal/claim"
	"github.com/ister-mq/ister/broker/internal/metadata"
)

// An attempt that finds a plan must not carry it out because the present state lacks its effect: others may have undone
// that effect since. It goes on only if a record shows that the effect has not happened (decision 98).
//
//	withProgress  Each command records in its own batch how far the plan has come.
//	setBasis      The plan is written with a version that its effect changes, and that never comes back: an epoch, a
//	              raft index, or the time of a commit.

// basis is the version of the state that a plan was made for.
type basis string

// basisOf digests values that print the same on every node.
func basisOf(values ...any) basis {
	sum := sha256.Sum256(fmt.Appendln(nil, values...))
	return basis(fmt.Sprintf("%x", sum[:12]))
}

// setBasis gives the basis that begin writes with the plan.
func setBasis(ctx context.Context, now basis) {
	if a := attemptOf(ctx); a != nil {
		a.basis = now
	}
}

// hasMovedOn reports the plan of an earlier attempt that has another basis, and so may have been carried out.
func hasMovedOn(ctx context.Context, now basis) bool {
	a := attemptOf(ctx)
	return a != nil && a.found != nil && a.found.Basis != now
}

// withProgress returns the context for commands that each write the plan and its basis as they are afterwards.
// Claim.Seal says what the function may do. The calls must be made on the controller.
func withProgress(ctx context.Context, progress func(metadata.Decided) (plan any, after basis)) context.Context {
	a := attemptOf(ctx)
	if a == nil {
		return ctx
	}
	c := a.emptyClaim(false)
	c.Seal = func(d metadata.Decided) []byte { return a.box.seal(a.planContent(progress(d))) }
	return claim.With(ctx, c)
}

// withFence returns the context for calls that have an effect only while this node is the controller, and no later
// attempt has taken the plan over. Otherwise a controller that wakes from a pause would pass them on to its successor.
func withFence(ctx context.Context) context.Context {
	a := attemptOf(ctx)
	if a == nil {
		return ctx
	}
	c := a.emptyClaim(false)
	c.IsFence = true
	return claim.With(ctx, c)
}
