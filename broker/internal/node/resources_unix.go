//go:build unix

package node

import (
	"math"
	"syscall"
)

// descriptorsMax is how many files and connections the process may have open; 0:
// unknown.
func descriptorsMax() int {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil {
		return 0
	}
	return int(min(limit.Cur, math.MaxInt32))
}
