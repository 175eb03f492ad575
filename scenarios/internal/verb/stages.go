package verb

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

type preflightInputs struct {
	Change string  `json:"change" required:"true" enum:"join|decommission|remove|upgrade" doc:"the change that is judged"`
	Nodes  []int64 `json:"nodes" doc:"node ids; for an upgrade, the default is all"`
}

type preflightOutputs struct {
	Ready    bool   `json:"ready" doc:"nothing stands in the way"`
	Blockers int64  `json:"blockers" doc:"findings that block the change"`
	First    string `json:"first" doc:"the first of them, with its code"`
	Gates    int64  `json:"gates" doc:"for a join: the checks that the broker passes"`
}

type onboardInputs struct {
	NodeID   int64 `json:"node_id" required:"true" min:"1" doc:"node id of the new broker"`
	MaxMoves int64 `json:"max_moves" default:"3" min:"1" max:"5" doc:"moves of a batch"`
	Batches  int64 `json:"batches" default:"0" doc:"how many batches; 0: until it has its share"`
}

type onboardOutputs struct {
	Batches  int64   `json:"batches" doc:"batches that were run"`
	Moves    int64   `json:"moves" doc:"moves in them"`
	Most     int64   `json:"most" doc:"moves of the largest"`
	Balanced bool    `json:"balanced" doc:"it has its share"`
	Replicas int64   `json:"replicas" doc:"replicas that it has"`
	Leaders  int64   `json:"leaders" doc:"partitions that it leads"`
	Stale    string  `json:"stale" doc:"the reason with which a plan of an outdated placement revision was refused"`
	TookMS   float64 `json:"took_ms" doc:"until the last batch had ended"`
}

type scaleInInputs struct {
	NodeID   int64  `json:"node_id" required:"true" min:"1" doc:"node id of the broker"`
	Step     string `json:"step" required:"true" enum:"status|start|drain|advance|cancel|remove" doc:"what is done; advance goes on until it is empty"`
	MaxMoves int64  `json:"max_moves" default:"5" min:"1" max:"5" doc:"moves of a batch"`
}

type scaleInOutputs struct {
	State    string  `json:"state" doc:"state of the broker"`
	Safe     bool    `json:"safe" doc:"it is safe to remove"`
	Removed  bool    `json:"removed" doc:"it is removed"`
	Blockers int64   `json:"blockers" doc:"what keeps it from being removed"`
	Codes    string  `json:"codes" doc:"their codes and objects"`
	Leaders  int64   `json:"leaders" doc:"partitions that it leads"`
	Replicas int64   `json:"replicas" doc:"replicas that it has"`
	Batches  int64   `json:"batches" doc:"batches of moves that were run"`
	TookMS   float64 `json:"took_ms" doc:"until it was done"`
}

func init() {
	define(meta{
		op:      ops.Preflight.Entry,
		doc:     "Report what would block a join, a removal or an upgrade, and change nothing.",
		command: "ister admin cluster preflight {change}[ {nodes}]", note: "ready {ready}, blockers {blockers}, {first}",
	}, withAdmin(preflight), nil)
	define(meta{
		op:  ops.Onboard.Entry,
		doc: "Move a new broker's share of the replicas to it, in small batches.",
		command: "ister admin cluster onboarding advance {node_id} --max-moves {max_moves} --wait; " +
			"<again until it has its share>",
		note: "batches {batches}, moves {moves}, replicas {replicas}",
	}, withAdmin(onboard), nil)
	define(meta{
		op:      ops.ScaleIn.Entry,
		doc:     "Take one step of removing a broker in stages, or cancel the removal, and wait until that is done.",
		command: "ister admin cluster scale-in {step} {node_id}", note: "{state}, replicas {replicas}, safe {safe}, {codes}",
	}, scaleIn, nil)
}

func preflight(ctx context.Context, _ *ClusterEnv, admin *client.Client, in preflightInputs) (preflightOutputs, error) {
	request := ops.PreflightInput{Change: in.Change}
	for _, id := range in.Nodes {
		request.NodeIDs = append(request.NodeIDs, int32(id))
	}
	r, err := ops.Preflight.Call(ctx, admin, request)
	if err != nil {
		return preflightOutputs{}, fmt.Errorf("preflight of %s: %w", in.Change, err)
	}
	out := preflightOutputs{Ready: r.GetReady()}
	for _, f := range r.GetFindings() {
		if f.GetSeverity() != adminv1.Finding_ERROR {
			continue
		}
		if out.Blockers++; out.Blockers == 1 {
			out.First = f.GetCode() + ": " + f.GetMessage()
		}
	}
	for _, g := range r.GetGates() {
		if g.GetVerdict() == adminv1.Gate_PASSED {
			out.Gates++
		}
	}
	return out, nil
}

