//go:build unix

package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"gopkg.in/yaml.v3"
)

// job is what a run of the action has left.
type job struct {
	failed       bool
	log, summary string
	values       map[string]string // of expressions, such as steps.run.outputs.matrix
}

var expression = regexp.MustCompile(`\$\{\{ (\S+) \}\}`)

// act runs the shell steps of action.yml in dir as a GitHub runner does. Steps that use other actions are left out.
func act(t *testing.T, dir string, with map[string]string) job {
	t.Helper()
	return actWhile(t, dir, with, func(*os.Process, string) {})
}

// actWhile calls meanwhile with the shell of the step run, and the file that has its output.
func actWhile(t *testing.T, dir string, with map[string]string, meanwhile func(shell *os.Process, log string)) job {
	t.Helper()
	var action struct {
		Inputs map[string]struct{ Default string }
		Runs   struct {
			Steps []struct {
				ID, If, Run string
				Env         map[string]string
			}
		}
	}
	if err := yaml.Unmarshal([]byte(read(t, "../../action.yml")), &action); err != nil {
		t.Fatal(err)
	}
	j := job{values: map[string]string{}}
	for name, input := range action.Inputs {
		j.values["inputs."+name] = input.Default
	}
	j.values["inputs.ister-bin"] = "./ister"
	for name, value := range with {
		j.values["inputs."+name] = value
	}
	root, _ := filepath.Abs("../..")
	summary := filepath.Join(t.TempDir(), "summary")
	for _, step := range action.Runs.Steps {
		if strings.Contains(step.Run, "${{") {
			t.Errorf("an expression becomes shell text: %s", step.Run)
		}
		if step.Run == "" || j.failed && !strings.HasPrefix(step.If, "always()") {
			continue
		}
		outputs := filepath.Join(t.TempDir(), "outputs")
		// With -c, bash would replace itself by the command, which it does not do for GitHub's script file.
		script := filepath.Join(repository(t, map[string]string{"step.sh": step.Run}), "step.sh")
		cmd := exec.Command("bash", "-eo", "pipefail", script)
		cmd.Dir, cmd.Env = dir, append(os.Environ(), "GITHUB_ACTION_PATH="+root, "RUNNER_TEMP="+t.TempDir(),
			"GITHUB_OUTPUT="+outputs, "GITHUB_STEP_SUMMARY="+summary)
		for name, value := range step.Env {
			got, known := j.values[expression.FindStringSubmatch(value)[1]]
			if !known {
				t.Fatalf("%s has no value\n%s", value, j.log)
			}
			cmd.Env = append(cmd.Env, name+"="+got)
		}
		log, err := os.Create(script + ".log")
		if err != nil {
			t.Fatal(err)
		}
		cmd.Stdout, cmd.Stderr = log, log
		if err := errors.Join(cmd.Start(), log.Close()); err != nil {
			t.Fatal(err)
		}
		if step.ID == "run" {
			meanwhile(cmd.Process, log.Name())
		}
		j.failed = cmd.Wait() != nil || j.failed
		j.log += read(t, log.Name())
		written, _ := os.ReadFile(outputs) // A step need not have outputs.
		for line := range strings.Lines(string(written)) {
			name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
			j.values["steps."+step.ID+".outputs."+name] = value
		}
	}
	written, _ := os.ReadFile(summary)
	j.summary = string(written)
	return j
}

const oneBroker = `apiVersion: scenario/v1
id: NAME
title: One broker
description: It starts.
risk: additive
setups: [process]
cluster: {brokers: 1}
params:
  want: {type: int, default: WANT, doc: brokers}
  note: {type: string, default: none, doc: any text}
setup: [{id: cluster, use: cluster.start}]
aspects:
  - id: main
    title: Main
    steps: []
    criteria:
      - {id: count, title: brokers, metric: cluster.count, op: "==", value: "${params.want}", detail: "${params.note}"}
`

