package memlimit

import "syscall"

// machineMemory is the machine's memory; 0: unknown. It does not read /proc/meminfo, which systemd can hide.
func machineMemory() int64 {
	var info syscall.Sysinfo_t
	if syscall.Sysinfo(&info) != nil {
		return 0
	}
	return int64(info.Totalram) * int64(info.Unit)
}
