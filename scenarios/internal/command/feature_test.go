package command

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/fakecluster"
	"github.com/ister-mq/ister/setups"
)

// voterless is a system whose brokers never become voters.
type voterless struct{ fakecluster.Setup }

func (voterless) Lacks(feature setups.Feature) string {
	if feature == setups.FeatureVoters {
		return "it has no voters"
	}
	return ""
}

func TestWhatASetupLacksIsSkippedInEveryReport(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	runs := t.TempDir()
	words := strings.Fields("run broker-scaling --aspect scale-up -p topics=4 -p rate=40 --run-id it")
	words = append(words, "-p", anyGap, "--runs-dir", runs)
	code := execute(t.Context(), NewCommandOn(voterless{}), words, &out, &out)
	r, err := runfile.LoadRun(filepath.Join(runs, "it"))
	if err != nil || code != 0 {
		t.Fatalf("exit %d, %v\n%s", code, err, &out)
	}
	isVoters := func(c runfile.Check) bool { return c.ID == "voters" }
	if len(r.Skipped) != 1 || !isVoters(r.Skipped[0]) || slices.ContainsFunc(r.Criteria, isVoters) {
		t.Errorf("skipped %+v, judged %+v", r.Skipped, r.Criteria)
	}
	for _, s := range r.Steps {
		isForFurtherBrokers := s.ID == "further" || s.Within == "further"
		if (s.Status == runfile.StepSkipped) != (s.ID == "promoted" || isForFurtherBrokers) {
			t.Errorf("step %s is %s", s.ID, s.Status)
		}
	}
	execute(t.Context(), NewCommandOn(voterless{}), []string{"table", "--runs-dir", runs, "it"}, &out, &out)
	for _, want := range []string{"skip 0.0s Promote it", "SKIP voters", "15 of 15 criteria (checks skipped: 1)", "voters == 4 SKIP"} {
		if !strings.Contains(strings.Join(strings.Fields(out.String()), " "), want) {
			t.Errorf("expected %q in:\n%s", want, &out)
		}
	}
	for file, want := range map[string]string{
		"junit.xml": `<skipped type="feature" message="it has no voters">`, "summary.md": "| skipped | voters |", "report.html": ">SKIP<",
	} {
		if text, _ := os.ReadFile(filepath.Join(r.Directory, file)); !strings.Contains(string(text), want) {
			t.Errorf("%s lacks %s", file, want)
		}
	}
}

func TestKafkaIsInTheMatrixAndJoinsACIOnlyWhenAsked(t *testing.T) {
	t.Parallel()
	for words, want := range map[string]bool{"matrix": true, "matrix --format github": false, "matrix --format github --kafka": true} {
		var out strings.Builder
		code := execute(t.Context(), NewCommand(), strings.Fields(words), &out, t.Output())
		isListed := strings.Contains(out.String(), `"scenario run broker-scaling --setup kafka"`)
		if code != 0 || !json.Valid([]byte(out.String())) || isListed != want {
			t.Errorf("%s: exit %d, listed: %t", words, code, isListed)
		}
	}
}
