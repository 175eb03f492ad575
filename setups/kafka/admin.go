package kafka

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/adminv1/adminv1connect"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/kafkaops"
	"github.com/ister-mq/ister/internal/leaf/names"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

const (
	// lookEvery is the time between two looks while the cluster learns of a change.
	lookEvery = 100 * time.Millisecond
	// removalMax bounds a removal, with the controlled shutdown of its broker.
	removalMax = 2 * time.Minute
)

// admin serves the calls of the admin API that scale a cluster. Every other call is refused.
type admin struct {
	adminv1connect.UnimplementedClusterServiceHandler
	adminv1connect.UnimplementedBrokersServiceHandler
	adminv1connect.UnimplementedTopicsServiceHandler
	adminv1connect.UnimplementedOperationsServiceHandler

	cluster *cluster
	kafka   *kafkaops.Cluster
	// life ends with close. Calls run on it and not on their own context, since a request to Kafka that is given up
	// breaks the connection that an operation shares.
	life context.Context
	end  context.CancelFunc

	mu         sync.Mutex
	operations []*adminv1.Operation // guarded by mu: by id, from 1
	moving     int                  // guarded by mu: reassignments at the last look
}

func newAdmin(c *cluster, brokers []string) (*admin, error) {
	kafka, err := kafkaops.Open("", brokers)
	if err != nil {
		return nil, err
	}
	a := &admin{cluster: c, kafka: kafka}
	a.life, a.end = context.WithCancel(context.Background())
	return a, nil
}

// close does not wait for an operation to restore its throttles: the brokers are about to be killed.
func (a *admin) close() {
	a.end()
	a.kafka.Close()
}

func (a *admin) handler() http.Handler {
	option := connect.WithInterceptors(connect.UnaryInterceptorFunc(func(next connect.UnaryFunc) connect.UnaryFunc {
		return func(_ context.Context, request connect.AnyRequest) (connect.AnyResponse, error) {
			response, err := next(a.life, request)
			if err != nil {
				return nil, refusalError(request.Spec().Procedure, err)
			}
			return response, nil
		}
	}))
	mux := http.NewServeMux()
	mux.Handle(adminv1connect.NewClusterServiceHandler(a, option))
	mux.Handle(adminv1connect.NewBrokersServiceHandler(a, option))
	mux.Handle(adminv1connect.NewTopicsServiceHandler(a, option))
	mux.Handle(adminv1connect.NewOperationsServiceHandler(a, option))
	mux.HandleFunc("/healthz", func(http.ResponseWriter, *http.Request) {})
	// Only the addresses of brokers that run are asked, and Start returns when its broker serves.
	mux.HandleFunc("/readyz", func(w http.ResponseWriter, _ *http.Request) { _, _ = fmt.Fprint(w, `{"ready": true}`) })
	return mux
}

// refusalError is an error as clients of the admin API expect it. They read its detail, not by its code.
func refusalError(procedure string, err error) error {
	r := client.AsRefusal(kafkaops.Worded(err))
	if connect.CodeOf(err) == connect.CodeUnimplemented {
		r = &client.Refusal{
			Kind: adminv1.Refusal_INVALID, Reason: "INVALID_ARGUMENT", Message: "the setup kafka does not serve " + procedure,
			Advice: "use another setup, or give the step a feature, by which it is skipped here",
		}
	}
	if r == nil {
		return err
	}
	out := connect.NewError(connect.CodeFailedPrecondition, r)
	detail, err := connect.NewErrorDetail(&adminv1.Refusal{
		Kind: r.Kind, Reason: r.Reason, Subject: r.Subject, Message: r.Message, Advice: r.Advice, Blockers: r.Blockers,
	})
	if err == nil {
		out.AddDetail(detail)
	}
	return out
}

func (a *admin) look(ctx context.Context) (*kafkaops.View, error) {
	v, err := a.kafka.Look(ctx)
	if err == nil {
		a.mu.Lock()
		a.moving = len(v.Moving)
		a.mu.Unlock()
	}
	return v, err
}

