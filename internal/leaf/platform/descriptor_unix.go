//go:build unix

package platform

import (
	"errors"
	"math"
	"os"
	"syscall"
)

// Lock waits for the exclusive advisory lock on a file or directory. Closing the file releases it.
func Lock(file *os.File) error { return syscall.Flock(int(file.Fd()), syscall.LOCK_EX) }

// LockShared is Lock for a lock that others may hold too, unless one of them has called Lock.
func LockShared(file *os.File) error { return syscall.Flock(int(file.Fd()), syscall.LOCK_SH) }

// Peek copies what a non-blocking socket has received and leaves it there. The error is EAGAIN when there is nothing.
func Peek(fd uintptr, b []byte) (int, error) {
	n, _, err := syscall.Recvfrom(int(fd), b, syscall.MSG_PEEK)
	return n, err
}

// DescriptorsMax is how many files and connections the process may have open; 0: unknown.
func DescriptorsMax() int {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil {
		return 0
	}
	return int(min(limit.Cur, math.MaxInt32))
}

// SyncDir makes the names in a directory durable.
func SyncDir(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
