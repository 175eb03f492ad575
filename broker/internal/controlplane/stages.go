package controlplane

import (
	"context"

	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// Here the controller carries out the steps of people who bring nodes in and out by stages. Package
// membership decides them. What is remembered is only the batch that a person was shown last, so that
// exactly that one is started; another controller asks to plan again.

// repeatableStep: a step that is sent again after its batch has ended would begin the next one, unless it
// is fenced.
func repeatableStep(r *membership.StageRequest) bool {
	return r.Revision != 0 || r.Step != membership.StepAdvance && r.Step != membership.StepStart
}

var verbOnboard = verb[membership.StageRequest, membership.Onboarding]{
	name:       "onboard-node",
	repeatable: repeatableStep,
	run:        (*controllerTerm).onboard,
}

var verbScaleIn = verb[membership.StageRequest, membership.ScaleIn]{
	name:       "scale-in-node",
	repeatable: repeatableStep,
	run:        (*controllerTerm).scaleIn,
}

// Onboard takes a step that gives a node its share, and returns where it stands.
func (p *Plane) Onboard(ctx context.Context, r membership.StageRequest) (membership.Onboarding, error) {
	return ask(p, ctx, verbOnboard, r)
}

// ScaleIn takes a step that takes a node out, and returns where it stands.
func (p *Plane) ScaleIn(ctx context.Context, r membership.StageRequest) (membership.ScaleIn, error) {
	out, err := ask(p, ctx, verbScaleIn, r)
	if r.Step == membership.StepRemove && refusal.Is(err, refusal.NodeRemoved) && r.Node == p.store.get().Node {
		return membership.ScaleIn{Node: r.Node, Removed: true, SafeToRemove: true}, nil // by the next controller
	}
	return out, err
}

func (term *controllerTerm) onboard(ctx context.Context, r membership.StageRequest) (membership.Onboarding, error) {
	for acted := false; ; acted = true {
		e, err := term.gather(ctx, acted)
		if err != nil {
			return membership.Onboarding{}, err
		}
		now, err := membership.JudgeOnboarding(e, r.Node, r.MaxMoves)
		if err != nil || acted {
			return now, err
		}
		key := membership.OnboardingKey(r.Node)
		action, err := membership.StepIn(now, r, term.seen(key))
		if err != nil || len(action.Commands) == 0 {
			term.show(key, r, now.Batch, err)
			return now, err
		}
		if err := term.act(ctx, r, action); err != nil {
			return now, err
		}
	}
}

func (term *controllerTerm) scaleIn(ctx context.Context, r membership.StageRequest) (membership.ScaleIn, error) {
	for acted := false; ; acted = true {
		e, err := term.gather(ctx, acted)
		if err != nil {
			return membership.ScaleIn{}, err
		}
		if e.Nodes[r.Node].Answered {
			e.Clients = term.clientsOf(ctx, r.Node)
		}
		e.Stores = term.plane.CheckStores(ctx, r.Node)
		now := membership.JudgeScaleIn(e, r.Node, r.MaxMoves, r.Skip...)
		if acted {
			return now, nil
		}
		key := membership.ScaleInKey(r.Node)
		action, err := membership.StepOut(e, now, r, term.seen(key))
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
func (term *controllerTerm) act(ctx context.Context, r membership.StageRequest, a membership.StageAction) error {
	for _, cmd := range a.Commands {
		if err := term.submit(ctx, cmd).err; err != nil {
			return err
		}
	}
	if !a.Remove {
		return nil
	}
	options := membership.RemoveOptions{PlacementRevision: r.Revision, Reason: r.Reason}
	return term.remove(ctx, removeRequest{Node: r.Node, Options: options, isStoreJudged: true})
}

// seen is the batch that was shown last under the key of its operation, or nil.
func (term *controllerTerm) seen(key string) *membership.ShownBatch {
	term.mu.Lock()
	defer term.mu.Unlock()
	return term.batches[key]
}

// show remembers the batch that a look at a member is answered with.
func (term *controllerTerm) show(key string, r membership.StageRequest, batch placement.Plan, err error) {
	if err != nil || r.Step != membership.StepLook {
		return
	}
	term.mu.Lock()
	defer term.mu.Unlock()
	if term.batches == nil {
		term.batches = map[string]*membership.ShownBatch{}
	}
	term.batches[key] = &membership.ShownBatch{Plan: batch, MaxMoves: r.MaxMoves}
}
