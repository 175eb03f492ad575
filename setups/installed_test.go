package setups

import (
	"os"
	"path/filepath"
	"testing"
)

func TestIsterRunsItselfUnderAnyNameAndTheRunnerTakesTheOneBesideIt(t *testing.T) {
	dir := t.TempDir()
	installed, newer := filepath.Join(dir, "ister"), filepath.Join(dir, "ister-2.0")
	if err := os.WriteFile(installed, nil, 0o755); err != nil {
		t.Fatal(err)
	}
	if got := isterFor(newer, true); got != newer {
		t.Errorf("%s would run the brokers of %q", newer, got)
	}
	if got := isterFor(filepath.Join(dir, "scenario"), false); got != installed {
		t.Errorf("the runner found %q, expected %s", got, installed)
	}
	if got := isterFor(filepath.Join(t.TempDir(), "scenario"), false); got != "" {
		t.Errorf("the runner found %q where there is none", got)
	}
}
