//go:build unix

package platform

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// DiskSpace returns the size of the file system that holds dir, and how much of it is free, in bytes.
func DiskSpace(dir string) (total, free int64, err error) {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return 0, 0, &os.PathError{Op: "statfs", Path: dir, Err: err}
	}
	if st.Blocks == 0 { // as with ramfs and many FUSE mounts: it would count as full
		return 0, 0, &os.PathError{Op: "statfs", Path: dir, Err: errors.ErrUnsupported}
	}
	total, free = spaceOf(st)
	return total, free, nil
}

// spaceOf counts as df does: blocks that the file system keeps back are neither used nor free.
func spaceOf(st unix.Statfs_t) (total, free int64) {
	block := blockBytes(st)
	used, free := int64(st.Blocks-st.Bfree)*block, int64(st.Bavail)*block
	return used + free, free
}
