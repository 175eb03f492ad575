package ops

import (
	"cmp"
	"context"

	"google.golang.org/protobuf/proto"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
)

// Plan is what an operation would do now. The MCP server shows it, and acts only while it holds.
type Plan struct {
	// What identifies the change. It stays the same while nothing changes, so it has no time and no estimate.
	What map[string]any
	// Moves is the controller's plan, if partitions move. It follows the measured load, so it is no part of What.
	Moves *adminv1.Plan
	// Note is shown, and may change from call to call.
	Note any
	// Loads is what each broker carries before and after; nil if nothing moves, or if that is not known.
	Loads   []LoadRow
	Summary string
	// Blocked says why it cannot be done now.
	Blocked *client.Refusal
	// Revision is the placement revision that the plan is bound to; 0: none.
	Revision uint64
	// Inputs carry out exactly this plan. The default is the given inputs with Revision as their PlacementRevision.
	Inputs any
	// DryRun is the response to the dry run, if there was one. Entry.Plan sets it.
	DryRun proto.Message
}

// Plan says what Run would do now, and changes nothing.
func (e *Entry) Plan(ctx context.Context, c Cluster, in any) (_ *Plan, err error) {
	// The revision is read before the dry run, so that a change between the two makes the plan stale.
	var revision uint64
	_, bringsRevision := e.Response.(interface{ GetPlan() *adminv1.Plan })
	if fieldOf(in, revisionField).IsValid() && !bringsRevision {
		if revision, err = c.placementRevision(ctx); err != nil {
			return nil, err
		}
	}
	response := e.Response
	if dry := clone(in); fieldOf(dry, dryRunField).IsValid() {
		fieldOf(dry, dryRunField).SetBool(true)
		if response, err = e.steps.send(ctx, c, dry); err != nil {
			return nil, err
		}
	}
	p, err := e.steps.plan(ctx, c, in, response)
	if err != nil {
		return nil, err
	}
	p.DryRun = response
	p.Revision = cmp.Or(p.Revision, revision)
	if p.Inputs == nil {
		p.Inputs = clone(in)
		if fence := fieldOf(p.Inputs, revisionField); fence.IsValid() {
			fence.SetUint(p.Revision)
		}
	}
	return p, nil
}

// plainPlan is the plan of an operation that says no more about it than its inputs do.
func (e *Entry) plainPlan(in any) *Plan {
	what := map[string]any{}
	for _, input := range e.Inputs {
		if input.IsRequired && input.Name != "" {
			what[input.Name] = input.Field(in)
		}
	}
	return &Plan{What: what, Summary: lowerFirst(e.Short)}
}

func (c Cluster) placementRevision(ctx context.Context) (uint64, error) {
	status, err := Status.Send(ctx, c, None{})
	return status.GetPlacementRevision(), err
}
