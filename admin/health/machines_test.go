package health

import (
	"slices"
	"testing"

	"github.com/ister-mq/ister/admin/adminv1"
)

// Three brokers are put on two machines, or on an unknown one, in every way, with every set of replicas.
func TestReplicasOnOneMachineAreFound(t *testing.T) {
	names := []string{"", "a", "b"}
	for n := range 27 {
		on := []string{names[n%3], names[n/3%3], names[n/9]}
		for _, replicas := range [][]int32{{1}, {1, 2}, {3, 1}, {2, 3}, {1, 2, 3}} {
			f := well()
			for i := range f.Nodes {
				f.Nodes[i].Check = &adminv1.CheckBrokerResponse{Machine: on[i]}
			}
			f.Topics[0].Partitions = []*adminv1.Partition{{Leader: replicas[0], Replicas: replicas, Isr: replicas}}
			share := func(ids ...int32) bool {
				differs := func(id int32) bool { return on[id-1] == "" || on[id-1] != on[ids[0]-1] }
				return len(ids) > 1 && !slices.ContainsFunc(ids, differs)
			}
			var got, want []Severity
			if share(1, 2, 3) {
				want = []Severity{Info}
			} else if share(replicas...) {
				want = []Severity{Warning}
			}
			for _, found := range Judge(f).Findings {
				if found.Code == "REPLICAS_SHARE_MACHINE" {
					got = append(got, found.Severity)
				}
			}
			if !slices.Equal(got, want) {
				t.Errorf("brokers on %q, replicas %v: got %v, expected %v", on, replicas, got, want)
			}
		}
	}
}
