package vfs

import (
	"errors"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// openFile is os.OpenFile without its attempt to add the file to the network poller, which takes five system calls and
// fails for every file on a disk.
func openFile(name string, flags int) (*os.File, error) {
	for {
		fd, err := unix.Open(name, flags|unix.O_CLOEXEC, filePermission)
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if err != nil {
			return nil, &os.PathError{Op: "open", Path: name, Err: err}
		}
		return os.NewFile(uintptr(fd), name), nil
	}
}

// syncOS is fdatasync, repeated only when a signal interrupted it: any other error
// leaves unknown what reached the disk and must not be retried.
func syncOS(f *os.File) error {
	fd := int(f.Fd())
	for {
		err := unix.Fdatasync(fd)
		if errors.Is(err, unix.EINTR) {
			continue
		}
		runtime.KeepAlive(f)
		if err != nil {
			return &os.PathError{Op: "fdatasync", Path: f.Name(), Err: err}
		}
		return nil
	}
}

// cacheUnit is a multiple of the largest piece in which Linux caches a file. A piece that
// is only partly in the range stays cached as a whole.
const cacheUnit = 4 << 20

// dropCacheOS drops the clean pages of a file. After a failed writeback ext4 and XFS
// mark pages clean that the disk never got, so those go as well.
func dropCacheOS(f *os.File, from int64) error {
	err := unix.Fadvise(int(f.Fd()), from-from%cacheUnit, 0, unix.FADV_DONTNEED)
	runtime.KeepAlive(f)
	if err != nil && !errors.Is(err, unix.EINVAL) && !errors.Is(err, unix.ENOSYS) {
		return &os.PathError{Op: "fadvise", Path: f.Name(), Err: err}
	}
	return nil
}

// allocateOS takes the blocks for n bytes of a file from a position on, and leaves its length as it is. After an error
// the file may have some of them.
func allocateOS(f *os.File, from, n int64) error {
	defer runtime.KeepAlive(f)
	return unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_KEEP_SIZE, from, n)
}
