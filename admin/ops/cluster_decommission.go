package ops

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// DecommissionInput names brokers that are to leave, or to stay after all.
type DecommissionInput struct {
	NodeIDs           []int32 `arg:"ID..." name:"node_id" of:"node" doc:"the broker"`
	Cancel            bool    `name:"-" doc:"take brokers back that have not left yet"`
	Reason            string
	PlacementRevision uint64
	DryRun            bool
}

// Decommission drains and removes brokers.
var Decommission = define(Op[DecommissionInput, *adminv1.DecommissionResponse]{
	Info: Info{
		Command: "cluster decommission ID...", Tool: "cluster_decommission", Verb: "cluster.decommission",
		Risk: Destructive, IsRepeatable: true, RemovesBrokers: true,
		Short: "Drain brokers and remove them for ever, without another command",
		Long: `Drain brokers and remove them for ever, without another command.

Every replica moves to another broker, the controller role and the vote go on, the id
is retired, and the broker's process ends with exit status 10. A broker that is down is
decommissioned without being asked. Nothing begins while the others cannot hold what the
topics want.

The command returns at once; --wait follows it to the end, and cluster moves shows the
moves. Until a broker is empty, --cancel takes it back.`,
		Example: `  ister admin cluster decommission 4 5 --wait
  ister admin cluster decommission 5 --cancel`,
	},
	Send: decommission,
	Plan: planDecommission,
	Wait: waitDecommissioned,
	Summary: func(in DecommissionInput, r *adminv1.DecommissionResponse) string {
		if haveLeft(r.GetDepartures()) {
			return fmt.Sprintf("Broker %d has left the cluster", in.NodeIDs[0])
		}
		return fmt.Sprintf("Node %d is being decommissioned", in.NodeIDs[0]) + Warnings(r.GetWarnings())
	},
})

// NodeInput names a member.
type NodeInput struct {
	NodeID int32 `arg:"ID" of:"node" doc:"the broker"`
}

// CancelDecommission is Decommission with Cancel. It has less risk, and so a tool of its own.
var CancelDecommission = define(Op[NodeInput, *adminv1.DecommissionResponse]{
	Info: Info{Tool: "cluster_decommission_cancel", Risk: Additive, IsRepeatable: true, Short: "Take a decommission back"},
	Send: func(ctx context.Context, c Cluster, in NodeInput) (*adminv1.DecommissionResponse, error) {
		return decommission(ctx, c, DecommissionInput{NodeIDs: []int32{in.NodeID}, Cancel: true})
	},
	Wait: func(ctx context.Context, c Cluster, in NodeInput, r *adminv1.DecommissionResponse) error {
		return waitTakenBack(ctx, c, []int32{in.NodeID}, r)
	},
	Summary: func(in NodeInput, _ *adminv1.DecommissionResponse) string {
		return fmt.Sprintf("Node %d stays; it is activated and gets its share again", in.NodeID)
	},
})

func decommission(ctx context.Context, c Cluster, in DecommissionInput) (*adminv1.DecommissionResponse, error) {
	return c.Cluster.Decommission(ctx, &adminv1.DecommissionRequest{
		NodeIds: in.NodeIDs, Cancel: in.Cancel, Reason: in.Reason, PlacementRevision: in.PlacementRevision,
		DryRun: in.DryRun,
	})
}

// planDecommission plans for one broker, which is what a tool takes.
func planDecommission(
	ctx context.Context, c Cluster, in DecommissionInput, dry *adminv1.DecommissionResponse,
) (*Plan, error) {
	id, note := in.NodeIDs[0], map[string]any{}
	p := &Plan{
		What: map[string]any{"decommissions": id}, Note: note, Loads: loadsOfForecast(dry.GetForecast()),
		Summary: fmt.Sprintf("node %d is drained, leaves the cluster, and its id is retired for ever", id) +
			Warnings(dry.GetWarnings()),
		Blocked: blockedBy(fmt.Sprintf("node %d cannot be decommissioned", id), dry.GetObstacles()),
	}
	for _, d := range dry.GetDepartures() {
		note["replicas"], note["leaders"] = d.GetReplicas(), d.GetLeaders()
	}
	if unload := c.unloadBeforeLeaving(ctx, id); unload != nil {
		p.Summary += "; for that: " + describeMoves(unload)
		note["bytes_moved"] = fmt.Sprint(unload.GetBytesMoved())
	} else {
		p.Summary += "; how many bytes move for that is not known"
	}
	return p, nil
}

