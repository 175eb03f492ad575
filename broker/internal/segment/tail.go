package segment

import (
	"io"
	"sync"
	"sync/atomic"

	"github.com/ister-mq/ister/broker/internal/vfs"
)

const (
	// tailKept is how much of what was written a tail keeps. What it holds back is less than a block, and follows that.
	tailKept  = 4 << 10
	tailBytes = tailKept + vfs.SpareMax
	tailsMax  = 512
)

// Tails is the memory in which the logs of a node keep their newest bytes. The zero value is ready.
type Tails struct {
	lent atomic.Int32
	pool sync.Pool
}

// borrow is nil when there is no memory left.
func (t *Tails) borrow() []byte {
	if t == nil {
		return nil
	}
	if t.lent.Add(1) > tailsMax {
		t.lent.Add(-1)
		return nil
	}
	if memory, ok := t.pool.Get().(*[tailBytes]byte); ok {
		return memory[:0]
	}
	return make([]byte, 0, tailBytes)
}

func (t *Tails) giveBack(memory []byte) {
	t.pool.Put((*[tailBytes]byte)(memory[:tailBytes]))
	t.lent.Add(-1)
}

// tailed is a segment's file with its last bytes in memory. A small batch is read at once by the journal, the followers
// and consumers, and each system call for it costs more than all else that is done with it.
//
// An append is held back only if it fits the file's last block, so that a full disk is still met by an append, which
// can be refused. The end of the process loses what is held back, as a power failure would: the journal has it if it was
// acknowledged.
type tailed struct {
	vfs.File
	tails *Tails

	// writing is held to write the file, and to move or give back what tail has. It comes before mu.
	writing gate
	mu      sync.Mutex // guards the fields below; never held across I/O
	tail    []byte     // the bytes from at to the end; nil: none
	at      int64
	held    int // how many at the end of tail the file lacks
}

func newTailed(f vfs.File, tails *Tails) *tailed {
	return &tailed{File: f, tails: tails, writing: newGate()}
}

// append is WriteAt for the end of the file, by one caller at a time.
func (f *tailed) append(b []byte, end int64) error {
	if f.tails != nil && len(b) <= vfs.Spare(f.File, end) && f.holdBack(b) {
		return nil
	}
	f.writing.Lock()
	defer f.writing.Unlock()
	if err := f.writeHeld(len(b) > tailKept); err != nil {
		return err
	}
	if _, err := f.File.WriteAt(b, end); err != nil || len(b) > tailKept {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.tail == nil {
		if f.tail = f.tails.borrow(); f.tail == nil {
			return nil
		}
	}
	earlier := f.tail[max(0, len(f.tail)+len(b)-tailKept):]
	f.tail, f.at = append(append(f.tail[:0], earlier...), b...), end-int64(len(earlier))
	return nil
}

func (f *tailed) holdBack(b []byte) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(b) > cap(f.tail)-len(f.tail) {
		return false
	}
	f.tail, f.held = append(f.tail, b...), f.held+len(b)
	return true
}

// writeHeld gives the file what it lacks, also what is appended meanwhile, and then may drop the tail. f.writing is held.
func (f *tailed) writeHeld(thenDrop bool) error {
	f.mu.Lock()
	for f.held > 0 {
		from := len(f.tail) - f.held
		b, at := f.tail[from:], f.at+int64(from)
		f.mu.Unlock()
		if _, err := f.File.WriteAt(b, at); err != nil {
			return err
		}
		f.mu.Lock()
		f.held -= len(b)
	}
	if thenDrop {
		f.drop()
	}
	f.mu.Unlock()
	return nil
}

// drop forgets the tail; f.mu is held.
func (f *tailed) drop() {
	if f.tail != nil {
		f.tails.giveBack(f.tail)
	}
	f.tail, f.held = nil, 0
}

// settle leaves all bytes to the file.
func (f *tailed) settle() error {
	f.writing.Lock()
	defer f.writing.Unlock()
	return f.writeHeld(true)
}

// ReadAt implements vfs.File.
func (f *tailed) ReadAt(b []byte, at int64) (int, error) {
	f.mu.Lock()
	if f.tail == nil || at+int64(len(b)) <= f.at {
		f.mu.Unlock()
		return f.File.ReadAt(b, at)
	}
	before, skipped := int(max(0, f.at-at)), int(min(max(0, at-f.at), int64(len(f.tail))))
	n := before + copy(b[before:], f.tail[skipped:])
	f.mu.Unlock()
	if before > 0 {
		if got, err := f.File.ReadAt(b[:before], at); got < before {
			return got, err
		}
	}
	if n < len(b) {
		return n, io.EOF
	}
	return n, nil
}

// WriteAt implements vfs.File.
func (f *tailed) WriteAt(b []byte, at int64) (int, error) {
	if at+int64(len(b)) > segmentHeader {
		if err := f.settle(); err != nil {
			return 0, err
		}
	}
	return f.File.WriteAt(b, at)
}

// Size implements vfs.File.
func (f *tailed) Size() (int64, error) {
	if err := f.settle(); err != nil {
		return 0, err
	}
	return f.File.Size()
}

// Truncate implements vfs.File.
func (f *tailed) Truncate(size int64) error {
	if err := f.settle(); err != nil {
		return err
	}
	return f.File.Truncate(size)
}

// Sync implements vfs.File.
func (f *tailed) Sync() error {
	if err := f.settle(); err != nil {
		return err
	}
	return f.File.Sync()
}

// Close implements vfs.File. It writes nothing: the last reader may close the file when another log has it already.
func (f *tailed) Close() error {
	f.mu.Lock()
	f.drop()
	f.mu.Unlock()
	return f.File.Close()
}
