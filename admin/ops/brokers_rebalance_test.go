package ops

import (
	"context"
	"testing"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/adminv1/adminv1connect"
	"github.com/ister-mq/ister/admin/client"
)

// skippingBrokers plans rebalances that leave partitions out with a finding, and may have one running.
type skippingBrokers struct {
	adminv1connect.BrokersServiceClient
	finding   string
	isRunning bool
	started   int
}

func (b *skippingBrokers) Rebalance(
	_ context.Context, r *adminv1.RebalanceRequest,
) (*adminv1.RebalanceResponse, error) {
	if b.isRunning && !r.GetDryRun() {
		return &adminv1.RebalanceResponse{Operation: &adminv1.Operation{OperationId: 7}, Attached: true}, nil
	}
	out := &adminv1.RebalanceResponse{Plan: &adminv1.Plan{Findings: []*adminv1.Finding{{Code: b.finding}}}}
	if !r.GetDryRun() {
		b.started++
		out.Operation = &adminv1.Operation{OperationId: 8}
	}
	return out, nil
}

func (b *skippingBrokers) cluster() Cluster {
	return Cluster{
		Client: &client.Client{Brokers: b},
		Follow: func(_ *client.Client, op *adminv1.Operation) (*adminv1.Operation, error) {
			b.isRunning = false
			return op, nil
		},
	}
}

func TestARebalanceThatSkipsPartitionsIsPartlyDone(t *testing.T) {
	for finding, want := range map[string]client.Extent{
		"MIN_ISR_AT_RISK": client.Partly, "NOT_IN_SYNC": client.Partly, "UNKNOWN_HEALTH": client.Done,
	} {
		for _, in := range []RebalanceInput{{}, {MaxMoves: 2}, {PlacementRevision: 5}} {
			for _, c := range []struct{ attaches, waits bool }{{false, false}, {false, true}, {true, false}, {true, true}} {
				brokers := &skippingBrokers{finding: finding, isRunning: c.attaches}
				report, err := Rebalance.Entry.Run(t.Context(), brokers.cluster(), &in, c.waits)
				if err != nil || report.Result.Extent != want {
					t.Errorf("%s, %+v, %+v: got %+v and %v", finding, in, c, report.Result, err)
				}
			}
		}
	}
}

func TestARebalanceThatAttachesPlansAgainUnlessItIsBounded(t *testing.T) {
	for in, want := range map[RebalanceInput]int{{}: 1, {MaxMoves: 2}: 0, {PlacementRevision: 5}: 0} {
		brokers := &skippingBrokers{isRunning: true}
		if _, err := Rebalance.Do(t.Context(), brokers.cluster(), in); err != nil || brokers.started != want {
			t.Errorf("%+v: started %d rebalances, want %d: %v", in, brokers.started, want, err)
		}
	}
}
