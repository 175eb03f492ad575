// Package memlimit tells how much memory this process may use.
package memlimit

import "github.com/KimMachineGun/automemlimit/memlimit"

// Bytes is the machine's memory, or less if a control group limits it, as in a container. It is 0 if that is unknown.
func Bytes() int64 {
	least, _ := memlimit.FromSystem() // 0 on an error
	if limit, err := memlimit.FromCgroup(); err == nil && (least == 0 || limit < least) {
		least = limit
	}
	return int64(least)
}