func onboard(ctx context.Context, _ *ClusterEnv, admin *client.Client, in onboardInputs) (onboardOutputs, error) {
	start := time.Now()
	var out onboardOutputs
	id, moves := int32(in.NodeID), int32(in.MaxMoves)
	for {
		now, err := ops.Onboarding.Call(ctx, admin, ops.BatchInput{NodeID: id, MaxMoves: moves})
		if err != nil {
			return out, fmt.Errorf("look at the onboarding of node %d: %w", id, err)
		}
		out.Balanced, out.Replicas, out.Leaders, out.TookMS = now.GetBalanced(), int64(now.GetReplicas()), int64(now.GetLeaders()), since(start)
		if now.GetRunning() {
			if err := sleep.For(ctx, lookEvery); err != nil {
				return out, err
			}
			continue
		}
		if now.GetBalanced() || in.Batches > 0 && out.Batches == in.Batches {
			return out, nil
		}
		if b := now.GetBlockers(); len(b) > 0 {
			return out, fmt.Errorf("node %d cannot get its share: %s; %s", id, b[0].GetMessage(), b[0].GetRemedy())
		}
		revision := now.GetPlan().GetPlacementRevision()
		request := ops.OnboardInput{NodeID: id, MaxMoves: moves, PlacementRevision: revision}
		if out.Batches == 0 { // a plan that was not shown, or is not of now, must not be started
			request.PlacementRevision = revision - 1
			_, err := ops.Onboard.Call(ctx, admin, request)
			if r := client.AsRefusal(err); r != nil {
				out.Stale = r.Reason
			}
			request.PlacementRevision = revision
		}
		switch _, err := ops.Onboard.Do(ctx, ops.Cluster{Client: admin}, request); {
		case client.IsReason(err, "STALE_REVISION"):
			continue // something else moved: plan again
		case err != nil:
			return out, fmt.Errorf("start a batch for node %d: %w", id, err)
		}
		n := int64(len(now.GetPlan().GetMoves()))
		out.Batches, out.Moves, out.Most = out.Batches+1, out.Moves+n, max(out.Most, n)
	}
}

func scaleIn(ctx context.Context, env *ClusterEnv, in scaleInInputs) (out scaleInOutputs, _ error) {
	start := time.Now()
	request := ops.ScaleInInput{NodeID: int32(in.NodeID), Step: in.Step, MaxMoves: int32(in.MaxMoves), Reason: "scenario"}
	// step looks, and takes the step on what it has seen.
	step := func(admin *client.Client) (isDone bool, waitsFor string, _ error) {
		now, err := ops.ScaleInStatus.Call(ctx, admin, ops.BatchInput{NodeID: request.NodeID, MaxMoves: request.MaxMoves})
		if err != nil {
			return false, "", err
		}
		out.read(now)
		isEmpty := now.GetReplicas() == 0 && now.GetOperationId() == 0
		switch {
		case in.Step == "status", in.Step == "remove" && now.GetRemoved(), in.Step == "advance" && isEmpty:
			return true, "", nil
		case now.GetOperationId() != 0 && in.Step != "cancel":
			return false, fmt.Sprintf("a batch is under way, %d replicas are left", now.GetReplicas()), nil
		case in.Step == "remove", in.Step == "advance":
			request.Revision = now.GetRevision()
		}
		after, err := ops.ScaleIn.Do(ctx, ops.Cluster{Client: admin}, request)
		if err != nil {
			return false, "", err
		}
		out.read(after)
		if in.Step == "advance" {
			out.Batches++
		}
		return in.Step != "advance", fmt.Sprintf("%d replicas are left", after.GetReplicas()), nil
	}
	err := poll(ctx, lookEvery, func() (isDone bool, waitsFor string, err error) {
		err = insist(ctx, env, append([]string{"STALE_REVISION"}, ops.Passing...), func(admin *client.Client) (err error) {
			isDone, waitsFor, err = step(admin)
			return err
		})
		return isDone, waitsFor, err
	})
	out.TookMS = since(start)
	if err != nil {
		return out, fmt.Errorf("scale-in %s of node %d: %w", in.Step, in.NodeID, err)
	}
	return out, nil
}

func (out *scaleInOutputs) read(r *adminv1.ScaleIn) {
	out.State, out.Safe, out.Removed = stateName(r.GetState()), r.GetSafeToRemove(), r.GetRemoved()
	out.Leaders, out.Replicas, out.Blockers = int64(r.GetLeaders()), int64(r.GetReplicas()), int64(len(r.GetBlockers()))
	codes := xslices.Map(r.GetBlockers(), func(b *adminv1.Finding) string { return b.GetCode() + " " + b.GetObject() })
	out.Codes = strings.Join(codes, ", ")
}
