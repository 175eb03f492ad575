package cli

import (
	"context"
	"strings"
	"testing"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/adminv1/adminv1connect"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/ops"
)

func TestABrokerWithAFullDiskDoesNotHaveItsShare(t *testing.T) {
	full := &adminv1.Finding{Code: "DISK_FULL", Message: "its disk is full", About: &adminv1.Subject{BrokerId: 4}}
	for broker, want := range map[int32]string{4: "can get no more", 3: "It has its share"} {
		var out strings.Builder
		plan := &adminv1.Plan{Findings: []*adminv1.Finding{full}}
		printOnboarding(&out, &adminv1.Onboarding{NodeId: broker, Balanced: true, Plan: plan}, 1)
		if !strings.Contains(out.String(), want) {
			t.Errorf("broker %d: want %q in\n%s", broker, want, &out)
		}
	}
}

// skipping is a cluster whose plan for a new broker has skipped a partition.
type skipping struct {
	adminv1connect.ClusterServiceClient
	adminv1connect.ScalingServiceClient
	adminv1connect.BrokersServiceClient
	behind *wrapperspb.Int32Value
	err    error
}

func (o skipping) GetStatus(context.Context, *adminv1.GetStatusRequest) (*adminv1.GetStatusResponse, error) {
	return &adminv1.GetStatusResponse{UnderReplicatedPartitions: o.behind, OfflinePartitions: wrapperspb.Int32(0)}, o.err
}

func (o skipping) ListMembers(context.Context, *adminv1.ListMembersRequest) (*adminv1.ListMembersResponse, error) {
	added := &adminv1.Member{NodeId: 4, State: adminv1.Node_ACTIVE}
	return &adminv1.ListMembersResponse{Members: []*adminv1.Member{added}}, o.err
}

func (o skipping) GetOnboarding(context.Context, *adminv1.GetOnboardingRequest) (*adminv1.Onboarding, error) {
	return &adminv1.Onboarding{Plan: &adminv1.Plan{Findings: []*adminv1.Finding{{Code: "NOT_IN_SYNC"}}}}, o.err
}

func (o skipping) ListBrokers(context.Context, *adminv1.ListBrokersRequest) (*adminv1.ListBrokersResponse, error) {
	return &adminv1.ListBrokersResponse{}, o.err
}

func TestANewBrokerHasItsShareOnlyIfThatIsKnown(t *testing.T) {
	for cluster, want := range map[skipping]int{
		{behind: wrapperspb.Int32(0)}:   ExitOK,
		{behind: wrapperspb.Int32(1)}:   ExitPrecondition,
		{}:                              ExitPrecondition,
		{err: context.DeadlineExceeded}: ExitUnavailable,
	} {
		c := ops.Cluster{Client: &client.Client{Cluster: cluster, Scaling: cluster, Brokers: cluster}}
		if got := c.ShareResult(t.Context(), 4); ExitStatus(got.Err()) != want {
			t.Errorf("%+v: got %+v, want exit code %d", cluster, got, want)
		}
	}
}
