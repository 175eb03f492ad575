//go:build unix

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/ister-mq/ister/internal/runfile"
)

// installed is the binary as `go install` leaves it: alone in its directory.
var installed string

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "scenario-alone")
	if err != nil {
		panic(err)
	}
	installed = filepath.Join(dir, "scenario")
	code := 1
	if out, err := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", installed, ".").CombinedOutput(); err != nil {
		fmt.Fprintf(os.Stderr, "build scenario: %v\n%s", err, out)
	} else {
		code = m.Run()
	}
	_ = os.RemoveAll(dir)
	os.Exit(code)
}

func read(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// repository makes a user's repository with some files.
func repository(t *testing.T, files map[string]string) string {
	t.Helper()
	dir, tree := t.TempDir(), fstest.MapFS{".git/HEAD": {}}
	for name, text := range files {
		tree[name] = &fstest.MapFile{Data: []byte(text), Mode: 0o755}
	}
	if err := os.CopyFS(dir, tree); err != nil {
		t.Fatal(err)
	}
	return dir
}

// scenario runs the binary with neither ister nor go on its PATH, and returns its output.
func scenario(t *testing.T, dir string, args ...string) string {
	t.Helper()
	var log strings.Builder
	cmd := exec.Command(installed, args...)
	cmd.Dir, cmd.Env, cmd.Stderr = dir, []string{"PATH=" + t.TempDir()}, &log
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("scenario %v: %v\n%s%s", args, err, out, log.String())
	}
	return string(out)
}

func TestVersion(t *testing.T) {
	flag, command := scenario(t, ".", "--version"), scenario(t, ".", "version")
	if flag != command || !regexp.MustCompile(`^scenario \S+ go\S+ \w+/\w+\n$`).MatchString(flag) {
		t.Errorf("%q and %q", flag, command)
	}
}

// `go run` deletes its binary when the command ends, which a run's brokers may outlive.
func TestInTheSourceTreeNothingIsCompiledAgain(t *testing.T) {
	t.Parallel()
	dir := repository(t, map[string]string{"go.mod": "module github.com/ister-mq/ister\n"})
	temporary := filepath.Join(t.TempDir(), "go-build1", "b001", "exe", "scenario")
	if err := errors.Join(os.MkdirAll(filepath.Dir(temporary), 0o755), os.Link(installed, temporary)); err != nil {
		t.Fatal(err)
	}
	run := exec.Command(temporary, "run", "bring-up-cluster")
	run.Dir, run.Env = dir, []string{"PATH=" + t.TempDir()}
	if out, err := run.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	if err := os.Remove(temporary); err != nil {
		t.Fatal(err)
	}
	var r runfile.Run
	if err := json.Unmarshal([]byte(scenario(t, dir, "report", "last", "--format", "json")), &r); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command(r.Versions["broker"], "broker", "--help").CombinedOutput(); err != nil {
		t.Errorf("the run's binary does not outlive the command: %v\n%s", err, out)
	}
}

func TestTheControllerIsKilledDuringARebalance(t *testing.T) {
	page := read(t, "../../docs/operate/own-scenarios.md")
	source := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindStringSubmatch(page)[1]
	expectOverlappingKills(t, map[string]string{"rebalance": source})
}

func TestEachBrokerIsKilledDuringAGroupRebalance(t *testing.T) {
	sources := map[string]string{}
	// One of the brokers is the controller, and each group has its coordinator among them.
	for _, broker := range []string{"b1", "b2", "b3"} {
		sources["kill-"+broker+"-in-group-rebalance"] = strings.ReplaceAll(read(t, "testdata/group-rebalance.yaml"), "BROKER", broker)
	}
	expectOverlappingKills(t, sources)
}

// expectOverlappingKills runs scenarios, given by their ids, whose only guard is that the kill overlaps a change.
func expectOverlappingKills(t *testing.T, sources map[string]string) {
	for id, source := range sources {
		t.Run(id, func(t *testing.T) {
			t.Parallel()
			dir := repository(t, map[string]string{"qa/rebalance.yaml": source})
			if out := scenario(t, dir, "lint"); out != "1 scenario is fine\n" {
				t.Errorf("lint: %s", out)
			}
			scenario(t, dir, "run", id, "--tries", "3")
			var r runfile.Run
			if err := json.Unmarshal([]byte(scenario(t, dir, "report", "last", "--format", "json")), &r); err != nil {
				t.Fatal(err)
			}
			if len(r.Guards) != 1 || !strings.HasSuffix(r.Guards[0].ID, "kill_overlaps") || r.Guards[0].Status != runfile.CheckPass {
				t.Errorf("guards: %+v", r.Guards)
			}
		})
	}
}