func TestTheActionRunsTheScenariosOfARepository(t *testing.T) {
	t.Parallel()
	needsTools(t, "bash", "jq")
	dir := repository(t, map[string]string{
		"ister":          asIster(),
		"my qa/bad.yaml": strings.NewReplacer("NAME", "bad", "WANT", "2").Replace(oneBroker),
		"good.yaml":      strings.NewReplacer("NAME", "good", "WANT", "1").Replace(oneBroker),
	})
	listed := act(t, dir, map[string]string{"matrix": "true"})
	matrix := listed.values["steps.run.outputs.matrix"]
	if listed.failed || strings.Count(matrix, `"scenario":`) != 2 || !strings.Contains(matrix, `"my qa/bad.yaml"`) {
		t.Errorf("matrix %s\n%s", matrix, listed.log)
	}
	const text = "$(touch obeyed); `touch obeyed` *"
	one := act(t, dir, map[string]string{
		"scenario": "my qa/bad.yaml", "setup": "process", "aspects": "main", "params": "want=1\nnote=" + text + "\n",
	})
	reports, _ := filepath.Glob(one.values["steps.prepare.outputs.evidence"] + "/*/report.html")
	if _, err := os.Stat(filepath.Join(dir, "obeyed")); one.failed || len(reports) != 1 || err == nil ||
		!strings.Contains(one.log, text) {
		t.Errorf("one scenario: reports %v\n%s", reports, one.log)
	}
	all := act(t, dir, nil)
	if !all.failed || !strings.Contains(all.summary, "-bad`") || !strings.Contains(all.summary, "-good`") {
		t.Errorf("all scenarios: failed %t\n%s\n%s", all.failed, all.summary, all.log)
	}
	both := act(t, dir, map[string]string{"scenario": "my qa/bad.yaml\ngood\n", "fail-fast": "true"})
	if !both.failed || !strings.HasPrefix(both.summary, "# FAIL: 1 fail, 1 not run") {
		t.Errorf("two scenarios: failed %t\n%s\n%s", both.failed, both.summary, both.log)
	}
	if none := act(t, dir, map[string]string{"setup": "netns"}); !none.failed {
		t.Errorf("the action passes without having run anything:\n%s", none.log)
	}
}

// standIn stands for `ister test`, which this binary has not. It prints its arguments. It fails as a test, and is
// inconclusive as a replay of flaky.yaml.
const standIn = `#!/bin/sh
[ "$1" = test ] || exit 0
runs=$3; shift 3; printf '<%s>' "$@"; echo
case $1 in
--replay=*flaky.yaml) exit 3 ;;
--replay=*) echo "PASS  mended"; exit 0 ;;
esac
mkdir "$runs/r1"; echo "# test: FAIL" >"$runs/r1/summary.md"; echo "faults: [kill]" >"$runs/r1/replay.yaml"
echo "failures: []" >"$runs/r1/known-failures.yaml"
echo "FAIL  1 lost"; exit 1
`

func TestTheActionReplaysFailuresAndTestsAProgram(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("bash"); err != nil {
		t.Skip("the action needs bash, as GitHub's runners have it")
	}
	dir := repository(t, map[string]string{"ister": standIn, "my bugs/a.yaml": "", "my bugs/b.yaml": "", "flaky.yaml": ""})
	j := act(t, dir, map[string]string{
		"replay": "my bugs/*.yaml\n", "replay-times": "2", "seed": "7",
		"test": "--where 'a > 1' \\\n-- app '$(touch obeyed)' *\n",
	})
	for _, want := range []string{
		"<--replay=my bugs/a.yaml><--times=2>", "<--replay=my bugs/b.yaml>",
		"<--seed=7><--where><a > 1><--><app><$(touch obeyed)><*>\n",
	} {
		if !j.failed || !strings.Contains(j.log, want) {
			t.Errorf("failed %t, and the log lacks %q:\n%s", j.failed, want, j.log)
		}
	}
	for _, want := range []string{
		"    PASS  mended", "    FAIL  1 lost", "# test: FAIL", "    faults: [kill]", "    failures: []",
	} {
		if !strings.Contains(j.summary, want) {
			t.Errorf("the summary lacks %q:\n%s", want, j.summary)
		}
	}
	if j := act(t, dir, map[string]string{"replay": "my bugs/a.yaml"}); j.failed {
		t.Errorf("a replay that passes:\n%s", j.log)
	}
	if j := act(t, dir, map[string]string{"replay": "flaky.yaml"}); !j.failed || strings.Count(j.log, "flaky") != 3 {
		t.Errorf("an inconclusive replay: failed %t\n%s", j.failed, j.log)
	}
	for _, with := range []map[string]string{
		{"replay": "none/*.yaml"}, {"replay": "\n"}, {"test": "-- 'app"}, {"test": "-- app", "scenario": "a"},
		{"test": "-- app", "replay-times": "2"},
	} {
		if j := act(t, dir, with); !j.failed || !strings.Contains(j.log, "Error: the input") {
			t.Errorf("%v: failed %t\n%s", with, j.failed, j.log)
		}
	}
}
