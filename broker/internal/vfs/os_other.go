//go:build !linux

package vfs

import "os"

// syncOS is F_FULLFSYNC on macOS, where a plain fsync leaves the data in the drive's cache.
func syncOS(f *os.File) error { return f.Sync() }

func dropCacheOS(*os.File, int64) error { return nil }
