package run

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/setups"
	"github.com/ister-mq/ister/setups/process"
)

// abandoned makes the directory of a run whose runner is gone, with one process
// that it started and that still runs.
func abandoned(t *testing.T, runner runfile.Process) (dir string, gone <-chan struct{}) {
	t.Helper()
	id, dir, err := newDir(t.TempDir(), "", "sample", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	r := &runfile.Run{SchemaVersion: runfile.SchemaVersion, ID: id, Scenario: "sample", Verdict: runfile.Running, Runner: runner}
	if err := r.Save(dir); err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(filepath.Join(dir, "brokers", "b1", "data", "deep"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "brokers", "b1", "log"), []byte("log\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("sleep", "600")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() {
		_ = cmd.Wait()
		close(ended)
	}()
	t.Cleanup(func() { _ = cmd.Process.Kill() })
	if err := process.NewLedger(dir).Add("b1", cmd.Process.Pid, cmd.Args); err != nil {
		t.Fatal(err)
	}
	return dir, ended
}

func silent(string) {}

func TestCleanEndsWhatAnAbandonedRunLeft(t *testing.T) {
	dir, gone := abandoned(t, runfile.Process{PID: 999999999, Started: "1"})
	infos, err := List(filepath.Dir(dir))
	if err != nil || len(infos) != 1 || infos[0].Live || infos[0].Processes != 1 {
		t.Fatalf("%+v, %v", infos, err)
	}
	left, err := Clean(t.Context(), dir, nil, false, silent)
	if err != nil || len(left) > 0 {
		t.Fatalf("%v, %v", left, err)
	}
	<-gone
	if _, err := os.Stat(filepath.Join(dir, "brokers", "b1", "data")); !os.IsNotExist(err) {
		t.Errorf("data is still there: %v", err)
	}
	if _, err := os.Stat(filepath.Join(dir, "brokers", "b1", "log")); err != nil {
		t.Errorf("evidence is gone: %v", err)
	}
	if r, err := runfile.LoadRun(dir); err != nil || r.Verdict != runfile.Interrupted || len(r.Failures) != 1 {
		t.Errorf("%+v, %v", r, err)
	}
	if left, err := Clean(t.Context(), dir, nil, true, silent); err != nil || len(left) > 0 {
		t.Fatalf("%v, %v", left, err)
	}
	if _, err := os.Stat(dir); !os.IsNotExist(err) {
		t.Errorf("the run is still there: %v", err)
	}
}

func TestCleanRefusesALiveRun(t *testing.T) {
	self := runfile.Process{PID: os.Getpid(), Started: process.StartTime(os.Getpid())}
	dir, gone := abandoned(t, self)
	if _, err := Clean(t.Context(), dir, nil, true, silent); err == nil || !strings.Contains(err.Error(), "scenario stop") {
		t.Fatalf("%v", err)
	}
	select {
	case <-gone:
		t.Fatal("a live run's process was ended")
	default:
	}
}

func TestStopEndsTheProcessesWhenTheRunnerIsGone(t *testing.T) {
	dir, gone := abandoned(t, runfile.Process{PID: os.Getpid(), Started: "another process had this id"})
	var said []string
	left, err := Stop(t.Context(), dir, nil, func(text string) { said = append(said, text) })
	if err != nil || len(left) > 0 {
		t.Fatalf("%v, %v", left, err)
	}
	<-gone
	if len(said) != 1 || !strings.Contains(said[0], "ending b1") {
		t.Errorf("said %v", said)
	}
}

func TestFind(t *testing.T) {
	runs := t.TempDir()
	for _, scenario := range []string{"alpha", "beta"} {
		id, dir, err := newDir(runs, "", scenario, time.Date(2026, 12, 2, 1, 2, 3, 0, time.UTC))
		if err != nil {
			t.Fatal(err)
		}
		if err := (&runfile.Run{SchemaVersion: 1, ID: id, Scenario: scenario}).Save(dir); err != nil {
			t.Fatal(err)
		}
	}
	for name, want := range map[string]string{"last": "20261202-010203-beta", "alpha": "20261202-010203-alpha", "20261202-010203-beta": "20261202-010203-beta", filepath.Join(runs, "20261202-010203-beta"): "20261202-010203-beta"} {
		if dir, err := Find(runs, name); err != nil || filepath.Base(dir) != want {
			t.Errorf("%s: %s, %v", name, dir, err)
		}
	}
	for name, want := range map[string]string{"2026": "could be", "gamma": "no run gamma"} {
		if _, err := Find(runs, name); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestNewDirTakesTheNextFreeName(t *testing.T) {
	runs, at := t.TempDir(), time.Date(2026, 12, 2, 1, 2, 3, 0, time.UTC)
	for _, want := range []string{"20261202-010203-s", "20261202-010203-2-s", "20261202-010203-3-s"} {
		if id, _, err := newDir(runs, "", "s", at); err != nil || id != want {
			t.Errorf("%s, %v, want %s", id, err, want)
		}
	}
}

// cleanerFunc is a setups.Cleaner.
type cleanerFunc func(ctx context.Context, dir string) ([]string, error)

func (f cleanerFunc) Clean(ctx context.Context, dir string) ([]string, error) { return f(ctx, dir) }

func TestTheSetupCleansAfterTheProcessesEnded(t *testing.T) {
	for name, act := range map[string]func(string, setups.Cleaner) ([]string, error){
		"stop":  func(dir string, c setups.Cleaner) ([]string, error) { return Stop(t.Context(), dir, c, silent) },
		"clean": func(dir string, c setups.Cleaner) ([]string, error) { return Clean(t.Context(), dir, c, false, silent) },
	} {
		dir, gone := abandoned(t, runfile.Process{PID: 999999999, Started: "1"})
		called := 0
		left, err := act(dir, cleanerFunc(func(_ context.Context, at string) ([]string, error) {
			<-gone
			if called++; at != dir {
				t.Errorf("%s: cleaned %s", name, at)
			}
			return []string{"container x"}, nil
		}))
		if err != nil || called != 1 || len(left) != 1 {
			t.Fatalf("%s: %v, %v, called %d times", name, left, err, called)
		}
		if r, err := runfile.LoadRun(dir); err != nil || r.Verdict != runfile.Running {
			t.Errorf("%s: settled as %s with something left behind, %v", name, r.Verdict, err)
		}
		if left, err := act(dir, cleanerFunc(func(context.Context, string) ([]string, error) { return nil, nil })); err != nil || len(left) > 0 {
			t.Errorf("%s again: %v, %v", name, left, err)
		}
		if r, err := runfile.LoadRun(dir); err != nil || r.Verdict != runfile.Interrupted || r.ExitCode != runfile.ExitInterrupted {
			t.Errorf("%s: %+v, %v", name, r, err)
		}
		for _, file := range []string{"summary.md", "junit.xml", "report.html", "repro.sh", "state.json", sumsName} {
			if info, err := os.Stat(filepath.Join(dir, file)); err != nil || info.Size() == 0 {
				t.Errorf("%s: evidence %s: %v", name, file, err)
			}
		}
	}
}

func TestAKeptClusterIsEndedByStop(t *testing.T) {
	dir, gone := abandoned(t, runfile.Process{PID: 999999999, Started: "1"})
	r, err := runfile.LoadRun(dir)
	if err != nil {
		t.Fatal(err)
	}
	r.Verdict, r.Kept = runfile.Pass, true
	if err := r.Save(dir); err != nil {
		t.Fatal(err)
	}
	called := false
	if left, err := Stop(t.Context(), dir, cleanerFunc(func(context.Context, string) ([]string, error) { called = true; return nil, nil }), silent); err != nil || len(left) > 0 || !called {
		t.Fatalf("%v, %v, called %v", left, err, called)
	}
	<-gone
	if r, err := runfile.LoadRun(dir); err != nil || r.Verdict != runfile.Pass || r.Kept || r.ExitCode != runfile.ExitPass {
		t.Errorf("%+v, %v", r, err)
	}
}

func TestARunAtWorkOnAnotherMachineIsNotTouched(t *testing.T) {
	dir, _ := abandoned(t, runfile.Process{PID: os.Getpid(), Started: "1 on another machine"})
	r, err := runfile.LoadRun(dir)
	if err != nil {
		t.Fatal(err)
	}
	r.StartedAt = time.Now().UTC()
	if err := r.Save(dir); err != nil {
		t.Fatal(err)
	}
	if _, err := Clean(t.Context(), dir, nil, false, silent); err == nil || !strings.Contains(err.Error(), "stop it there") {
		t.Errorf("clean: %v", err)
	}
	if _, err := Stop(t.Context(), dir, nil, silent); err == nil || !strings.Contains(err.Error(), "stop it there") {
		t.Errorf("stop: %v", err)
	}
	if info, err := Inspect(dir); err != nil || info.Processes != 1 {
		t.Errorf("%+v, %v", info, err)
	}
	r.StartedAt = r.StartedAt.Add(-quietAfter)
	if err := r.Save(dir); err != nil {
		t.Fatal(err)
	}
	if left, err := Clean(t.Context(), dir, nil, false, silent); err != nil || len(left) > 0 {
		t.Errorf("clean of one that is quiet: %v, %v", left, err)
	}
}

// TestARecordIsReadAgainWhenItsRunnerIsGone: a runner writes its verdict and ends, also
// between the two looks of who follows it.
func TestARecordIsReadAgainWhenItsRunnerIsGone(t *testing.T) {
	dir := t.TempDir()
	r := &runfile.Run{SchemaVersion: runfile.SchemaVersion, ID: "x", Verdict: runfile.Running}
	if err := r.Save(dir); err != nil {
		t.Fatal(err)
	}
	got, alive, err := look(dir, func(runfile.Process) bool {
		r.Verdict = runfile.Pass
		if err := r.Save(dir); err != nil {
			t.Error(err)
		}
		return false
	})
	if err != nil || alive || got.Verdict != runfile.Pass {
		t.Errorf("%+v, alive %v, %v", got, alive, err)
	}
}

// Method: the checksums cannot be written at first, which shows what a reader sees before they are.
func TestAVerdictIsSeenOnlyAfterTheChecksums(t *testing.T) {
	dir := t.TempDir()
	r := &runfile.Run{SchemaVersion: runfile.SchemaVersion, ID: "x", Verdict: runfile.Running}
	if err := errors.Join(r.Save(dir), os.MkdirAll(filepath.Join(dir, sumsName, "in the way"), 0o700)); err != nil {
		t.Fatal(err)
	}
	r.Verdict = runfile.Pass
	if conclude(dir, r) == nil {
		t.Fatal("checksums were written over a directory")
	}
	if seen, err := runfile.LoadRun(dir); err != nil || seen.Verdict != runfile.Running {
		t.Errorf("before the checksums a reader sees %+v, %v", seen, err)
	}
	if err := errors.Join(os.RemoveAll(filepath.Join(dir, sumsName)), conclude(dir, r)); err != nil {
		t.Fatal(err)
	}
	if err := CheckSum(dir, runfile.RunFile); err != nil {
		t.Error(err)
	}
}

// TestCleanRemovesOnlyWhatARunMade: everything that a link in a run's directory leads to
// stays, and so does a directory that only looks like a run's.
func TestCleanRemovesOnlyWhatARunMade(t *testing.T) {
	elsewhere := t.TempDir()
	for _, name := range []string{"data/precious", "b2/data/precious"} {
		path := filepath.Join(elsewhere, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte("mine"), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	survives := func(what string) {
		t.Helper()
		for _, name := range []string{"data/precious", "b2/data/precious"} {
			if _, err := os.Stat(filepath.Join(elsewhere, name)); err != nil {
				t.Fatalf("%s: %v", what, err)
			}
		}
	}
	ended := func(prepare func(dir string) error) string {
		t.Helper()
		_, dir, err := newDir(t.TempDir(), "", "sample", time.Now())
		if err == nil {
			err = (&runfile.Run{SchemaVersion: runfile.SchemaVersion, ID: "x", Verdict: runfile.Pass}).Save(dir)
		}
		if err == nil {
			err = prepare(dir)
		}
		if err != nil {
			t.Fatal(err)
		}
		return dir
	}
	for name, prepare := range map[string]func(dir string) error{
		"brokers": func(dir string) error { return os.Symlink(elsewhere, filepath.Join(dir, "brokers")) },
		"a broker": func(dir string) error {
			return errors.Join(os.Mkdir(filepath.Join(dir, "brokers"), 0o755), os.Symlink(elsewhere, filepath.Join(dir, "brokers", "b1")))
		},
		"data": func(dir string) error {
			return errors.Join(os.MkdirAll(filepath.Join(dir, "brokers", "b1"), 0o755), os.Symlink(elsewhere, filepath.Join(dir, "brokers", "b1", "data")))
		},
		"build": func(dir string) error { return os.Symlink(elsewhere, filepath.Join(dir, buildName)) },
	} {
		for _, purge := range []bool{false, true} {
			if left, err := Clean(t.Context(), ended(prepare), nil, purge, silent); err != nil || len(left) > 0 {
				t.Errorf("%s is a link: %v, %v", name, left, err)
			}
			survives(name + " is a link")
		}
	}
	if err := (&runfile.Run{SchemaVersion: runfile.SchemaVersion, ID: "x", Verdict: runfile.Pass}).Save(elsewhere); err != nil {
		t.Fatal(err)
	}
	if _, err := Clean(t.Context(), elsewhere, nil, true, silent); err == nil || !strings.Contains(err.Error(), "by hand") {
		t.Errorf("a directory with a record: %v", err)
	}
	survives("a directory with a record")
	link := filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(ended(func(string) error { return nil }), link); err != nil {
		t.Fatal(err)
	}
	if _, err := Clean(t.Context(), link, nil, true, silent); err == nil || !strings.Contains(err.Error(), "a link") {
		t.Errorf("a link to a run: %v", err)
	}
	home := t.TempDir()
	if err := errors.Join(os.Mkdir(filepath.Join(home, cacheName), 0o755), RemoveCache(home)); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(home, cacheName)); err != nil {
		t.Errorf("a folder %s that no run made: %v", cacheName, err)
	}
}

func TestOnlyTheOwnerReadsARun(t *testing.T) {
	runs := t.TempDir()
	_, dir, err := newDir(runs, "mine", "sample", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(dir); err != nil || info.Mode().Perm() != 0o700 {
		t.Errorf("%v, %v", info.Mode(), err)
	}
}

// Only a system without /proc asks ps, and records no start time if that fails.
func TestAProcessThatCannotBeIdentifiedIsNeitherEndedNorForgotten(t *testing.T) {
	for _, isRunner := range []bool{false, true} {
		dir, gone := abandoned(t, runfile.Process{})
		ledger, err := process.LoadLedger(dir)
		if err != nil {
			t.Fatal(err)
		}
		entries := ledger.Alive()
		entries[0].Started = ""
		if isRunner {
			dir, _ = abandoned(t, runfile.Process{PID: entries[0].PID})
		} else {
			data, err := json.Marshal(entries)
			if err := errors.Join(err, os.WriteFile(filepath.Join(dir, process.LedgerFile), data, 0o600)); err != nil {
				t.Fatal(err)
			}
		}
		if left, err := Stop(t.Context(), dir, nil, silent); err == nil && len(left) == 0 {
			t.Errorf("runner %t: the run counts as stopped", isRunner)
		}
		if left, err := Clean(t.Context(), dir, nil, true, silent); err == nil && len(left) == 0 {
			t.Errorf("runner %t: the run is removed", isRunner)
		}
		select {
		case <-gone:
			t.Errorf("runner %t: the process was ended", isRunner)
		default:
		}
	}
}
