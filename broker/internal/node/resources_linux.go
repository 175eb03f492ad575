package node

import (
	"math"
	"os"
	"path"
	"strconv"
	"strings"
	"syscall"
)

// machineMemory is what this process may use at most: the machine's memory, or less in
// a container (cgroup version 2 or 1). 0: unknown.
func machineMemory() int64 {
	var info syscall.Sysinfo_t
	least := int64(math.MaxInt64)
	if syscall.Sysinfo(&info) == nil {
		least = int64(info.Totalram) * int64(info.Unit)
	}
	for _, file := range groupFiles("/proc/self/cgroup", "/sys/fs/cgroup") {
		text, err := os.ReadFile(file)
		if err != nil {
			continue
		}
		// "max" and numbers near the end of the range mean no limit.
		if n, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil && n > 0 {
			least = min(least, n)
		}
	}
	if least == math.MaxInt64 {
		return 0
	}
	return least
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
