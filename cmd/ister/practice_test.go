package main

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/practice"
)

func TestHealthShowsWhyABrokerOfAPracticeDidNotStart(t *testing.T) {
	dir := t.TempDir()
	t.Setenv(practice.Variable, dir)
	log := strings.Repeat("earlier\n", logTailBytes) + "Error: unknown flag: --jion\nWhat to do: see the help\n"
	if err := os.WriteFile(filepath.Join(dir, "b2.log"), []byte(log), 0o600); err != nil {
		t.Fatal(err)
	}
	status, _, said := healthOf("--ready", "--admin-addr", node(t, 1000))
	if status != 1 || !strings.HasPrefix(said, "b2.log ends with: Error: unknown flag") || !strings.Contains(said, "again") {
		t.Errorf("exit %d: %s", status, said)
	}
}

func TestAChangeNamesTheContextThatChoseItsCluster(t *testing.T) {
	t.Setenv(client.ContextFileVariable, filepath.Join(t.TempDir(), "contexts.yaml"))
	t.Setenv(client.ContextVariable, "")
	t.Setenv(client.EndpointVariable, "")
	address := startBroker(t)
	for _, c := range []struct {
		line  string
		times int
	}{
		{"admin context add lab --admin-addr " + address, 0},
		{"admin topics create a b", 1},
		{"admin topics create c -o json", 1},
		{"admin topics create c -o json", 1}, // It is refused.
		{"admin topics create d --admin-addr " + address, 0},
		{"admin topics delete d --context lab", 1},
		{"admin config set num.partitions=2", 1},
		{"admin users create anna", 1},
		{"produce a", 1},
		{"perf produce --warm-up 0 --count 1", 1},
		{"consume a --until-end", 0},
		{"admin topics list", 0},
		{"admin cluster health", 0},
		{"admin brokers rebalance --dry-run", 0},
	} {
		var stdout, stderr bytes.Buffer
		run(t.Context(), strings.Fields(c.line), &stdout, &stderr)
		name := "Using context lab "
		if strings.HasSuffix(c.line, "json") {
			name = `"lab"`
			if !json.Valid(stderr.Bytes()) {
				t.Errorf("%s: standard error is not one JSON value: %s", c.line, &stderr)
			}
		}
		if got := strings.Count(stderr.String(), name); got != c.times {
			t.Errorf("%s names the context %d times, want %d: %s", c.line, got, c.times, &stderr)
		}
	}
}
