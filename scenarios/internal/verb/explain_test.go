package verb

import (
	"testing"

	"github.com/ister-mq/ister/admin/adminv1"
)

// A load that stood still once said only that its context was canceled.
func TestAPartitionWithoutALeaderIsToldWithItsCopies(t *testing.T) {
	env := NewEnv(Config{})
	env.learn("b1", 1)
	env.learn("b2", 2)
	said := describeOffline(env.ClusterEnv, &adminv1.Topic{Name: "/default/orders", Partitions: []*adminv1.Partition{
		{Index: 0, Leader: 1, Replicas: []int32{1}},
		{Index: 1, Replicas: []int32{2}},
		{Index: 2, Replicas: []int32{1, 2}},
	}})
	want := []string{
		"partition 1 of /default/orders has no leader, and its only copy is on b2",
		"partition 2 of /default/orders has no leader, and its copies are on b1+b2",
	}
	if len(said) != 2 || said[0] != want[0] || said[1] != want[1] {
		t.Errorf("%q", said)
	}
}
