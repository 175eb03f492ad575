package health

import (
	"slices"
	"testing"

	"github.com/ister-mq/ister/admin/adminv1"
)

func TestForkedBrokerIsNamedAlthoughItIsFenced(t *testing.T) {
	report := Judge(Facts{
		Brokers: []*adminv1.Broker{{BrokerId: 1}, {BrokerId: 2, Fenced: true}},
		Nodes: []Node{
			{ID: 1, Check: &adminv1.CheckBrokerResponse{}},
			{ID: 2, Metrics: map[string]float64{"ister_node_metadata_forked": 1}},
		},
	})
	found := slices.DeleteFunc(report.Findings, func(f Finding) bool { return f.Code != "METADATA_FORKED" })
	if len(found) != 1 || found[0].Severity != Error || found[0].Object != node(2).name {
		t.Errorf("the findings are %+v, want one error about broker 2", found)
	}
}
