package controlplane

import (
	"context"

	"github.com/ister-mq/ister/broker/internal/operation"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// Here the controller carries out the steps of people who bring nodes in and out by stages. Package
// operation decides them. What is remembered is only the batch that a person was shown last, so that
// exactly that one is started; another controller asks to plan again.

// repeatableStep: a step that is sent again after its batch has ended would begin the next one, unless it
// is fenced.
func repeatableStep(r *operation.StageRequest) bool {
	return r.Revision != 0 || r.Step != operation.StepAdvance && r.Step != operation.StepStart
}

var verbOnboard = verb[operation.StageRequest, operation.Onboarding]{
	name:       "onboard-node",
	repeatable: repeatableStep,
	run: func(term *controllerTerm, ctx context.Context, r operation.StageRequest) (operation.Onboarding, error) {
		return term.onboard(ctx, r)
	},
}

var verbScaleIn = verb[operation.StageRequest, operation.ScaleIn]{
	name:       "scale-in-node",
	repeatable: repeatableStep,
	run: func(term *controllerTerm, ctx context.Context, r operation.StageRequest) (operation.ScaleIn, error) {
		return term.scaleIn(ctx, r)
	},
}

// Onboard takes a step that gives a node its share, and returns where it stands.
func (p *Plane) Onboard(ctx context.Context, r operation.StageRequest) (operation.Onboarding, error) {
	return ask(p, ctx, verbOnboard, r)
}

// ScaleIn takes a step that takes a node out, and returns where it stands.
func (p *Plane) ScaleIn(ctx context.Context, r operation.StageRequest) (operation.ScaleIn, error) {
	out, err := ask(p, ctx, verbScaleIn, r)
	if r.Step == operation.StepRemove && refusal.Is(err, refusal.NodeRemoved) && r.Node == p.store.get().Node {
		return operation.ScaleIn{Node: r.Node, Removed: true, SafeToRemove: true}, nil // by the next controller
	}
	return out, err
}

func (term *controllerTerm) onboard(ctx context.Context, r operation.StageRequest) (operation.Onboarding, error) {
	for acted := false; ; acted = true {
		e, err := term.gather(ctx, acted)
		if err != nil {
			return operation.Onboarding{}, err
		}
		now, err := operation.JudgeOnboarding(e, r.Node, r.MaxMoves)
		if err != nil || acted {
			return now, err
		}
		key := operation.OnboardingKey(r.Node)
		action, err := operation.StepIn(now, r, term.seen(key))
		if err != nil || len(action.Commands) == 0 {
			term.show(key, r, now.Batch, err)
			return now, err
		}
		if err := term.act(ctx, r, action); err != nil {
			return now, err
		}
	}
}

func (term *controllerTerm) scaleIn(ctx context.Context, r operation.StageRequest) (operation.ScaleIn, error) {
	for acted := false; ; acted = true {
		e, err := term.gather(ctx, acted)
		if err != nil {
			return operation.ScaleIn{}, err
		}
		now := operation.JudgeScaleIn(e, r.Node, r.MaxMoves, r.Skip...)
		if acted {
			return now, nil
		}
		key := operation.ScaleInKey(r.Node)
		action, err := operation.StepOut(e, now, r, term.seen(key))
		if err != nil || len(action.Commands) == 0 && !action.Remove {
			term.show(key, r, now.Batch, err)
			return now, err
		}
		if err := term.act(ctx, r, action); err != nil {
			return now, err
		}
	}
}

// act carries out what a step came to.
func (term *controllerTerm) act(ctx context.Context, r operation.StageRequest, a operation.StageAction) error {
	for _, cmd := range a.Commands {
		if err := term.submit(ctx, cmd).err; err != nil {
			return err
		}
	}
	if !a.Remove {
		return nil
	}
	return term.remove(ctx, removeRequest{Node: r.Node, Options: RemoveOptions{PlacementRevision: r.Revision, Reason: r.Reason}})
}

// seen is the batch that was shown last under the key of its operation, or nil.
func (term *controllerTerm) seen(key string) *operation.ShownBatch {
	term.mu.Lock()
	defer term.mu.Unlock()
	return term.batches[key]
}

// show remembers the batch that a look at a member is answered with.
func (term *controllerTerm) show(key string, r operation.StageRequest, batch placement.Plan, err error) {
	if err != nil || r.Step != operation.StepLook {
		return
	}
	term.mu.Lock()
	defer term.mu.Unlock()
	if term.batches == nil {
		term.batches = map[string]*operation.ShownBatch{}
	}
	term.batches[key] = &operation.ShownBatch{Plan: batch, MaxMoves: r.MaxMoves}
}
