package health

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ister-mq/ister/admin/adminv1"
)

// A replica that a move adds is not behind until it has been in the ISR, and does not raise min.insync.replicas.
func TestAFindingNamesThePartitionsThatItCounts(t *testing.T) {
	for replicas := 1; replicas <= 3; replicas++ {
		for inSync := 1; inSync <= replicas; inSync++ {
			for _, adding := range [][]int32{nil, {4}, {4, 5}} {
				for _, caughtUp := range [][]int32{nil, adding} {
					settled := []int32{1, 2, 3}[:replicas]
					p := &adminv1.Partition{
						Index: 1, Leader: 1, Replicas: slices.Concat(settled, adding), Adding: adding,
						Isr: slices.Concat(settled[:inSync], caughtUp),
					}
					f := well()
					topic := f.Topics[0]
					topic.UnderReplicatedPartitions = 1
					topic.Partitions = []*adminv1.Partition{{Leader: 1, Replicas: []int32{1, 2, 3}, Isr: []int32{1, 2}}, p}
					want := "1 of 3 partitions of /default/t are under-replicated (0)"
					if inSync < replicas {
						topic.UnderReplicatedPartitions = 2
						want = "2 of 3 partitions of /default/t are under-replicated (0, 1)"
					}
					if len(p.GetIsr()) < min(2, replicas) {
						want = "1 of 3 partitions of /default/t refuse writes with acks=all: " +
							"their ISR is below min.insync.replicas=2 (1)"
					}
					if got := fmt.Sprint(Judge(f).Findings); !strings.Contains(got, want) {
						t.Errorf("%v: got %s, expected %q", p, got, want)
					}
				}
			}
		}
	}
}
