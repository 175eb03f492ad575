package ops

import (
	"context"
	"fmt"
	"strings"

	"github.com/ister-mq/ister/admin/adminv1"
)

// StateInput asks for another state of a broker.
type StateInput struct {
	BrokerID int32 `arg:"ID" of:"node" doc:"the broker"`
	Reason   string
	DryRun   bool
}

// Activate makes a broker active.
var Activate = define(Op[StateInput, *adminv1.ActivateResponse]{
	Info: Info{
		Command: "brokers activate ID", Tool: "brokers_activate", Verb: "broker.activate",
		Risk: Additive, IsRepeatable: true,
		Short: "Let a broker take replicas and lead",
		Long: `Let a broker take replicas and lead: a new one, or one that was cordoned or unloaded.

Nothing moves to it by itself: next is brokers rebalance.`,
	},
	Send: func(ctx context.Context, c Cluster, in StateInput) (*adminv1.ActivateResponse, error) {
		return c.Brokers.Activate(ctx, &adminv1.ActivateRequest{BrokerId: in.BrokerID, Reason: in.Reason, DryRun: in.DryRun})
	},
	Summary: func(in StateInput, r *adminv1.ActivateResponse) string {
		return becomes("broker", in.BrokerID, "active", r)
	},
})

// Cordon cordons a broker.
var Cordon = define(Op[StateInput, *adminv1.CordonResponse]{
	Info: Info{
		Command: "brokers cordon ID", Tool: "brokers_cordon", Risk: Additive, IsRepeatable: true,
		Short: "Keep new replicas off a broker; it keeps what it has",
	},
	Send: func(ctx context.Context, c Cluster, in StateInput) (*adminv1.CordonResponse, error) {
		return c.Brokers.Cordon(ctx, &adminv1.CordonRequest{BrokerId: in.BrokerID, Reason: in.Reason, DryRun: in.DryRun})
	},
	Summary: func(in StateInput, r *adminv1.CordonResponse) string {
		return becomes("broker", in.BrokerID, "cordoned", r)
	},
})

// Uncordon ends a cordon.
var Uncordon = define(Op[StateInput, *adminv1.UncordonResponse]{
	Info: Info{
		Command: "brokers uncordon ID", Tool: "brokers_uncordon", Risk: Additive, IsRepeatable: true,
		Short: "End a cordon: the broker takes new replicas again",
	},
	Send: func(ctx context.Context, c Cluster, in StateInput) (*adminv1.UncordonResponse, error) {
		return c.Brokers.Uncordon(ctx, &adminv1.UncordonRequest{BrokerId: in.BrokerID, Reason: in.Reason, DryRun: in.DryRun})
	},
	Summary: func(in StateInput, r *adminv1.UncordonResponse) string {
		return becomes("broker", in.BrokerID, "active", r)
	},
})

// stateChange is the response to a request for another state or role.
type stateChange interface {
	GetAlready() bool
	GetDryRun() bool
}

// becomes says what has become of a broker or node.
func becomes(noun string, id int32, state string, r stateChange) string {
	capital := strings.ToUpper(noun[:1]) + noun[1:]
	switch {
	case r.GetAlready():
		return fmt.Sprintf("%s %d is %s already; nothing was changed", capital, id, state)
	case r.GetDryRun():
		return fmt.Sprintf("Dry run: %s %d would become %s; nothing was changed", noun, id, state)
	}
	return fmt.Sprintf("%s %d is now %s", capital, id, state)
}