// await looks until the cluster has learnt of a change.
func (a *admin) await(ctx context.Context, holds func(*kafkaops.View) bool) error {
	return sleep.Poll(ctx, lookEvery, func() (bool, error) {
		v, err := a.look(ctx)
		return err == nil && holds(v), nil
	})
}

func (a *admin) cordonNew(ctx context.Context, id int32) error {
	if err := a.await(ctx, func(v *kafkaops.View) bool { b, _ := v.Broker(id); return !b.Down }); err != nil {
		return err
	}
	return a.kafka.SetCordon(ctx, id, true)
}

func count(n int) *wrapperspb.Int32Value { return wrapperspb.Int32(int32(n)) }

func (a *admin) GetStatus(ctx context.Context, _ *adminv1.GetStatusRequest) (*adminv1.GetStatusResponse, error) {
	v, err := a.look(ctx)
	if err != nil {
		return nil, err
	}
	topics, offline, behind := map[string]bool{}, 0, 0
	for _, p := range v.Partitions {
		if topics[p.Topic] = true; p.Leader < 0 {
			offline++
		}
		if len(p.ISR) < len(p.Replicas) {
			behind++
		}
	}
	return &adminv1.GetStatusResponse{
		Ready: true, ControllerId: v.Controller, Voters: v.Voters, Brokers: int32(len(v.Brokers)),
		Topics: int32(len(topics)), Partitions: int32(len(v.Partitions)),
		OfflinePartitions: count(offline), UnderReplicatedPartitions: count(behind),
	}, nil
}

func brokerOf(v *kafkaops.View, id int32) *adminv1.Broker {
	b, _ := v.Broker(id)
	out := &adminv1.Broker{
		BrokerId: id, State: adminv1.Node_ACTIVE, Fenced: b.Down, Rack: b.Rack, Controller: id == v.Controller,
	}
	if b.Cordoned {
		out.State = adminv1.Node_CORDONED
	}
	for _, p := range v.Partitions {
		if p.Leader == id {
			out.Leaders++
		}
		if slices.Contains(p.Replicas, id) {
			out.Replicas++
		}
	}
	return out
}

func (a *admin) ListBrokers(ctx context.Context, _ *adminv1.ListBrokersRequest) (*adminv1.ListBrokersResponse, error) {
	v, err := a.look(ctx)
	if err != nil {
		return nil, err
	}
	out := &adminv1.ListBrokersResponse{}
	for _, b := range v.Brokers {
		out.Brokers = append(out.Brokers, brokerOf(v, b.ID))
	}
	return out, nil
}

func balanceOf(b kafkaops.Balance) *adminv1.Balance {
	out := &adminv1.Balance{BrokerCount: int32(len(b.Brokers))}
	if b.LeaderCV != nil {
		out.CoefficientOfVariation = wrapperspb.Double(*b.LeaderCV)
	}
	if b.ReplicaCV != nil {
		out.ReplicasCoefficientOfVariation = wrapperspb.Double(*b.ReplicaCV)
	}
	for _, l := range b.Brokers {
		load := &adminv1.Load{BrokerId: l.Broker, Leaders: int32(l.Leaders), Replicas: int32(l.Replicas), Fenced: l.Down}
		out.Brokers, out.Leaders, out.Replicas = append(out.Brokers, load), out.Leaders+load.Leaders, out.Replicas+load.Replicas
	}
	return out
}

func (a *admin) GetBalance(ctx context.Context, _ *adminv1.GetBalanceRequest) (*adminv1.GetBalanceResponse, error) {
	v, err := a.look(ctx)
	if err != nil {
		return nil, err
	}
	return &adminv1.GetBalanceResponse{Balance: balanceOf(v.Balance())}, nil
}

// ListMoves reports only the number of moves, which is all that a run's samples need.
func (a *admin) ListMoves(context.Context, *adminv1.ListMovesRequest) (*adminv1.ListMovesResponse, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return &adminv1.ListMovesResponse{Moves: slices.Repeat([]*adminv1.Move{{State: adminv1.Move_ADDING}}, a.moving)}, nil
}

