package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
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
		return fmt.Errorf("write backup: %w", err)
	}
	f, err := os.CreateTemp(filepath.Dir(to), unfinished)
	if err != nil {
		return fmt.Errorf("write backup: %w", err)
	}
	defer os.Remove(f.Name()) // fails once it is renamed
	_, err = f.Write(data)
	if err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return fmt.Errorf("write backup: %w", err)
	}
	if err := os.Rename(f.Name(), to); err != nil {
		return fmt.Errorf("write backup: %w", err)
	}
	return syncUp(filepath.Dir(to), existing)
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
		f, err := os.Open(dir)
		if err != nil {
			return fmt.Errorf("write backup: %w", err)
		}
		if err := errors.Join(f.Sync(), f.Close()); err != nil {
			return fmt.Errorf("write backup: sync %s: %w", dir, err)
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
		return nil, fmt.Errorf("read backup: %w", err)
	}
	defer f.Close()
	info, err := f.Stat()
	if err == nil {
		buf, err = readInto(buf, f, info.Size())
	}
	if err != nil {
		return nil, fmt.Errorf("read backup: %w", err)
	}
	return buf, nil
}

func (d directory) List(_ context.Context, prefix string) ([]Object, error) {
	var out []Object
	from := d.path(prefix[:strings.LastIndex(prefix, "/")+1])
	err := filepath.WalkDir(from, func(path string, entry fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil // nothing was written yet, or it was just removed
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
		return nil, fmt.Errorf("list backups: %w", err)
	}
	slices.SortFunc(out, func(a, b Object) int { return strings.Compare(a.Name, b.Name) })
	return out, nil
}

func (d directory) Delete(_ context.Context, name string) error {
	if err := os.Remove(d.path(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("delete backup: %w", err)
	}
	return nil
}
