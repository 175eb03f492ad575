//go:build unix

package main

import (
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
		cmd := exec.Command("bash", "-eo", "pipefail", "-c", step.Run)
		cmd.Dir, cmd.Env = dir, append(os.Environ(), "GITHUB_ACTION_PATH="+root, "RUNNER_TEMP="+t.TempDir(),
			"GITHUB_OUTPUT="+outputs, "GITHUB_STEP_SUMMARY="+summary)
		for name, value := range step.Env {
			got, known := j.values[expression.FindStringSubmatch(value)[1]]
			if !known {
				t.Fatalf("%s has no value\n%s", value, j.log)
			}
			cmd.Env = append(cmd.Env, name+"="+got)
		}
		out, err := cmd.CombinedOutput()
		j.log, j.failed = j.log+string(out), j.failed || err != nil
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
	for _, tool := range []string{"bash", "jq"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skipf("the action needs %s, as GitHub's runners have it", tool)
		}
	}
	dir := repository(t, map[string]string{
		"ister":          "#!/bin/sh\nshift\nexec '" + installed + "' \"$@\"\n",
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
	if none := act(t, dir, map[string]string{"setup": "netns"}); !none.failed {
		t.Errorf("the action passes without having run anything:\n%s", none.log)
	}
}
