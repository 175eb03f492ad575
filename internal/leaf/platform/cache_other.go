//go:build !linux

package platform

import "os"

// Uncache does nothing, since this system takes no such advice.
func Uncache(*os.File, int64, int64) {}

// KeepAccessTime does nothing, since this system decides that for a whole file system.
func KeepAccessTime(*os.File) {}

// BlockInPlace is 0, since no file system here is known to overwrite blocks in place.
func BlockInPlace(*os.File) int { return 0 }

// WriteBack does nothing, like Uncache.
func WriteBack(*os.File, int64, int64) {}

// IsLastHandle is false, since this system does not tell.
func IsLastHandle(*os.File) bool { return false }

// UnwrittenBytes is 0, since this system does not tell.
func UnwrittenBytes() int64 { return 0 }

// WriteBackAll does nothing, like WriteBack.
func WriteBackAll(string) {}
