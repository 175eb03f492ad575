package verb

import (
	"context"
	"fmt"
	"sort"
	"strings"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups"
)

type activateInputs struct {
	Broker string `json:"broker" doc:"name or role of the broker"`
	NodeID int64  `json:"node_id" min:"1" doc:"its node id, in place of broker"`
	Reason string `json:"reason" default:"scenario" doc:"a note that is stored with the broker's state"`
}

type activateOutputs struct {
	State   string `json:"state" doc:"state of the broker afterwards"`
	Already bool   `json:"already" doc:"it was active before"`
}

type unloadOutputs struct {
	Operation    int64   `json:"operation" doc:"id of the operation, 0 when there was nothing to do"`
	State        string  `json:"state" doc:"how the operation ended"`
	Moves        int64   `json:"moves" doc:"moves done"`
	Leaders      int64   `json:"leaders" doc:"leaders that the broker still has"`
	Replicas     int64   `json:"replicas" doc:"replicas that it still has"`
	OpenMoves    int64   `json:"open_moves" doc:"moves that still involve it"`
	Retiring     int64   `json:"retiring" doc:"replicas that it has not yet given up"`
	Drained      bool    `json:"drained" doc:"the controller confirms that it is drained"`
	Empty        bool    `json:"empty" doc:"drained, and no replica at all"`
	Certificate  string  `json:"certificate" doc:"what the broker still has, in one line"`
	TookMS       float64 `json:"took_ms" doc:"until the operation ended"`
	BrokerState  string  `json:"broker_state" doc:"state of the broker afterwards"`
	BytesMoved   int64   `json:"bytes_moved" doc:"bytes to copy, as the plan estimates"`
	ReplicaMoves int64   `json:"replica_moves" doc:"replicas that moved to another broker"`
	LeaderMoves  int64   `json:"leader_moves" doc:"partitions that got another leader"`
}

type rebalanceInputs struct {
	MaxMoves int64 `json:"max_moves" default:"0" min:"0" doc:"the most moves in the plan; 0: no limit"`
}

type planOutputs struct {
	Moves        int64  `json:"moves" doc:"partitions in the plan"`
	ReplicaMoves int64  `json:"replica_moves" doc:"replicas that move to another broker"`
	LeaderMoves  int64  `json:"leader_moves" doc:"partitions that get another leader"`
	Before       string `json:"before" doc:"leaders per broker before"`
	After        string `json:"after" doc:"leaders per broker as planned"`
}

type rebalanceOutputs struct {
	Operation int64  `json:"operation" doc:"id of the operation, 0 when there was nothing to do"`
	State     string `json:"state" doc:"how the operation ended; none when there was nothing to do"`
	planOutputs
	TookMS float64 `json:"took_ms" doc:"until the operation ended"`
}

type balanceOutputs struct {
	CV         *float64 `json:"cv" doc:"coefficient of variation of leaders per active broker; none when it has no value"`
	ReplicasCV *float64 `json:"replicas_cv" doc:"coefficient of variation of replicas per active broker"`
	Vector     string   `json:"vector" doc:"leaders per active broker"`
	OwnVector  string   `json:"own_vector" doc:"the same without internal topics, such as the offsets of groups; or unknown"`
	Replicas   string   `json:"replicas" doc:"replicas per active broker"`
	Leaders    int64    `json:"leaders" doc:"leaders in total"`
	MinLeaders int64    `json:"min_leaders" doc:"leaders of the broker with the fewest"`
	Brokers    int64    `json:"brokers" doc:"active brokers"`
}

