package run

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/ister-mq/ister/internal/runfile"
)

// Format level 1 wrote no mark. Its directories are known by their content, and nothing less will do.
func TestUnmarkedDirectoriesAreKnownByTheirContent(t *testing.T) {
	const (
		record  = `{"schema_version": 1, "run_id": "old", "verdict": "pass"}`
		started = `{"seq":1,"event":"run_started","text":"sample: run old, seed 7, setup process"}`
		another = `{"seq":1,"event":"run_started","text":"sample: run older, seed 7, setup process"}`
	)
	for _, c := range []struct {
		name, dir string
		files     map[string]string
		own       bool
	}{
		{"a run", "old", map[string]string{"run.json": record, runfile.EventsFile: started}, true},
		{"copies in a person's folder", "notes", map[string]string{"run.json": record, runfile.EventsFile: started}, false},
		{"a record alone", "old", map[string]string{"run.json": record}, false},
		{"another run's events", "old", map[string]string{"run.json": record, runfile.EventsFile: another}, false},
		{"a cache", cacheName, map[string]string{"ister-0123456789ab": ""}, true},
		{"a cache that others use too", cacheName, map[string]string{"ister-0123456789ab": "", "pip": ""}, false},
		{"builds in a person's folder", "bin", map[string]string{"ister-0123456789ab": ""}, false},
	} {
		dir := filepath.Join(t.TempDir(), c.dir)
		if err := os.Mkdir(dir, 0o755); err != nil {
			t.Fatal(err)
		}
		for name, text := range c.files {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if err := isOwn(dir); (err == nil) != c.own {
			t.Errorf("%s: expected own=%t, got %v", c.name, c.own, err)
		}
	}
}
