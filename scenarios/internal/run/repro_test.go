//go:build unix

package run

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ister-mq/ister/internal/leaf/shellword"
)

// Each kind of command is repeated on each kind of installation. The programs are stand-ins that print how they
// were called.
func TestReproScriptWorksHoweverIsterIsInstalled(t *testing.T) {
	self, _ := os.Executable()
	grep, err := exec.LookPath("grep")
	if err != nil {
		t.Skip("the script needs grep")
	}
	const runs, tests = "scenario run a b --seed 7", "test --seed 7 -- app a b"
	commands := map[string]string{
		"ister scenario run 'a b' --seed 7": runs,
		"scenario run 'a b' --seed 7":       runs, // as earlier releases have recorded it
		"ister test --seed 7 -- app 'a b'":  tests,
	}
	const ours = "module github.com/ister-mq/ister\n"
	for _, c := range []struct{ installed, goMod, forRun, forTest string }{
		{"ister", "", "ister " + runs, "ister " + tests},
		{"ister scenario maker", "", "ister " + runs, "ister " + tests},
		{"scenario maker", "", runs, "maker " + tests},
		{"maker", "", "maker " + runs, "maker " + tests},
		{"ister", ours, "ister " + runs, "ister " + tests},
		{"ister go", "module example.com/mine\n", "ister " + runs, "ister " + tests},
		{"ister go", ours, "go run ./cmd/ister " + runs, "go run ./cmd/ister " + tests},
		{"", "", "Error: ister is not on the PATH", "Error: ister is not on the PATH"},
	} {
		dir := t.TempDir()
		write := func(name, content string) {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o700); err != nil {
				t.Fatal(err)
			}
		}
		write("go.mod", c.goMod)
		if err := os.Symlink(grep, filepath.Join(dir, "grep")); err != nil {
			t.Fatal(err)
		}
		for name := range strings.FieldsSeq(c.installed) {
			write(name, "#!/bin/sh\necho "+name+` "$@"; exit 3`)
		}
		for command, args := range commands {
			if err := writeReproScript(dir, command); err != nil {
				t.Fatal(err)
			}
			script, _ := os.ReadFile(filepath.Join(dir, reproName))
			sh := exec.Command("sh", "-c", strings.Replace(string(script), shellword.Quote(self), "./maker", 1))
			sh.Dir, sh.Env = dir, []string{"PATH=" + dir}
			out, _ := sh.CombinedOutput()
			want, status := map[string]string{runs: c.forRun, tests: c.forTest}[args], 3
			if c.installed == "" {
				status = 127
			}
			if !strings.HasPrefix(string(out), want) || sh.ProcessState.ExitCode() != status {
				t.Errorf("%s, with %q installed: got %q and %s, want %q", command, c.installed, out, sh.ProcessState, want)
			}
		}
	}
}
