package adminapi

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"google.golang.org/protobuf/proto"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/adminv1/adminv1connect"
	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/operation"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

type brokersService struct{ *service }

func init() {
	register(adminv1connect.NewBrokersServiceHandler,
		func(s *service) adminv1connect.BrokersServiceHandler { return brokersService{s} })
	maps.Copy(permissions, map[string]permission{
		adminv1connect.BrokersServiceListBrokersProcedure:         on(access.Describe, access.NodePart),
		adminv1connect.BrokersServiceGetLeaderBrokerProcedure:     on(access.Describe, access.NodePart),
		adminv1connect.BrokersServiceGetBalanceProcedure:          on(access.Describe, access.PlacementPart),
		adminv1connect.BrokersServiceGetDrainCertificateProcedure: on(access.Describe, access.PlacementPart),
		adminv1connect.BrokersServiceRebalanceProcedure:           on(access.Alter, access.PlacementPart),
		adminv1connect.BrokersServiceUnloadProcedure:              on(access.Alter, access.PlacementPart),
		adminv1connect.BrokersServiceActivateProcedure:            on(access.Alter, access.NodePart),
		adminv1connect.BrokersServiceCordonProcedure:              on(access.Alter, access.NodePart),
		adminv1connect.BrokersServiceUncordonProcedure:            on(access.Alter, access.NodePart),
	})
}

// ListBrokers lists every registered node with what it holds.
func (s brokersService) ListBrokers(ctx context.Context, _ *adminv1.ListBrokersRequest) (*adminv1.ListBrokersResponse, error) {
	return &adminv1.ListBrokersResponse{Brokers: s.brokers(ctx)}, nil
}

func (s *service) brokers(ctx context.Context) []*adminv1.Broker {
	im, quorum, world := s.backend.Image(), s.backend.Status(ctx), s.backend.World()
	loads := make(map[model.NodeID]*adminv1.Broker, len(im.Nodes))
	var out []*adminv1.Broker
	for _, n := range im.SortedNodes() {
		b := &adminv1.Broker{
			BrokerId: int32(n.ID), State: nodeStates[n.State], Fenced: n.Fenced, Controller: n.ID == quorum.Controller, Role: role(n.ID, quorum),
			Endpoints: endpoints(n.Endpoints), Rack: n.Rack, Version: n.Version, Incarnation: string(n.Incarnation), Epoch: int64(n.Epoch), Reason: n.Reason,
		}
		loads[n.ID] = b
		out = append(out, b)
	}
	for _, p := range im.SortedPartitions() {
		if b := loads[p.Leader]; b != nil {
			b.Leaders++
		}
		for _, id := range p.Replicas {
			b := loads[id]
			if b == nil {
				continue
			}
			b.Replicas++
			if bytes, ok := world.Bytes[p.ID]; ok {
				b.Bytes = wrapperspb.Int64(b.GetBytes().GetValue() + bytes)
			}
		}
	}
	for id, bytes := range world.Held {
		if b := loads[id]; b != nil {
			b.Bytes = wrapperspb.Int64(bytes)
		}
	}
	return out
}

// broker returns one broker as ListBrokers has it.
func (s *service) broker(ctx context.Context, id model.NodeID) *adminv1.Broker {
	found, _ := xslices.Find(s.brokers(ctx), func(b *adminv1.Broker) bool { return b.GetBrokerId() == int32(id) })
	return found
}

// GetLeaderBroker returns the controller.
func (s brokersService) GetLeaderBroker(ctx context.Context, _ *adminv1.GetLeaderBrokerRequest) (*adminv1.GetLeaderBrokerResponse, error) {
	controller, known := s.backend.Controller()
	if b := s.broker(ctx, controller); known && b != nil {
		return &adminv1.GetLeaderBrokerResponse{Broker: b}, nil
	}
	return nil, refusal.New(refusal.NoController, "", "no controller is known", "try again")
}

