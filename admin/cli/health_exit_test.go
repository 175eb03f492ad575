package cli

import (
	"slices"
	"strings"
	"testing"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/health"
)

// The gravest finding that does not pass decides the exit code, and is the one that the error names.
// So a finding that passes never hides another.
func TestFindingsThatPassHideNoOthers(t *testing.T) {
	gravestFirst := []health.Severity{health.Error, health.Warning, health.Unknown, health.Info}
	statuses := []health.Status{health.Unhealthy, health.Degraded, health.NotKnown, health.Healthy}
	exits := map[string][]int{failOnWarning: {4, 4, 6, 0}, failOnError: {4, 0, 6, 0}}
	for failOn, exitAlone := range exits {
		for present := range 1 << len(gravestFirst) {
			report := health.Report{Status: health.Healthy}
			wantExit, wantReason := 0, ""
			for i, severity := range slices.Backward(gravestFirst) {
				if present&(1<<i) == 0 {
					continue
				}
				finding := health.Finding{Code: strings.ToUpper(string(severity)), Severity: severity}
				report.Status, report.Findings = statuses[i], slices.Insert(report.Findings, 0, finding)
				if exitAlone[i] != 0 {
					wantExit, wantReason = exitAlone[i], finding.Code
				}
			}
			err := sick(report, failOn)
			reason := ""
			if refusal := client.AsRefusal(err); refusal != nil {
				reason = refusal.Reason
			}
			if exit := ExitStatus(err); exit != wantExit || reason != wantReason {
				t.Errorf("--fail-on %s, %v: exit %d for %q, want %d for %q",
					failOn, report.Findings, exit, reason, wantExit, wantReason)
			}
		}
	}
}
