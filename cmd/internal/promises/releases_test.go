//go:build promises

package promises

import (
	"bytes"
	"flag"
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
	level  int // the newest format level that it writes
	// The directory with its source, and its binary; both are set by TestMain.
	source, binary string
}

// releases has the last commit of each format level, oldest first.
var releases = []*release{
	{commit: "76ff8fb", level: 1},
	{commit: "a61aa02", level: 2},
	{commit: "f797d7f2", level: 3},
	{commit: "89b3a671", level: 4},
	{commit: "a0d82120", level: 5},
	{commit: "1e2fd05d", level: 6},
	{commit: "6d4d5918", level: 7},
}

// current is the binary of this source.
var current string

const root = "../../.."

func TestMain(m *testing.M) {
	flag.Parse()
	if *which != "all" && *which != "newest" {
		log.Fatalf("got -releases %s, expected all or newest", *which)
	}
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
	for _, r := range chosen() {
		r.source = filepath.Join(dir, r.commit)
		r.binary = filepath.Join(r.source, "ister")
		const unpack = `mkdir "$2" && git archive -o "$2.tar" "$1" && tar -x -C "$2" -f "$2.tar"`
		if _, err := output(root, "sh", "-c", unpack, "sh", r.commit, r.source); err != nil {
			return fmt.Errorf("these tests need the whole history (git fetch --unshallow): %w", err)
		}
		if err := build(r.source, r.binary, r.commit); err != nil {
			return err
		}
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

var which = flag.String("releases", "all", "all, or newest")

// chosen are the releases that this run builds and tests.
func chosen() []*release {
	if *which == "newest" {
		return releases[len(releases)-1:]
	}
	return releases
}

func eachRelease(t *testing.T, test func(*testing.T, *release)) {
	for _, r := range chosen() {
		t.Run(r.commit, func(t *testing.T) { test(t, r) })
	}
}