func (a *admin) Activate(ctx context.Context, request *adminv1.ActivateRequest) (*adminv1.ActivateResponse, error) {
	if request.GetDryRun() {
		return nil, connect.NewError(connect.CodeUnimplemented, errors.ErrUnsupported)
	}
	if err := a.kafka.SetCordon(ctx, request.GetBrokerId(), false); err != nil {
		return nil, err
	}
	v, err := a.look(ctx)
	if err != nil {
		return nil, err
	}
	return &adminv1.ActivateResponse{Broker: brokerOf(v, request.GetBrokerId())}, nil
}

func planOf(p *kafkaops.Plan) *adminv1.Plan {
	return &adminv1.Plan{
		Moves: xslices.Map(p.Moves, func(m kafkaops.Move) *adminv1.Move {
			return &adminv1.Move{Topic: m.Topic, Partition: m.Index, From: m.From, To: m.To, Leader: m.To[0]}
		}),
		Before: balanceOf(p.Before), After: balanceOf(p.After), PlacementRevision: p.PlacementRevision,
		Findings: xslices.Map(p.Findings, kafkaops.Proto), BytesMoved: p.BytesMoved,
		ReplicaMoves: int32(p.ReplicaMoves), LeaderMoves: int32(p.LeaderMoves),
	}
}

// planRequest is a request that plans an operation.
type planRequest interface {
	GetDryRun() bool
	GetPlacementRevision() uint64
}

// start returns once the operation has begun to move. It is nil on a dry run and when there is nothing to do.
func (a *admin) start(
	ctx context.Context, kind adminv1.Operation_Kind, goal kafkaops.Goal, request planRequest,
) (*adminv1.Plan, *adminv1.Operation, error) {
	if request.GetDryRun() {
		result, err := a.kafka.Plan(ctx, goal, kafkaops.Options{})
		if err != nil {
			return nil, nil, err
		}
		return planOf(result.Plan), nil, nil
	}
	type answer struct {
		plan *kafkaops.Plan
		op   *adminv1.Operation
		err  error
	}
	answered := make(chan answer, 1)
	op := &adminv1.Operation{Kind: kind, State: adminv1.Operation_RUNNING, StartedAt: timestamppb.Now()}
	begin := func(_ context.Context, plan *kafkaops.Plan, _ bool) error {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.operations = append(a.operations, op)
		op.OperationId, op.MovesTotal = uint64(len(a.operations)), int32(len(plan.Moves))
		answered <- answer{plan: plan, op: proto.CloneOf(op)}
		return nil
	}
	go func() {
		result, err := a.kafka.Run(ctx, goal, kafkaops.Options{
			PlacementRevision: request.GetPlacementRevision(), Begin: begin,
			Tell: func(line string) {
				a.mu.Lock()
				defer a.mu.Unlock()
				op.Message = line
			},
		})
		a.mu.Lock()
		defer a.mu.Unlock()
		switch {
		case op.GetOperationId() == 0 && err != nil:
			answered <- answer{err: err}
		case op.GetOperationId() == 0:
			answered <- answer{plan: result.Plan}
		case err != nil:
			op.State, op.Message, op.EndedAt = adminv1.Operation_FAILED, err.Error(), timestamppb.Now()
		default:
			op.State, op.MovesDone, op.EndedAt = adminv1.Operation_SUCCEEDED, int32(result.Moved), timestamppb.Now()
		}
	}()
	got := <-answered
	if got.err != nil {
		return nil, nil, got.err
	}
	return planOf(got.plan), got.op, nil
}

func (a *admin) GetOperation(_ context.Context, request *adminv1.GetOperationRequest) (*adminv1.GetOperationResponse, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if at := request.GetOperationId() - 1; at < uint64(len(a.operations)) {
		return &adminv1.GetOperationResponse{Operation: proto.CloneOf(a.operations[at])}, nil
	}
	return nil, &client.Refusal{Kind: adminv1.Refusal_NOT_FOUND, Reason: "OPERATION_NOT_FOUND", Message: "there is no such operation"}
}

