package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/plural"
)

func (a *app) clusterCommand() *cobra.Command {
	return newGroup("cluster", "Members of the cluster, and operations under way",
		"Members of the cluster, and operations under way.",
		a.healthCommand(), a.balancingCommand(), a.tlsCommand(),
		joinTokensGroup(), preflightGroup(), onboardingGroup(), scaleInGroup(), upgradeGroup(),
		newGroup("voters", "How many voters the controller keeps by itself",
			"How many voters the controller keeps by itself. cluster status shows them."),
		newGroup("operations", "List, show and cancel operations",
			"List, show and cancel operations: rebalances, unloads, moves."))
}

func init() {
	prints(ops.Status, printStatus)
	printsWith(ops.Members, printMembers)
	printsWith(ops.AddNode, func(w io.Writer, c *call, _ ops.AddNodeInput, r *adminv1.AddNodeResponse) {
		c.printSummary(w)
		if !r.GetAlready() && !r.GetDryRun() {
			fmt.Fprintf(w, "Next: `cluster promote-node %d`\n", r.GetNodeId())
		}
	})
	printsWith(ops.PromoteNode, func(w io.Writer, c *call, _ ops.RoleInput, r *adminv1.PromoteNodeResponse) {
		c.printVoters(w, nil, r.GetVoters())
	})
	printsWith(ops.DemoteNode, func(w io.Writer, c *call, _ ops.RoleInput, r *adminv1.DemoteNodeResponse) {
		c.printVoters(w, r.GetWarnings(), r.GetVoters())
	})
	printsWith(ops.SetVoters, func(w io.Writer, c *call, _ ops.VotersInput, r *adminv1.SetVotersResponse) {
		c.printVoters(w, r.GetWarnings(), r.GetVoters())
	})
	printsWith(ops.RemoveNode, printRemoved)
	exitsWith(ops.RemoveNode, func(r *adminv1.RemoveNodeResponse) error {
		if !r.GetDryRun() || r.GetSafeToRemove() {
			return nil
		}
		return ops.Blocked(fmt.Sprintf("node %d is not safe to remove", r.GetNodeId()), r.GetBlockers())
	})
	printsPart(ops.ShowOperation, (*adminv1.GetOperationResponse).GetOperation, printOperation)
	prints(ops.ListOperations, printOperations)
	printsWith(ops.CancelOperation, printCancelled)
}

func printStatus(w io.Writer, s *adminv1.GetStatusResponse) {
	var f fields
	self := idOrNone(s.GetSelfNodeId())
	if s.GetSelfNodeId() == 0 {
		self = "none (not admitted yet)"
	}
	f.add("Cluster ID", orDash(s.GetClusterId()))
	f.add("Self Node ID", self)
	if s.GetSelfNodeId() != 0 {
		f.add("Self State", lower(s.GetSelfState()))
	}
	ready := yesNo(s.GetReady())
	if len(s.GetNotReadyReasons()) > 0 && !s.GetReady() {
		ready += ": " + strings.Join(s.GetNotReadyReasons(), "; ")
	}
	f.add("Self Ready", ready)
	f.add("Kafka Address", orDash(s.GetSelfEndpoints().GetKafka()))
	f.add("Admin Address", orDash(s.GetSelfEndpoints().GetAdmin()))
	f.add("Raft Address", orDash(s.GetSelfEndpoints().GetRaft()))
	f.add("Version", orDash(s.GetSelfVersion()))
	f.add("Term", fmt.Sprint(s.GetTerm()))
	f.add("Last Applied", fmt.Sprint(s.GetLastApplied()))
	f.add("Leader", idOrNone(s.GetControllerId()))
	f.add("Leader Address", orDash(s.GetControllerAdminAddress()))
	f.add("Voters", list(s.GetVoters()))
	f.add("Learners", list(s.GetLearners()))
	if s.GetWantedVoters() > 0 {
		f.add("Wanted Voters", number(s.GetWantedVoters()))
	}
	f.add("Change Pending", yesNo(s.GetMembershipChangePending()))
	f.add("Answered By", idOrNone(s.GetAnsweredBy()))
	f.add("Revision", fmt.Sprintf("%d (placement %d)", s.GetRevision(), s.GetPlacementRevision()))
	f.add("Brokers", fmt.Sprintf("%d, %s active", s.GetBrokers(), knownCount(s.GetActiveBrokers())))
	f.add("Topics", fmt.Sprintf("%d, %s", s.GetTopics(), plural.Count(s.GetPartitions(), "partition")))
	f.add("Offline", knownPartitions(s.GetOfflinePartitions()))
	f.add("Under-replicated", knownPartitions(s.GetUnderReplicatedPartitions()))
	if n := s.GetUndersizedPartitions().GetValue(); n > 0 {
		f.add("Undersized", knownPartitions(s.GetUndersizedPartitions())+" below their replication factor: add brokers")
	}
	f.addStore(s.GetRemoteStore())
	f.print(w)
	if s.GetActiveBrokers() == nil && s.GetSelfNodeId() != 0 {
		fmt.Fprintf(w, "\nNo controller answers, so this is only what node %d knew. A majority of the voters must run and reach each other.\n", s.GetAnsweredBy())
	}
}

