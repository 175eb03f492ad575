package verb

import (
	"cmp"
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
	Operation    int64   `json:"operation" doc:"id of the operation, 0 when there was nothing to do"`
	State        string  `json:"state" doc:"how the operation ended; none when there was nothing to do"`
	Moves        int64   `json:"moves" doc:"partitions in the plan"`
	ReplicaMoves int64   `json:"replica_moves" doc:"replicas that move to another broker"`
	LeaderMoves  int64   `json:"leader_moves" doc:"partitions that get another leader"`
	Before       string  `json:"before" doc:"leaders per broker before"`
	After        string  `json:"after" doc:"leaders per broker as planned"`
	TookMS       float64 `json:"took_ms" doc:"until the operation ended"`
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
		name: "broker.activate", main: "broker", needs: []setups.Ability{setups.AbilityAdmin}, risk: spec.Additive, doc: "Let a broker take replicas and leaders.",
		command: "ister admin brokers activate {node_id} --reason '{reason}'",
		note:    "{state}",
	}, activate, nil)
	define(meta{
		name: "broker.unload", main: "broker", needs: []setups.Ability{setups.AbilityAdmin}, risk: spec.Disruptive, disturbs: true,
		doc:     "Drain a broker of its leaders and replicas, and wait until that is done.",
		command: "ister admin brokers unload {node_id} --wait",
		note:    "{certificate}",
		done:    outcomes{waited(isTrue("drained", "certificate", "empty", "leaders", "replicas"))},
	}, unload, func(ctx context.Context, env *ClusterEnv, in nodeInputs, before unloadOutputs) (unloadOutputs, error) {
		return before, certificate(ctx, env, in.NodeID, &before)
	})
	define(meta{
		name: "brokers.rebalance", needs: []setups.Ability{setups.AbilityAdmin}, risk: spec.Disruptive, disturbs: true,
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
		name: "brokers.balance", needs: []setups.Ability{setups.AbilityAdmin}, risk: spec.ReadOnly,
		doc:     "Report how evenly leaders and replicas are spread over the active brokers.",
		command: "ister admin brokers balance --output json",
		note:    "{vector}",
	}, withAdmin(balance), nil)
}

func stateName(s adminv1.Node_State) string { return strings.ToLower(s.String()) }

func activate(ctx context.Context, env *ClusterEnv, in activateInputs) (activateOutputs, error) {
	var out activateOutputs
	call := func(admin *client.Client) error {
		answer, err := admin.Brokers.Activate(ctx, &adminv1.ActivateRequest{BrokerId: int32(in.NodeID), Reason: in.Reason})
		if err != nil {
			return fmt.Errorf("activate node %d: %w", in.NodeID, err)
		}
		out = activateOutputs{State: stateName(answer.GetBroker().GetState()), Already: answer.GetAlready()}
		return nil
	}
	err := ops.Cluster{Tell: env.Say}.Until(ctx, "", func() (bool, string, error) {
		err := insist(ctx, env, ops.Passing, call)
		// A node that was admitted a moment ago is refused until it has registered. Other conflicts last.
		if client.IsReason(err, "NODE_STATE_CONFLICT") && isJoining(ctx, env, in.NodeID) {
			return false, "waiting: " + err.Error(), nil
		}
		return true, "", err
	})
	return out, err
}

// isJoining reports that a node was admitted and has not been activated yet.
func isJoining(ctx context.Context, env *ClusterEnv, id int64) bool {
	b, err := listedNode(ctx, env, id)
	return err == nil && b != nil && b.GetState() == adminv1.Node_JOINING
}

// awaitOperation waits for an operation, which was requested at asked, and returns how it ended.
func awaitOperation(ctx context.Context, env *ClusterEnv, asked time.Time, op *adminv1.Operation) (*adminv1.Operation, string, error) {
	if op.GetOperationId() != 0 {
		underWay(ctx)
	}
	admin, err := env.Admin()
	if err == nil {
		op, err = ops.Cluster{Client: admin}.Finish(ctx, op)
		operationEnded(ctx, asked, op)
	}
	return op, stateOf(op), err
}

