package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

func TestEachCauseIsNamedOnceWithACount(t *testing.T) {
	finding := func(code, object, message, remedy string) *adminv1.Finding {
		return &adminv1.Finding{Severity: adminv1.Finding_ERROR, Code: code, Object: object, Message: message, Remedy: remedy}
	}
	// These have one code, and are different causes.
	further := []*adminv1.Finding{
		finding("UNKNOWN_HEALTH", "node 1", "node 1 is silent", "wait"),
		finding("UNKNOWN_HEALTH", "node 2", "node 2 has no disk", "wait"),
	}
	for _, topics := range []int{2, 13, 5000} {
		for n := range len(further) + 1 {
			var found []*adminv1.Finding
			for i := range topics {
				name := fmt.Sprintf("/default/%c%d", 'a'+i%26, i)
				found = append(found, finding("TOO_FEW", "topic "+name, "topic "+name+" wants 3 replicas", "shrink "+name))
			}
			found = append(found, further[:n]...)
			// An older controller joins all messages.
			messages := xslices.Map(found, (*adminv1.Finding).GetMessage)
			refusal := ops.Blocked("cannot remove node 3: "+strings.Join(messages, "; "), found)
			refusal.Blockers = found
			var refused, dryRun, asJSON strings.Builder
			printError(&refused, refusal, formatTable)
			printFindings(&dryRun, found)
			for _, once := range append(messages[topics:], "wants 3", "shrink", fmt.Sprintf(" %d more", topics-1)) {
				if strings.Count(refused.String(), once) != 1 || strings.Count(dryRun.String(), once) != 1 {
					t.Fatalf("expected %q once in each of\n%s\n%s", once, &refused, &dryRun)
				}
			}
			printError(&asJSON, refusal, formatJSON)
			if got := strings.Count(asJSON.String(), `"code"`); got != len(found) {
				t.Errorf("JSON has %d of %d blockers", got, len(found))
			}
		}
	}
}
