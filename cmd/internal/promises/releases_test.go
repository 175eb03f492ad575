//go:build promises

package promises

import (
	"bytes"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// release is a commit whose binary people have run.
type release struct {
	commit string
	// The directory with its source, and its binary; both are set by TestMain.
	source, binary string
}

// baseline is the last release, whose commit .ci/lib.sh names.
var baseline = &release{}

// current is the binary of this source.
var current string

const root = "../../.."

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "promises")
	if err != nil {
		log.Fatal(err)
	}
	status := 1
	if err := buildAll(dir); err != nil {
		log.Print(err)
	} else {
		status = m.Run()
	}
	if err := os.RemoveAll(dir); err != nil {
		log.Fatal(err)
	}
	os.Exit(status)
}

func buildAll(dir string) error {
	commit, err := output(root, "bash", "-c", `. .ci/lib.sh && printf %s "$baseline"`)
	if err != nil {
		return err
	}
	baseline.commit = commit
	baseline.source = filepath.Join(dir, commit)
	baseline.binary = filepath.Join(baseline.source, "ister")
	const unpack = `mkdir "$2" && git archive -o "$2.tar" "$1" && tar -x -C "$2" -f "$2.tar"`
	if _, err := output(root, "sh", "-c", unpack, "sh", commit, baseline.source); err != nil {
		return fmt.Errorf("these tests need the whole history (git fetch --unshallow): %w", err)
	}
	if err := build(baseline.source, baseline.binary, commit); err != nil {
		return err
	}
	current = filepath.Join(dir, "ister")
	return build(root, current, "current")
}

func build(source, binary, version string) error {
	flags := "-s -w -X main.version=" + version
	_, err := output(source, "go", "build", "-trimpath", "-buildvcs=false", "-ldflags", flags, "-o", binary, "./cmd/ister")
	return err
}

// output runs a command in dir, apart from the user's own contexts, and returns its standard output.
func output(dir, program string, args ...string) (string, error) {
	cmd := exec.Command(program, args...)
	var stderr bytes.Buffer
	cmd.Dir, cmd.Stderr = dir, &stderr
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "ISTER_CONTEXT_FILE="+filepath.Join(filepath.Dir(program), "contexts"))
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s %s: %w\n%s%s", program, strings.Join(args, " "), err, out, &stderr)
	}
	return string(out), err
}

// must ends the test at an error, as in must(f())(t).
func must[T any](value T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		check(t, err)
		return value
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
