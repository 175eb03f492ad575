package ops

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/adminv1/adminv1connect"
	"github.com/ister-mq/ister/admin/client"
)

type stuckJoiner struct {
	adminv1connect.ClusterServiceClient
}

func (stuckJoiner) ListMembers(context.Context, *adminv1.ListMembersRequest) (*adminv1.ListMembersResponse, error) {
	return &adminv1.ListMembersResponse{Members: []*adminv1.Member{{NodeId: 4, State: adminv1.Node_JOINING}}}, nil
}

type failedGate struct {
	adminv1connect.ScalingServiceClient
	code string
}

func (g failedGate) Preflight(context.Context, *adminv1.PreflightRequest) (*adminv1.PreflightResponse, error) {
	return &adminv1.PreflightResponse{Gates: []*adminv1.Gate{{Verdict: adminv1.Gate_FAILED, Code: g.code}}}, nil
}

func TestTheWaitForAJoinNamesAFullDisk(t *testing.T) {
	for code, want := range map[string]string{"DISK_FULL": "disk of broker 4 is full", "NODE_NOT_CAUGHT_UP": "metadata"} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			c := Cluster{Client: &client.Client{Cluster: stuckJoiner{}, Scaling: failedGate{code: code}}}
			if err := c.WaitActive(ctx, 4); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: got %v", code, err)
			}
		})
	}
}
