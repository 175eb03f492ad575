package ops

import (
	"context"
	"fmt"
	"slices"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/plural"
)

// TransferInput says who is to be the controller.
type TransferInput struct {
	To   int32 `name:"node_id" of:"node" doc:"the voter to hand it to (default: any other)"`
	From int32 `name:"-" of:"node" doc:"refuse unless this node is still the controller"`
}

// TransferLeadership hands the controller role over.
var TransferLeadership = define(Op[TransferInput, *adminv1.TransferLeadershipResponse]{
	Info: Info{
		Command: "cluster transfer-leadership", Tool: "cluster_transfer_leadership", Verb: "cluster.transfer",
		Risk: Disruptive, Short: "Hand the controller role to another voter",
	},
	Send: func(ctx context.Context, c Cluster, in TransferInput) (*adminv1.TransferLeadershipResponse, error) {
		return c.Cluster.TransferLeadership(ctx, &adminv1.TransferLeadershipRequest{ToNodeId: in.To, FromNodeId: in.From})
	},
	Plan: planTransfer,
	Summary: func(_ TransferInput, r *adminv1.TransferLeadershipResponse) string {
		if r.GetControllerId() == 0 {
			return fmt.Sprintf("Node %d gave up the controller role; who has it now is not known yet", r.GetFromNodeId())
		}
		return fmt.Sprintf("Node %d is now the controller; it was node %d", r.GetControllerId(), r.GetFromNodeId())
	},
})

// planTransfer foresees the controller's refusals, since a transfer has no dry run.
func planTransfer(
	ctx context.Context, c Cluster, in TransferInput, _ *adminv1.TransferLeadershipResponse,
) (*Plan, error) {
	status, err := Status.Send(ctx, c, None{})
	if err != nil {
		return nil, err
	}
	in.From = status.GetControllerId()
	voters, target := status.GetVoters(), "any other voter"
	if in.To != 0 {
		target = fmt.Sprintf("node %d", in.To)
	}
	p := &Plan{
		What: map[string]any{"from": in.From, "to": in.To}, Revision: status.GetPlacementRevision(), Inputs: &in,
		Summary: fmt.Sprintf("the controller role goes from node %s to %s", idOrUnknown(in.From), target),
	}
	switch {
	case in.To == 0 && len(voters) < 2:
		p.Blocked = &client.Refusal{
			Kind: adminv1.Refusal_PRECONDITION, Reason: "LAST_VOTER", Subject: "controller role",
			Message: fmt.Sprintf("there is no other voter; voters: %v", voters), Advice: "promote another node first",
		}
	case in.To == 0:
	case in.To == in.From:
		p.Summary = fmt.Sprintf("nothing: node %d is the controller", in.To)
	case !slices.Contains(voters, in.To):
		p.Blocked = &client.Refusal{
			Kind: adminv1.Refusal_PRECONDITION, Reason: "NODE_NOT_VOTER", Subject: target,
			Message: fmt.Sprintf("%s is no voter; voters: %v", target, voters), Advice: "choose a voter, or promote it first",
		}
	}
	return p, nil
}

// VotersInput says how many voters are wanted.
type VotersInput struct {
	Voters int32 `arg:"N" doc:"1, 3, 5 or 7, or 0"`
}

// SetVoters sets the number of voters.
var SetVoters = define(Op[VotersInput, *adminv1.SetVotersResponse]{
	Info: Info{
		Command: "cluster voters set N", Risk: Disruptive,
		Short: "Have the controller keep 1, 3, 5 or 7 voters by itself",
		Long: `Have the controller keep 1, 3, 5 or 7 voters by itself.

It promotes active brokers while there are fewer, and a successor before a voter is
decommissioned. It never takes a vote away by itself: see cluster demote-node. With 0
voters are chosen by hand.`,
	},
	Send: func(ctx context.Context, c Cluster, in VotersInput) (*adminv1.SetVotersResponse, error) {
		return c.Cluster.SetVoters(ctx, &adminv1.SetVotersRequest{Voters: in.Voters})
	},
	Summary: func(_ VotersInput, r *adminv1.SetVotersResponse) string {
		if r.GetWantedVoters() == 0 {
			return "Voters are chosen by hand"
		}
		return "The controller keeps " + plural.Count(r.GetWantedVoters(), "voter")
	},
})
