package byhand

import "syscall"

// attributes of a shell's process: a group of its own, by which it is ended.
func attributes(separation) *syscall.SysProcAttr {
	return &syscall.SysProcAttr{CreationFlags: syscall.CREATE_NEW_PROCESS_GROUP}
}

// groupRuns cannot look closer here: what can be signalled runs.
func groupRuns(int) bool { return true }
