package vfs

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
)

// Memory is a file system in memory that remembers what has been made durable, so
// that CrashClone can show what a power failure would leave. The zero value is not
// usable; call NewMemory. The root and the working directory exist.
type Memory struct {
	mu    sync.Mutex
	root  *memoryNode
	locks map[string]bool
	free  int64
}

var _ FS = (*Memory)(nil)

// memoryNode is a file or directory. Open files keep their node when its name goes.
type memoryNode struct {
	dir bool

	data     []byte
	durable  []byte        // data as of the last Sync
	changes  []memoryWrite // since the last Sync, in order
	promised int64         // the length up to which Spare or Reserve has taken space
	lost     bool          // a Sync failed: data has bytes that are neither durable nor among changes

	names        map[string]*memoryNode
	durableNames map[string]*memoryNode
	nameChanges  []memoryName // since the last SyncDir, in order
}

// taken is the space that a file has.
func (n *memoryNode) taken() int64 { return max(int64(len(n.data)), n.promised) }

// memoryWrite is one WriteAt, or a Truncate when data is nil.
type memoryWrite struct {
	at   int64
	data []byte
}

// memoryName is one change of a directory: the names that it set, nil for removed.
type memoryName struct {
	set map[string]*memoryNode
}

const memorySpace = 1 << 40

// NewMemory makes an empty file system.
func NewMemory() *Memory {
	return &Memory{root: newDirectory(), locks: map[string]bool{}, free: memorySpace}
}

func newDirectory() *memoryNode {
	return &memoryNode{dir: true, names: map[string]*memoryNode{}, durableNames: map[string]*memoryNode{}}
}

// SetFree bounds the bytes that may still be allocated; beyond it writes fail with
// an error that says that there is no space left. Removing and cutting files gives
// their bytes back.
func (m *Memory) SetFree(bytes int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.free = bytes
}

func pathError(op, name string, err error) error {
	return &fs.PathError{Op: op, Path: name, Err: err}
}

// find walks to a node; m.mu is held.
func (m *Memory) find(name string) *memoryNode {
	node := m.root
	for _, part := range strings.Split(path.Clean(name), "/") {
		if part == "" || part == "." {
			continue
		}
		if !node.dir {
			return nil
		}
		if node = node.names[part]; node == nil {
			return nil
		}
	}
	return node
}

// parent finds the directory that holds name; m.mu is held.
func (m *Memory) parent(name string) (*memoryNode, string) {
	clean := path.Clean(name)
	dir := m.find(path.Dir(clean))
	if dir == nil || !dir.dir {
		return nil, ""
	}
	return dir, path.Base(clean)
}

// FailSync models what ext4 and XFS do when the writeback behind an fsync fails: the
// file's written bytes stay readable and count as clean, so that the next Sync
// succeeds although the disk never gets them. DropCache shows what it has.
func (m *Memory) FailSync(name string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if n := m.find(name); n != nil && !n.dir {
		n.changes, n.lost = nil, true
	}
}

// freed counts the bytes of files whose name goes; m.mu is held.
func (m *Memory) freed(n *memoryNode) {
	if n == nil {
		return
	}
	m.free += n.taken()
	for _, child := range n.names {
		m.freed(child)
	}
}

func (n *memoryNode) change(set map[string]*memoryNode) {
	for name, node := range set {
		if node == nil {
			delete(n.names, name)
		} else {
			n.names[name] = node
		}
	}
	n.nameChanges = append(n.nameChanges, memoryName{set})
}

// Create implements FS.
func (m *Memory) Create(name string) (File, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	dir, base := m.parent(name)
	if dir == nil {
		return nil, pathError("open", name, fs.ErrNotExist)
	}
	if dir.names[base] != nil {
		return nil, pathError("open", name, fs.ErrExist)
	}
	node := &memoryNode{}
	dir.change(map[string]*memoryNode{base: node})
	return &memoryFile{m: m, node: node, name: name}, nil
}

// Open implements FS.
func (m *Memory) Open(name string) (File, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	node := m.find(name)
	if node == nil {
		return nil, pathError("open", name, fs.ErrNotExist)
	}
	if node.dir {
		return nil, pathError("open", name, fmt.Errorf("is a directory"))
	}
	return &memoryFile{m: m, node: node, name: name}, nil
}

