package vfs

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
)

var fiveSteps = bytes.Repeat([]byte("12345"), FreeStep)

func largeFile(t *testing.T) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "large")
	if err := os.WriteFile(name, fiveSteps, 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// watched notes the sizes that a removed file has whenever it is asked whether space is needed.
type watched struct {
	*Gradual
	mu    sync.Mutex
	sizes []int64
}

// newWatched needs space once a file is down to urgentAt bytes.
func newWatched(t *testing.T, urgentAt int64) *watched {
	w := new(watched)
	w.Gradual = NewGradual(func() bool {
		w.Gradual.mu.Lock()
		defer w.Gradual.mu.Unlock()
		if len(w.waiting) == 0 {
			return false
		}
		st, err := w.waiting[0].file.Stat()
		if err != nil {
			return false
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		w.sizes = append(w.sizes, st.Size()/FreeStep)
		return st.Size() <= urgentAt
	})
	t.Cleanup(w.Close)
	return w
}

func TestRemovedAndReplacedFilesAreFreedInSteps(t *testing.T) {
	for what, c := range map[string]struct {
		unlink   func(g *Gradual, name string) error
		urgentAt int64
		want     []int64
	}{
		"removed":         {(*Gradual).Remove, -1, []int64{5, 4, 3, 2, 1, 0}},
		"space is needed": {(*Gradual).Remove, 3 * FreeStep, []int64{5, 4, 3}},
		"replaced": {func(g *Gradual, name string) error {
			return WriteFile(g, name, []byte("new"), false)
		}, -1, []int64{5, 4, 3, 2, 1, 0}},
	} {
		w, name := newWatched(t, c.urgentAt), largeFile(t)
		if err := c.unlink(w.Gradual, name); err != nil {
			t.Fatal(err)
		}
		w.Await(t.Context())
		if got, err := os.ReadFile(name); what == "replaced" && string(got) != "new" || what != "replaced" && !IsNotExist(err) {
			t.Errorf("%s: the name has %d bytes: %v", what, len(got), err)
		}
		if got := slices.Compact(w.sizes); !slices.Equal(got, c.want) {
			t.Errorf("%s: sizes %v, want %v", what, got, c.want)
		}
	}
}

func TestFileThatOthersStillHaveStaysWhole(t *testing.T) {
	g := newWatched(t, -1)
	linked, opened, moved := largeFile(t), largeFile(t), largeFile(t)
	reader, err := os.Open(opened)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = reader.Close() }()
	err = errors.Join(os.Link(linked, linked+".copy"), g.Remove(linked), g.Remove(opened), g.Rename(moved, moved))
	if err != nil {
		t.Fatal(err)
	}
	if err := g.Rename(moved+".missing", moved); !IsNotExist(err) {
		t.Errorf("the rename of a missing file: %v", err)
	}
	g.Await(t.Context())
	for what, read := range map[string]func() ([]byte, error){
		"another name":   func() ([]byte, error) { return os.ReadFile(linked + ".copy") },
		"an open handle": func() ([]byte, error) { return io.ReadAll(reader) },
		"the same name":  func() ([]byte, error) { return os.ReadFile(moved) },
	} {
		if got, err := read(); err != nil || !bytes.Equal(got, fiveSteps) {
			t.Errorf("%s has %d bytes of %d: %v", what, len(got), len(fiveSteps), err)
		}
	}
}

func TestClosedGradualKeepsNoFile(t *testing.T) {
	g := NewGradual(func() bool { return false })
	before, after := largeFile(t), largeFile(t)
	err := g.Remove(before)
	g.Close()
	if err = errors.Join(err, g.Remove(after)); err != nil || len(g.waiting) > 0 {
		t.Errorf("%d files wait: %v", len(g.waiting), err)
	}
}
