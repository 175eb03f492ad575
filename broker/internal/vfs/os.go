package vfs

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"sort"
	"sync/atomic"

	"github.com/ister-mq/ister/internal/leaf/platform"
)

// IsNotExist reports that a name is missing.
func IsNotExist(err error) bool { return errors.Is(err, fs.ErrNotExist) }

// IsExist reports that a name is taken.
func IsExist(err error) bool { return errors.Is(err, fs.ErrExist) }

// OS is the machine's file system.
type OS struct{}

var _ FS = OS{}

const (
	// Logs hold what clients sent, which is for nobody else on the machine.
	filePermission      = 0o600
	directoryPermission = 0o700
)

// Create implements FS.
func (OS) Create(name string) (File, error) {
	return openOS(name, os.O_RDWR|os.O_CREATE|os.O_EXCL)
}

// Open implements FS.
func (OS) Open(name string) (File, error) { return openOS(name, os.O_RDWR) }

func openOS(name string, flags int) (File, error) {
	f, err := openFile(name, flags)
	if err != nil {
		return nil, err
	}
	platform.KeepAccessTime(f)
	return osFile{f, platform.BlockInPlace(f), new(atomic.Int64)}, nil
}

// Remove implements FS.
func (OS) Remove(name string) error { return os.Remove(name) }

// RemoveAll implements FS.
func (OS) RemoveAll(name string) error { return os.RemoveAll(name) }

// Rename implements FS.
func (OS) Rename(from, to string) error { return os.Rename(from, to) }

// MkdirAll implements FS.
func (OS) MkdirAll(name string) error {
	if os.Mkdir(name, directoryPermission) == nil { // Mostly the parent exists, and this saves two stats.
		return nil
	}
	return os.MkdirAll(name, directoryPermission)
}

// Restrict takes the access of other users off a directory that was made by an older
// version or by hand. One that belongs to somebody else stays as it is.
func (OS) Restrict(dir string) error {
	st, err := os.Stat(dir)
	if err != nil || st.Mode().Perm()&0o007 == 0 {
		return err
	}
	err = os.Chmod(dir, st.Mode().Perm()&^0o007)
	if errors.Is(err, fs.ErrPermission) {
		return nil
	}
	return err
}

// List implements FS.
func (OS) List(dir string) ([]string, error) {
	d, err := openFile(dir, os.O_RDONLY)
	if err != nil {
		return nil, err
	}
	defer d.Close()
	names, err := d.Readdirnames(-1)
	if err != nil {
		return nil, err
	}
	sort.Strings(names)
	return names, nil
}

// Stat implements FS.
func (OS) Stat(name string) (Info, error) {
	st, err := os.Stat(name)
	if err != nil {
		return Info{}, err
	}
	if st.IsDir() {
		return Info{Dir: true}, nil
	}
	return Info{Bytes: st.Size()}, nil
}

// SyncDir implements FS.
func (OS) SyncDir(dir string) error {
	d, err := openFile(dir, os.O_RDONLY)
	if err != nil {
		return err
	}
	err = d.Sync()
	if closing := d.Close(); err == nil {
		err = closing
	}
	return err
}

// Space implements FS.
func (OS) Space(dir string) (Space, error) {
	total, free, err := platform.DiskSpace(dir)
	return Space{Total: total, Free: free}, err
}

// Lock implements FS.
func (OS) Lock(name string) (io.Closer, error) { return lockOS(name) }

type osFile struct {
	*os.File
	block    int           // see Spare
	reserved *atomic.Int64 // the length up to which Reserve has taken space
}

// Truncate frees the blocks beyond size, also those that were reserved.
func (f osFile) Truncate(size int64) error {
	f.reserved.Store(0)
	return f.File.Truncate(size)
}

func (f osFile) Size() (int64, error) {
	st, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return st.Size(), nil
}

func (f osFile) Sync() error { return syncOS(f.File) }

func (f osFile) DropCache(from int64) error { return dropCacheOS(f.File, from) }