func init() {
	define(meta{
		op: ops.Activate.Entry, main: "broker", doc: "Let a broker take replicas and leaders.",
		command: "ister admin brokers activate {node_id} --reason '{reason}'",
		note:    "{state}",
	}, activate, nil)
	define(meta{
		op: ops.Unload.Entry, main: "broker",
		doc:     "Drain a broker of its leaders and replicas, and wait until that is done.",
		command: "ister admin brokers unload {node_id} --wait",
		note:    "{certificate}",
		done:    outcomes{waited(isTrue("drained", "certificate", "empty", "leaders", "replicas"))},
	}, unload, certifyAgain)
	define(meta{
		op:      ops.Rebalance.Entry,
		doc:     "Spread leaders and replicas over the active brokers, and wait until that is done.",
		command: "ister admin brokers rebalance[ --max-moves {max_moves}] --wait",
		note:    "{state}, replica moves {replica_moves}, leader moves {leader_moves}",
		core:    true,
	}, rebalance, nil)
	define(meta{
		name: "brokers.plan", needs: []setups.Ability{setups.AbilityAdmin}, risk: spec.ReadOnly,
		doc:     "Report what a rebalance would move now, and change nothing.",
		command: "ister admin brokers rebalance --dry-run[ --max-moves {max_moves}]",
		note:    "replica moves {replica_moves}, leader moves {leader_moves}",
	}, planRebalance, nil)
	define(meta{
		op:      ops.Balance.Entry,
		doc:     "Report how evenly leaders and replicas are spread over the active brokers.",
		command: "ister admin brokers balance --output json",
		note:    "{vector}",
	}, withAdmin(balance), nil)
}

func stateName(s adminv1.Node_State) string { return strings.ToLower(s.String()) }

func activate(ctx context.Context, env *ClusterEnv, in activateInputs) (out activateOutputs, _ error) {
	err := ops.Cluster{Tell: env.Say}.Until(ctx, "", func() (bool, string, error) {
		r, err := perform(ctx, env, ops.Activate, ops.StateInput{BrokerID: int32(in.NodeID), Reason: in.Reason}, ops.Passing...)
		// A node that was admitted a moment ago is refused until it has registered. Other conflicts last.
		if client.IsReason(err, "NODE_STATE_CONFLICT") && isJoining(ctx, env, in.NodeID) {
			return false, "waiting: " + err.Error(), nil
		}
		if err != nil {
			return true, "", fmt.Errorf("activate node %d: %w", in.NodeID, err)
		}
		out = activateOutputs{State: stateName(r.GetBroker().GetState()), Already: r.GetAlready()}
		return true, "", nil
	})
	return out, err
}

// isJoining reports that a node was admitted and has not been activated yet.
func isJoining(ctx context.Context, env *ClusterEnv, id int64) bool {
	b, err := listedNode(ctx, env, id)
	return err == nil && b != nil && b.GetState() == adminv1.Node_JOINING
}

func stateOf(op *adminv1.Operation) string {
	if op == nil {
		return "none"
	}
	return strings.ToLower(op.GetState().String())
}

func unload(ctx context.Context, env *ClusterEnv, in nodeInputs) (unloadOutputs, error) {
	start := time.Now()
	r, err := perform(ctx, env, ops.Unload, ops.UnloadInput{BrokerID: int32(in.NodeID)})
	plan, ended := r.GetPlan(), r.GetOperation()
	out := unloadOutputs{Operation: int64(ended.GetOperationId()), BytesMoved: plan.GetBytesMoved(), ReplicaMoves: int64(plan.GetReplicaMoves()), LeaderMoves: int64(plan.GetLeaderMoves())}
	out.State, out.Moves, out.TookMS = stateOf(ended), int64(ended.GetMovesDone()), since(start)
	// The outcome drained fails the run for an incomplete unload, unless the file expects that or waits on.
	if err != nil && !client.IsReason(err, ops.ReasonUnloadIncomplete) {
		return out, fmt.Errorf("unload node %d: %w", in.NodeID, err)
	}
	out.certify(r.GetCertificate())
	return out, nil
}

// certifyAgain reads the drain certificate of a broker that was unloaded.
func certifyAgain(ctx context.Context, env *ClusterEnv, in nodeInputs, out unloadOutputs) (unloadOutputs, error) {
	r, err := perform(ctx, env, ops.Certificate, ops.BrokerInput{BrokerID: int32(in.NodeID)})
	if err != nil {
		return out, fmt.Errorf("drain certificate of node %d: %w", in.NodeID, err)
	}
	out.certify(r.GetCertificate())
	return out, nil
}

func (out *unloadOutputs) certify(c *adminv1.DrainCertificate) {
	out.Leaders, out.Replicas, out.OpenMoves, out.Retiring = int64(c.GetLeaders()), int64(c.GetReplicas()), int64(c.GetMoves()), int64(c.GetRetiring())
	out.Drained, out.Empty, out.BrokerState = c.GetDrained(), c.GetEmpty(), stateName(c.GetState())
	out.Certificate = fmt.Sprintf("%d leaders, %d replicas, %d moves, %d retiring", out.Leaders, out.Replicas, out.OpenMoves, out.Retiring)
}

