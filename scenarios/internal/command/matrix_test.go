package command

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"gopkg.in/yaml.v3"

	"github.com/ister-mq/ister/scenarios/internal/catalog"
	"github.com/ister-mq/ister/scenarios/internal/fakecluster"
	"github.com/ister-mq/ister/scenarios/internal/skills"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups"
)

func TestMatrix(t *testing.T) {
	t.Parallel()
	code, out, errOut := scenario(t, fakecluster.Setup{}, "matrix", "--format", "github")
	var matrix struct {
		Include []matrixCell `json:"include"`
	}
	if err := json.Unmarshal([]byte(out), &matrix); err != nil || code != 0 || strings.Count(out, "\n") != 1 {
		t.Fatalf("exit %d, %v, %s%s", code, err, out, errOut)
	}
	seen := map[string]matrixCell{}
	for _, cell := range matrix.Include {
		seen[cell.Scenario+" "+cell.Setup] = cell
	}
	for _, name := range catalog.Names() {
		s, err := load(name)
		if err != nil {
			t.Fatal(err)
		}
		cell, ok := seen[name+" process"]
		if !ok {
			continue // does not run on the one setup that this test has
		}
		if cell.TimeoutMinutes <= int(s.Deadline.Minutes()) || cell.Needs == nil || cell.Command != "scenario run "+name+" --setup process" {
			t.Errorf("%+v", cell)
		}
	}
	if _, ok := seen["broker-scaling process"]; !ok {
		t.Errorf("%v", seen)
	}
	if code, out, _ := scenario(t, fakecluster.Setup{}, "matrix"); code != 0 || !strings.HasPrefix(out, "[\n") {
		t.Errorf("exit %d, %s", code, out)
	}
	if code, _, errOut := scenario(t, fakecluster.Setup{}, "matrix", "--format", "xml"); code != 2 || !strings.Contains(errOut, "github or json") {
		t.Errorf("exit %d, %s", code, errOut)
	}
}

// withoutRoot is the setup process for a user who may not mount.
type withoutRoot struct{ fakecluster.Setup }

func (s withoutRoot) Cannot(ability setups.Ability) *setups.Refused {
	if ability != setups.AbilityFillDisk {
		return nil
	}
	return &setups.Refused{Setup: s.Name(), Why: "mounting needs root", Remedy: "run as root", Here: true}
}

func TestScenarioThatNeedsRootSaysSoToEverybody(t *testing.T) {
	t.Parallel()
	for command, want := range map[string]string{
		"matrix --format github":           `{"scenario":"disk-full","setup":"process","needs":["root"]`,
		"list":                             "(as root)",
		"show disk-full":                   "process (as root)",
		"doctor --runs-dir " + t.TempDir(): "disk-full cannot run",
	} {
		for _, setup := range []setups.Setup{withoutRoot{}, fakecluster.Setup{}} {
			var out strings.Builder
			code := execute(t.Context(), NewCommandOn(setup), strings.Fields(command), &out, &out)
			_, isRoot := setup.(fakecluster.Setup)
			isWanted := !isRoot || !strings.HasPrefix(command, "doctor")
			if code != 0 || strings.Contains(strings.Join(strings.Fields(out.String()), " "), want) != isWanted {
				t.Errorf("%s, root %t: exit %d, %s", command, isRoot, code, out.String())
			}
		}
	}
}

func TestMatrixForCILeavesOutWhatNeedsACluster(t *testing.T) {
	t.Parallel()
	var cells []matrixCell
	for _, setup := range spec.Setups {
		cells = append(cells, matrixCell{Setup: setup, Needs: setupNeeds[setup]})
	}
	kept := forCI(cells)
	if len(kept) != len(spec.Setups)-2 || len(cells) != len(spec.Setups) {
		t.Errorf("%+v", kept)
	}
	for _, cell := range kept {
		if cell.Setup == "attach" || cell.Setup == "kubernetes" {
			t.Errorf("%+v", cell)
		}
	}
}

// workflow is what these tests look at in a workflow file.
type workflow struct {
	Name string         `yaml:"name"`
	On   map[string]any `yaml:"on"`
	Jobs map[string]struct {
		Timeout  any `yaml:"timeout-minutes"`
		Strategy *struct {
			FailFast *bool `yaml:"fail-fast"`
			Matrix   any   `yaml:"matrix"`
		} `yaml:"strategy"`
		Steps []struct {
			Uses string         `yaml:"uses"`
			Run  string         `yaml:"run"`
			If   string         `yaml:"if"`
			With map[string]any `yaml:"with"`
		} `yaml:"steps"`
	} `yaml:"jobs"`
}

// The workflows parse, are bounded in time, and call make targets and commands
// that exist.
func TestWorkflowsCallWhatThereIs(t *testing.T) {
	t.Parallel()
	tree, err := skills.Read("../../..", NewCommand)
	if err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob("../../../.github/workflows/*.yml")
	if err != nil || len(files) < 2 {
		t.Fatalf("%v, %v", files, err)
	}
	ours := 0
	for _, file := range files {
		var w workflow
		raw, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if err := yaml.Unmarshal(raw, &w); err != nil || w.Name == "" || len(w.On) == 0 || len(w.Jobs) == 0 {
			t.Fatalf("%s: %v, %+v", file, err, w)
		}
		for id, job := range w.Jobs {
			if job.Timeout == nil || len(job.Steps) == 0 {
				t.Errorf("%s: %s has no bound or no steps", file, id)
			}
			if s := job.Strategy; s != nil {
				expression, isComputed := s.Matrix.(string)
				if s.FailFast == nil || *s.FailFast || isComputed && !strings.Contains(expression, "fromJSON") {
					t.Errorf("%s: %s: %+v", file, id, s)
				}
			}
			for _, step := range job.Steps {
				isEvidence := strings.Contains(step.Uses, "upload-artifact") && step.With["name"] != "dist"
				if isEvidence && (step.If != "always()" || step.With["path"] == nil) {
					t.Errorf("%s: %s: evidence is kept only sometimes: %+v", file, id, step)
				}
				script := regexp.MustCompile(`\$\{\{.*?\}\}`).ReplaceAllString(step.Run, "$$VALUE")
				commands, err := skills.ShellCommands(strings.ReplaceAll(script, "$SUDO ", ""))
				if err != nil {
					t.Errorf("%s: %s: %v", file, id, err)
				}
				for _, command := range commands {
					words := command.Words
					if len(words) > 1 && (words[0] == "make" || words[0] == "go" || strings.HasPrefix(words[0], "bin/")) {
						ours++
					}
					if message := tree.CheckWords(words, false); message != "" {
						t.Errorf("%s: %s: %s", file, id, message)
					}
				}
			}
		}
	}
	if ours < 7 {
		t.Errorf("only %d commands were found", ours)
	}
}