// GetBalance measures how evenly the active brokers are loaded, and judges the spread over racks.
func (s brokersService) GetBalance(
	_ context.Context, request *adminv1.GetBalanceRequest,
) (*adminv1.GetBalanceResponse, error) {
	w := s.backend.World()
	now := placement.MeasureWorld(w)
	out := &adminv1.GetBalanceResponse{Balance: balance(now), Wanted: s.brokersWanted()}
	s.addClientLoads(out.GetBalance().GetBrokers())
	if request.GetCheck() {
		out.Findings = findings(s.loadFindings(w, now))
	}
	if slices.ContainsFunc(w.Image.SortedNodes(), func(n *metadata.Node) bool { return n.Rack != "" }) {
		found := append(membership.VoterRackFindings(s.backend.Standing()), placement.RackFindings(w)...)
		out.RackSpread = &adminv1.RackSpread{Findings: findings(found)}
	}
	return out, nil
}

// maxMovesLimit bounds the wanted number of moves to what makes sense.
const maxMovesLimit = 1_000_000

// Rebalance plans, and starts unless on a dry run.
func (s brokersService) Rebalance(ctx context.Context, request *adminv1.RebalanceRequest) (*adminv1.RebalanceResponse, error) {
	if n := request.GetMaxMoves(); n < 0 || n > maxMovesLimit {
		return nil, invalid("max_moves", fmt.Sprint(n), fmt.Sprintf("0 (no bound) to %d", maxMovesLimit))
	}
	wanted := operation.Request{
		Kind: metadata.OpRebalance, MaxMoves: int(request.GetMaxMoves()), Actor: actor(ctx), DryRun: request.GetDryRun(),
		PlacementRevision: model.Revision(request.GetPlacementRevision()),
	}
	return startOperation(ctx, s.service, wanted, func(o startedOperation) *adminv1.RebalanceResponse {
		return &adminv1.RebalanceResponse{Plan: o.plan, Operation: o.operation, Attached: o.isAttached, DryRun: wanted.DryRun}
	})
}

// Unload plans the drain of a broker, and starts it unless on a dry run.
func (s brokersService) Unload(ctx context.Context, request *adminv1.UnloadRequest) (*adminv1.UnloadResponse, error) {
	id, err := s.member("broker_id", request.GetBrokerId())
	if err != nil {
		return nil, err
	}
	wanted := operation.Request{
		Kind: metadata.OpUnload, Node: id, Actor: actor(ctx), DryRun: request.GetDryRun(), PlacementRevision: model.Revision(request.GetPlacementRevision()),
	}
	warnings := findings(s.capacityWarnings(id))
	out, err := startOperation(ctx, s.service, wanted, func(o startedOperation) *adminv1.UnloadResponse {
		isError := func(f *adminv1.Finding) bool { return f.GetSeverity() == adminv1.Finding_ERROR }
		o.plan.Findings = slices.Insert(o.plan.Findings, xslices.Count(o.plan.Findings, isError), warnings...)
		return &adminv1.UnloadResponse{
			Plan: o.plan, Operation: o.operation, Attached: o.isAttached, DryRun: wanted.DryRun,
			Certificate: certificate(membership.CertificateOf(o.image, id), o.image),
		}
	})
	if err != nil {
		return nil, err
	}
	out.Certificate = s.certify(ctx, id) // This one has what the remote store says, too.
	return out, nil
}

// GetDrainCertificate says what a broker still holds.
func (s brokersService) GetDrainCertificate(ctx context.Context, request *adminv1.GetDrainCertificateRequest) (*adminv1.GetDrainCertificateResponse, error) {
	id, err := s.member("broker_id", request.GetBrokerId())
	if err != nil {
		return nil, err
	}
	return &adminv1.GetDrainCertificateResponse{Certificate: s.certify(ctx, id)}, nil
}

// stateChange is a wanted change of a node's state.
type stateChange[Answer proto.Message] struct {
	broker int32
	to     metadata.NodeState
	// from, when not empty, is the only state it may come from.
	from   metadata.NodeState
	reason string
	dryRun bool
	// answer makes the response of the method.
	answer func(b *adminv1.Broker, already bool) Answer
}

// maxReasonLength bounds the text recorded with a change of state.
const maxReasonLength = 256

