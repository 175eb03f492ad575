package seeded

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// That the edits fit the installed Go, and have their effect, is tested with whole clusters in package realnode.
func TestRuntimeThatTheEditsDoNotFitIsRefused(t *testing.T) {
	source := t.TempDir()
	if err := os.Mkdir(filepath.Join(source, "runtime"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(source, edits[0].file), []byte("package runtime\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := writeOverlay(source, t.TempDir()); err == nil || !strings.Contains(err.Error(), edits[0].old) {
		t.Errorf("got %v, want an error that names the missing line", err)
	}
}