// Remove implements FS.
func (m *Memory) Remove(name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	dir, base := m.parent(name)
	if dir == nil || dir.names[base] == nil {
		return pathError("remove", name, fs.ErrNotExist)
	}
	if len(dir.names[base].names) > 0 {
		return pathError("remove", name, fmt.Errorf("directory not empty"))
	}
	m.freed(dir.names[base])
	dir.change(map[string]*memoryNode{base: nil})
	return nil
}

// RemoveAll implements FS.
func (m *Memory) RemoveAll(name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	dir, base := m.parent(name)
	if dir == nil || dir.names[base] == nil {
		return nil
	}
	m.freed(dir.names[base])
	dir.change(map[string]*memoryNode{base: nil})
	return nil
}

// Rename implements FS. Across directories the change belongs to the target, and
// the source's removal is a change of its own, as two journals would have it.
func (m *Memory) Rename(from, to string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	source, sourceBase := m.parent(from)
	target, targetBase := m.parent(to)
	if source == nil || source.names[sourceBase] == nil || target == nil {
		return pathError("rename", from, fs.ErrNotExist)
	}
	node := source.names[sourceBase]
	if old := target.names[targetBase]; old != nil && old != node && (len(old.names) > 0 || old.dir != node.dir) {
		return pathError("rename", to, fs.ErrExist)
	} else if old != node {
		m.freed(old)
	}
	if source == target {
		if sourceBase != targetBase {
			source.change(map[string]*memoryNode{sourceBase: nil, targetBase: node})
		}
		return nil
	}
	target.change(map[string]*memoryNode{targetBase: node})
	source.change(map[string]*memoryNode{sourceBase: nil})
	return nil
}

// MkdirAll implements FS.
func (m *Memory) MkdirAll(name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	node := m.root
	for _, part := range strings.Split(path.Clean(name), "/") {
		if part == "" || part == "." {
			continue
		}
		next := node.names[part]
		if next == nil {
			next = newDirectory()
			node.change(map[string]*memoryNode{part: next})
		}
		if !next.dir {
			return pathError("mkdir", name, fmt.Errorf("not a directory"))
		}
		node = next
	}
	return nil
}

// List implements FS.
func (m *Memory) List(dir string) ([]string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	node := m.find(dir)
	if node == nil {
		return nil, pathError("open", dir, fs.ErrNotExist)
	}
	if !node.dir {
		return nil, pathError("readdir", dir, fmt.Errorf("not a directory"))
	}
	names := slices.Sorted(maps.Keys(node.names))
	return names, nil
}

// Stat implements FS.
func (m *Memory) Stat(name string) (Info, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	node := m.find(name)
	if node == nil {
		return Info{}, pathError("stat", name, fs.ErrNotExist)
	}
	return Info{Dir: node.dir, Bytes: int64(len(node.data))}, nil
}

// SyncDir implements FS.
func (m *Memory) SyncDir(dir string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	node := m.find(dir)
	if node == nil || !node.dir {
		return pathError("sync", dir, fs.ErrNotExist)
	}
	if len(node.nameChanges) > 0 {
		node.durableNames = make(map[string]*memoryNode, len(node.names))
		for name, child := range node.names {
			node.durableNames[name] = child
		}
		node.nameChanges = nil
	}
	return nil
}

// Space implements FS.
func (m *Memory) Space(string) (Space, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return Space{Total: memorySpace, Free: m.free}, nil
}

type memoryLock struct {
	m    *Memory
	name string
}

func (l memoryLock) Close() error {
	l.m.mu.Lock()
	defer l.m.mu.Unlock()
	delete(l.m.locks, l.name)
	return nil
}

// Lock implements FS; the lock lives in the file system's memory only.
func (m *Memory) Lock(name string) (io.Closer, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	name = path.Clean(name)
	if dir, _ := m.parent(name); dir == nil {
		return nil, pathError("lock", name, fs.ErrNotExist)
	}
	if m.locks[name] {
		return nil, ErrLocked
	}
	m.locks[name] = true
	return memoryLock{m, name}, nil
}

