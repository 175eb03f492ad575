package platform

import (
	"errors"
	"os"
)

// Lock is not supported, since Windows cannot lock a directory.
func Lock(*os.File) error { return errors.ErrUnsupported }

// LockShared is not supported, like Lock.
func LockShared(*os.File) error { return errors.ErrUnsupported }

// Peek is not supported. Only brokers need it, and they do not run on Windows.
func Peek(uintptr, []byte) (int, error) { return 0, errors.ErrUnsupported }

// Receive is not supported, like Peek.
func Receive(uintptr, []byte) (int, error) { return 0, errors.ErrUnsupported }

// Send is not supported, like Peek.
func Send(uintptr, []byte) (int, error) { return 0, errors.ErrUnsupported }

// HasHungUp is not supported, like Peek.
func HasHungUp(uintptr) bool { return false }

// DescriptorsMax is unknown.
func DescriptorsMax() int { return 0 }

// SyncDir only checks that the directory is there. Windows refuses to flush one; NTFS journals changes of names.
func SyncDir(path string) error {
	_, err := os.Stat(path)
	return err
}
