package command

import (
	"context"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/fakecluster"
)

// suiteDir has scenarios that end in different ways, each named for its way.
func suiteDir(t *testing.T) string {
	const steps = "steps: [{cluster.status: {}, expect: "
	const head = "apiVersion: scenario/v1\n"
	return filepath.Dir(shortFile(t, steps+"voter_count == 3}]",
		"two/good.yaml", head+steps+"voter_count == 3}]",
		"two/odd.yaml", head+steps+"voter_count == 2 + run.seed % 2}]",
		"bad/good.yaml", head+steps+"voter_count == 4}]",
		"broken.yaml", head+"steps: [nothing]",
		"rows.yaml", head+"table: [{n: 4}, {n: 3}]\n"+steps+"voter_count == params.n}]",
		"matrix.json", `{"include": [{"scenario": "broker-scaling", "setup": "compose"}]}`,
	))
}

func lastReport(t *testing.T, runs, format string) string {
	t.Helper()
	code, out, errOut := scenario(t, fakecluster.Setup{}, "report", "last", "--runs-dir", runs, "--format", format)
	if code != 0 {
		t.Errorf("report as %s: exit %d: %s", format, code, errOut)
	}
	return out
}

func isGreen(junit string) bool {
	return !strings.Contains(junit, "<failure") && !strings.Contains(junit, "<error")
}

// checkSuite holds that every report of the last command agrees with its exit code.
func checkSuite(t *testing.T, runs string, code int, says string) {
	t.Helper()
	var r runfile.Run
	if err := json.Unmarshal([]byte(lastReport(t, runs, "json")), &r); err != nil || r.ExitCode != code {
		t.Fatalf("the record has exit code %d, want %d: %v", r.ExitCode, code, err)
	}
	for format, file := range map[string]string{"junit": "junit.xml", "md": "summary.md", "html": "index.html"} {
		got := lastReport(t, runs, format)
		if saved, _ := os.ReadFile(filepath.Join(r.Directory, file)); string(saved) != got {
			t.Errorf("%s is not what report prints", file)
		}
		if format == "junit" && isGreen(got) != (code == 0) || format != "junit" && !strings.Contains(got, says) {
			t.Errorf("%s does not show exit code %d and %q:\n%s", file, code, says, got[max(0, len(got)-1500):])
		}
		for _, link := range regexp.MustCompile(`href="(\.\./.*?)"`).FindAllStringSubmatch(got, -1) {
			if _, err := os.Stat(filepath.Join(r.Directory, link[1])); err != nil {
				t.Error(err)
			}
		}
	}
}

func TestEveryReportOfASuiteAgreesWithItsExitCode(t *testing.T) {
	t.Parallel()
	dir := suiteDir(t)
	for _, c := range []struct {
		line string
		code int
		says string // "" if nothing may begin
	}{
		{"@two @two/good.yaml --seed 1", 0, "2 pass"},
		{"@two/good.yaml @bad", 1, "1 fail, 1 pass"},
		{"@rows.yaml", 1, "1 fail, 1 pass"},
		{"@rows.yaml @two/good.yaml --param n=3", 0, "2 pass"},
		{"@bad @two --fail-fast", 1, "1 fail, 2 not run"},
		{"@broken.yaml @two/good.yaml", 2, "1 cannot run, 1 pass"},
		{"@two/good.yaml --setup compose,process", 2, "does not run on setup compose"},
		{"--matrix @matrix.json", 2, "1 cannot run"},
		{"@two/odd.yaml --count 3 --seed 1", 1, "3 runs: 2 pass, 1 fail; seed 2"},
		{"@rows.yaml --shard 1/2", 1, "1 fail"},
		{"@rows.yaml --shard 2/2", 0, "1 pass"},
		{"@rows.yaml --shard 3/3", 2, ""},
		{"@two nosuch", 2, ""},
		{"@two --param nosuch=1", 2, ""},
		{"@two --setup process,", 2, ""},
		{"@two --pause each", 2, ""},
	} {
		t.Run(c.line, func(t *testing.T) {
			t.Parallel()
			runs := t.TempDir()
			args := []string{"run", "--runs-dir", runs, "-q"}
			for _, word := range strings.Fields(c.line) {
				args = append(args, strings.Replace(word, "@", dir+"/", 1))
			}
			code, out, errOut := scenario(t, fakecluster.Setup{}, args...)
			if code != c.code || !strings.Contains(out, c.says) {
				t.Fatalf("exit %d, want %d and %q\n%s%s", code, c.code, c.says, out, errOut)
			}
			if c.says != "" {
				checkSuite(t, runs, c.code, c.says)
				scenario(t, fakecluster.Setup{}, "clean", "--all", "--purge", "--runs-dir", runs)
			}
			if left, _ := os.ReadDir(runs); len(left) > 0 {
				t.Errorf("left: %v", left)
			}
		})
	}
}

func TestASuiteThatIsCutShortIsNeverGreen(t *testing.T) {
	t.Parallel()
	dir, runs := suiteDir(t), t.TempDir()
	endless := shortFile(t, "steps: [{cluster.status: {}, until: voter_count == 9, timeout: 1m}]")
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	clusters := 0
	setup := fakecluster.Setup{OnForm: func(*kfake.Cluster) {
		clusters++
		if isGreen(lastReport(t, runs, "junit")) {
			t.Error("a runner that is killed now leaves a green report")
		}
		if clusters == 2 {
			interrupt()
		}
	}}
	args := []string{"run", dir + "/two/good.yaml", endless, dir + "/bad", "--runs-dir", runs}
	if code := execute(ctx, NewCommandOn(setup), args, io.Discard, io.Discard); code != runfile.ExitInterrupted {
		t.Errorf("exit %d", code)
	}
	checkSuite(t, runs, runfile.ExitInterrupted, "1 interrupted, 1 not run, 1 pass")
	scenario(t, fakecluster.Setup{}, "run", dir+"/two/good.yaml", "--runs-dir", runs)
	if !isGreen(lastReport(t, runs, "junit")) {
		t.Error("last is still the suite after a later run")
	}
}
