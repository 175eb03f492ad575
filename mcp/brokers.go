package mcp

import (
	"context"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

func brokerTools() []tool {
	broker := nodeArgument("broker_id", "node id of the broker")
	return []tool{
		{
			name: "brokers_list", title: "List brokers", toolset: toolsetBrokers, risk: ReadOnly, list: "brokers",
			doc:    "List brokers with state, role, leaders, replicas, bytes (null: unknown) and addresses.",
			result: messageSchema(&adminv1.ListBrokersResponse{}), run: listBrokers,
		},
		{
			name: "brokers_balance", title: "Balance of the brokers", toolset: toolsetBrokers, risk: ReadOnly, list: "balance.brokers",
			doc:    "Each broker's leaders, replicas, traffic and disk use (null: unknown), and why any is busy or full.",
			result: messageSchema(&adminv1.GetBalanceResponse{}), run: showBalance,
		},
		{
			name: "brokers_certificate", title: "Drain certificate", toolset: toolsetBrokers, risk: ReadOnly,
			doc:       "What a broker still holds: leaders, replicas, moves. Empty is what a removal needs.",
			arguments: []argument{broker},
			result:    messageSchema(&adminv1.GetDrainCertificateResponse{}), run: showCertificate,
		},
		{
			name: "brokers_rebalance", title: "Rebalance", toolset: toolsetBrokers, risk: Disruptive, repeatable: true, list: "operation.moves",
			doc:       "Even out traffic, disk use, leaders and replicas, as an operation. Attaches to one that runs.",
			arguments: []argument{{name: "max_moves", kind: kindInteger, doc: "moves at most; 0: no bound", max: 1 << 20, fallback: int64(0)}},
			result:    messageSchema(&adminv1.RebalanceResponse{}), run: rebalance, plan: planRebalance,
		},
		{
			name: "brokers_unload", title: "Unload (drain) a broker", toolset: toolsetBrokers, risk: Disruptive, repeatable: true, list: "operation.moves",
			doc:       "Drain a broker: it takes no new replicas, and its leaders and replicas move away. Reversible with brokers_activate.",
			arguments: []argument{broker},
			result:    messageSchema(&adminv1.UnloadResponse{}), run: unload, plan: planUnload,
		},
		{
			name: "brokers_replace", title: "Replace a broker", toolset: toolsetBrokers, risk: Destructive, repeatable: true,
			doc: "Put a broker that waits in the place of another, which may be down for ever: the new one comes into service, then the old one is drained and removed.",
			arguments: []argument{
				nodeArgument("broker_id", "the one that goes"), {name: "node_addr", kind: kindString, doc: "admin address of the new one, which was started with --join", required: true},
			},
			result: messageSchema(&adminv1.DecommissionResponse{}), run: replaceBroker, plan: planReplacement,
		},
		{
			name: "brokers_activate", title: "Activate a broker", toolset: toolsetBrokers, risk: Additive, repeatable: true,
			doc:       "Let a broker take replicas and leaderships: after it joined, or to take an unload back. Moves nothing by itself.",
			arguments: []argument{broker, reasonArgument, dryRunArgument},
			result:    messageSchema(&adminv1.ActivateResponse{}), run: activate,
		},
		{
			name: "brokers_cordon", title: "Cordon a broker", toolset: toolsetBrokers, risk: Additive, repeatable: true,
			doc:       "Keep new replicas off a broker; it keeps what it has. Reversible with brokers_uncordon.",
			arguments: []argument{broker, reasonArgument, dryRunArgument},
			result:    messageSchema(&adminv1.CordonResponse{}), run: cordon,
		},
		{
			name: "brokers_uncordon", title: "Take a cordon back", toolset: toolsetBrokers, risk: Additive, repeatable: true,
			doc:       "Let a cordoned broker take new replicas again.",
			arguments: []argument{broker, reasonArgument, dryRunArgument},
			result:    messageSchema(&adminv1.UncordonResponse{}), run: uncordon,
		},
	}
}

func listBrokers(ctx context.Context, s *Server, _ input) (*answer, error) {
	r, err := s.admin.Brokers.ListBrokers(ctx, &adminv1.ListBrokersRequest{})
	if err != nil {
		return nil, err
	}
	active, fenced := 0, 0
	for _, b := range r.GetBrokers() {
		if b.GetState() == adminv1.Node_ACTIVE {
			active++
		}
		if b.GetFenced() {
			fenced++
		}
	}
	return message(r, fmt.Sprintf("%s, %d active, %d fenced", plural.Count(len(r.GetBrokers()), "broker"), active, fenced))
}

func variation(b *adminv1.Balance) string {
	if b.GetCoefficientOfVariation() == nil {
		return "none (nothing is placed, or no broker is active)"
	}
	return fmt.Sprintf("%.4f", b.GetCoefficientOfVariation().GetValue())
}

func showBalance(ctx context.Context, s *Server, _ input) (*answer, error) {
	r, err := s.admin.Brokers.GetBalance(ctx, &adminv1.GetBalanceRequest{Check: true})
	if err != nil {
		return nil, err
	}
	leaders := xslices.Map(r.GetBalance().GetBrokers(), (*adminv1.Load).GetLeaders)
	summary := fmt.Sprintf("Coefficient of variation of leaders: %s; leaders %v", variation(r.GetBalance()), leaders)
	if found := r.GetFindings(); len(found) > 0 {
		summary += "; " + abridgeTo(found[0].GetMessage(), obstacleMax)
	}
	return message(r, summary, step{"brokers_rebalance", map[string]any{}, "shows the plan that would even it out"})
}

func showCertificate(ctx context.Context, s *Server, in input) (*answer, error) {
	r, err := s.admin.Brokers.GetDrainCertificate(ctx, &adminv1.GetDrainCertificateRequest{BrokerId: in.id("broker_id")})
	if err != nil {
		return nil, err
	}
	return message(r, describeCertificate(r.GetCertificate()))
}

func describeCertificate(c *adminv1.DrainCertificate) string {
	text := fmt.Sprintf("Broker %d is %s and holds %d leaders, %d replicas, %d moves", c.GetBrokerId(), c.GetState(), c.GetLeaders(), c.GetReplicas(), c.GetMoves())
	switch store := c.GetStore(); store.GetVerdict() {
	case adminv1.StoreCheck_DAMAGED:
		return text + ": not safe to remove, " + store.GetMessage()
	case adminv1.StoreCheck_UNCHECKED:
		text += "; the remote store is unchecked"
	}
	if c.GetEmpty() {
		return text + ": empty, it can be removed"
	}
	return text + ": not empty"
}

// planOf shows the plan of an operation. Its moves follow the measured load, so like the estimates and findings they
// may change from call to call.
func planOf(p *adminv1.Plan, what string, subject map[string]any) *effect {
	moves := []map[string]any{}
	for _, m := range p.GetMoves() {
		moves = append(moves, map[string]any{"topic": m.GetTopic(), "partition": m.GetPartition(), "from": m.GetFrom(), "to": m.GetTo(), "leader": m.GetLeader()})
	}
	subject["moves"] = moves
	e := &effect{
		what: subject, movesVary: true, bytes: p.GetBytesMoved(), revision: p.GetPlacementRevision(), loads: loadsOfPlan(p),
		note:    map[string]any{"bytes_moved": fmt.Sprint(p.GetBytesMoved()), "variation_before": variation(p.GetBefore()), "variation_after": variation(p.GetAfter()), "findings": blockers(p.GetFindings())},
		summary: fmt.Sprintf("%s: %s, %s, about %d bytes", what, plural.Phrase(p.GetReplicaMoves(), "replica gets a new home", "replicas get a new home"), plural.Phrase(p.GetLeaderMoves(), "partition another leader", "partitions another leader"), p.GetBytesMoved()),
	}
	if stored := p.GetBytesStored(); stored > 0 {
		e.summary += fmt.Sprintf("; %d bytes stay in the remote store", stored)
	}
	e.summary += obstaclesOf(p.GetFindings())
	return e
}

// plannedMessage is the response to a request that plans moves.
type plannedMessage interface {
	proto.Message
	GetPlan() *adminv1.Plan
}

// started answers for a call that began an operation. The plan itself was shown
// before, and the operation has its moves.
func started(m plannedMessage, what string, op *adminv1.Operation, attached bool) (*answer, error) {
	summary := what + ": there is nothing to do"
	if op != nil {
		summary = what + ": " + describeOperation(op)
	}
	if attached {
		summary += " (it was running already)"
	}
	obstacles := obstaclesOf(m.GetPlan().GetFindings())
	a, err := message(m, summary+obstacles, nextOfOperation(op)...)
	if err != nil {
		return nil, err
	}
	a.obstacles = obstacles
	return a, nil
}

func planRebalance(ctx context.Context, s *Server, in input) (*effect, error) {
	r, err := s.admin.Brokers.Rebalance(ctx, &adminv1.RebalanceRequest{DryRun: true, MaxMoves: in.id("max_moves")})
	if err != nil {
		return nil, err
	}
	return planOf(r.GetPlan(), "rebalance", map[string]any{}), nil
}

func rebalance(ctx context.Context, s *Server, in input) (*answer, error) {
	r, err := s.admin.Brokers.Rebalance(ctx, &adminv1.RebalanceRequest{MaxMoves: in.id("max_moves"), PlacementRevision: in.revision})
	if err != nil {
		return nil, err
	}
	r.Plan.Moves = nil
	a, err := started(r, "Rebalance", r.GetOperation(), r.GetAttached())
	if err != nil {
		return nil, err
	}
	a.failed = ops.RebalanceResult(r.GetPlan()).Err()
	return a, nil
}

func planUnload(ctx context.Context, s *Server, in input) (*effect, error) {
	id := in.id("broker_id")
	r, err := s.admin.Brokers.Unload(ctx, &adminv1.UnloadRequest{BrokerId: id, DryRun: true})
	if err != nil {
		return nil, err
	}
	return planOf(r.GetPlan(), fmt.Sprintf("unload of broker %d", id), map[string]any{"unloads": id}), nil
}

func unload(ctx context.Context, s *Server, in input) (*answer, error) {
	r, err := s.admin.Brokers.Unload(ctx, &adminv1.UnloadRequest{BrokerId: in.id("broker_id"), PlacementRevision: in.revision})
	if err != nil {
		return nil, err
	}
	if r.Plan != nil {
		r.Plan.Moves = nil
	}
	a, err := started(r, fmt.Sprintf("Unload of broker %d", in.id("broker_id")), r.GetOperation(), r.GetAttached())
	if err == nil && r.GetOperation() == nil {
		a.next = []step{{"brokers_certificate", map[string]any{"broker_id": in.id("broker_id")}, "see that it is empty"}}
	}
	return a, err
}

func planReplacement(ctx context.Context, s *Server, in input) (*effect, error) {
	id, address := in.id("broker_id"), in.text("node_addr")
	r, err := s.ops().Replace(ctx, id, address, true)
	if err != nil {
		return nil, err
	}
	// It is bound to no revision: leaders that change meanwhile, as after a loss, do not change what it does.
	return &effect{
		what: map[string]any{"adds": address, "removes": id}, loads: loadsOfForecast(r.GetForecast()),
		summary: fmt.Sprintf("the broker at %s comes into service; broker %d is drained, removed, and its id is "+
			"retired for ever", address, id) + obstaclesOf(r.GetForecast().GetWarnings()),
	}, nil
}

func replaceBroker(ctx context.Context, s *Server, in input) (*answer, error) {
	id := in.id("broker_id")
	var added *adminv1.AddNodeResponse
	var r *adminv1.DecommissionResponse
	hasBegun, err := briefly(ctx, func(ctx context.Context) (err error) {
		if added, err = s.ops().Replace(ctx, id, in.text("node_addr"), false); err == nil {
			r, err = s.ops().WaitReplacing(ctx, id, added)
		}
		return err
	})
	switch {
	case err != nil:
		return nil, err
	case !hasBegun:
		summary := fmt.Sprintf("The new broker is not in service yet; broker %d stays until then", id)
		r = &adminv1.DecommissionResponse{Warnings: added.GetForecast().GetWarnings()}
		return message(r, summary+obstaclesOf(r.GetWarnings()), step{in.tool.name, in.given(), "goes on from there"})
	}
	return message(r, fmt.Sprintf("Broker %d is in service; broker %d leaves", added.GetNodeId(), id)+obstaclesOf(r.GetWarnings()), step{"diagnose_health", map[string]any{"max_wait_s": waitMax}, "wait until it has left and all is well"})
}

// changed answers for a change of one broker's state.
func changed(m proto.Message, b *adminv1.Broker, already, dryRun bool, next ...step) (*answer, error) {
	summary := fmt.Sprintf("Broker %d is %s", b.GetBrokerId(), b.GetState())
	if already {
		summary += " already; nothing was changed"
	}
	if dryRun {
		summary = "Dry run, nothing was changed: broker " + fmt.Sprint(b.GetBrokerId()) + " would be changed"
	}
	return message(m, summary, next...)
}

func activate(ctx context.Context, s *Server, in input) (*answer, error) {
	r, err := s.admin.Brokers.Activate(ctx, &adminv1.ActivateRequest{BrokerId: in.id("broker_id"), Reason: in.text("reason"), DryRun: in.yes("dry_run")})
	if err != nil {
		return nil, err
	}
	return changed(r, r.GetBroker(), r.GetAlready(), r.GetDryRun(), step{"brokers_rebalance", map[string]any{}, "gives it its share; shows the plan first"})
}

func cordon(ctx context.Context, s *Server, in input) (*answer, error) {
	r, err := s.admin.Brokers.Cordon(ctx, &adminv1.CordonRequest{BrokerId: in.id("broker_id"), Reason: in.text("reason"), DryRun: in.yes("dry_run")})
	if err != nil {
		return nil, err
	}
	return changed(r, r.GetBroker(), r.GetAlready(), r.GetDryRun())
}

func uncordon(ctx context.Context, s *Server, in input) (*answer, error) {
	r, err := s.admin.Brokers.Uncordon(ctx, &adminv1.UncordonRequest{BrokerId: in.id("broker_id"), Reason: in.text("reason"), DryRun: in.yes("dry_run")})
	if err != nil {
		return nil, err
	}
	return changed(r, r.GetBroker(), r.GetAlready(), r.GetDryRun())
}
