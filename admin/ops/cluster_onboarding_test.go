package ops

import (
	"strings"
	"testing"

	"github.com/ister-mq/ister/admin/adminv1"
)

func TestBrokerThatAnOutageLeavesEmptyIsNotSaidToHaveItsShare(t *testing.T) {
	t.Parallel()
	for _, code := range []string{"MIN_ISR_AT_RISK", "NOT_IN_SYNC"} {
		plan := &adminv1.Plan{Findings: []*adminv1.Finding{{Code: code, Severity: adminv1.Finding_WARNING}}}
		said := DescribeShare(&adminv1.Onboarding{NodeId: 4, Balanced: true, Plan: plan})
		if !strings.HasPrefix(said, "has 0 replicas") || !strings.Contains(said, code) {
			t.Errorf("with %s the broker %s", code, said)
		}
	}
}
