package platform

import (
	"errors"
	"os"
)

// DiskSpace is not supported, since no broker runs on Windows.
func DiskSpace(dir string) (total, free int64, err error) {
	return 0, 0, &os.PathError{Op: "statfs", Path: dir, Err: errors.ErrUnsupported}
}
