package cli

import (
	"strings"
	"testing"

	"github.com/ister-mq/ister/admin/adminv1"
)

func TestFewerVotersAreAWarningUntilAccepted(t *testing.T) {
	for _, isAccepted := range []bool{false, true} {
		other := &adminv1.Finding{Code: "NODE_HAS_CLIENTS", Severity: adminv1.Finding_WARNING}
		small := &adminv1.Finding{Code: "QUORUM_SMALL", Severity: adminv1.Finding_WARNING}
		markSmallQuorum([]*adminv1.Finding{other, small}, isAccepted)
		isWarning := small.GetSeverity() == adminv1.Finding_WARNING
		if isWarning == isAccepted || isWarning != strings.Contains(small.GetRemedy(), "--accept-fewer-voters") ||
			other.GetSeverity() != adminv1.Finding_WARNING {
			t.Errorf("accepted: %t; the findings are %v and %v", isAccepted, small, other)
		}
	}
}