func setState[Answer proto.Message](ctx context.Context, s *service, c stateChange[Answer]) (none Answer, err error) {
	id, err := nodeID("broker_id", c.broker)
	if err != nil {
		return none, err
	}
	if len(c.reason) > maxReasonLength {
		return none, invalid("reason", fmt.Sprintf("%d bytes", len(c.reason)), fmt.Sprintf("at most %d", maxReasonLength))
	}
	node, err := registered(s.backend.Image(), id)
	if err != nil {
		return none, err
	}
	before := s.broker(ctx, id)
	if node.Remains(c.to) {
		return c.answer(before, true), nil
	}
	if c.from != "" && node.State != c.from {
		return none, refusal.New(refusal.NodeStateConflict, refusal.OfNode(id),
			fmt.Sprintf("broker %d is %s, not %s", id, node.State, c.from), fmt.Sprintf("to let it take replicas, run `brokers activate --broker-id %d`", id))
	}
	command := &metadata.SetNodeState{ID: id, State: c.to, Reason: c.reason}
	if c.dryRun {
		return c.answer(before, false), s.tryState(ctx, node, command)
	}
	changing := withAnswerOf(ctx, func(d metadata.Decided) Answer {
		after := proto.CloneOf(before)
		if n := d.After.Nodes[id]; n != nil && after != nil {
			after.State, after.Reason = nodeStates[n.State], n.Reason
		}
		return c.answer(after, false)
	})
	if err := s.changeState(changing, command); err != nil {
		return none, err
	}
	return c.answer(s.broker(ctx, id), false), nil
}

// tryState decides a change of state as it would be decided, and changes nothing.
func (s *service) tryState(ctx context.Context, n *metadata.Node, c *metadata.SetNodeState) error {
	if _, err := s.decide(c); err != nil || c.State != metadata.NodeActive || n.State != metadata.NodeJoining {
		return err
	}
	check, err := s.backend.Check(ctx, membership.ChangeJoin.Of(n.ID))
	if err != nil {
		return err
	}
	if shut := membership.Shut(n.ID, check.Gates); len(shut) > 0 {
		return refusal.Blocked(refusal.OfNode(n.ID), fmt.Sprintf("activate node %d", n.ID), shut)
	}
	return nil
}

func (s *service) changeState(ctx context.Context, c *metadata.SetNodeState) error {
	if c.State == metadata.NodeActive {
		return s.backend.ActivateNode(ctx, c.ID, c.Reason)
	}
	_, err := s.backend.Propose(ctx, c)
	return err
}

// decide runs a command as a dry run, on the image of this node.
func (s *service) decide(command metadata.Command) (metadata.Decision, error) {
	return metadata.Decide(s.backend.Image(), command, metadata.Env{Now: s.now(), NewUUID: func() [16]byte { return [16]byte{15: 1} }})
}

// Activate lets a broker take replicas.
func (s brokersService) Activate(ctx context.Context, request *adminv1.ActivateRequest) (*adminv1.ActivateResponse, error) {
	return setState(ctx, s.service, stateChange[*adminv1.ActivateResponse]{
		broker: request.GetBrokerId(), to: metadata.NodeActive,
		reason: request.GetReason(), dryRun: request.GetDryRun(),
		answer: func(b *adminv1.Broker, already bool) *adminv1.ActivateResponse {
			return &adminv1.ActivateResponse{Broker: b, Already: already, DryRun: request.GetDryRun()}
		},
	})
}

// Cordon keeps new replicas off a broker.
func (s brokersService) Cordon(ctx context.Context, request *adminv1.CordonRequest) (*adminv1.CordonResponse, error) {
	return setState(ctx, s.service, stateChange[*adminv1.CordonResponse]{
		broker: request.GetBrokerId(), to: metadata.NodeCordoned,
		reason: request.GetReason(), dryRun: request.GetDryRun(),
		answer: func(b *adminv1.Broker, already bool) *adminv1.CordonResponse {
			return &adminv1.CordonResponse{Broker: b, Already: already, DryRun: request.GetDryRun()}
		},
	})
}

// Uncordon takes a cordon back.
func (s brokersService) Uncordon(ctx context.Context, request *adminv1.UncordonRequest) (*adminv1.UncordonResponse, error) {
	return setState(ctx, s.service, stateChange[*adminv1.UncordonResponse]{
		broker: request.GetBrokerId(), to: metadata.NodeActive, from: metadata.NodeCordoned,
		reason: request.GetReason(), dryRun: request.GetDryRun(),
		answer: func(b *adminv1.Broker, already bool) *adminv1.UncordonResponse {
			return &adminv1.UncordonResponse{Broker: b, Already: already, DryRun: request.GetDryRun()}
		},
	})
}
