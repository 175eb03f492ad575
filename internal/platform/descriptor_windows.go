package platform

import (
	"errors"
	"os"
)

// Lock is not supported, since Windows cannot lock a directory.
func Lock(*os.File) error { return errors.ErrUnsupported }

// Peek is not supported. Only brokers need it, and they do not run on Windows.
func Peek(uintptr, []byte) (int, error) { return 0, errors.ErrUnsupported }

// SyncDir only checks that the directory is there. Windows refuses to flush one; NTFS journals changes of names.
func SyncDir(path string) error {
	_, err := os.Stat(path)
	return err
}
