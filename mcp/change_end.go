package mcp

import (
	"context"
	"encoding/json"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
)

// awaitChange waits for the end of a change that has been answered. It returns an answer whose summary, fields and next
// calls all tell of that end.
func (s *Server) awaitChange(ctx context.Context, in input, a *answer) (*answer, error) {
	var begun struct {
		NodeID    int32 `json:"node_id"`
		Removed   bool  `json:"removed"`
		Operation struct {
			ID uint64 `json:"operation_id,string"`
		} `json:"operation"`
	}
	if err := json.Unmarshal(mustJSON(a.body), &begun); err != nil {
		return nil, fmt.Errorf("read the answer: %w", err)
	}
	cluster := s.ops()
	cluster.Tell = func(line string) { setProgress(ctx, line) }
	switch name := in.tool.name; {
	case name == addNodeName:
		if err := cluster.WaitInService(ctx, begun.NodeID); err != nil {
			return nil, err
		}
		role, err := s.roleOf(ctx, begun.NodeID)
		if err != nil {
			return nil, err
		}
		share, _ := cluster.ShareResult(ctx, begun.NodeID) // The summary has the findings.
		a.failed = share.Err()
		return a.ended(s.describeAdded(ctx, begun.NodeID), &adminv1.AddNodeResponse{Role: role}, "role")
	case name == "cluster_decommission_cancel":
		id := in.id("node_id")
		if err := cluster.WaitInService(ctx, id); err != nil {
			return nil, err
		}
		now, err := cluster.Departures(ctx, id)
		if err != nil {
			return nil, err
		}
		return a.ended(s.describeAdded(ctx, id), &adminv1.DecommissionResponse{Departures: now}, "departures")
	case name == "cluster_decommission", name == "brokers_replace":
		id := max(in.id("node_id"), in.id("broker_id")) // Each tool has one of the two.
		now, err := cluster.WaitGone(ctx, id)
		if err != nil {
			return nil, err
		}
		summary := fmt.Sprintf("Broker %d has left the cluster", id)
		return a.ended(summary, &adminv1.DecommissionResponse{Departures: now}, "departures")
	case name == "cluster_onboard", name == "cluster_scale_in" && !begun.Removed:
		return s.awaitStage(ctx, in)
	case begun.Operation.ID != 0:
		return s.awaitOperation(ctx, cluster, in, a, begun.Operation.ID)
	}
	return a, nil
}

func (s *Server) roleOf(ctx context.Context, id int32) (adminv1.Member_Role, error) {
	members, err := s.admin.Cluster.ListMembers(ctx, &adminv1.ListMembersRequest{})
	for _, m := range members.GetMembers() {
		if m.GetNodeId() == id {
			return m.GetRole(), nil
		}
	}
	return adminv1.Member_NONE, err
}

// awaitStage waits for the moves of one stage of a broker's way in or out, and tells where the broker stands then.
func (s *Server) awaitStage(ctx context.Context, in input) (*answer, error) {
	live, err := s.admin.Operations.ListOperations(ctx, &adminv1.ListOperationsRequest{Live: true})
	if err != nil {
		return nil, err
	}
	for _, op := range live.GetOperations() {
		if _, err := s.ops().Finish(ctx, op); err != nil {
			return nil, err
		}
	}
	if in.tool.name == "cluster_onboard" {
		return onboarding(ctx, s, in)
	}
	a, err := scaleInStatus(ctx, s, in)
	if err == nil {
		a.summary = "The step " + in.text("step") + " is done. " + a.summary
	}
	return a, err
}

func (s *Server) awaitOperation(
	ctx context.Context, cluster ops.Cluster, in input, a *answer, id uint64,
) (_ *answer, err error) {
	op := &adminv1.Operation{OperationId: id}
	if in.tool.name == "operations_cancel" { // That one does not succeed.
		op, err = cluster.WaitOperation(ctx, id, nil)
	} else {
		op, err = cluster.Finish(ctx, op)
	}
	if err != nil {
		return nil, err
	}
	summary := describeOperation(op) + a.obstacles
	if in.tool.name != "brokers_unload" {
		return a.ended(summary, &adminv1.GetOperationResponse{Operation: op}, "operation")
	}
	request := &adminv1.GetDrainCertificateRequest{BrokerId: in.id("broker_id")}
	held, err := s.admin.Brokers.GetDrainCertificate(ctx, request)
	if err != nil {
		return nil, err
	}
	now := &adminv1.UnloadResponse{Operation: op, Certificate: held.GetCertificate()}
	return a.ended(summary, now, "operation", "certificate")
}

// ended is the answer with a new summary, and with some fields from a later response.
func (a *answer) ended(summary string, later proto.Message, fields ...string) (*answer, error) {
	out, err := message(later, summary, awaitRest())
	if err != nil {
		return nil, err
	}
	now, err := object(out.body)
	if err != nil {
		return nil, err
	}
	body, err := object(a.body)
	if err != nil {
		return nil, err
	}
	for _, name := range fields {
		body[name] = now[name]
	}
	out.body, out.failed = body, a.failed
	return out, nil
}