// catchUpPatience is how long a rebalance is repeated while it leaves partitions out. A broker that an earlier step has
// restarted may still be catching up.
const catchUpPatience = 15 * time.Second

func rebalance(ctx context.Context, env *ClusterEnv, in rebalanceInputs) (out rebalanceOutputs, err error) {
	start := time.Now()
	err = poll(ctx, time.Second, func() (bool, string, error) {
		out, err = rebalanceOnce(ctx, env, in)
		mayRepeat := in.MaxMoves == 0 && time.Since(start) < catchUpPatience
		if mayRepeat && client.IsReason(err, ops.ReasonRebalanceIncomplete) {
			return false, err.Error(), nil
		}
		return true, "", err
	})
	return out, err
}

func rebalanceOnce(ctx context.Context, env *ClusterEnv, in rebalanceInputs) (rebalanceOutputs, error) {
	start := time.Now()
	r, err := perform(ctx, env, ops.Rebalance, ops.RebalanceInput{MaxMoves: int32(in.MaxMoves)})
	if r == nil {
		return rebalanceOutputs{}, fmt.Errorf("rebalance: %w", err)
	}
	sayWarnings(env, r.GetPlan().GetFindings())
	op := r.GetOperation()
	return rebalanceOutputs{int64(op.GetOperationId()), stateOf(op), outputsOfPlan(env, r.GetPlan()), since(start)}, err
}

func planRebalance(ctx context.Context, env *ClusterEnv, in rebalanceInputs) (planOutputs, error) {
	r, err := perform(ctx, env, ops.Rebalance, ops.RebalanceInput{MaxMoves: int32(in.MaxMoves), DryRun: true})
	if err != nil {
		return planOutputs{}, fmt.Errorf("rebalance: %w", err)
	}
	return outputsOfPlan(env, r.GetPlan()), nil
}

func outputsOfPlan(env *ClusterEnv, plan *adminv1.Plan) planOutputs {
	return planOutputs{
		Moves: int64(len(plan.GetMoves())), ReplicaMoves: int64(plan.GetReplicaMoves()), LeaderMoves: int64(plan.GetLeaderMoves()),
		Before: leaderVector(env, plan.GetBefore()), After: leaderVector(env, plan.GetAfter()),
	}
}

func leaderVector(env *ClusterEnv, b *adminv1.Balance) string {
	return balanceVector(env, b, func(l *adminv1.Load) int32 { return l.GetLeaders() })
}

// balanceVector is "b1 3, b2 3, b3 3, b4 3".
func balanceVector(env *ClusterEnv, b *adminv1.Balance, count func(*adminv1.Load) int32) string {
	var parts []string
	for _, l := range b.GetBrokers() {
		parts = append(parts, fmt.Sprintf("%s %d", env.label(int64(l.GetBrokerId())), count(l)))
	}
	sort.Strings(parts)
	return strings.Join(parts, ", ")
}

func balance(ctx context.Context, env *ClusterEnv, admin *client.Client, _ none) (balanceOutputs, error) {
	answer, err := ops.Balance.Call(ctx, admin, ops.BalanceInput{})
	if err != nil {
		return balanceOutputs{}, fmt.Errorf("balance: %w", err)
	}
	b := answer.GetBalance()
	out := balanceOutputs{
		Vector: leaderVector(env, b), Replicas: balanceVector(env, b, func(l *adminv1.Load) int32 { return l.GetReplicas() }),
		Leaders: int64(b.GetLeaders()), Brokers: int64(b.GetBrokerCount()),
	}
	out.OwnVector = "unknown"
	if own, isKnown := CensusOf(env).leaders(ctx); isKnown {
		out.OwnVector = balanceVector(env, b, func(l *adminv1.Load) int32 { return own[l.GetBrokerId()] })
	}
	if cv := b.GetCoefficientOfVariation(); cv != nil {
		out.CV = &cv.Value
	}
	if cv := b.GetReplicasCoefficientOfVariation(); cv != nil {
		out.ReplicasCV = &cv.Value
	}
	for i, l := range b.GetBrokers() {
		if i == 0 || int64(l.GetLeaders()) < out.MinLeaders {
			out.MinLeaders = int64(l.GetLeaders())
		}
	}
	return out, nil
}
