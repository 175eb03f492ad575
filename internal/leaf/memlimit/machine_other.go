//go:build !linux

package memlimit

import "github.com/shirou/gopsutil/v4/mem"

// machineMemory is the machine's memory; 0: unknown.
func machineMemory() int64 {
	memory, err := mem.VirtualMemory()
	if err != nil {
		return 0
	}
	return int64(memory.Total)
}
