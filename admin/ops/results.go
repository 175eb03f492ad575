package ops

import (
	"context"
	"fmt"
	"slices"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// ReasonShareIncomplete is the reason of a new broker that is in service without its whole share.
const ReasonShareIncomplete = "SHARE_INCOMPLETE"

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

// ShareResult says whether a broker that has come into service has its share. A share that is small by design, for
// the broker's rack or the size of its disk, is whole; a warning then explains it.
func (c Cluster) ShareResult(ctx context.Context, id int32) client.Result {
	r := client.Result{Extent: client.Partly, Reason: ReasonShareIncomplete, Subject: fmt.Sprintf("node %d", id)}
	member, err := c.member(ctx, id)
	if refused := takenOut(id, member); err == nil && refused != nil {
		r.Message, r.Advice = refused.Message, refused.Advice
		return r
	}
	var why, advice string
	if err == nil {
		why, advice, err = c.whyShareWaits(ctx, member)
	}
	var obstacles []*adminv1.Finding
	if err == nil {
		obstacles, err = c.whyBelowShare(ctx, id)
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
	c.warn(obstacles)
	return r
}

// whyShareWaits names the outage or the wrong address that keeps partitions from a new broker, or nothing.
func (c Cluster) whyShareWaits(ctx context.Context, member *adminv1.Member) (why, advice string, _ error) {
	if member.GetUnreachable() {
		return "it gets that only once it answers at its advertised address",
			"correct the address or open its port; `ister admin cluster health` names it", nil
	}
	status, err := Status.Send(ctx, c, None{})
	behind, offline := status.GetUnderReplicatedPartitions(), status.GetOfflinePartitions()
	isKnown := err == nil && behind != nil && offline != nil
	if isKnown && behind.GetValue()+offline.GetValue() == 0 {
		return "", "", nil // The plan below reads every partition.
	}
	r, err := Onboarding.Send(ctx, c, BatchInput{NodeID: member.GetNodeId(), MaxMoves: 1})
	skipped := skippedByOutage(r)
	if err != nil || len(skipped) == 0 {
		return "", "", err
	}
	advice = "run `ister admin brokers rebalance --wait` once all replicas are in sync"
	if member.GetOwedShare() {
		advice = "bring the other replicas back: it gets the rest by itself once all are in sync"
	}
	return fmt.Sprintf("in %s, %s", skipped[0].GetObject(), skipped[0].GetMessage()), advice, nil
}

// skippedByOutage lists the findings about partitions that a new broker cannot get, since other replicas are down.
func skippedByOutage(r *adminv1.Onboarding) []*adminv1.Finding {
	return xslices.Filter(r.GetPlan().GetFindings(), isSkippedByOutage)
}

// ShareObstacles lists the findings that keep replicas from a new broker itself, such as its disk or its rack.
func ShareObstacles(r *adminv1.Onboarding) []*adminv1.Finding {
	return xslices.Filter(r.GetPlan().GetFindings(), func(f *adminv1.Finding) bool {
		return f.GetAbout().GetBrokerId() == r.GetNodeId() && f.GetSeverity() != adminv1.Finding_INFO
	})
}

// whyBelowShare returns the ShareObstacles of a broker in service. They cost a plan, which it asks for only if the
// broker has fewer replicas than the mean.
func (c Cluster) whyBelowShare(ctx context.Context, id int32) ([]*adminv1.Finding, error) {
	list, err := ListBrokers.Send(ctx, c, None{})
	if err != nil {
		return nil, err
	}
	var own, all, holders int32
	for _, b := range list.GetBrokers() {
		if b.GetBrokerId() == id {
			own = b.GetReplicas()
		}
		if b.GetBrokerId() == id || b.GetReplicas() > 0 {
			all += b.GetReplicas()
			holders++
		}
	}
	if own >= all/max(1, holders) {
		return nil, nil
	}
	r, err := Onboarding.Send(ctx, c, BatchInput{NodeID: id, MaxMoves: 1})
	return ShareObstacles(r), err
}
