package ops

import (
	"context"
	"fmt"
	"slices"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// ReplaceInput names a broker and its successor.
type ReplaceInput struct {
	BrokerID int32  `arg:"ID" flag:"-" of:"node" doc:"the broker that goes"`
	NodeAddr string `flag:"with" of:"address" required:"true" doc:"admin address of the new broker, started with --join"`
	DryRun   bool
}

// Replacement is the departure of the old broker, with the admission of the new one.
type Replacement struct {
	*adminv1.DecommissionResponse
	Added *adminv1.AddNodeResponse
}

// Replace puts a new broker in the place of another. Its Send returns once the new one is active.
var Replace = define(Op[ReplaceInput, Replacement]{
	Info: Info{
		Command: "brokers replace ID --with ADDRESS", Tool: "brokers_replace",
		Risk: Destructive, IsRepeatable: true, RemovesBrokers: true,
		Short: "Put a new broker in the place of another, which may be down for ever",
		Long: `Put a new broker in the place of another, which may be down for ever.

The new one, started with --join, is brought into service as by brokers add. Then the old
one is drained and removed as by brokers remove; when it is down, its replicas are made anew
from the others. The new one can have the addresses of one that is down. Repeating the
command is fine, also after a failure.`,
		Example: "  ister admin brokers replace 2 --with 10.0.0.4:50051 --wait",
	},
	Send: replace,
	// The plan is bound to no revision: leaders that change meanwhile, as after a loss, do not change what it does.
	Plan: func(_ context.Context, _ Cluster, in ReplaceInput, dry Replacement) (*Plan, error) {
		return &Plan{
			What:  map[string]any{"adds": in.NodeAddr, "removes": in.BrokerID},
			Loads: loadsOfForecast(dry.Added.GetForecast()),
			Summary: fmt.Sprintf("the broker at %s comes into service; broker %d is drained, removed, and its id is "+
				"retired for ever", in.NodeAddr, in.BrokerID) + Obstacles(dry.GetWarnings()),
		}, nil
	},
	Wait: waitReplaced,
	Summary: func(in ReplaceInput, r Replacement) string {
		old := "leaves"
		switch {
		case len(r.GetDepartures()) == 0:
			return fmt.Sprintf("The new broker is not in service yet; broker %d stays until then", in.BrokerID) +
				Obstacles(r.GetWarnings())
		case haveLeft(r.GetDepartures()):
			old = "has left the cluster"
		}
		return fmt.Sprintf("Broker %d is in service; broker %d %s", r.Added.GetNodeId(), in.BrokerID, old) +
			Obstacles(r.GetWarnings())
	},
})

func replace(ctx context.Context, c Cluster, in ReplaceInput) (Replacement, error) {
	admit := func(isDryRun bool) (added *adminv1.AddNodeResponse, err error) {
		err = c.Insist(ctx, []string{"NODE_NOT_CAUGHT_UP", "MEMBERSHIP_CHANGE_PENDING"}, func() (err error) {
			added, err = c.admit(ctx, admission{address: in.NodeAddr, serves: true, replaces: in.BrokerID, isDryRun: isDryRun})
			return err
		})
		return added, err
	}
	// Only a dry run has the forecast, whose warnings may say why the replacement does not end.
	added, err := admit(true)
	warnings := added.GetForecast().GetWarnings()
	if err == nil && !in.DryRun {
		added, err = admit(false)
	}
	if err != nil {
		return Replacement{}, err
	}
	r := Replacement{&adminv1.DecommissionResponse{Warnings: warnings}, added}
	if in.DryRun {
		return r, nil
	}
	c.warn(warnings)
	if err := c.waitMember(ctx, added.GetNodeId(), isActive); err != nil {
		return r, err
	}
	if !slices.ContainsFunc(warnings, isWarning) {
		later := c.capacityWarnings(ctx, in.BrokerID)
		c.warn(later)
		r.Warnings = slices.Concat(warnings, later)
	}
	r.Departures, err = c.departures(ctx, in.BrokerID)
	return r, err
}

// capacityWarnings says what the other brokers cannot take over from one that leaves. The controller may know the disk
// and the limits of its successor only once that is active.
func (c Cluster) capacityWarnings(ctx context.Context, old int32) []*adminv1.Finding {
	const code = "CAPACITY_AT_RISK"
	r, err := decommission(ctx, c, DecommissionInput{NodeIDs: []int32{old}, DryRun: true})
	if err != nil && !client.IsReason(err, "NODE_REMOVED") { // The replacement goes on all the same.
		return []*adminv1.Finding{{
			Code: code, Severity: adminv1.Finding_WARNING, Object: fmt.Sprintf("node %d", old),
			Message: "it is unknown whether the other brokers can take its load: " + err.Error(),
		}}
	}
	return xslices.Filter(r.GetWarnings(), func(f *adminv1.Finding) bool { return f.GetCode() == code })
}

func waitReplaced(ctx context.Context, c Cluster, in ReplaceInput, r Replacement) error {
	gone, err := c.WaitGone(ctx, in.BrokerID)
	if err != nil {
		return err
	}
	r.Departures = gone
	if err := c.WaitInService(ctx, r.Added.GetNodeId()); err != nil {
		return err
	}
	obstacles, _ := c.whyBelowShare(ctx, r.Added.GetNodeId()) // The old broker is gone, so the replacement is whole.
	c.warn(obstacles)
	return nil
}
