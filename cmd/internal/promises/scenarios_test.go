//go:build promises

package promises

import (
	"errors"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// The files are like those of users. Each is named NAME.CODE.yaml, for the exit code that a release has rightly given
// it. A stricter rule may add a note to their verdicts, and must keep their codes.
func TestScenarioFilesKeepTheirExitCodes(t *testing.T) {
	files := must(filepath.Glob("testdata/scenarios/*.yaml"))(t)
	if len(files) == 0 {
		t.Fatal("there are no files")
	}
	for _, file := range files {
		name, code, _ := strings.Cut(strings.TrimSuffix(filepath.Base(file), ".yaml"), ".")
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			want, got := must(strconv.Atoi(code))(t), 0
			out, err := output(t.TempDir(), current, "scenario", "run", must(filepath.Abs(file))(t))
			if exit, hasExited := errors.AsType[*exec.ExitError](err); hasExited {
				got = exit.ExitCode()
			} else {
				check(t, err)
			}
			if got != want {
				t.Errorf("got exit code %d, expected %d: %v\n%s", got, want, err, out)
			}
		})
	}
}
