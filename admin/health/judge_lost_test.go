package health

import (
	"slices"
	"strings"
	"testing"

	"github.com/ister-mq/ister/admin/adminv1"
)

// After `cluster recover` the lost brokers never return, so starting them is no advice.
func TestReplicasOfLostBrokersNeedANewBroker(t *testing.T) {
	for code, isr := range map[string][]int32{"PARTITIONS_UNDER_REPLICATED": {1, 2}, "PARTITIONS_BELOW_MIN_ISR": {1}} {
		f := well()
		for i := len(isr); i < 3; i++ {
			f.Brokers[i].Fenced, f.Members.Members[i].Goal = true, "leave"
		}
		f.Topics[0].UnderReplicatedPartitions = 1
		f.Topics[0].Partitions = []*adminv1.Partition{{Leader: 1, Replicas: []int32{1, 2, 3}, Isr: isr}}
		findings := Judge(f).Findings
		if !slices.ContainsFunc(findings, func(f Finding) bool {
			return f.Code == code && strings.Contains(f.Remedy, "`brokers add ADDRESS --wait`")
		}) {
			t.Errorf("%s does not advise a new broker: %+v", code, findings)
		}
	}
}