func stateOf(op *adminv1.Operation) string {
	if op == nil {
		return "none"
	}
	return strings.ToLower(op.GetState().String())
}

func unload(ctx context.Context, env *ClusterEnv, in nodeInputs) (unloadOutputs, error) {
	admin, err := env.Admin()
	if err != nil {
		return unloadOutputs{}, err
	}
	start := time.Now()
	follow := func(op *adminv1.Operation) (*adminv1.Operation, error) {
		op, _, err := awaitOperation(ctx, env, start, op)
		return op, err
	}
	answer, err := ops.Cluster{Client: admin, Follow: follow}.Drain(ctx, int32(in.NodeID))
	plan, ended := answer.GetPlan(), answer.GetOperation()
	out := unloadOutputs{Operation: int64(ended.GetOperationId()), BytesMoved: plan.GetBytesMoved(), ReplicaMoves: int64(plan.GetReplicaMoves()), LeaderMoves: int64(plan.GetLeaderMoves())}
	out.State, out.Moves, out.TookMS = stateOf(ended), int64(ended.GetMovesDone()), since(start)
	if err != nil {
		return out, fmt.Errorf("unload node %d: %w", in.NodeID, err)
	}
	out.certify(answer.GetCertificate())
	return out, nil
}

// certificate reads the drain certificate of a broker into out.
func certificate(ctx context.Context, env *ClusterEnv, id int64, out *unloadOutputs) error {
	admin, err := env.Admin()
	if err != nil {
		return err
	}
	answer, err := admin.Brokers.GetDrainCertificate(ctx, &adminv1.GetDrainCertificateRequest{BrokerId: int32(id)})
	if err != nil {
		return fmt.Errorf("drain certificate of node %d: %w", id, err)
	}
	out.certify(answer.GetCertificate())
	return nil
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
	planned, answer, err := requestRebalance(ctx, env, &adminv1.RebalanceRequest{MaxMoves: int32(in.MaxMoves)})
	if err != nil {
		return rebalanceOutputs{}, err
	}
	operation := answer.GetOperation()
	out := rebalanceOutputs{
		Operation: int64(operation.GetOperationId()), Moves: planned.Moves, ReplicaMoves: planned.ReplicaMoves, LeaderMoves: planned.LeaderMoves,
		Before: planned.Before, After: planned.After,
	}
	_, out.State, err = awaitOperation(ctx, env, start, operation)
	out.TookMS = since(start)
	return out, cmp.Or(err, ops.RebalanceResult(answer.GetPlan()).Err())
}

func planRebalance(ctx context.Context, env *ClusterEnv, in rebalanceInputs) (planOutputs, error) {
	planned, _, err := requestRebalance(ctx, env, &adminv1.RebalanceRequest{DryRun: true, MaxMoves: int32(in.MaxMoves)})
	return planned, err
}

// requestRebalance asks for a rebalance and returns its plan, and the whole answer.
func requestRebalance(
	ctx context.Context, env *ClusterEnv, request *adminv1.RebalanceRequest,
) (planOutputs, *adminv1.RebalanceResponse, error) {
	admin, err := env.Admin()
	if err != nil {
		return planOutputs{}, nil, err
	}
	answer, err := admin.Brokers.Rebalance(ctx, request)
	if err != nil {
		return planOutputs{}, nil, fmt.Errorf("rebalance: %w", err)
	}
	plan := answer.GetPlan()
	if !request.GetDryRun() {
		sayWarnings(env, plan.GetFindings())
	}
	return planOutputs{
		Moves: int64(len(plan.GetMoves())), ReplicaMoves: int64(plan.GetReplicaMoves()), LeaderMoves: int64(plan.GetLeaderMoves()),
		Before: leaderVector(env, plan.GetBefore()), After: leaderVector(env, plan.GetAfter()),
	}, answer, nil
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
	answer, err := admin.Brokers.GetBalance(ctx, &adminv1.GetBalanceRequest{})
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
