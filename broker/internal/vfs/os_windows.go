package vfs

import (
	"errors"
	"io"
	"os"
)

// No broker runs on Windows. Without the lock of its data directory, none can start.

func lockOS(name string) (io.Closer, error) {
	return nil, &os.PathError{Op: "flock", Path: name, Err: errors.ErrUnsupported}
}
