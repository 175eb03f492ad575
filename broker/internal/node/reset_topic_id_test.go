package node

import (
	"testing"

	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// With the offsets of the deleted topic, the group would skip the first records of the new one.
func TestPlannedResetLeavesANewTopicOfThatNameAlone(t *testing.T) {
	withAdminRig(t, nil, func(t *testing.T, r *adminRig) {
		then(records, groupAtZero)(r)
		groups := r.controller().groups
		plan, err := groups.ResetOffsets(t.Context(), group.Reset{Group: "billing", To: group.ResetToLatest, DryRun: true})
		if err != nil || len(plan) != 1 || plan[0].To == 0 {
			t.Fatalf("the plan is %+v, %v", plan, err)
		}
		r.do("DeleteTopic", `{"name":"orders"}`)
		r.do("CreateTopic", `{"name":"orders"}`)
		groupAtZero(r)
		_, err = groups.ResetOffsets(t.Context(), group.Reset{Group: "billing", Planned: plan})
		if !refusal.Is(err, refusal.StaleRevision) {
			t.Errorf("got %v, expected a refusal", err)
		}
		if got := r.number("committed", "DescribeGroup", `{"group_id":"billing"}`); got != 0 {
			t.Errorf("the group is at %d of the new topic, expected 0", got)
		}
	})
}
