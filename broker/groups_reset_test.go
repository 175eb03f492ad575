package broker

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
)

func TestAResetTakesSinglePartitions(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 1)
	c.mustCreate(&adminv1.CreateTopicRequest{Name: "/default/numbers", Partitions: 3})
	c.writeNumbers("numbers", 0, 90)
	r := c.startReaders("g", "numbers", 1)
	describe := func() *adminv1.Group {
		shown, _ := c.admin.Groups.DescribeGroup(c.context(), &adminv1.DescribeGroupRequest{GroupId: "g"})
		return shown.GetGroup()
	}
	eventually(t, "all is committed", func() bool {
		g := describe()
		return len(g.GetPositions()) == 3 && g.GetLag() != nil && g.GetLag().GetValue() == 0
	})
	r.members[0].Close()
	eventually(t, "the member has left", func() bool { return describe().GetState() == "Empty" })
	reset := func(topics string, dryRun bool) (partitions []int32, _ error) {
		done, err := c.admin.Groups.ResetOffsets(c.context(), &adminv1.ResetOffsetsRequest{
			GroupId: "g", Topics: strings.Fields(topics), DryRun: dryRun,
			Target: &adminv1.ResetOffsetsRequest_ToEarliest{ToEarliest: true},
		})
		for _, p := range done.GetPositions() {
			partitions = append(partitions, p.GetPartition())
		}
		return partitions, err
	}
	for topics, want := range map[string]string{
		"numbers:2,0": "[0 2]", "/default/numbers:1 numbers:1,2": "[1 2]", "numbers:1 numbers": "[0 1 2]",
		"numbers:3": "from 0 to 2", "numbers:": "from 0 to 2", "numbers:-1": "from 0 to 2", "numbers:0,x": "from 0 to 2",
	} {
		if got := fmt.Sprint(reset(topics, true)); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, expected %s", topics, got, want)
		}
	}
	if _, err := reset("numbers:1", false); err != nil {
		t.Fatal(err)
	}
	for _, p := range describe().GetPositions() {
		if isReset := p.GetCommitted().GetValue() == 0; isReset != (p.GetPartition() == 1) {
			t.Errorf("after the reset of partition 1: %v", p)
		}
	}
}

func TestAShiftStaysWithinTheLogAndItsPreview(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 1)
	c.mustCreate(&adminv1.CreateTopicRequest{Name: "/default/numbers", Partitions: 1})
	c.writeNumbers("numbers", 0, 30)
	r := c.startReaders("g", "numbers", 1)
	describe := func() *adminv1.Group {
		shown, _ := c.admin.Groups.DescribeGroup(c.context(), &adminv1.DescribeGroupRequest{GroupId: "g"})
		return shown.GetGroup()
	}
	committed := func() (sum int64) {
		for _, p := range describe().GetPositions() {
			sum += p.GetCommitted().GetValue()
		}
		return sum
	}
	eventually(t, "all is committed", func() bool { return committed() == 30 })
	r.members[0].Close()
	eventually(t, "the member has left", func() bool { return describe().GetState() == "Empty" })
	shift := func(by int64, dryRun bool, previewed ...*adminv1.ResetPosition) ([]*adminv1.ResetPosition, error) {
		done, err := c.admin.Groups.ResetOffsets(c.context(), &adminv1.ResetOffsetsRequest{
			GroupId: "g", DryRun: dryRun, Previewed: previewed, Target: &adminv1.ResetOffsetsRequest_ShiftBy{ShiftBy: by},
		})
		return done.GetPositions(), err
	}
	for by, want := range map[int64]int64{math.MaxInt64: 30, math.MaxInt64 - 29: 30, math.MinInt64: 0, -10: 20} {
		if got, err := shift(by, true); err != nil || got[0].GetTo() != want {
			t.Fatalf("a shift by %d: %v, %v; expected %d", by, got, err, want)
		}
	}

	outdated, _ := shift(-10, true)
	if _, err := shift(-5, false); err != nil {
		t.Fatal(err)
	}
	if _, err := shift(-10, false, outdated...); !client.IsReason(err, "STALE_REVISION") || committed() != 25 {
		t.Errorf("with the preview from before another reset: %v, and the offset is %d", err, committed())
	}
	toTheEnd, _ := shift(1000, true)
	c.writeNumbers("numbers", 30, 40)
	if _, err := shift(1000, false, toTheEnd...); err != nil || committed() != 30 {
		t.Errorf("with the preview from before more records: %v, and the offset is %d", err, committed())
	}
}
