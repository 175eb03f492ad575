package objectstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/ister-mq/ister/internal/leaf/platform"
)

// unfinished begins the name of a file that is being written.
const unfinished = ".unfinished-"

// directory is a store in a directory of this machine.
type directory struct {
	root string
	use  purpose
}

func openDirectory(root string, use purpose) Store {
	if use.isBroker {
		return &mount{dir: directory{root, use}, calls: make(chan struct{}, callsMax)}
	}
	return directory{root, use}
}

func (d directory) path(name string) string { return filepath.Join(d.root, filepath.FromSlash(name)) }

func (d directory) Put(ctx context.Context, name string, data []byte) error {
	return d.write(context.WithoutCancel(ctx), filepath.Dir(d.path(name)), name, data)
}

// write writes and syncs a file in the folder via, and renames it then.
func (d directory) write(ctx context.Context, via, name string, data []byte) error {
	to := d.path(name)
	existing := nearestExisting(d.root)
	if err := os.MkdirAll(via, 0o700); err != nil {
		return d.failed("write", err)
	}
	f, err := os.CreateTemp(via, unfinished)
	if err != nil {
		return d.failed("write", err)
	}
	defer func() { _ = os.Remove(f.Name()) }() // fails once it is renamed
	_, err = f.Write(data)
	if err == nil {
		err = f.Sync()
	}
	if d.use.isBroker { // Nobody reads it soon, and its pages would push out those of the logs.
		platform.Uncache(f, 0, int64(len(data)))
	}
	// A write that its caller has given up on must not replace the object of a later write.
	if err := errors.Join(err, f.Close(), ctx.Err()); err != nil {
		return d.failed("write", err)
	}
	if err := renameInto(f.Name(), to); err != nil {
		return d.failed("write", err)
	}
	if err := syncUp(filepath.Dir(to), existing); err != nil {
		return d.failed("write", err)
	}
	return nil
}

// renameInto makes the folder of the new name first. It retries, since somebody may remove the empty folder before the
// file is in it.
func renameInto(from, to string) (err error) {
	for range 3 {
		if err = os.MkdirAll(filepath.Dir(to), 0o700); err == nil {
			err = os.Rename(from, to)
		}
		if !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	return err
}

// failed says what to do about an error of the file system.
func (d directory) failed(verb string, err error) error {
	kind, advice := Unavailable, "check the disk or the mount of "+d.root+", and try again"
	switch {
	case errors.Is(err, fs.ErrPermission):
		kind, advice = Denied, "let this user read and write "+d.root+", or name another location"
	case errors.Is(err, syscall.EROFS):
		kind, advice = Unusable, "mount "+d.root+" for writing, or name another location"
	case IsFull(err):
		advice = "make room at " + d.root + d.use.roomAdvice
	case errors.Is(err, syscall.ELOOP) && d.use.isBroker: // Links to a mount may be changed while brokers run.
	case errors.Is(err, syscall.ENOTDIR), errors.Is(err, syscall.ENAMETOOLONG), errors.Is(err, syscall.ELOOP),
		errors.Is(err, fs.ErrExist), errors.Is(err, fs.ErrNotExist):
		kind, advice = Unusable, "name a directory, or a path at which one can be made"
	}
	return failure(kind, advice, fmt.Errorf("%s: %w", d.use.action(verb), err))
}

// nearestExisting is dir if it exists, and otherwise the nearest directory above it that does.
func nearestExisting(dir string) string {
	for dir = filepath.Clean(dir); ; dir = filepath.Dir(dir) {
		if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) || dir == filepath.Dir(dir) {
			return dir
		}
	}
}

// syncUp syncs a directory and those above it up to top, so that no newly created name is lost in a power cut.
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

func (d directory) open(name string) (*os.File, error) {
	f, err := os.Open(d.path(name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s: %s: %w", d.use.action("read"), d.path(name), ErrNotFound)
	}
	if err != nil {
		return nil, d.failed("read", err)
	}
	return f, nil
}

func (d directory) Get(_ context.Context, name string, buf []byte) ([]byte, error) {
	f, err := d.open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	info, err := f.Stat()
	if err == nil {
		buf, err = readInto(buf, f, info.Size())
	}
	if err != nil {
		return nil, d.failed("read", err)
	}
	return buf, nil
}

func (d directory) GetRange(_ context.Context, name string, at, size int64) ([]byte, error) {
	if err := checkRange(name, at, size); err != nil {
		return nil, err
	}
	f, err := d.open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	data := make([]byte, size)
	if _, err = f.ReadAt(data, at); errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%s: %d bytes at %d of %s: %w", d.use.action("read"), size, at, f.Name(), ErrTooShort)
	}
	if err != nil {
		return nil, d.failed("read", err)
	}
	return data, nil
}

func (d directory) List(_ context.Context, prefix string) ([]Object, error) {
	var out []Object
	// The separator at the end makes the walk follow a folder that is a symbolic link.
	from := d.path(prefix[:strings.LastIndex(prefix, "/")+1]) + string(filepath.Separator)
	err := filepath.WalkDir(from, func(path string, entry fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil // nothing was written yet, or it was just removed
		}
		if errors.Is(err, fs.ErrPermission) && path != from && !d.use.isBroker {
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
		return nil, d.failed("list", err)
	}
	return sortedByName(out), nil
}

func (d directory) Folders(_ context.Context, folder string) ([]string, error) {
	entries, err := os.ReadDir(d.path(folder))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, d.failed("list", err)
	}
	var out []string
	for _, entry := range entries {
		if entry.IsDir() {
			out = append(out, folder+entry.Name()+"/")
		}
	}
	slices.Sort(out)
	return out, nil
}

func (d directory) Delete(_ context.Context, name string) error {
	if err := os.Remove(d.path(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return d.failed("delete", err)
	}
	return nil
}

// abandonedAfter is the age at which an unfinished file is assumed to belong to a dead process.
const abandonedAfter = 24 * time.Hour

// Tidier is a store in which a process that dies can leave something that List does not show.
type Tidier interface {
	// Tidy removes what was left a day ago or more, in the folders whose names match both glob and folder.
	Tidy(ctx context.Context, glob string, folder *regexp.Regexp) error
}

var unfinishedFile = regexp.MustCompile(`^` + regexp.QuoteMeta(unfinished) + `\d+$`)

func (d directory) Tidy(ctx context.Context, glob string, folder *regexp.Regexp) error {
	root := os.DirFS(d.root)
	names, err := fs.Glob(root, glob+"/"+unfinished+"*")
	for _, name := range names {
		info, statErr := fs.Stat(root, name)
		isOurs := folder.MatchString(path.Dir(name)) && unfinishedFile.MatchString(path.Base(name))
		if statErr == nil && isOurs && time.Since(info.ModTime()) > abandonedAfter {
			err = errors.Join(err, d.Delete(ctx, name))
		}
	}
	return err
}
