package command

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/ister-mq/ister/internal/leaf/platform"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/fakecluster"
)

// endlessFile is smallFile with a load that sends until it is stopped, so that every step meets a send.
func endlessFile(t *testing.T, steps string) string {
	t.Helper()
	return shortFile(t, strings.NewReplacer(
		"apiVersion: scenario/v1\n", "", ", messages: 40", "", "      STEPS\n", steps, "GUARD", "1").Replace(small))
}

func TestWhatHandRunLeavesInTheBackgroundLastsAsLongAsTheRun(t *testing.T) {
	t.Parallel()
	pids := filepath.Join(t.TempDir(), "pids")
	step := "      - {id: %s, use: hand.run, with: {command: '%s', watch: 1ms, topics: \"${topic.kafka_names}\"}}\n"
	steps := fmt.Sprintf(step, "begin", "sleep 600 & a=$!; setsid sleep 600 & echo $a $! >"+pids) +
		fmt.Sprintf(step, "still", "kill -0 $(cat "+pids+")")
	r, log := ran(t, fakecluster.Setup{}, endlessFile(t, steps))
	if r.Verdict != runfile.Pass || recordOf(t, r, "still").Outputs["exit_code"] != 0.0 {
		t.Fatalf("%s\n%s", r.Verdict, log)
	}
	text, err := os.ReadFile(pids)
	if err != nil || len(strings.Fields(string(text))) != 2 {
		t.Fatalf("%q, %v", text, err)
	}
	for word := range strings.FieldsSeq(string(text)) {
		if pid, _ := strconv.Atoi(word); platform.StartTime(pid) != "" {
			t.Errorf("process %d has outlived the run", pid)
		}
	}
}

func TestHandRunReachesTheRunsClusterAndNotTheUsers(t *testing.T) {
	t.Setenv("ISTER_CONTEXT", "production")
	t.Setenv("ISTER_ADMIN_ENDPOINT", "production.invalid:1")
	exported := "$ISTER_CONTEXT$ISTER_ADMIN_ENDPOINT"
	for _, name := range []string{"ISTER_ADMIN_TOKEN", "ISTER_CA_FILE", "ISTER_CERTIFICATE_FILE"} {
		t.Setenv(name, "of-production")
		exported += "$" + name
	}
	command := `test "` + exported + `" = "$SCENARIO_ADMIN"`
	step := "      - {id: a, use: hand.run, with: {command: '%s', watch: 1ms, topics: \"${topic.kafka_names}\"}}\n"
	r, log := ran(t, fakecluster.Setup{}, endlessFile(t, fmt.Sprintf(step, command)))
	if r.Verdict != runfile.Pass || recordOf(t, r, "a").Outputs["exit_code"] != 0.0 {
		t.Fatalf("%s\n%s", r.Verdict, log)
	}
}
