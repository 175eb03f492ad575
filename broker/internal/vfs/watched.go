package vfs

import "time"

// SyncWatcher is told of each sync. It must not block.
type SyncWatcher interface {
	// BeginSync returns the time that EndSync is given.
	BeginSync() time.Time
	EndSync(began time.Time)
}

// Watched returns a file system that tells watcher of the syncs of fsys.
func Watched(fsys FS, watcher SyncWatcher) FS { return watchedFS{fsys, watcher} }

type watchedFS struct {
	FS
	watcher SyncWatcher
}

func (w watchedFS) Create(name string) (File, error) { return w.watch(w.FS.Create(name)) }
func (w watchedFS) Open(name string) (File, error)   { return w.watch(w.FS.Open(name)) }

func (w watchedFS) watch(f File, err error) (File, error) {
	if err != nil {
		return nil, err
	}
	return watchedFile{f, w.watcher}, nil
}

func (w watchedFS) SyncDir(dir string) error {
	defer w.watcher.EndSync(w.watcher.BeginSync())
	return w.FS.SyncDir(dir)
}

// watchedFile passes on the optional methods of its file too.
type watchedFile struct {
	File
	watcher SyncWatcher
}

func (f watchedFile) Sync() error {
	defer f.watcher.EndSync(f.watcher.BeginSync())
	return f.File.Sync()
}

func (f watchedFile) evict(from, to int64)           { Evict(f.File, from, to) }
func (f watchedFile) writeBack(from, to int64)       { WriteBack(f.File, from, to) }
func (f watchedFile) spare(size int64) int           { return Spare(f.File, size) }
func (f watchedFile) reserve(size int64, n int) bool { return Reserve(f.File, size, n) }
