// Package memlimit tells how much memory this process may use.
package memlimit

import (
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
)

// Bytes is the machine's memory, or less in a container (cgroup version 2 or 1). It is 0 if that is unknown.
func Bytes() int64 {
	var limits []int64
	if installed := machineMemory(); installed > 0 {
		limits = append(limits, installed)
	}
	for _, file := range groupFiles("/proc/self/cgroup", "/sys/fs/cgroup") {
		text, err := os.ReadFile(file)
		if err != nil {
			continue
		}
		// "max" and numbers near the end of the range mean no limit.
		if n, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil && n > 0 && n < 1<<62 {
			limits = append(limits, n)
		}
	}
	if len(limits) == 0 {
		return 0
	}
	return slices.Min(limits)
}

// groupFiles lists where the limits of this process's control groups may stand, those
// of the groups above included. In a container the own group is often the root.
func groupFiles(self, root string) []string {
	files := []string{path.Join(root, "memory.max"), path.Join(root, "memory/memory.limit_in_bytes")}
	text, err := os.ReadFile(self)
	if err != nil {
		return files
	}
	for line := range strings.Lines(string(text)) {
		parts := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(parts) != 3 {
			continue
		}
		for group := path.Clean("/" + parts[2]); group != "/"; group = path.Dir(group) {
			switch parts[1] {
			case "":
				files = append(files, path.Join(root, group, "memory.max"))
			case "memory":
				files = append(files, path.Join(root, "memory", group, "memory.limit_in_bytes"))
			}
		}
	}
	return files
}
