//go:build !linux

package platform

func addCPULimits(*CPUTimes) {}
