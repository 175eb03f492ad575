package command

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/fakecluster"
	"github.com/ister-mq/ister/scenarios/internal/report"
)

// ranOn writes runs of one scenario on setups; change alters the last of them.
func ranOn(t *testing.T, change func(*runfile.Run), setups ...string) (runs string) {
	t.Helper()
	runs = t.TempDir()
	for i, setup := range setups {
		check := func(id, observed string) runfile.Check {
			return runfile.Check{Aspect: "scale-up", ID: id, Title: "the title of " + id, Op: "==", Expected: "4", Observed: observed, Status: runfile.CheckPass}
		}
		guard := check("in_flight", "4")
		guard.Guard = true
		r := &runfile.Run{
			SchemaVersion: runfile.SchemaVersion, ID: fmt.Sprintf("2026120%d-000000-sample", i+1), Scenario: "sample", Title: "A sample", Setup: setup, Verdict: runfile.Pass, Seed: 7,
			StartedAt: time.Date(2026, 12, 1+i, 0, 0, 0, 0, time.UTC), TookMS: 12345, Criteria: []runfile.Check{check("voters", "4"), check("lost", "4")}, Guards: []runfile.Check{guard},
		}
		if i == len(setups)-1 && change != nil {
			change(r)
		}
		dir := filepath.Join(runs, r.ID)
		if err := os.Mkdir(dir, 0o755); err != nil {
			t.Fatal(err)
		}
		if err := r.Save(dir); err != nil {
			t.Fatal(err)
		}
	}
	return runs
}

func TestGoldenTableOfRunsThatAgree(t *testing.T) {
	runs := ranOn(t, nil, "compose", "container", "process", "attach")
	code, out, errOut := scenario(t, fakecluster.Setup{}, "table", "--runs-dir", runs)
	golden(t, "table.txt", out)
	if code != 0 || errOut != "" {
		t.Errorf("exit %d: %s", code, errOut)
	}
	for _, line := range strings.Split(out, "\n") {
		if utf8.RuneCountInString(line) > report.Width {
			t.Errorf("%d columns: %s", utf8.RuneCountInString(line), line)
		}
	}
}

func TestTableTellsWhereSetupsDisagree(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change func(*runfile.Run)
		want   string
	}{
		"verdict":    {func(r *runfile.Run) { r.Verdict = runfile.Inconclusive }, "verdict: process pass, container inconclusive"},
		"fails":      {func(r *runfile.Run) { r.Criteria[0].Status = runfile.CheckFail }, "scale-up/voters: process pass, container fail"},
		"not judged": {func(r *runfile.Run) { r.Criteria = r.Criteria[:1] }, "container did not judge 1 of 2 criteria and guards"},
		"guard":      {func(r *runfile.Run) { r.Guards[0].Status = runfile.NotEvaluated }, "container did not judge 1 of 3 criteria and guards"},
	} {
		runs := ranOn(t, c.change, "process", "container")
		for _, format := range []string{"text", "md", "json"} {
			code, out, _ := scenario(t, fakecluster.Setup{}, "table", "--runs-dir", runs, "--format", format)
			if code != runfile.ExitFail || !strings.Contains(out, c.want) {
				t.Errorf("%s as %s: exit %d\n%s", name, format, code, out)
			}
		}
	}
}

func TestTableHasTheNewestRunOfEachSetup(t *testing.T) {
	t.Parallel()
	runs := ranOn(t, nil, "process", "container", "process")
	var tables []table
	code, out, _ := scenario(t, fakecluster.Setup{}, "table", "--runs-dir", runs, "--scenario", "sample", "-o", "json")
	if err := json.Unmarshal([]byte(out), &tables); err != nil || code != 0 || len(tables) != 1 || len(tables[0].Runs) != 2 || tables[0].Runs[0].RunID != "20261203-000000-sample" || tables[0].Runs[1].Name != "container" {
		t.Fatalf("exit %d, %v\n%s", code, err, out)
	}
	code, out, _ = scenario(t, fakecluster.Setup{}, "table", "--runs-dir", runs, "20261201", filepath.Join(runs, "20261203-000000-sample"))
	if code != 0 || !strings.Contains(out, "process 1") || !strings.Contains(out, "process 2") {
		t.Errorf("exit %d\n%s", code, out)
	}
}

func TestManyRunsGoIntoParts(t *testing.T) {
	t.Parallel()
	names := make([]string, 9)
	for i := range names {
		names[i] = "process"
	}
	runs := ranOn(t, nil, names...)
	args := []string{"table", "--runs-dir", runs}
	for i := range names {
		args = append(args, fmt.Sprintf("2026120%d", i+1))
	}
	code, out, errOut := scenario(t, fakecluster.Setup{}, args...)
	if code != 0 || strings.Count(out, "the title of voters") != 3 || !strings.Contains(out, "process 9") {
		t.Errorf("exit %d\n%s%s", code, out, errOut)
	}
}

