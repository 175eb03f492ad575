package objectstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"regexp"
	"sync/atomic"
	"time"
)

const (
	// staging is the folder of all files that are being written, so that one listing finds what killed brokers left.
	staging   = ".staging"
	tidyEvery = time.Hour
	// callsMax bounds the threads that a hanging file system can hold.
	callsMax = 128
)

var stagingFolder = regexp.MustCompile(`^` + regexp.QuoteMeta(staging) + `$`)

// mount is a directory that brokers share, usually over NFS. It adds two things to directory.
//
// A system call on a network file system can hang and cannot be interrupted, so each call runs on a goroutine that is
// left behind when the context ends.
//
// An unmounted file system looks like an empty store. Mistaking it for an empty store would report every object as
// lost, and put uploads on the local disk below the mount point. So a root that had objects and is now missing or empty
// counts as unavailable.
type mount struct {
	dir      directory
	calls    chan struct{} // a semaphore
	isInUse  atomic.Bool   // an object was read or written
	tidiedAt atomic.Int64  // Unix time in seconds
}

// call runs work, and waits for it until the context ends.
func call[T any](ctx context.Context, m *mount, verb string, work func() (T, error)) (T, error) {
	type outcome struct {
		value T
		err   error
	}
	var none T
	if ctx.Err() != nil {
		return none, m.dir.failed(verb, ctx.Err())
	}
	select {
	case m.calls <- struct{}{}:
	case <-ctx.Done():
		return none, m.dir.failed(verb, ctx.Err())
	}
	done := make(chan outcome, 1)
	go func() {
		defer func() { <-m.calls }()
		value, err := work()
		done <- outcome{value, err}
	}()
	select {
	case o := <-done:
		return o.value, o.err
	case <-ctx.Done():
		return none, m.dir.failed(verb, ctx.Err())
	}
}

// checkMounted fails if the root had objects and is now missing or empty.
func (m *mount) checkMounted(verb string) error {
	if !m.isInUse.Load() {
		return nil
	}
	root, err := os.Open(m.dir.root)
	if err == nil {
		_, err = root.Readdirnames(1)
		_ = root.Close() // It was only read.
	}
	switch {
	case err == nil:
		return nil
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, io.EOF):
		err = fmt.Errorf("%s had objects, and is now %w", m.dir.root, ErrGone)
	}
	return m.dir.failed(verb, err)
}

// explain replaces the error of a call if the file system is unmounted, and notes a success.
func (m *mount) explain(verb string, err error) error {
	if err == nil {
		m.isInUse.Store(true)
	} else if unmounted := m.checkMounted(verb); unmounted != nil {
		return unmounted
	}
	return err
}

func (m *mount) Put(ctx context.Context, name string, data []byte) error {
	_, err := call(ctx, m, "write", func() (struct{}, error) {
		if err := m.checkMounted("write"); err != nil {
			return struct{}{}, err
		}
		if now := time.Now().Unix(); now-m.tidiedAt.Load() >= int64(tidyEvery/time.Second) {
			m.tidiedAt.Store(now)
			_ = m.dir.Tidy(ctx, staging, stagingFolder) // A file that stays only takes room until the next try.
		}
		return struct{}{}, m.explain("write", m.dir.write(ctx, m.dir.path(staging), name, data))
	})
	return err
}

// Get does not use buf, since an abandoned call could still write into it later.
func (m *mount) Get(ctx context.Context, name string, _ []byte) ([]byte, error) {
	return call(ctx, m, "read", func() ([]byte, error) {
		data, err := m.dir.Get(ctx, name, nil)
		return data, m.explain("read", err)
	})
}

func (m *mount) GetRange(ctx context.Context, name string, at, size int64) ([]byte, error) {
	return call(ctx, m, "read", func() ([]byte, error) {
		data, err := m.dir.GetRange(ctx, name, at, size)
		return data, m.explain("read", err)
	})
}

func (m *mount) List(ctx context.Context, prefix string) ([]Object, error) {
	return call(ctx, m, "list", func() ([]Object, error) {
		objects, err := m.dir.List(ctx, prefix)
		if unmounted := m.checkMounted("list"); unmounted != nil {
			return nil, unmounted
		}
		return objects, err
	})
}

func (m *mount) Folders(ctx context.Context, folder string) ([]string, error) {
	return call(ctx, m, "list", func() ([]string, error) {
		folders, err := m.dir.Folders(ctx, folder)
		if unmounted := m.checkMounted("list"); unmounted != nil {
			return nil, unmounted
		}
		return folders, err
	})
}

// Delete leaves a folder that is not empty alone, as a bucket does.
func (m *mount) Delete(ctx context.Context, name string) error {
	_, err := call(ctx, m, "delete", func() (struct{}, error) {
		if err := m.checkMounted("delete"); err != nil {
			return struct{}{}, err
		}
		if err := m.dir.Delete(ctx, name); !errors.Is(err, fs.ErrExist) {
			return struct{}{}, err
		}
		return struct{}{}, nil
	})
	return err
}
