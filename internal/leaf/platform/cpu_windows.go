package platform

import (
	"time"

	"golang.org/x/sys/windows"
)

func ownCPUTime() (time.Duration, error) {
	var created, exited, kernel, user windows.Filetime
	err := windows.GetProcessTimes(windows.CurrentProcess(), &created, &exited, &kernel, &user)
	return durationOf(kernel) + durationOf(user), err
}

// durationOf reads a length of time. Filetime.Nanoseconds is for dates, and subtracts an epoch.
func durationOf(t windows.Filetime) time.Duration {
	return time.Duration(int64(t.HighDateTime)<<32|int64(t.LowDateTime)) * 100 * time.Nanosecond
}
