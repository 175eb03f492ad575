//go:build !linux && unix

package platform

import (
	"os"
	"os/exec"
	"strconv"
	"strings"
)

func startTime(pid int) (started string, isKnown bool) {
	state, started := ps(pid)
	if strings.HasPrefix(state, "Z") {
		return "", true
	}
	return started, started != "" || isGone(pid)
}

// Stopped reports that no thread of a process runs: it is stopped by a signal, or has ended.
func Stopped(pid int) bool {
	state, _ := ps(pid)
	if state == "" {
		return isGone(pid)
	}
	return strings.ContainsAny(state[:1], "TZ")
}

// ps returns empty strings when there is no such process, and when ps itself fails. Its exit status is 1 for both.
func ps(pid int) (state, started string) {
	cmd := exec.Command("ps", "-o", "state=", "-o", "lstart=", "-p", strconv.Itoa(pid))
	// The start time must read the same in every shell, and Ctrl-C must not make a process look as if it were gone.
	cmd.Env = append(os.Environ(), "LC_ALL=C", "TZ=UTC")
	NewGroup(cmd)
	out, err := cmd.Output()
	if err != nil {
		return "", ""
	}
	state, started, _ = strings.Cut(strings.TrimSpace(string(out)), " ")
	return state, strings.TrimSpace(started)
}
