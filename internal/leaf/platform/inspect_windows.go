package platform

import (
	"strconv"

	"golang.org/x/sys/windows"
)

func startTime(pid int) (started string, isKnown bool) {
	process, err := windows.OpenProcess(windows.PROCESS_QUERY_LIMITED_INFORMATION|windows.SYNCHRONIZE, false, uint32(pid))
	if err != nil {
		return "", true // There is none, or the id has gone to another user.
	}
	defer func() { _ = windows.CloseHandle(process) }()
	if event, err := windows.WaitForSingleObject(process, 0); err != nil || event == windows.WAIT_OBJECT_0 {
		return "", err == nil
	}
	var created, exited, kernel, user windows.Filetime
	if windows.GetProcessTimes(process, &created, &exited, &kernel, &user) != nil {
		return "", false
	}
	return strconv.FormatInt(created.Nanoseconds(), 10), true
}

// Stopped reports that a process has ended, since no signal stops one here.
func Stopped(pid int) bool { return !MayRun(pid, "") }
