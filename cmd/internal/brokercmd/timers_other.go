//go:build !linux

package brokercmd

// relaxTimers has nothing to do where timers have no slack to set.
func relaxTimers() {}
