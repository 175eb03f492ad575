package platform

import (
	"crypto/rand"
	"fmt"
	"os/exec"
	"syscall"
	"time"
)

// Tree is a process with all that it starts. It does not outlive this process, even when that gets SIGKILL.
//
// On Unix the tree is a process group. On Linux it also holds the descendants that left the group, as a daemon does:
// they are known by a variable that they inherit. On Windows it is a job object.
type Tree struct {
	pid    int
	marker string // an entry of the environment
	tie    tie
}

// treeEndMax bounds the wait for killed processes, which may be stuck in the kernel.
const treeEndMax = 5 * time.Second

// StartTree starts cmd as the root of a tree. The caller waits for cmd, and then calls End.
func StartTree(cmd *exec.Cmd) (*Tree, error) {
	// The name is unique, so that a tree within a tree keeps both markers.
	t := &Tree{marker: "PROCESS_TREE_" + rand.Text() + "=1"}
	cmd.Env = append(cmd.Environ(), t.marker)
	NewGroup(cmd)
	if err := t.start(cmd); err != nil {
		return nil, err
	}
	return t, nil
}

// Signal sends a signal to every process of the tree. It must not be called after End.
func (t *Tree) Signal(signal syscall.Signal) error {
	err := SignalGroup(t.pid, signal)
	for _, pid := range t.strays() {
		_ = Signal(pid, signal) // It may have exited since the look.
	}
	return err
}

// End kills what is left of the tree, and returns when that is gone.
func (t *Tree) End() error {
	defer t.tie.release()
	ticker := time.NewTicker(5 * time.Millisecond)
	defer ticker.Stop()
	for deadline := time.Now().Add(treeEndMax); ; <-ticker.C {
		left := t.kill()
		if len(left) == 0 {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("processes %v still run %s after SIGKILL", left, treeEndMax)
		}
	}
}
