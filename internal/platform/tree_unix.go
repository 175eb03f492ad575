//go:build unix

package platform

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
)

// treeWatchdog reads the tree's process group, and then waits. A second line dismisses it. If its input ends instead,
// this process has died: it kills the group, and all that have the marker $1. It looks several times, since a
// process may fork meanwhile, and shows no environment during exec.
const treeWatchdog = `trap '' HUP INT TERM
read -r group && read -r dismissed && exit
[ -z "$group" ] || kill -s KILL -- "-$group"
for round in 1 2 3 4 5; do
	for file in $(grep -lsF -- "$1" /proc/[0-9]*/environ); do file=${file#/proc/}; kill -s KILL "${file%/environ}"; done
	sleep 0.1
done`

// tie is a watchdog process.
type tie struct {
	cmd   *exec.Cmd
	input io.WriteCloser
}

func (t *Tree) start(cmd *exec.Cmd) error {
	watchdog := exec.Command("/bin/sh", "-c", treeWatchdog, "ister-watchdog", t.marker)
	NewGroup(watchdog) // A signal to this process's group must not reach it.
	input, err := watchdog.StdinPipe()
	if err == nil {
		err = watchdog.Start()
	}
	if err != nil {
		return fmt.Errorf("start a watchdog: %w", err)
	}
	t.tie = tie{watchdog, input}
	if err := cmd.Start(); err != nil {
		t.tie.release()
		return err
	}
	t.pid = cmd.Process.Pid
	_, _ = fmt.Fprintln(input, t.pid) // It fails only if somebody killed the watchdog.
	return nil
}

func (t tie) release() {
	_, _ = io.WriteString(t.input, "\n\n") // As in start.
	_ = t.input.Close()
	_ = t.cmd.Wait() // Its status says nothing.
}

// marked lists the live processes that have the marker. Without /proc there are none.
func (t *Tree) marked() []int {
	files, _ := filepath.Glob("/proc/[0-9]*/environ") // The pattern is valid.
	var pids []int
	for _, file := range files {
		if environment, err := os.ReadFile(file); err == nil && bytes.Contains(environment, []byte(t.marker)) {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(file))) // The pattern matched a process.
			pids = append(pids, pid)
		}
	}
	return pids
}

// strays are the marked processes outside the group.
func (t *Tree) strays() []int {
	return slices.DeleteFunc(t.marked(), func(pid int) bool {
		group, err := syscall.Getpgid(pid)
		return err != nil || group == t.pid
	})
}

// kill sends SIGKILL to the tree, and returns those that were still known to run.
func (t *Tree) kill() []int {
	_ = SignalGroup(t.pid, syscall.SIGKILL) // It fails when the group is empty.
	left := t.marked()
	for _, pid := range left {
		_ = Signal(pid, syscall.SIGKILL) // It may have exited since the look.
	}
	return left
}
