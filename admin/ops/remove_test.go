package ops

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/adminv1/adminv1connect"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

type certifyingBrokers struct {
	adminv1connect.BrokersServiceClient
	isEmpty bool
}

func (b certifyingBrokers) GetDrainCertificate(
	context.Context, *adminv1.GetDrainCertificateRequest,
) (*adminv1.GetDrainCertificateResponse, error) {
	return &adminv1.GetDrainCertificateResponse{Certificate: &adminv1.DrainCertificate{Empty: b.isEmpty}}, nil
}

func TestAnUnloadThatEmptiedItsBrokerDoesNotAskForAnother(t *testing.T) {
	all := []string{"OPERATION_CONFLICT", "UNKNOWN_HEALTH"}
	for name, c := range map[string]struct {
		isEmpty bool
		waitErr error
		want    []string
	}{
		"the broker is empty": {true, nil, all[1:]},
		"replicas are left":   {false, nil, all},
		"the wait was ended":  {true, context.Canceled, all},
	} {
		cluster := Cluster{
			Client: &client.Client{Brokers: certifyingBrokers{isEmpty: c.isEmpty}},
			Follow: func(op *adminv1.Operation) (*adminv1.Operation, error) { return op, c.waitErr },
		}
		r := &adminv1.UnloadResponse{
			Operation: &adminv1.Operation{OperationId: 7},
			Plan:      &adminv1.Plan{Findings: []*adminv1.Finding{{Code: all[0]}, {Code: all[1]}}},
		}
		err := cluster.WaitDrained(t.Context(), 4, r)
		got := xslices.Map(r.GetPlan().GetFindings(), (*adminv1.Finding).GetCode)
		if !errors.Is(err, c.waitErr) || !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v and %v, want %v and %v", name, got, err, c.want, c.waitErr)
		}
	}
}
