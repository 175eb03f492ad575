package command

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/fakecluster"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
)

const withChecks = `apiVersion: scenario/v1
id: checks
title: Checks
description: Checks on one step.
risk: destructive
setups: [process]
cluster: {brokers: 3}
setup: [{id: cluster, use: cluster.start}]
aspects:
  - id: only
    title: Only
    steps: [%s]
    guards: [%s]
    criteria: [%s]
`

// checksOn compares each number and switch that a verb puts out with its zero, both ways and on both sides.
func checksOn(use, prefix string) string {
	v, _ := verb.Lookup(use)
	var checks []string
	for _, f := range v.Outputs.Fields {
		zero := map[spec.Kind]string{spec.KindInt: "0", spec.KindBool: "false"}[f.Type.Kind]
		if zero == "" {
			continue
		}
		for _, sides := range [][2]string{{"it." + f.Name, zero}, {zero, "${it." + f.Name + "}"}} {
			for _, op := range []string{"==", "!="} {
				checks = append(checks, fmt.Sprintf(`{id: %s%d, title: check, metric: %q, op: %q, value: %q}`,
					prefix, len(checks), sides[0], op, sides[1]))
			}
		}
	}
	return strings.Join(checks, ", ")
}

func TestACheckOnAStepThatDidNotSucceedHasNoValue(t *testing.T) {
	t.Parallel()
	const (
		never = `until: {path: voter_count, op: "==", value: 9, within: 10ms}`
		skip  = `when: {metric: cluster.count, op: "==", value: 9}`
	)
	for name, c := range map[string]struct{ use, steps string }{
		"an error":           {"load.verify", "{id: it, use: load.verify, with: {load: none}}"},
		"an unmet condition": {"cluster.status", "{id: it, use: cluster.status, " + never + "}"},
		"not reached":        {"cluster.status", "{id: a, use: app.wait}, {id: it, use: cluster.status}"},
		"skipped":            {"cluster.status", "{id: it, use: cluster.status, " + skip + "}"},
		"after a skipped one": {"cluster.status", "{id: a, use: cluster.status, " + skip + "}, " +
			`{id: it, use: cluster.status, when: {metric: a.voter_count, op: "!=", value: 9}}`},
		"beside another": {"app.wait",
			"{id: a, use: run.wait, with: {for: 1h}, timeout: 2h, meanwhile: [{id: it, use: app.wait}]}"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			file := filepath.Join(t.TempDir(), "checks.yaml")
			source := fmt.Sprintf(withChecks, c.steps, checksOn(c.use, "g"), checksOn(c.use, "c"))
			if err := os.WriteFile(file, []byte(source), 0o600); err != nil {
				t.Fatal(err)
			}
			r, log := ran(t, fakecluster.Setup{}, file)
			if r.ExitCode == runfile.ExitPass || len(r.Criteria) == 0 {
				t.Fatalf("exit code %d with %d criteria:\n%s", r.ExitCode, len(r.Criteria), log)
			}
			if name == "an unmet condition" { // Its last look can fail a check.
				passed := func(c runfile.Check) bool { return c.Status == runfile.CheckPass }
				if r.ExitCode != runfile.ExitFail || slices.ContainsFunc(slices.Concat(r.Guards, r.Criteria), passed) {
					t.Fatalf("exit code %d:\n%s", r.ExitCode, log)
				}
				return
			}
			for _, check := range slices.Concat(r.Guards, r.Criteria) {
				if check.Status != runfile.NotEvaluated || check.Value != nil {
					t.Fatalf("judged: %+v", check)
				}
			}
			for report, mark := range map[string]string{"junit.xml": `type="not evaluated"`, "summary.md": "| not evaluated |"} {
				content, err := os.ReadFile(filepath.Join(r.Directory, report))
				if n := strings.Count(string(content), mark); err != nil || n < len(r.Criteria) {
					t.Errorf("%s has %q %d times for %d criteria: %v", report, mark, n, len(r.Criteria), err)
				}
			}
		})
	}
}

func TestAStepRunsOnlyWhenItsConditionHolds(t *testing.T) {
	t.Parallel()
	const line = "      - {id: %s, use: cluster.status, when: {metric: cluster.count, op: %q, value: 3}}\n"
	file := smallFile(t, fmt.Sprintf(line, "met", "==")+fmt.Sprintf(line, "unmet", ">"), "1")
	r, log := ran(t, fakecluster.Setup{}, file)
	met, unmet := recordOf(t, r, "met"), recordOf(t, r, "unmet")
	if r.Verdict != runfile.Pass || met.Status != runfile.StepOK || unmet.Status != runfile.StepSkipped {
		t.Errorf("%s, %+v, %+v\n%s", r.Verdict, met, unmet, log)
	}
	if _, out, _ := scenario(t, fakecluster.Setup{}, "plan", file); !strings.Contains(out, "only if cluster.count > 3") {
		t.Errorf("plan:\n%s", out)
	}
}
