package ops

import (
	"context"
	"fmt"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
)

// AddInput names a broker that was started with --join.
type AddInput struct {
	NodeAddr string `arg:"ADDRESS" of:"address" doc:"admin address of the broker"`
	DryRun   bool
}

// AddBroker brings a new broker into service.
var AddBroker = define(Op[AddInput, *adminv1.AddNodeResponse]{
	Info: Info{
		Command: "brokers add ADDRESS", Tool: "cluster_add_node", Risk: Additive, IsRepeatable: true,
		Short: "Bring a new broker into service: admit it, let it catch up, give it its share",
		Long: `Bring a new broker into service: admit it, let it catch up, give it its share.

ADDRESS is the admin address of a broker that was started with --join; brokers that
wait are listed by cluster members. The controller does the rest by itself: the broker
reads the metadata, votes if the cluster wants more voters, becomes active, and takes
its share of leaders and replicas. Repeating the command is fine, also after a failure.

With --wait the exit status is 4 if an outage, a wrong address or a full disk keeps a part of
its share from it. It is in service all the same.`,
		Example: "  ister admin brokers add 10.0.0.4:50051 --wait",
	},
	Send: func(ctx context.Context, c Cluster, in AddInput) (*adminv1.AddNodeResponse, error) {
		return c.admit(ctx, admission{address: in.NodeAddr, serves: true, isDryRun: in.DryRun})
	},
	Plan: planAddition,
	Wait: func(ctx context.Context, c Cluster, _ AddInput, r *adminv1.AddNodeResponse) error {
		if err := c.WaitInService(ctx, r.GetNodeId()); err != nil {
			return err
		}
		member, err := c.member(ctx, r.GetNodeId())
		r.Role = member.GetRole()
		return err
	},
	Judge: func(ctx context.Context, c Cluster, _ AddInput, r *adminv1.AddNodeResponse, hasEnded bool) client.Result {
		if !hasEnded {
			return client.Whole
		}
		return c.ShareResult(ctx, r.GetNodeId())
	},
})

// planAddition is bound to no revision: the controller plans the moves once the broker is active.
func planAddition(_ context.Context, _ Cluster, in AddInput, dry *adminv1.AddNodeResponse) (*Plan, error) {
	p := &Plan{
		What: map[string]any{"adds": in.NodeAddr}, Loads: loadsOfForecast(dry.GetForecast()),
		Summary: "the broker at " + in.NodeAddr + " joins, votes if more voters are wanted, and gets its share of " +
			"leaders and replicas from the others" + Obstacles(dry.GetForecast().GetWarnings()),
	}
	if dry.GetAlready() {
		p.Summary = fmt.Sprintf("the broker at %s is the member %d already, and is brought into service if it is not",
			in.NodeAddr, dry.GetNodeId())
	}
	return p, nil
}

// admission asks the controller to admit the broker at an admin address.
type admission struct {
	address  string
	serves   bool  // the controller also brings it into service
	replaces int32 // the broker that is decommissioned then; 0: none
	isDryRun bool
}

func (c Cluster) admit(ctx context.Context, a admission) (*adminv1.AddNodeResponse, error) {
	return c.Cluster.AddNode(ctx, &adminv1.AddNodeRequest{
		NodeAddr: a.address, Serve: a.serves, Replaces: a.replaces, DryRun: a.isDryRun,
	})
}
