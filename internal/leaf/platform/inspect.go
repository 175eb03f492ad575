package platform

import "strings"

// StartTime tells a process from a later process with the same id. It is compared as text. It is empty when there is no
// such process, when it is a zombie or a kernel thread, and when the system does not tell: only MayRun says that a
// process has ended.
func StartTime(pid int) string {
	started, _ := startTime(pid)
	return started
}

// MayRun is false only if a process has certainly ended. started is its recorded StartTime, which " on " and a machine
// may follow. If it is empty, any process with the id may be the one.
func MayRun(pid int, started string) bool {
	if pid <= 0 {
		return false
	}
	started, _, _ = strings.Cut(started, " on ")
	now, isKnown := startTime(pid)
	if now == "" {
		return !isKnown
	}
	return started == "" || now == started
}