// knownCount prints a number that may not be known; unknown is not 0.
func knownCount(n *wrapperspb.Int32Value) string {
	if n == nil {
		return "unknown"
	}
	return number(n.GetValue())
}

func knownPartitions(n *wrapperspb.Int32Value) string {
	if n == nil {
		return "unknown"
	}
	return plural.Count(n.GetValue(), "partition")
}

func printMembers(w io.Writer, c *call, _ ops.None, m *adminv1.ListMembersResponse) {
	t := newTable("NODE", "ROLE", "CONTROLLER", "STATE", "ALIVE", "RAFT ADDRESS", "ADMIN ADDRESS", "LEADERS", "REPLICAS")
	brokers := c.knownBrokers()
	for _, n := range m.GetMembers() {
		leaders, replicas := "-", "-"
		if b := brokers[n.GetNodeId()]; b != nil {
			leaders, replicas = number(b.GetLeaders()), number(b.GetReplicas())
		}
		t.row(number(n.GetNodeId()), lower(n.GetRole()), yesNo(n.GetController()), withGoal(n), alive(n.GetFenced()),
			n.GetRaftAddress(), n.GetAdminAddress(), leaders, replicas)
	}
	t.print(w)
	for _, b := range m.GetWaiting() {
		at := b.GetEndpoints().GetAdmin()
		fmt.Fprintf(w, "A broker at %s waits to be added: `brokers add %s --wait`\n", at, at)
	}
	if m.GetMembershipChangePending() {
		fmt.Fprintln(w, "A change of members is under way.")
	}
}

// withGoal is a node's state, and that it is on its way out.
func withGoal(n *adminv1.Member) string {
	if n.GetGoal() == "leave" {
		return lower(n.GetState()) + " (decommissioned)"
	}
	return lower(n.GetState())
}

func alive(fenced bool) string {
	if fenced {
		return "fenced"
	}
	return "yes"
}

// printVoters prints the result of a change of the quorum.
func (c *call) printVoters(w io.Writer, warnings []*adminv1.Finding, voters []int32) {
	c.printSummary(w)
	printFindings(w, warnings)
	fmt.Fprintf(w, "Voters: %s\n", list(voters))
}

func printRemoved(w io.Writer, c *call, _ ops.RemoveNodeInput, r *adminv1.RemoveNodeResponse) {
	c.printSummary(w)
	printFindings(w, r.GetBlockers())
	if len(r.GetWarnings()) > 0 {
		printClients(w, r.GetClients())
		printFindings(w, r.GetWarnings())
	}
	fmt.Fprintf(w, "Voters: %s\n", list(r.GetVoters()))
}

func printCancelled(w io.Writer, _ *call, in ops.CancelInput, r *adminv1.CancelOperationResponse) {
	name, state := ops.OperationName(in.OperationID), lower(r.GetOperation().GetState())
	switch {
	case r.GetAlready():
		fmt.Fprintf(w, "%s is %s already; nothing was changed.\n", name, state)
	case r.GetDryRun():
		fmt.Fprintf(w, "Dry run: %s is %s and would be cancelled; nothing was changed.\n", name, state)
	default:
		fmt.Fprintf(w, "%s is now %s.\n", name, state)
	}
}
