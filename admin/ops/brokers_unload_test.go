package ops

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"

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
			Follow: func(_ *client.Client, op *adminv1.Operation) (*adminv1.Operation, error) { return op, c.waitErr },
		}
		r := &adminv1.UnloadResponse{
			Operation: &adminv1.Operation{OperationId: 7},
			Plan:      &adminv1.Plan{Findings: []*adminv1.Finding{{Code: all[0]}, {Code: all[1]}}},
		}
		err := Unload.Wait(t.Context(), cluster, UnloadInput{BrokerID: 4}, r)
		got := xslices.Map(r.GetPlan().GetFindings(), (*adminv1.Finding).GetCode)
		if !errors.Is(err, c.waitErr) || !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v and %v, want %v and %v", name, got, err, c.want, c.waitErr)
		}
	}
}

// drainingBrokers answers with one certificate after the other, and then keeps the last.
type drainingBrokers struct {
	adminv1connect.BrokersServiceClient
	certificates []*adminv1.DrainCertificate
}

func (*drainingBrokers) Unload(context.Context, *adminv1.UnloadRequest) (*adminv1.UnloadResponse, error) {
	return &adminv1.UnloadResponse{}, nil
}

func (b *drainingBrokers) GetDrainCertificate(
	context.Context, *adminv1.GetDrainCertificateRequest,
) (*adminv1.GetDrainCertificateResponse, error) {
	now := b.certificates[0]
	if len(b.certificates) > 1 {
		b.certificates = b.certificates[1:]
	}
	return &adminv1.GetDrainCertificateResponse{Certificate: now}, nil
}

func TestAnUnloadSucceedsOnlyIfItsBrokerIsDrained(t *testing.T) {
	for name, c := range map[string]struct {
		certificates []*adminv1.DrainCertificate
		isWhole      bool
	}{
		"empty":                           {[]*adminv1.DrainCertificate{{Drained: true, Empty: true}}, true},
		"replicas that fit nowhere else":  {[]*adminv1.DrainCertificate{{Drained: true, Replicas: 9}}, true},
		"copies that it gives up at last": {[]*adminv1.DrainCertificate{{Retiring: 2}, {Drained: true}}, true},
		"replicas that a full disk keeps": {[]*adminv1.DrainCertificate{{Replicas: 2, Movable: 2}}, false},
		"a leader":                        {[]*adminv1.DrainCertificate{{Leaders: 1, Replicas: 1, Retiring: 1}}, false},
		"a move of another operation":     {[]*adminv1.DrainCertificate{{Replicas: 1, Moves: 1}}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			cluster := Cluster{Client: &client.Client{Brokers: &drainingBrokers{certificates: c.certificates}}}
			r, err := Unload.Do(t.Context(), cluster, UnloadInput{BrokerID: 4})
			if (err == nil) != c.isWhole || err != nil && !client.IsReason(err, ReasonUnloadIncomplete) || r == nil {
				t.Errorf("%s: got %v and %v", name, r, err)
			}
		})
	}
}
