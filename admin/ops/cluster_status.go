package ops

import (
	"context"
	"fmt"
	"strings"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// Status reads the status of the cluster.
var Status = define(Op[None, *adminv1.GetStatusResponse]{
	Info: Info{
		Command: "cluster status", Tool: "cluster_status", Verb: "cluster.status", Risk: ReadOnly,
		Short: "Show the node asked, and the cluster as a whole",
		Long: `Show the node asked, and the cluster as a whole.

The lines from "Self Node ID" to "Last Applied" are about the node that --admin-addr
names. Voters and learners come from the controller, or from the node asked when
the controller cannot be reached; "Answered By" says which. Which brokers are alive,
and with them the state of partitions, is unknown where no controller answers.

Offline partitions have no leader. Under-replicated ones have a replica outside the
ISR. Undersized ones have fewer replicas than their replication factor, because there
were too few brokers; replicas are added when brokers are.`,
	},
	Send: func(ctx context.Context, c Cluster, _ None) (*adminv1.GetStatusResponse, error) {
		return c.Cluster.GetStatus(ctx, &adminv1.GetStatusRequest{})
	},
	Summary: func(_ None, r *adminv1.GetStatusResponse) string {
		if r.GetSelfNodeId() == 0 {
			return "The broker that answers is in no cluster yet; it " + strings.Join(r.GetNotReadyReasons(), "; ")
		}
		state := "which brokers are alive is unknown, as no controller answers"
		if r.GetActiveBrokers() != nil {
			state = fmt.Sprintf("%d of %d brokers active; %d offline and %d under-replicated of %d partitions",
				r.GetActiveBrokers().GetValue(), r.GetBrokers(), r.GetOfflinePartitions().GetValue(),
				r.GetUnderReplicatedPartitions().GetValue(), r.GetPartitions())
		}
		return fmt.Sprintf("Node %d answers; controller %s; %s; %s",
			r.GetSelfNodeId(), idOrUnknown(r.GetControllerId()), plural.Count(len(r.GetVoters()), "voter"), state)
	},
})

func idOrUnknown(id int32) string {
	if id == 0 {
		return "unknown"
	}
	return fmt.Sprint(id)
}

// Members lists the members of the quorum.
var Members = define(Op[None, *adminv1.ListMembersResponse]{
	Info: Info{
		Command: "cluster members", Tool: "cluster_members", Risk: ReadOnly,
		Short: "List voters and learners, with the partitions that each leads and holds",
	},
	Send: func(ctx context.Context, c Cluster, _ None) (*adminv1.ListMembersResponse, error) {
		return c.Cluster.ListMembers(ctx, &adminv1.ListMembersRequest{})
	},
	Summary: func(_ None, r *adminv1.ListMembersResponse) string {
		return plural.Count(len(r.GetMembers()), "member")
	},
})

// member is nil if no member has the id.
func (c Cluster) member(ctx context.Context, id int32) (*adminv1.Member, error) {
	r, err := Members.Send(ctx, c, None{})
	member, _ := xslices.Find(r.GetMembers(), func(m *adminv1.Member) bool { return m.GetNodeId() == id })
	return member, err
}
