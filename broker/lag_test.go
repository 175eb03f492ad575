package broker

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/ister-mq/ister/admin/adminv1"
)

// A consumer that stops early has committed in some partitions only. The others still hold records for its group.
func TestLagCountsPartitionsWithoutACommit(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 1)
	request := &adminv1.CreateTopicRequest{Name: "/default/numbers", Partitions: 3}
	if _, err := c.admin.Topics.CreateTopic(c.context(), request); err != nil {
		t.Fatal(err)
	}
	c.writeNumbers("numbers", 0, 300)
	admin := kadm.NewClient(c.client())
	at := func(partition int32, offset int64) kadm.Offsets {
		return kadm.OffsetsList{{Topic: "numbers", Partition: partition, At: offset, LeaderEpoch: -1}}.Offsets()
	}
	if err := admin.CommitAllOffsets(c.context(), "g", at(0, 40)); err != nil {
		t.Fatal(err)
	}
	expect := func(total, ofLast int64) {
		t.Helper()
		shown, err := c.admin.Groups.DescribeGroup(c.context(), &adminv1.DescribeGroupRequest{GroupId: "g"})
		g := shown.GetGroup()
		if err != nil || g.GetLag().GetValue() != total || len(g.GetPositions()) != 3 {
			t.Fatalf("expected a lag of %d in 3 partitions, got %v, error %v", total, g, err)
		}
		if last := g.GetPositions()[2]; last.GetCommitted() != nil || last.GetLag().GetValue() != ofLast {
			t.Errorf("expected no commit and a lag of %d, got %v", ofLast, last)
		}
	}
	expect(260, 100)

	// Deleted records cannot be read any more.
	if deleted, err := admin.DeleteRecords(c.context(), at(2, 30)); err != nil || deleted.Error() != nil {
		t.Fatal(deleted, err)
	}
	expect(230, 70)
}
