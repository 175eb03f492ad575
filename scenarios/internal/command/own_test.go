package command

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/fakecluster"
)

// repository makes the working directory a repository with small scenarios: ids by path.
func repository(t *testing.T, ids map[string]string) {
	t.Helper()
	t.Chdir(t.TempDir())
	ids[".git/HEAD"] = ""
	for file, id := range ids {
		source := strings.NewReplacer("      STEPS\n", "", "GUARD", "1", "id: small\n", "id: "+id+"\n").Replace(small)
		if id == "broken" {
			source += "surprise: 1\n"
		}
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(source), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// answers checks the exit code of a command line, and that its output has some words, however they are folded.
func answers(t *testing.T, line string, wantCode int, wants ...string) {
	t.Helper()
	code, out, errOut := scenario(t, fakecluster.Setup{}, strings.Fields(line)...)
	said := strings.Join(strings.Fields(out+errOut), " ")
	for _, want := range wants {
		if code != wantCode || !strings.Contains(said, want) {
			t.Errorf("%s: exit %d, expected %d and %q in:\n%s%s", line, code, wantCode, want, out, errOut)
		}
	}
}

func TestEveryCommandFindsAnOwnScenarioByItsID(t *testing.T) {
	// A directory of source code has the scenario's name, too.
	repository(t, map[string]string{"qa/kafka/first.yaml": "orders", "orders/main.txt": ""})
	answers(t, "list", 0, "broker-scaling", "in this repository orders Small", "file: qa/kafka/first.yaml")
	answers(t, "show orders", 0, "orders: Small")
	answers(t, "plan orders", 0, "verify")
	answers(t, "lint", 0, "1 scenario is fine")
	answers(t, "lint orders", 0, "1 scenario is fine")
	answers(t, "show ordres", 2, "did you mean orders?")
	answers(t, "new orders", 2, "first.yaml exists")
	answers(t, "__complete run ord", 0, "orders Small")
	answers(t, "__complete runs --scenario ord", 0, "orders")
	answers(t, "matrix --own --format github", 0, `{"include":[{"scenario":"orders"`,
		"scenario run orders --setup process")
	t.Chdir("orders")
	r, log := ran(t, fakecluster.Setup{}, "orders")
	if r.Verdict != runfile.Pass || !strings.Contains(r.Repro, "first.yaml") {
		t.Errorf("%s, %s\n%s", r.Verdict, r.Repro, log)
	}
}

func TestABrokenOwnScenarioIsListedAndFailsLintAndMatrix(t *testing.T) {
	repository(t, map[string]string{"scenarios/x.yaml": "broken", "scenarios/y.yaml": "fine"})
	const problem = `scenarios/x.yaml:26:1: scenario: unknown key "surprise"`
	answers(t, "list --own", 0, "broken: 1 problem", problem, "fine Small")
	for _, line := range []string{"lint", "matrix", "run broken"} {
		answers(t, line, 2, problem)
	}
	_, out, _ := scenario(t, fakecluster.Setup{}, "list", "--own", "-o", "json")
	var listed []Listed
	if err := json.Unmarshal([]byte(out), &listed); err != nil || len(listed) != 2 || len(listed[0].Problems) != 1 {
		t.Errorf("%v: %s", err, out)
	}
}

func TestAClashOfIDsIsSaid(t *testing.T) {
	repository(t, map[string]string{"soak/scenario.yaml": "soak", "a.yaml": "twin", "b.yaml": "twin"})
	const shadowed, twins = "the name soak stands for the shipped scenario", "a.yaml and b.yaml have the same id twin"
	answers(t, "list", 0, shadowed, twins)
	answers(t, "lint", 0, shadowed, twins, "3 scenarios are fine")
	answers(t, "show soak", 0, shadowed)
	answers(t, "show ./soak", 0, "soak: Small")
	answers(t, "run twin", 2, twins)
	answers(t, "matrix --own", 0, "scenario run ./soak/scenario.yaml --setup", "scenario run ./b.yaml --setup")
}

func TestWithoutOwnScenariosLintSaysWhichItHasRead(t *testing.T) {
	repository(t, map[string]string{})
	answers(t, "lint", 0, "these are the shipped ones")
	answers(t, "matrix --own", 2, "this repository has no scenario")
}

func TestAFileLintsTheSameByAnyPath(t *testing.T) {
	repository(t, map[string]string{"other/scenario.yaml": "mine"})
	t.Chdir("other")
	whole, err := filepath.Abs("scenario.yaml")
	if err != nil {
		t.Fatal(err)
	}
	all := "scenario.yaml ./scenario.yaml . ../other ../other/scenario.yaml .. mine " + whole
	for _, paths := range append(strings.Fields(all), all) {
		answers(t, "lint "+paths, 0, "1 scenario is fine")
	}
}

func TestAScaffoldThatIsSavedAtItsOwnPathIsFound(t *testing.T) {
	repository(t, map[string]string{})
	source, err := Scaffold("fresh")
	if shown, problems := LintSource("draft", source); err != nil || len(problems) > 0 || shown.ID != "fresh" {
		t.Fatal(err, problems)
	}
	path, err := OwnPath("fresh")
	if err == nil {
		err = os.MkdirAll(filepath.Dir(path), 0o755)
	}
	if err == nil {
		err = os.WriteFile(path, source, 0o644)
	}
	if files, problems, lintErr := Lint(); err != nil || lintErr != nil || len(files) != 1 || len(problems) > 0 {
		t.Errorf("%v, %v: %v, %v", err, lintErr, files, problems)
	}
	for _, id := range []string{"soak", "../out", "a #b"} {
		if path, err := OwnPath(id); err == nil {
			t.Errorf("%q may be saved at %s", id, path)
		}
	}
}
