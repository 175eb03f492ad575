package platform

import (
	"fmt"
	"os"
	"runtime"
	"strings"

	"golang.org/x/sys/unix"
)

// Uncache advises the system that a synced range of a file need not stay in the page cache.
func Uncache(f *os.File, from, to int64) {
	_ = unix.Fadvise(int(f.Fd()), from, to-from, unix.FADV_DONTNEED) // only advice
	runtime.KeepAlive(f)
}

// KeepAccessTime makes reads leave a file's access time alone, if this user owns it. Even with relatime, each read that
// follows a write would change the inode.
func KeepAccessTime(f *os.File) {
	_, _ = unix.FcntlInt(f.Fd(), unix.F_SETFL, unix.O_NOATIME) // only cheaper
	runtime.KeepAlive(f)
}

// BlockInPlace is the size of a file's blocks if its file system is known to overwrite them in place, else 0. XFS is not:
// a copy of a file may share its blocks.
func BlockInPlace(f *os.File) int {
	defer runtime.KeepAlive(f)
	var st unix.Statfs_t
	if unix.Fstatfs(int(f.Fd()), &st) != nil {
		return 0
	}
	switch st.Type {
	case unix.EXT4_SUPER_MAGIC, unix.TMPFS_MAGIC:
		return int(st.Bsize)
	}
	return 0
}

// WriteBack asks the system to begin to write a range of a file. It does not wait, so the next sync reports what fails.
func WriteBack(f *os.File, from, to int64) {
	_ = unix.SyncFileRange(int(f.Fd()), from, to-from, unix.SYNC_FILE_RANGE_WRITE) // only advice
	runtime.KeepAlive(f)
}

// IsLastHandle reports that a file has no name, and that nobody has it open except through f.
func IsLastHandle(f *os.File) bool {
	defer runtime.KeepAlive(f)
	var st unix.Stat_t
	if unix.Fstat(int(f.Fd()), &st) != nil || st.Nlink != 0 {
		return false
	}
	if _, err := unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_WRLCK); err != nil { // It is granted only then.
		return false
	}
	_, err := unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_UNLCK)
	return err == nil
}

// UnwrittenBytes is how much of the page cache has yet to be written to disks. It is 0 if that is not known.
func UnwrittenBytes() (total int64) {
	info, _ := os.ReadFile("/proc/meminfo")
	for line := range strings.Lines(string(info)) {
		var name string
		var kibibytes int64
		if _, err := fmt.Sscan(line, &name, &kibibytes); err == nil && (name == "Dirty:" || name == "Writeback:") {
			total += kibibytes << 10
		}
	}
	return total
}

// WriteBackAll writes out the cache of the file system that has dir, and waits for that. It promises no durability.
func WriteBackAll(dir string) {
	if f, err := os.Open(dir); err == nil {
		_ = unix.Syncfs(int(f.Fd()))
		_ = f.Close()
	}
}
