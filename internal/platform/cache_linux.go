package platform

import (
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// Uncache advises the system that a synced range of a file need not stay in the page cache.
func Uncache(f *os.File, from, to int64) {
	_ = unix.Fadvise(int(f.Fd()), from, to-from, unix.FADV_DONTNEED) // only advice
	runtime.KeepAlive(f)
}
