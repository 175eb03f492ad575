package platform

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// statTick is the unit of /proc/stat on every architecture that Go supports.
const statTick = 10 * time.Millisecond

func addCPULimits(times *CPUTimes) {
	root := os.DirFS("/")
	times.Waited = threadWaits(root)
	times.Quota = cpuQuota(root)
	var allowed unix.CPUSet
	if unix.SchedGetaffinity(os.Getpid(), &allowed) != nil {
		return
	}
	times.Cores = allowed.Count()
	if idle, isKnown := idleTime(root, allowed.IsSet); isKnown {
		times.Idle = idle
	}
}

// readText is empty for a file that this kernel or container does not have.
func readText(root fs.FS, elements ...string) string {
	data, _ := fs.ReadFile(root, path.Join(elements...))
	return string(data)
}

func threadWaits(root fs.FS) (sum time.Duration) {
	const tasks = "proc/self/task"
	threads, _ := fs.ReadDir(root, tasks)
	for _, thread := range threads {
		var ran, waited time.Duration
		if _, err := fmt.Sscan(readText(root, tasks, thread.Name(), "schedstat"), &ran, &waited); err == nil {
			sum += waited
		}
	}
	return sum
}

// idleTime includes the time in which a processor had nothing to do but wait for a disk.
func idleTime(root fs.FS, isAllowed func(cpu int) bool) (sum time.Duration, isKnown bool) {
	for line := range strings.Lines(readText(root, "proc/stat")) {
		if !strings.HasPrefix(line, "cpu") || strings.HasPrefix(line, "cpu ") {
			continue
		}
		var cpu int
		var user, nice, system, idle, ioWait int64
		_, err := fmt.Sscanf(line, "cpu%d %d %d %d %d %d", &cpu, &user, &nice, &system, &idle, &ioWait)
		if err == nil && isAllowed(cpu) {
			sum += time.Duration(idle+ioWait) * statTick
		}
	}
	return sum, sum > 0 // Some sandboxes give zeros.
}

// cpuQuota is the lowest limit of this process's control groups, of version 2 or 1, and of those above them. In a
// container the own group is often the root.
func cpuQuota(root fs.FS) (lowest float64) {
	const groups = "sys/fs/cgroup"
	for line := range strings.Lines(readText(root, "proc/self/cgroup")) {
		parts := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(parts) != 3 {
			continue
		}
		for group := path.Clean("/" + parts[2]); ; group = path.Dir(group) {
			var limit string
			if controllers := parts[1]; controllers == "" {
				limit = readText(root, groups, group, "cpu.max")
			} else if strings.Contains(","+controllers+",", ",cpu,") {
				dir := path.Join(groups, "cpu", group)
				limit = readText(root, dir, "cpu.cfs_quota_us") + " " + readText(root, dir, "cpu.cfs_period_us")
			}
			if quota := parseQuota(limit); quota > 0 && (lowest == 0 || quota < lowest) {
				lowest = quota
			}
			if group == "/" {
				break
			}
		}
	}
	return lowest
}

// parseQuota reads a quota and its period. A quota of "max" or -1 is no limit, and gives 0.
func parseQuota(limit string) float64 {
	fields := strings.Fields(limit)
	if len(fields) != 2 {
		return 0
	}
	quota, quotaErr := strconv.ParseFloat(fields[0], 64)
	period, periodErr := strconv.ParseFloat(fields[1], 64)
	if quotaErr != nil || periodErr != nil || quota <= 0 || period <= 0 {
		return 0
	}
	return quota / period
}