func waitDecommissioned(ctx context.Context, c Cluster, in DecommissionInput, r *adminv1.DecommissionResponse) error {
	if in.Cancel {
		return waitTakenBack(ctx, c, in.NodeIDs, r)
	}
	c.warn(xslices.Filter(r.GetWarnings(), func(f *adminv1.Finding) bool { // while it can still be cancelled
		return f.GetCode() == "QUORUM_SMALL" || f.GetCode() == "CAPACITY_AT_RISK"
	}))
	last, err := c.WaitGone(ctx, in.NodeIDs...)
	if last != nil {
		r.Departures = last
	}
	return err
}

func waitTakenBack(ctx context.Context, c Cluster, ids []int32, r *adminv1.DecommissionResponse) (err error) {
	for _, id := range ids {
		if err := c.WaitInService(ctx, id); err != nil {
			return err
		}
	}
	r.Departures, err = c.departures(ctx, ids...)
	return err
}

// DeparturesInput names brokers. Without any, it means all that leave.
type DeparturesInput struct{ NodeIDs []int32 }

// Departures tells how far brokers are on their way out.
var Departures = define(Op[DeparturesInput, *adminv1.GetDecommissionResponse]{
	Info: Info{Tool: "cluster_departures", Risk: ReadOnly, Short: "List the brokers that are being decommissioned"},
	Send: func(ctx context.Context, c Cluster, in DeparturesInput) (*adminv1.GetDecommissionResponse, error) {
		return c.Cluster.GetDecommission(ctx, &adminv1.GetDecommissionRequest{NodeIds: in.NodeIDs})
	},
	Summary: func(_ DeparturesInput, r *adminv1.GetDecommissionResponse) string {
		return plural.Count(len(r.GetDepartures()), "broker") + " on the way out" + Obstacles(Blockers(r.GetDepartures()))
	},
})

func (c Cluster) departures(ctx context.Context, ids ...int32) ([]*adminv1.Departure, error) {
	r, err := Departures.Send(ctx, c, DeparturesInput{ids})
	return r.GetDepartures(), err
}

// Blockers lists what keeps brokers from leaving.
func Blockers(departures []*adminv1.Departure) []*adminv1.Finding {
	return slices.Concat(xslices.Map(departures, (*adminv1.Departure).GetBlockers)...)
}

func haveLeft(departures []*adminv1.Departure) bool {
	return len(departures) > 0 && xslices.Count(departures, (*adminv1.Departure).GetRemoved) == len(departures)
}

// WaitGone follows brokers until all have left, and returns what it saw last.
func (c Cluster) WaitGone(ctx context.Context, ids ...int32) (last []*adminv1.Departure, err error) {
	const unfinished = "the brokers have not left yet, and the controller goes on"
	err = c.Until(ctx, unfinished, func() (bool, string, error) {
		now, err := c.departures(ctx, ids...)
		if gone := (*client.Unreachable)(nil); errors.As(err, &gone) {
			err = fmt.Errorf("the broker that was asked does not answer any more, which is right if it was to leave; "+
				"ask another one with --admin-addr: %w", err)
		}
		if err != nil {
			return false, "", err
		}
		last = now
		isDone, words := true, []string{}
		for _, d := range now {
			if !d.GetRemoved() && !d.GetLeaving() {
				return false, "", &client.Refusal{
					Kind: adminv1.Refusal_PRECONDITION, Reason: "NODE_STATE_CONFLICT", Subject: fmt.Sprint(d.GetNodeId()),
					Message: fmt.Sprintf("broker %d stays: its removal was cancelled", d.GetNodeId()),
					Advice:  "keep its machine, or repeat this command if the broker is to go after all",
				}
			}
			isDone, words = isDone && d.GetRemoved(), append(words, describe(d))
		}
		return isDone, strings.Join(words, "; "), nil
	})
	return last, err
}

func describe(d *adminv1.Departure) string {
	id, state := d.GetNodeId(), strings.ToLower(d.GetState().String())
	switch {
	case d.GetRemoved():
		return fmt.Sprintf("broker %d is removed", id)
	case len(d.GetBlockers()) > 0:
		return fmt.Sprintf("broker %d waits: %s (see `cluster health`)", id, d.GetBlockers()[0].GetMessage())
	case d.GetReplicas() == 1:
		return fmt.Sprintf("broker %d is %s with 1 replica", id, state)
	}
	return fmt.Sprintf("broker %d is %s with %d replicas", id, state, d.GetReplicas())
}
