package ops

import (
	"context"
	"strings"

	"github.com/ister-mq/ister/admin/adminv1"
)

// PreflightInput names a change of members.
type PreflightInput struct {
	Change   string   `flag:"-" required:"true" enum:"decommission|join|remove|upgrade" doc:"the change"`
	NodeIDs  []int32  `flag:"-" name:"node_id" of:"node" doc:"the broker; of an upgrade none means all"`
	Skip     []string `name:"-" doc:"code of a finding that does not count this time; give it once for each"`
	NodeAddr string   // of a join, in place of NodeIDs
}

// Preflight tells what stands in the way of a change. The CLI has a command for each change.
var Preflight = define(Op[PreflightInput, *adminv1.PreflightResponse]{
	Info: Info{
		Tool: "cluster_preflight", Verb: "cluster.preflight", Risk: ReadOnly,
		Short: "Check whether brokers can join, leave or be restarted",
	},
	Send: func(ctx context.Context, c Cluster, in PreflightInput) (*adminv1.PreflightResponse, error) {
		change := adminv1.PreflightRequest_Change(adminv1.PreflightRequest_Change_value[strings.ToUpper(in.Change)])
		return c.Scaling.Preflight(ctx, &adminv1.PreflightRequest{
			Change: change, NodeIds: in.NodeIDs, NodeAddr: in.NodeAddr, Skip: in.Skip,
		})
	},
	Summary: func(_ PreflightInput, r *adminv1.PreflightResponse) string {
		if r.GetReady() {
			return "Nothing stands in the way" + Warnings(r.GetFindings())
		}
		return "The change would be refused: " + FirstError(r.GetFindings()).GetMessage()
	},
})
