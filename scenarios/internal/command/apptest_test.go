package command

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/intercept"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
)

func isterTest(t *testing.T, args ...string) (code int, out string) {
	t.Helper()
	var printed bytes.Buffer
	return execute(t.Context(), NewTestCommand(), args, &printed, &printed), printed.String()
}

func TestThePrintedScenarioParsesAndKeepsTheUsersText(t *testing.T) {
	t.Parallel()
	texts := []string{"${HOME}", "$${a}${", `it's "so"`, "a: b # c", "true", "", "x\n\ty\x1b\u2028\uFEFF😀\\", "@", "1e3"}
	args := []string{"--input", "1", "--output-command", texts[0], "--faults", "all,kill", "--print-scenario", "--"}
	code, out := isterTest(t, append(append(args, os.Args[0]), texts...)...)
	s, err := spec.Parse("test.yaml", []byte(out), verb.Registry{})
	if code != 0 || err != nil {
		t.Fatalf("exit code %d, %v:\n%s", code, err, out)
	}
	for name, want := range map[string]any{
		"command": append([]string{os.Args[0]}, texts...), "output_command": texts[0], "input": "1",
	} {
		if got, err := s.Setup[1].With[name].Eval(nil); err != nil || fmt.Sprintf("%q", got) != fmt.Sprintf("%q", want) {
			t.Errorf("%s is %q, %v; expected %q", name, got, err, want)
		}
	}
	for _, kind := range intercept.Kinds() {
		if !strings.Contains(out, "title: "+string(kind)+",") {
			t.Errorf("--faults all lacks %s", kind)
		}
	}
}

func TestTheDefaultPlanLeavesOutWhatTheClusterCannotDo(t *testing.T) {
	t.Parallel()
	for brokers, want := range map[string]bool{"1": false, "3": true} {
		code, out := isterTest(t, "--input", "a", "--output", "b", "--brokers", brokers, "--print-scenario", os.Args[0])
		if code != 0 || strings.Contains(out, "use: broker.kill") != want {
			t.Errorf("%s brokers: exit code %d:\n%s", brokers, code, out)
		}
	}
}

func TestMistakesInATestAreToldBeforeAnythingStarts(t *testing.T) {
	t.Parallel()
	const topics = "--input a --output b "
	for line, says := range map[string]string{
		topics:                                           "there is no program to test",
		"--output b -- SELF":                             "--input: it is missing",
		"--input a -o json -- SELF":                      "--output: it is missing",
		"--input a --output a -- SELF":                   "is the input too",
		"--input a/b --output c -- SELF":                 "is not a topic name",
		topics + "-- no-such-program x":                  "no-such-program is not found",
		topics + "-- apptest.go":                         "apptest.go is not executable",
		topics + "-- A=1 SELF":                           "begin with env A=1",
		topics + "SELF --verbose":                        "put -- before the program",
		topics + "stray -- SELF":                         `"stray" stands before --`,
		topics + "--expect exactly_once -- SELF":         "did you mean exactly-once",
		topics + "--copies 0 -- SELF":                    "--copies: 0 is below the minimum 1",
		topics + "--faults rebalanse -- SELF":            "did you mean rebalance",
		topics + "--faults kil -- SELF":                  "did you mean kill?",
		topics + "--faults none,kill -- SELF":            "none alone",
		topics + "--faults kill-broker --brokers 1 SELF": "it needs 3 brokers",
		topics + "--sample missing.json -- SELF":         "--sample: open missing.json",
		topics + "--stall-timeout 0s -- SELF":            "--stall-timeout: 0s is not a time above zero",
		topics + "--faults default,-rebalanse -- SELF":   "did you mean rebalance",
		topics + "--faults kill,-expel -- SELF":          "nothing to be left out of",
		topics + "--faults default,kill,-kill -- SELF":   "both asked for and left out",
		topics + "--shard 5/4 -- SELF":                   "--shard: 5/4 is no shard",
		topics + "--shard 2/2 --faults kill -- SELF":     "would test nothing",
		topics + "--known-failures missing.yaml -- SELF": "--known-failures: open missing.yaml",
		"--replay missing.yaml --shard 1/2":              "the faults of its file",
		topics + "--times 3 -- SELF":                     "--times is for a replay",
		topics + "--budget 1m --faults kill -- SELF":     "--budget has no effect",
		topics + "--budget 0s -- SELF":                   "--budget 0s is not a time above zero",
		topics + "--budget 2m --timeout 1m -- SELF":      "is above --timeout",
		topics + "--explore --faults none -- SELF":       "does not go with",
		"--replay missing.yaml":                          "--replay: open missing.yaml",
		"--replay ../../broker-scaling/scenario.yaml":    "expected replay/v1",
		"--replay missing.yaml --faults kill":            "the faults of its file",
		"--replay missing.yaml --times 0":                "expected 1 to",
		topics + "-o yaml -- SELF":                       "--format yaml is not known",
	} {
		runs := t.TempDir()
		args := append([]string{"--runs-dir", runs}, strings.Fields(line)...)
		if i := slices.Index(args, "SELF"); i >= 0 {
			args[i] = os.Args[0]
		}
		code, out := isterTest(t, args...)
		if made, _ := os.ReadDir(runs); code != runfile.ExitUsage || !strings.Contains(out, says) || len(made) > 0 {
			t.Errorf("%s: exit code %d, %d files, and not %q: %s", line, code, len(made), says, out)
		}
	}
}
