package practice

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/ister-mq/ister/internal/leaf/platform"
)

const (
	// presenceFile has a shared lock of each broker of the practice, whoever has started it. Unlike a process id, a
	// lock cannot go stale.
	presenceFile = "brokers.lock"
	// stopTimeout is longer than a broker waits for its own shutdown.
	stopTimeout = 30 * time.Second
)

// DirOfBroker is the directory of the practice that a broker belongs to, or "". That is the started practice that holds
// its data directory, or else that of its shell.
func DirOfBroker(dataDir string) string {
	dir, err := filepath.Abs(dataDir)
	for ; err == nil && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := open(dir); err != nil {
			continue
		}
		if p, err := published(filepath.Dir(dir)); err == nil && p.Dir == dir {
			return dir
		}
	}
	return os.Getenv(Variable)
}

// Attend makes Stop wait for this process until it calls leave. It returns ErrNone if the practice has ended.
func Attend(dir string) (leave func(), err error) {
	if hasEnded(dir) { // Its directory may be on its way out, and must get no new file.
		return nil, ErrNone
	}
	file, err := os.OpenFile(filepath.Join(dir, presenceFile), os.O_RDONLY|os.O_CREATE, 0o600)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, ErrNone
	}
	if err != nil {
		return nil, err
	}
	// The lock comes first. Stop ends the practice and then waits for the locks, so it either sees this one, or the
	// check below sees the end.
	err = platform.LockShared(file)
	if err == nil && hasEnded(dir) {
		err = ErrNone
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return func() { _ = file.Close() }, nil
}

// Stop ends the practice, and waits until its brokers have stopped.
func (p Practice) Stop(ctx context.Context) error {
	End(p.Dir)
	file, err := os.Open(filepath.Join(p.Dir, presenceFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, stopTimeout)
	defer cancel()
	if err := lock(ctx, file); err != nil {
		return fmt.Errorf("a broker of the practice in %s still runs; end it, and try again: %w", p.Dir, err)
	}
	return file.Close()
}

// TakeTurn waits until no other process of this user starts, extends or stops a practice below a directory.
func TakeTurn(ctx context.Context, parent string) (release func(), err error) {
	name := link(parent) + ".lock"
	for {
		if info, err := os.Lstat(name); err == nil && !isOwn(info) {
			return nil, errNotOwn(name)
		}
		file, err := os.OpenFile(name, os.O_RDONLY|os.O_CREATE, 0o600)
		if err != nil {
			return nil, err
		}
		if err := lock(ctx, file); err != nil {
			return nil, err
		}
		// Each holder removes the file, so this lock counts only if its file is still there.
		if isAt(file, name) {
			return func() {
				_ = os.Remove(name) // One that stays is used again.
				_ = file.Close()
			}, nil
		}
		_ = file.Close()
	}
}

func isAt(file *os.File, name string) bool {
	held, heldErr := file.Stat()
	named, namedErr := os.Stat(name)
	return heldErr == nil && namedErr == nil && os.SameFile(held, named)
}

// lock waits for the exclusive lock on a file. After an error, it closes the file.
func lock(ctx context.Context, file *os.File) error {
	locked := make(chan error, 1)
	go func() { locked <- platform.Lock(file) }()
	select {
	case err := <-locked:
		if err != nil {
			_ = file.Close()
		}
		return err
	case <-ctx.Done():
		// Nobody waits for this goroutine, since the wait for a lock cannot be interrupted.
		go func() { _ = errors.Join(<-locked, file.Close()) }()
		return ctx.Err()
	}
}
