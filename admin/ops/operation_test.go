package ops

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/adminv1/adminv1connect"
	"github.com/ister-mq/ister/admin/client"
)

func TestTheTableIsWellFormed(t *testing.T) {
	seen := map[string]bool{}
	for _, op := range Table() {
		for _, name := range []string{op.Path(), op.Tool, op.Verb} {
			if name != "" && seen[name] {
				t.Errorf("two operations are called %s", name)
			}
			seen[name] = true
		}
		if !slices.Contains([]Risk{ReadOnly, Additive, Disruptive, Destructive}, op.Risk) || op.Short == "" {
			t.Errorf("%+v: expected a risk and a short description", op.Info)
		}
		op.NewInputs() // It panics on a default that cannot be read.
		for _, input := range op.Inputs {
			if op.Command != "" && !strings.Contains(op.Command, input.Arg) {
				t.Errorf("%s does not show its argument %s", op.Command, input.Arg)
			}
		}
	}
}

// TestAPlanSendsOnlyADryRunAndFencesItsInputs uses an operation that is not in the table.
func TestAPlanSendsOnlyADryRunAndFencesItsInputs(t *testing.T) {
	defer func(before []*Entry) { table = before }(table)
	var sent []UnloadInput
	op := define(Op[UnloadInput, *adminv1.CordonResponse]{
		Info: Info{Short: "Try it"},
		Send: func(_ context.Context, _ Cluster, in UnloadInput) (*adminv1.CordonResponse, error) {
			sent = append(sent, in)
			return &adminv1.CordonResponse{}, nil
		},
	})
	given := UnloadInput{BrokerID: 4}
	p, err := op.Entry.Plan(t.Context(), Cluster{Client: &client.Client{Cluster: atRevision{}}}, &given)
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(sent, []UnloadInput{{BrokerID: 4, DryRun: true}}) || given != (UnloadInput{BrokerID: 4}) {
		t.Errorf("sent %+v, and left %+v", sent, given)
	}
	if got := *p.Inputs.(*UnloadInput); got != (UnloadInput{BrokerID: 4, PlacementRevision: 118}) || p.Revision != 118 {
		t.Errorf("the plan of revision %d has the inputs %+v", p.Revision, got)
	}
}

type atRevision struct {
	adminv1connect.ClusterServiceClient
}

func (atRevision) GetStatus(context.Context, *adminv1.GetStatusRequest) (*adminv1.GetStatusResponse, error) {
	return &adminv1.GetStatusResponse{PlacementRevision: 118}, nil
}
