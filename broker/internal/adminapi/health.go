package adminapi

import (
	"context"
	"maps"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/adminv1/adminv1connect"
	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/advice"
	"github.com/ister-mq/ister/internal/leaf/probe"
)

func init() {
	describe := permission{needs: access.On(access.Describe, access.NodePart), early: true}
	maps.Copy(permissions, map[string]permission{
		adminv1connect.HealthServiceCheckBrokerProcedure:   describe,
		adminv1connect.HealthServiceProbeListenerProcedure: describe,
	})
}

// Checker is a Backend that examines itself. Its methods return within three seconds, whatever disk and network do.
type Checker interface {
	CheckBroker(ctx context.Context) BrokerCheck
	// ProbeListener refuses a name that no listener has.
	ProbeListener(ctx context.Context, name string) (probe.Result, error)
}

// BrokerCheck has the fields of adminv1.CheckBrokerResponse.
type BrokerCheck struct {
	Findings  refusal.Findings
	Listeners []Listener
	Machine   string

	IsDiskFull   bool
	ReserveBytes int64
	DiskSteps    advice.Advice

	SyncTime, SchedulingDelay *time.Duration // nil: not known
	RoundTrips                map[model.NodeID]time.Duration
	SlowestSyncs              map[int32]time.Duration
	Links                     map[model.NodeID]LinkCheck
}

// LinkCheck has the fields of adminv1.LinkCheck. What is not known is nil.
type LinkCheck struct {
	Pings, Late int
	Lost        *int
	QueueDelay  *time.Duration
}

func (l LinkCheck) message() *adminv1.LinkCheck {
	out := &adminv1.LinkCheck{Pings: int32(l.Pings), LatePings: int32(l.Late)}
	if l.Lost != nil {
		out.LostPings = wrapperspb.Int32(int32(*l.Lost))
	}
	if l.QueueDelay != nil {
		out.QueueDelay = durationpb.New(*l.QueueDelay)
	}
	return out
}

// Listener has the fields of adminv1.Listener.
type Listener struct {
	Name, Bound, Advertised          string
	HasTLS, HasPlain                 bool
	IsFull, IsInUse, HadRemoteClient bool
}

type healthService struct{ checker Checker }

// CheckBroker tells what this node finds in itself.
func (s healthService) CheckBroker(
	ctx context.Context, _ *adminv1.CheckBrokerRequest,
) (*adminv1.CheckBrokerResponse, error) {
	check := s.checker.CheckBroker(ctx)
	out := &adminv1.CheckBrokerResponse{
		Findings: findings(check.Findings),
		Machine:  check.Machine,
		Disk: &adminv1.DiskCheck{
			RefusesWrites: check.IsDiskFull, ReserveBytes: check.ReserveBytes,
			Steps: stepsOf(check.DiskSteps.String(), check.DiskSteps),
		},
		RoundTrips:   map[int32]*durationpb.Duration{},
		SlowestSyncs: map[int32]*durationpb.Duration{},
		Links:        map[int32]*adminv1.LinkCheck{},
	}
	if check.SyncTime != nil {
		out.SyncTime = durationpb.New(*check.SyncTime)
	}
	if check.SchedulingDelay != nil {
		out.SchedulingDelay = durationpb.New(*check.SchedulingDelay)
	}
	for id, took := range check.RoundTrips {
		out.RoundTrips[int32(id)] = durationpb.New(took)
	}
	for age, took := range check.SlowestSyncs {
		out.SlowestSyncs[age] = durationpb.New(took)
	}
	for id, link := range check.Links {
		out.Links[int32(id)] = link.message()
	}
	for _, l := range check.Listeners {
		out.Listeners = append(out.Listeners, &adminv1.Listener{
			Name: l.Name, BoundAddress: l.Bound, AdvertisedAddress: l.Advertised,
			HasTls: l.HasTLS, HasPlain: l.HasPlain,
			IsFull: l.IsFull, IsInUse: l.IsInUse, HadRemoteClient: l.HadRemoteClient,
		})
	}
	return out, nil
}

// ProbeListener has this node connect to one of its own advertised addresses. The caller cannot choose another.
func (s healthService) ProbeListener(
	ctx context.Context, request *adminv1.ProbeListenerRequest,
) (*adminv1.ProbeListenerResponse, error) {
	result, err := s.checker.ProbeListener(ctx, request.GetName())
	if err != nil {
		return nil, err
	}
	return &adminv1.ProbeListenerResponse{Probe: &adminv1.Probe{
		Outcome:            adminv1.Probe_Outcome(adminv1.Probe_Outcome_value[string(result.Outcome)]),
		Problem:            result.Problem,
		CertificateProblem: result.CertificateProblem,
	}}, nil
}
