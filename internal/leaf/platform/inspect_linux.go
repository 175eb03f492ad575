package platform

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

func startTime(pid int) (started string, isKnown bool) {
	const startTimeField = 19 // field 22 of proc_pid_stat(5)
	fields := statFields(fmt.Sprintf("/proc/%d/stat", pid))
	if len(fields) <= startTimeField {
		return "", isGone(pid)
	}
	if strings.ContainsAny(fields[0], "ZX") || isKernelThread(fields) {
		return "", true
	}
	return fields[startTimeField], true
}

func isKernelThread(fields []string) bool {
	const flagsField, kernelThread = 6, 0x200000 // field 9 of proc_pid_stat(5), and PF_KTHREAD
	flags, err := strconv.ParseUint(fields[flagsField], 10, 64)
	return err == nil && flags&kernelThread != 0
}

// Stopped reports that no thread of a process runs: it is stopped by a signal, or has ended.
func Stopped(pid int) bool {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid)) // The pattern is valid.
	for _, path := range threads {
		if fields := statFields(path); len(fields) > 0 && !strings.ContainsAny(fields[0], "TtZX") {
			return false
		}
	}
	return true
}

// statFields are the fields of a stat file from the state on; none when the process is gone. The name before them may
// hold spaces and parentheses.
func statFields(path string) []string {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil
	}
	stat := string(data)
	return strings.Fields(stat[strings.LastIndexByte(stat, ')')+1:])
}
