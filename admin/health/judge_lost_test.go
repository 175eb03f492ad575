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

// A broker that takes no replicas is no place for those of a lost one, whatever the reason.
func TestOnlyABrokerThatTakesReplicasCanRelieveALostOne(t *testing.T) {
	const wait, add, activate = "start the brokers that hold", "`brokers add ADDRESS --wait`", "`brokers activate 4`"
	for _, c := range []struct {
		name     string
		state    adminv1.Node_State
		goal     string
		isFenced bool
		want     []string
	}{
		{"active", adminv1.Node_ACTIVE, "", false, []string{wait}},
		{"on its way into service", adminv1.Node_JOINING, "serve", false, []string{wait}},
		{"added only", adminv1.Node_JOINING, "", false, []string{activate, add}},
		{"on its way back", adminv1.Node_DRAINED, "stay", false, []string{wait}},
		{"cordoned", adminv1.Node_CORDONED, "", false, []string{activate, add}},
		{"draining", adminv1.Node_DRAINING, "", false, []string{activate, add}},
		{"drained", adminv1.Node_DRAINED, "", false, []string{activate, add}},
		{"drained and down", adminv1.Node_DRAINED, "", true, []string{add}},
		{"being removed", adminv1.Node_DRAINED, "leave", false, []string{add}},
	} {
		for code, minISR := range map[string]int32{"PARTITIONS_UNDER_REPLICATED": 2, "PARTITIONS_BELOW_MIN_ISR": 3} {
			f := well()
			f.Brokers[2].Fenced, f.Members.Members[2].Goal = true, "leave"
			f.Brokers = append(f.Brokers, &adminv1.Broker{BrokerId: 4, State: c.state, Fenced: c.isFenced})
			f.Members.Members = append(f.Members.Members, &adminv1.Member{NodeId: 4, Goal: c.goal})
			f.Topics[0].UnderReplicatedPartitions, f.Topics[0].MinInsyncReplicas = 1, minISR
			f.Topics[0].Partitions = []*adminv1.Partition{{Leader: 1, Replicas: []int32{1, 2, 3}, Isr: []int32{1, 2}}}
			findings := Judge(f).Findings
			at := slices.IndexFunc(findings, func(f Finding) bool { return f.Code == code })
			if at < 0 {
				t.Fatalf("%s: no %s in %+v", c.name, code, findings)
			}
			for _, words := range []string{wait, add, activate} {
				if remedy := findings[at].Remedy; strings.Contains(remedy, words) != slices.Contains(c.want, words) {
					t.Errorf("%s: %s advises %q, want just %q", c.name, code, remedy, c.want)
					break
				}
			}
		}
	}
}
