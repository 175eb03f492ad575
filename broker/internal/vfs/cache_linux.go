package vfs

import (
	"runtime"

	"golang.org/x/sys/unix"
)

func (f osFile) evict(from, to int64) {
	_ = unix.Fadvise(int(f.Fd()), from, to-from, unix.FADV_DONTNEED) // only advice
	runtime.KeepAlive(f.File)
}