func (a *admin) Rebalance(ctx context.Context, request *adminv1.RebalanceRequest) (*adminv1.RebalanceResponse, error) {
	goal := kafkaops.Goal{Kind: kafkaops.Rebalance, MovesMax: int(request.GetMaxMoves())}
	plan, op, err := a.start(ctx, adminv1.Operation_REBALANCE, goal, request)
	return &adminv1.RebalanceResponse{Plan: plan, Operation: op, DryRun: request.GetDryRun()}, err
}

func (a *admin) Unload(ctx context.Context, request *adminv1.UnloadRequest) (*adminv1.UnloadResponse, error) {
	goal := kafkaops.Goal{Kind: kafkaops.Decommission, Brokers: []int32{request.GetBrokerId()}}
	plan, op, err := a.start(ctx, adminv1.Operation_UNLOAD, goal, request)
	return &adminv1.UnloadResponse{Plan: plan, Operation: op, DryRun: request.GetDryRun()}, err
}

func (a *admin) MoveTopic(ctx context.Context, request *adminv1.MoveTopicRequest) (*adminv1.MoveTopicResponse, error) {
	goal := kafkaops.Goal{Kind: kafkaops.MoveTopic, Topic: names.KafkaTopic(request.GetName()), Replicas: request.GetReplicas()}
	if to := request.GetToBrokerId(); to != 0 {
		goal.Brokers = []int32{to}
	}
	plan, op, err := a.start(ctx, adminv1.Operation_MOVE_TOPIC, goal, request)
	return &adminv1.MoveTopicResponse{Plan: plan, Operation: op, DryRun: request.GetDryRun()}, err
}

// GetDrainCertificate calls a broker empty only if it is safe to remove.
func (a *admin) GetDrainCertificate(
	ctx context.Context, request *adminv1.GetDrainCertificateRequest,
) (*adminv1.GetDrainCertificateResponse, error) {
	v, err := a.look(ctx)
	if err != nil {
		return nil, err
	}
	b, isSafe := brokerOf(v, request.GetBrokerId()), v.Removal(request.GetBrokerId()).SafeToRemove
	return &adminv1.GetDrainCertificateResponse{Certificate: &adminv1.DrainCertificate{
		BrokerId: b.GetBrokerId(), State: b.GetState(), Leaders: b.GetLeaders(), Replicas: b.GetReplicas(),
		Moves: int32(len(v.Moving)), Drained: isSafe, Empty: isSafe,
	}}, nil
}

// RemoveNode stops the broker first, as Kafka wants it. A broker of Ister ends by itself when it is removed.
func (a *admin) RemoveNode(ctx context.Context, request *adminv1.RemoveNodeRequest) (*adminv1.RemoveNodeResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, removalMax)
	defer cancel()
	id := request.GetNodeId()
	v, err := a.look(ctx)
	if err != nil {
		return nil, err
	}
	removal := v.Removal(id)
	out := &adminv1.RemoveNodeResponse{
		NodeId: id, Voters: v.Voters, DryRun: request.GetDryRun(),
		SafeToRemove: removal.SafeToRemove, Blockers: xslices.Map(removal.Blockers, kafkaops.Proto),
	}
	if request.GetDryRun() {
		return out, nil
	}
	if removal.SafeToRemove {
		if _, err = a.cluster.Stop(ctx, nameOf(int(id)), removalMax); err != nil {
			return nil, err
		}
		err = sleep.Poll(ctx, lookEvery, func() (bool, error) {
			now, err := a.kafka.Remove(ctx, id)
			if err == nil {
				removal = now
			}
			return len(removal.Unregistered) > 0, nil
		})
	}
	if blocked := kafkaops.Blocked(fmt.Sprint("cannot remove broker ", id), removal.Blockers); blocked != nil || err != nil {
		return nil, errors.Join(blocked, err)
	}
	out.Removed = true
	return out, a.await(ctx, func(v *kafkaops.View) bool { _, isKnown := v.Broker(id); return !isKnown })
}
