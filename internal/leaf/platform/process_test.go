//go:build unix

package platform

import (
	"bufio"
	"context"
	"io"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/ister-mq/ister/internal/testkit/testwait"
)

var eventually = testwait.Within(time.Minute, 5*time.Millisecond)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestProcessIsSeenRunningStoppedAndEnded(t *testing.T) {
	// Parentheses in the name must not shift the fields of /proc.
	program, err := exec.LookPath("sleep")
	must(t, err)
	link := t.TempDir() + "/a) Z (b"
	must(t, os.Symlink(program, link))
	cmd := exec.CommandContext(t.Context(), link)
	cmd.Args = []string{"sleep", "600"}
	NewGroup(cmd)
	must(t, cmd.Start())
	defer func() { _, _ = cmd.Process.Kill(), cmd.Wait() }()
	pid := cmd.Process.Pid

	started := StartTime(pid)
	if started == "" || Stopped(pid) {
		t.Fatalf("a running process has the start time %q, stopped %t", started, Stopped(pid))
	}
	t.Setenv("TZ", "Asia/Tokyo")
	must(t, SignalGroup(pid, SIGSTOP))
	eventually(t, "it is stopped", func() bool { return Stopped(pid) })
	if again := StartTime(pid); again != started {
		t.Errorf("the start time was %q and is %q", started, again)
	}
	must(t, SignalGroup(pid, SIGCONT))
	eventually(t, "it runs again", func() bool { return !Stopped(pid) })
	must(t, Signal(pid, syscall.SIGKILL))
	eventually(t, "its zombie counts as gone", func() bool { return StartTime(pid) == "" })
}

func TestAFailureOfPsEndsNoProcess(t *testing.T) {
	ended := Shell(t.Context(), "true")
	must(t, ended.Run())
	self := os.Getpid()
	started := StartTime(self)
	for _, script := range []string{"", "exit 0", "exit 1", "kill -9 $$", "echo Terminated; exit 126"} {
		dir := t.TempDir()
		if script != "" {
			must(t, os.WriteFile(dir+"/ps", []byte("#!/bin/sh\n"+script), 0o700))
		}
		t.Setenv("PATH", dir)
		if Stopped(self) || !MayRun(self, started) || !MayRun(self, "") {
			t.Errorf("ps does %q: a running process counts as stopped or ended", script)
		}
		if pid := ended.Process.Pid; !Stopped(pid) || MayRun(pid, started) || MayRun(pid, "") {
			t.Errorf("ps does %q: an ended process counts as running", script)
		}
	}
}

func TestCancelKillsTheChildrenOfAShellToo(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	cmd := Shell(ctx, "sleep 600 & echo started; wait")
	KillGroupOnCancel(cmd)
	pipe, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	out := bufio.NewReader(pipe)
	_, err = out.ReadString('\n')
	must(t, err)
	cancel()
	// The pipe ends only when the child, which has it too, is gone.
	must(t, pipe.(*os.File).SetReadDeadline(time.Now().Add(time.Minute)))
	_, err = io.ReadAll(out)
	must(t, err)
	if cmd.Wait() == nil {
		t.Error("the shell was not killed")
	}
}

func TestWordsAreQuotedForCmd(t *testing.T) {
	for word, want := range map[string]string{
		`--wait`:                 `--wait`,
		`C:\ister\ister.exe`:     `C:\ister\ister.exe`,
		``:                       `^"^"`,
		`C:\Program Files\i.exe`: `"C:\Program Files\i.exe"`,
		`a&b`:                    `"a&b"`,
		`%PATH%`:                 `^"^%PATH^%^"`,
		`{"a": "b&c"}`:           `^"{\^"a\^": \^"b^&c\^"}^"`,
		`C:\My Files\`:           `^"C:\My Files\\^"`,
	} {
		if got := CmdWord(word); got != want {
			t.Errorf("%s is quoted as %s, expected %s", word, got, want)
		}
	}
}
