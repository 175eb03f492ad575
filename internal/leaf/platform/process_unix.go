//go:build unix

package platform

import (
	"context"
	"errors"
	"os/exec"
	"syscall"
	"time"
)

// The signals of job control, which package syscall does not define on Windows.
const (
	SIGSTOP  = syscall.SIGSTOP
	SIGCONT  = syscall.SIGCONT
	SIGTSTP  = syscall.SIGTSTP
	SIGWINCH = syscall.SIGWINCH
)

// NewGroup makes cmd the leader of a process group of its own.
func NewGroup(cmd *exec.Cmd) {
	// A new session has a new group already, and its leader may not ask for another.
	attributes(cmd).Setpgid = !attributes(cmd).Setsid
}

// NewSession detaches cmd from the terminal, so that it outlives the shell.
func NewSession(cmd *exec.Cmd) { attributes(cmd).Setsid = true }

// Signal sends a signal to one process.
func Signal(pid int, signal syscall.Signal) error { return syscall.Kill(pid, signal) }

// isGone asks the kernel whether no process has an id. A zombie still has one.
func isGone(pid int) bool { return errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) }

// SignalGroup sends a signal to every process of the group that pid leads.
func SignalGroup(pid int, signal syscall.Signal) error { return syscall.Kill(-pid, signal) }

// Shell returns the command that runs a line in the system's shell.
func Shell(ctx context.Context, line string) *exec.Cmd {
	return exec.CommandContext(ctx, "sh", "-c", line)
}

// CPUTime is what this process has used, together with the children that it has waited for.
func CPUTime() (time.Duration, error) {
	var total time.Duration
	for _, who := range []int{syscall.RUSAGE_SELF, syscall.RUSAGE_CHILDREN} {
		var used syscall.Rusage
		if err := syscall.Getrusage(who, &used); err != nil {
			return 0, err
		}
		total += time.Duration(used.Utime.Nano() + used.Stime.Nano())
	}
	return total, nil
}