type memoryFile struct {
	m      *Memory
	node   *memoryNode
	name   string
	closed bool // guarded by m.mu
}

// use checks that the file is open; m.mu is held.
func (f *memoryFile) use(op string) error {
	if f.closed {
		return pathError(op, f.name, fs.ErrClosed)
	}
	return nil
}

func (f *memoryFile) ReadAt(b []byte, at int64) (int, error) {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	if err := f.use("read"); err != nil {
		return 0, err
	}
	if at < 0 {
		return 0, pathError("read", f.name, fs.ErrInvalid)
	}
	if len(b) == 0 {
		return 0, nil
	}
	return bytes.NewReader(f.node.data).ReadAt(b, at)
}

func (f *memoryFile) WriteAt(b []byte, at int64) (int, error) {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	if err := f.use("write"); err != nil {
		return 0, err
	}
	if at < 0 {
		return 0, pathError("write", f.name, fs.ErrInvalid)
	}
	var full error
	if growth := at + int64(len(b)) - f.node.taken(); growth > 0 {
		if missing := growth - f.m.free; missing > 0 { // what fits is written
			b = b[:max(int64(len(b))-missing, 0)]
			growth = max(at+int64(len(b))-f.node.taken(), 0)
			full = pathError("write", f.name, errNoSpace)
		}
		f.m.free -= growth
	}
	if full != nil && len(b) == 0 {
		return 0, full
	}
	change := memoryWrite{at: at, data: append([]byte{}, b...)}
	f.node.data = change.apply(f.node.data)
	f.node.changes = append(f.node.changes, change)
	return len(b), full
}

func (w memoryWrite) apply(data []byte) []byte {
	if w.data == nil { // a truncation
		if w.at <= int64(len(data)) {
			// Cut the capacity too: growing again must show zeros, not old bytes.
			return data[:w.at:w.at]
		}
		return append(data, make([]byte, w.at-int64(len(data)))...)
	}
	if end := w.at + int64(len(w.data)); end > int64(len(data)) {
		if end > int64(cap(data)) {
			data = slices.Grow(data, int(end)) // append grows by a quarter, and so would copy a log five times over
		}
		data = append(data, make([]byte, end-int64(len(data)))...)
	}
	copy(data[w.at:], w.data)
	return data
}

func (f *memoryFile) Size() (int64, error) {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	return int64(len(f.node.data)), f.use("stat")
}

func (f *memoryFile) Truncate(size int64) error {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	if err := f.use("truncate"); err != nil {
		return err
	}
	if size < 0 {
		return pathError("truncate", f.name, fs.ErrInvalid)
	}
	change := memoryWrite{at: size}
	f.m.free, f.node.promised = f.m.free+max(f.node.taken()-size, 0), 0
	f.node.data = change.apply(f.node.data)
	f.node.changes = append(f.node.changes, change)
	return nil
}

func (f *memoryFile) Sync() error {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	if err := f.use("sync"); err != nil {
		return err
	}
	f.node.settle()
	return nil
}

func (f *memoryFile) DropCache(from int64) error {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	if err := f.use("drop cache"); err != nil || !f.node.lost {
		return err
	}
	size := int64(len(f.node.data)) // the length is kept in the inode, not in the pages
	data := append([]byte{}, f.node.durable...)
	for _, change := range f.node.changes {
		data = change.apply(data)
	}
	data = memoryWrite{at: size}.apply(data)
	copy(data, f.node.data[:min(from, size)])
	f.node.data, f.node.lost = data, from > 0
	return nil
}

// settle makes the file's content durable. Applying the changes to the durable
// bytes costs what was written, not what the file holds.
func (n *memoryNode) settle() {
	for _, change := range n.changes {
		n.durable = change.apply(n.durable)
	}
	if n.lost { // the length becomes durable without the bytes
		n.durable = memoryWrite{at: int64(len(n.data))}.apply(n.durable)
	}
	n.changes = nil
}

func (f *memoryFile) Close() error {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	if err := f.use("close"); err != nil {
		return err
	}
	f.closed = true
	return nil
}
