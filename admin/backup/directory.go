package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"github.com/ister-mq/ister/internal/platform"
)

// unfinished begins the name of a file that is being written.
const unfinished = ".unfinished-"

// directory is a store in a directory of this machine.
type directory struct{ root string }

func (d directory) path(name string) string { return filepath.Join(d.root, filepath.FromSlash(name)) }

// Put writes and syncs a file beside the place, and renames it then.
func (d directory) Put(_ context.Context, name string, data []byte) error {
	to := d.path(name)
	existing := nearestExisting(d.root)
	if err := os.MkdirAll(filepath.Dir(to), 0o700); err != nil {
		return d.failed("write backup", err)
	}
	f, err := os.CreateTemp(filepath.Dir(to), unfinished)
	if err != nil {
		return d.failed("write backup", err)
	}
	defer os.Remove(f.Name()) // fails once it is renamed
	_, err = f.Write(data)
	if err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return d.failed("write backup", err)
	}
	if err := os.Rename(f.Name(), to); err != nil {
		return d.failed("write backup", err)
	}
	if err := syncUp(filepath.Dir(to), existing); err != nil {
		return d.failed("write backup", err)
	}
	return nil
}

// failed says what to do about an error of the file system.
func (d directory) failed(verb string, err error) error {
	reason, advice := ReasonStoreUnavailable, "check the disk or the mount of "+d.root+", and try again"
	switch {
	case errors.Is(err, fs.ErrPermission):
		reason, advice = ReasonStoreDenied, "let this user read and write "+d.root+", or name another location"
	case errors.Is(err, syscall.EROFS):
		reason, advice = ReasonStoreUnusable, "mount "+d.root+" for writing, or name another location"
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		advice = "make room at " + d.root + ", and try again: what was copied so far is used"
	case errors.Is(err, syscall.ENOTDIR), errors.Is(err, syscall.ENAMETOOLONG), errors.Is(err, syscall.ELOOP),
		errors.Is(err, fs.ErrExist), errors.Is(err, fs.ErrNotExist):
		reason, advice = ReasonStoreUnusable, "name a directory, or a path at which one can be made"
	}
	return storeFailed(reason, advice, fmt.Errorf("%s: %w", verb, err))
}

// nearestExisting is dir if it exists, and otherwise the nearest directory above it that does.
func nearestExisting(dir string) string {
	for dir = filepath.Clean(dir); ; dir = filepath.Dir(dir) {
		if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) || dir == filepath.Dir(dir) {
			return dir
		}
	}
}

// syncUp syncs a directory and those above it up to top, so that a power cut takes no name that may be new.
func syncUp(from, top string) error {
	for dir := from; ; dir = filepath.Dir(dir) {
		if err := platform.SyncDir(dir); err != nil {
			return fmt.Errorf("sync %s: %w", dir, err)
		}
		if dir == top || dir == filepath.Dir(dir) {
			return nil
		}
	}
}

func (d directory) Get(_ context.Context, name string, buf []byte) ([]byte, error) {
	f, err := os.Open(d.path(name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read backup: %s: %w", d.path(name), ErrNotFound)
	}
	if err != nil {
		return nil, d.failed("read backup", err)
	}
	defer f.Close()
	info, err := f.Stat()
	if err == nil {
		buf, err = readInto(buf, f, info.Size())
	}
	if err != nil {
		return nil, d.failed("read backup", err)
	}
	return buf, nil
}

func (d directory) List(_ context.Context, prefix string) ([]Object, error) {
	var out []Object
	// The separator at the end has the walk follow a folder that is a symbolic link.
	from := d.path(prefix[:strings.LastIndex(prefix, "/")+1]) + string(filepath.Separator)
	err := filepath.WalkDir(from, func(path string, entry fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil // nothing was written yet, or it was just removed
		}
		if errors.Is(err, fs.ErrPermission) && path != from {
			return nil // a folder of somebody else
		}
		if err != nil || entry.IsDir() || strings.HasPrefix(entry.Name(), unfinished) {
			return err
		}
		relative, err := filepath.Rel(d.root, path)
		if err != nil {
			return err
		}
		name := filepath.ToSlash(relative)
		if !strings.HasPrefix(name, prefix) {
			return nil
		}
		info, err := entry.Info()
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil {
			return err
		}
		out = append(out, Object{Name: name, Bytes: info.Size()})
		return nil
	})
	if err != nil {
		return nil, d.failed("list backups", err)
	}
	return sortedByName(out), nil
}

func (d directory) Delete(_ context.Context, name string) error {
	if err := os.Remove(d.path(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return d.failed("delete backup", err)
	}
	return nil
}

// abandonedAfter is the age at which a file that is being written is taken for that of a process that died.
const abandonedAfter = 24 * time.Hour

var unfinishedChunk = regexp.MustCompile(`^` + chunks + `[0-9a-f]{32}/\d+/` + regexp.QuoteMeta(unfinished) + `\d+$`)

// tidy removes the halves of chunks that killed backups left.
func (d directory) tidy(ctx context.Context) error {
	root := os.DirFS(d.root)
	names, err := fs.Glob(root, chunks+"*/*/"+unfinished+"*")
	for _, name := range names {
		info, statErr := fs.Stat(root, name)
		if statErr == nil && unfinishedChunk.MatchString(name) && time.Since(info.ModTime()) > abandonedAfter {
			err = errors.Join(err, d.Delete(ctx, name))
		}
	}
	return err
}
