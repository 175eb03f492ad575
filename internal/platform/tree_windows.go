package platform

import (
	"errors"
	"fmt"
	"os/exec"
	"unsafe"

	"golang.org/x/sys/windows"
)

// tie is a job object. Windows kills its processes when its last handle is closed.
type tie struct{ job windows.Handle }

func (t *Tree) start(cmd *exec.Cmd) error {
	job, err := windows.CreateJobObject(nil, nil)
	if err != nil {
		return fmt.Errorf("create a job object: %w", err)
	}
	t.tie = tie{job}
	var limits windows.JOBOBJECT_EXTENDED_LIMIT_INFORMATION
	limits.BasicLimitInformation.LimitFlags = windows.JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE
	_, err = windows.SetInformationJobObject(job, windows.JobObjectExtendedLimitInformation,
		uintptr(unsafe.Pointer(&limits)), uint32(unsafe.Sizeof(limits)))
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.tie.release()
		return err
	}
	t.pid = cmd.Process.Pid
	var assigned error
	err = cmd.Process.WithHandle(func(process uintptr) {
		assigned = windows.AssignProcessToJobObject(job, windows.Handle(process))
	})
	if err = errors.Join(err, assigned); err != nil {
		_ = cmd.Process.Kill() // The error that matters is err.
		_ = cmd.Wait()
		t.tie.release()
		return fmt.Errorf("assign the process to a job object: %w", err)
	}
	return nil
}

func (t tie) release() { _ = windows.CloseHandle(t.job) }

// strays are none, since SignalGroup reaches all descendants.
func (t *Tree) strays() []int { return nil }

func (t *Tree) kill() []int {
	_ = windows.TerminateJobObject(t.tie.job, 1) // Closing the job does it otherwise.
	return nil
}
