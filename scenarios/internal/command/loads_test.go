package command

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/fakecluster"
)

// unnamedLoad names its load nowhere.
const unnamedLoad = `apiVersion: scenario/v1
id: unnamed
title: A load without a name
description: Its steps find it.
risk: destructive
setups: [process]
cluster: {brokers: 3}
setup:
  - {id: cluster, use: cluster.start}
  - {id: topic, use: topic.create, with: {name: /default/orders, partitions: 3}}
  - {id: writing, use: load.start, with: {rate: 200}}
aspects:
  - id: all
    title: All
    steps:
      - {id: warm, use: load.wait}
      - {id: readers, use: groups.start}
      - {id: spike, use: load.rate, with: {rate: 400}}
      - {id: flows, use: load.wait, with: {per_partition: 3, within: 30s}}
      - {id: never, use: load.wait, with: {more: 1000000, within: 10ms}}
      - {id: calm, use: load.restore_rate}
      - {id: gap, use: load.during, with: {settle: 0s}}
      - {id: stop, use: load.stop}
      - {id: verify, use: load.verify}
    criteria:
      - {id: flows, title: flows, metric: flows.reached, op: "==", value: true}
      - {id: never, title: never, metric: never.reached, op: "==", value: false}
      - {id: calm, title: calm, metric: calm.total, op: "==", value: 200}
      - {id: gap, title: gap, metric: gap.acked, op: ">=", value: 9}
      - {id: clean, title: clean, metric: verify.violations + verify.given_up, op: "==", value: 0}
`

func writeUnnamedLoad(t *testing.T, replacements ...string) string {
	file := filepath.Join(t.TempDir(), "unnamed.yaml")
	if err := os.WriteFile(file, []byte(strings.NewReplacer(replacements...).Replace(unnamedLoad)), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestStepsFindTheOnlyLoad(t *testing.T) {
	t.Parallel()
	if r, log := ran(t, fakecluster.Setup{}, writeUnnamedLoad(t)); r.ExitCode != runfile.ExitPass {
		t.Errorf("exit %d: %+v\n%s", r.ExitCode, r.Failures, log)
	}
}

func TestLintRefusesLoadsThatCannotBeToldApart(t *testing.T) {
	t.Parallel()
	for want, with := range map[string]string{
		"load.wait needs load, since":    "{id: x}}\n  - {id: more, use: load.start, with: {id: y}}",
		"the load load is started twice": "{rate: 1}}\n  - {id: more, use: load.start}",
	} {
		_, problems := LintSource("unnamed", []byte(strings.Replace(unnamedLoad, "{rate: 200}}", with, 1)))
		if !strings.Contains(problems.Error(), want) {
			t.Errorf("got %v, want %q", problems, want)
		}
	}
}

func TestALoadWhoseClientIsMissingIsRefusedBeforeTheRun(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	t.Setenv("JAVA_HOME", "")
	runs, file := filepath.Join(t.TempDir(), "runs"), writeUnnamedLoad(t, "{rate: 200}", "{client: java}")
	code, _, errOut := scenario(t, fakecluster.Setup{}, "run", "--runs-dir", runs, file)
	left, _ := os.ReadDir(runs)
	if code != runfile.ExitEnvironment || !strings.Contains(errOut, "install Java 17 or newer") || len(left) > 0 {
		t.Errorf("exit %d; runs: %v\n%s", code, left, errOut)
	}
}
