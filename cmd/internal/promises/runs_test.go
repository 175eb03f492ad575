//go:build promises

package promises

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ister-mq/ister/setups/process"
)

// The release runs a scenario and keeps its cluster. This source reads the run, judges it again, and cleans up.
func TestRunsAreReadAndCleaned(t *testing.T) {
	home := t.TempDir()
	run := filepath.Join(home, "runs", "old")
	scenario := func(binary, line string) string {
		t.Helper()
		return must(output(home, binary, strings.Fields("scenario "+line)...))(t)
	}
	t.Cleanup(func() { must(process.LoadLedger(run))(t).EndAll(patience) })
	scenario(baseline.binary, "run core-messaging --aspect offsets --run-id old --keep always --quiet")
	brokers := must(process.LoadLedger(run))(t)
	if n := len(brokers.Alive()); n != 3 {
		t.Fatalf("the run kept %d brokers", n)
	}

	for line, want := range map[string]string{"runs": "core-messaging", "report old": "log end offset", "verify old": ""} {
		if got := scenario(current, line); !strings.Contains(got, want) {
			t.Errorf("scenario %s does not say %q:\n%s", line, want, got)
		}
	}
	scenario(current, "clean old")
	data := must(filepath.Glob(filepath.Join(run, "brokers", "*", "data")))(t)
	if alive := brokers.Alive(); len(alive)+len(data) > 0 {
		t.Errorf("clean left %v and %v", alive, data)
	}
	scenario(current, "verify old")
	scenario(current, "clean --all --purge")
	if _, err := os.Stat(run); !os.IsNotExist(err) {
		t.Errorf("the run is still there after a purge: %v", err)
	}
}
