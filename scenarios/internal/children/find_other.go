//go:build !linux

package children

// find knows of no process here, so a child's group is killed without a grace period, and daemons are not found.
func find(entry, int) []process { return nil }
