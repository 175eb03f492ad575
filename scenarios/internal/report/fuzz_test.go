package report

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/ister-mq/ister/internal/runfile"
)

// FuzzRunFile reads arbitrary text as the record of a run, and makes every report of
// what is accepted.
func FuzzRunFile(f *testing.F) {
	for _, name := range []string{"recorded", "recorded-failed"} {
		text, err := os.ReadFile(filepath.Join("testdata", name, runfile.RunFile))
		if err != nil {
			f.Fatal(err)
		}
		f.Add(text)
	}
	f.Add([]byte(`{"schema_version":1}`))
	f.Add([]byte(`{"schema_version":1,"steps":[{}],"criteria":[{}],"brokers":[{}]}`))
	dir := f.TempDir()
	f.Fuzz(func(t *testing.T, text []byte) {
		if err := os.WriteFile(filepath.Join(dir, runfile.RunFile), text, 0o600); err != nil {
			t.Fatal(err)
		}
		r, err := runfile.LoadRun(dir)
		if err != nil {
			return
		}
		_ = Markdown(r)
		if _, err := JUnit(r); err != nil {
			t.Logf("no JUnit: %v", err)
		}
		if _, err := HTML(r, nil, nil, nil); err != nil {
			t.Logf("no HTML: %v", err)
		}
	})
}