func TestUsageErrorsOfTable(t *testing.T) {
	t.Parallel()
	runs := ranOn(t, func(r *runfile.Run) { r.Verdict = runfile.Running }, "process", "container")
	for want, args := range map[string][]string{
		"--format xml is not known (text, md or json)": {"--format", "xml"},
		"no ended run of smple":                        {"--scenario", "smple"},
		"no run nothing":                               {"nothing"},
		"run 20261202-000000-sample has not ended":     {"20261202"},
		"does not go with RUN":                         {"20261201", "--scenario", "sample"},
	} {
		code, _, errOut := scenario(t, fakecluster.Setup{}, append([]string{"table", "--runs-dir", runs}, args...)...)
		if code != runfile.ExitUsage || !strings.Contains(errOut, want) {
			t.Errorf("%v: exit %d, %s", args, code, errOut)
		}
	}
	if code, _, errOut := scenario(t, fakecluster.Setup{}, "table", "--runs-dir", t.TempDir()); code != runfile.ExitUsage || !strings.Contains(errOut, "no ended run of any scenario") {
		t.Errorf("exit %d, %s", code, errOut)
	}
}

// withGap is a run that has passed with some produce gap.
func withGap(ms float64, versions map[string]string) *runfile.Run {
	gap := runfile.Check{
		Aspect: "scale-up", ID: "gap", Title: "longest gap of the join, ms", Op: "<=", Expected: "2000",
		Observed: fmt.Sprint(ms), Value: ms, Status: runfile.CheckPass,
	}
	lost := runfile.Check{
		Aspect: "scale-up", ID: "lost", Title: "records lost", Op: "==", Expected: "0",
		Observed: "0", Value: 0.0, Status: runfile.CheckPass,
	}
	return &runfile.Run{
		Scenario: "sample", Title: "A sample", Setup: "process", Verdict: runfile.Pass, Seed: 7, TookMS: 12345,
		Criteria: []runfile.Check{gap, lost}, LongestGap: &runfile.Gap{MS: ms + 46}, Versions: versions,
	}
}

func printed(t *testing.T, format string, runs ...*runfile.Run) string {
	t.Helper()
	var out strings.Builder
	if err := printTables(&out, format, tablesOf(runs)); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func TestTableNamesBuildsAndGivesRatios(t *testing.T) {
	t.Parallel()
	before := withGap(754, map[string]string{
		"broker_version": "0.6.0-dev+944090e0", "broker_sha256": strings.Repeat("7d2306b6", 8),
	})
	after := withGap(260, map[string]string{"broker": "Apache Kafka 4.3.1"})
	for _, format := range []string{"text", "md", "json"} {
		out := printed(t, format, before, after)
		if strings.Contains(out, "runs agree") {
			t.Errorf("%s: gaps of 754 and 260 ms agree:\n%s", format, out)
		}
		for _, want := range []string{"0.6.0-dev+944090e0", "7d2306b67d23", "Apache Kafka 4.3.1", "0.34", "0.38"} {
			if !strings.Contains(out, want) {
				t.Errorf("%s lacks %s:\n%s", format, want, out)
			}
		}
	}
}

// The runs agree exactly if their figures are the same, and a ratio needs a first figure that is not 0.
func TestTableAgreesOnlyOnEqualFigures(t *testing.T) {
	t.Parallel()
	draw := rand.New(rand.NewPCG(1, 0))
	for range 200 {
		var runs []*runfile.Run
		var gaps []float64
		for range 2 + draw.IntN(5) {
			gaps = append(gaps, []float64{0, 260, 260, 260, 260, 260.5, 1e6}[draw.IntN(7)])
			runs = append(runs, withGap(gaps[len(gaps)-1], nil))
		}
		out := printed(t, "text", runs...)
		if areEqual := slices.Min(gaps) == slices.Max(gaps); strings.Contains(out, "runs agree") != areEqual {
			t.Fatalf("gaps %v:\n%s", gaps, out)
		}
		var tables []struct {
			Rows []struct{ Cells []struct{ Ratio *float64 } }
		}
		if err := json.Unmarshal([]byte(printed(t, "json", runs...)), &tables); err != nil {
			t.Fatal(err)
		}
		for i, cell := range tables[0].Rows[0].Cells {
			if hasRatio := gaps[0] != 0; hasRatio != (cell.Ratio != nil) || hasRatio && *cell.Ratio != gaps[i]/gaps[0] {
				t.Fatalf("gaps %v: run %d has the ratio %v", gaps, i, cell.Ratio)
			}
		}
	}
}
