package ops

import (
	"context"
	"fmt"
	"slices"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// A rebalance succeeds when it has moved all that can move. These functions tell whether that was all that it should.

// The reasons of results that are not whole.
const (
	ReasonRebalanceIncomplete = "REBALANCE_INCOMPLETE"
	ReasonShareIncomplete     = "SHARE_INCOMPLETE"
)

// resultOf is the result that a finding explains.
func resultOf(extent client.Extent, f *adminv1.Finding) client.Result {
	return client.Result{
		Extent: extent, Reason: f.GetCode(), Subject: f.GetObject(), Message: f.GetMessage(), Advice: f.GetRemedy(),
	}
}

// isSkippedByOutage reports a finding about partitions that a rebalance leaves out, since replicas of them are down.
func isSkippedByOutage(f *adminv1.Finding) bool {
	return f.GetCode() == "MIN_ISR_AT_RISK" || f.GetCode() == "NOT_IN_SYNC"
}

// RebalanceResult judges a rebalance by the plan that it begins with.
func RebalanceResult(plan *adminv1.Plan) client.Result {
	skipped, isPartial := xslices.Find(plan.GetFindings(), isSkippedByOutage)
	if !isPartial {
		return client.Whole
	}
	r := resultOf(client.Partly, skipped)
	r.Reason = ReasonRebalanceIncomplete
	r.Message = fmt.Sprintf("the rebalance leaves partitions out: in %s, %s", r.Subject, r.Message)
	return r
}

// ShareResult says whether a broker that has come into service has its share. A share that is small by design, for
// the broker's rack or the size of its disk, is whole; the findings then explain it.
func (c Cluster) ShareResult(ctx context.Context, id int32) (client.Result, []*adminv1.Finding) {
	r := client.Result{Extent: client.Partly, Reason: ReasonShareIncomplete, Subject: fmt.Sprintf("node %d", id)}
	why, advice, err := c.whyShareWaits(ctx, id)
	var obstacles []*adminv1.Finding
	if err == nil {
		obstacles, err = c.WhyBelowShare(ctx, id)
	}
	full := slices.IndexFunc(obstacles, func(f *adminv1.Finding) bool { return f.GetCode() == "DISK_FULL" })
	if why == "" && full >= 0 {
		why, advice = obstacles[full].GetMessage(), obstacles[full].GetRemedy()
	}
	switch {
	case why != "":
		r.Message, r.Advice = fmt.Sprintf("broker %d is in service, but may lack its share: %s", id, why), advice
	case err != nil:
		r.Extent, r.Advice = client.Unknown, "repeat the command"
		r.Message = fmt.Sprintf("broker %d is in service, but it is unknown whether it has its share: %v", id, err)
	default:
		r = client.Whole
	}
	return r, obstacles
}

// whyShareWaits names the outage or the wrong address that keeps partitions from a new broker, or nothing.
func (c Cluster) whyShareWaits(ctx context.Context, id int32) (why, advice string, _ error) {
	members, err := c.Cluster.ListMembers(ctx, &adminv1.ListMembersRequest{})
	if err != nil {
		return "", "", err
	}
	member, _ := xslices.Find(members.GetMembers(), func(m *adminv1.Member) bool { return m.GetNodeId() == id })
	if member.GetUnreachable() {
		return "it gets that only once it answers at its advertised address",
			"correct the address or open its port; `ister admin cluster health` names it", nil
	}
	status, err := c.Cluster.GetStatus(ctx, &adminv1.GetStatusRequest{})
	behind, offline := status.GetUnderReplicatedPartitions(), status.GetOfflinePartitions()
	isKnown := err == nil && behind != nil && offline != nil
	if isKnown && behind.GetValue()+offline.GetValue() == 0 {
		return "", "", nil // The plan below reads every partition.
	}
	r, err := c.Scaling.GetOnboarding(ctx, &adminv1.GetOnboardingRequest{NodeId: id, MaxMoves: 1})
	skipped := SkippedByOutage(r)
	if err != nil || len(skipped) == 0 {
		return "", "", err
	}
	advice = "run `ister admin brokers rebalance --wait` once all replicas are in sync"
	if member.GetOwedShare() {
		advice = "bring the other replicas back: it gets the rest by itself once all are in sync"
	}
	return fmt.Sprintf("in %s, %s", skipped[0].GetObject(), skipped[0].GetMessage()), advice, nil
}
