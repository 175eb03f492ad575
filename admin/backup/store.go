package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
)

// Store keeps objects by name. Names are relative paths with slashes. An object appears whole or
// not at all, and Put replaces one of the same name. All methods may be called from many goroutines.
type Store interface {
	Put(ctx context.Context, name string, data []byte) error
	// Get returns an error that wraps ErrNotFound where there is no such object. It reads into the memory of buf,
	// which may be nil, if the object fits.
	Get(ctx context.Context, name string, buf []byte) ([]byte, error)
	// List gives the objects whose names begin with prefix. The stores of Open sort them by name, but this package
	// relies on no order. A listing has every object that was there from its beginning to its end.
	List(ctx context.Context, prefix string) ([]Object, error)
	// Delete of an object that is not there is no error.
	Delete(ctx context.Context, name string) error
}

// tidier is a store in which a process that dies can leave something that List does not show.
type tidier interface {
	tidy(ctx context.Context) error
}

// Object is one entry of a list.
type Object struct {
	Name  string
	Bytes int64
}

// ErrNotFound is wrapped by the error of Get.
var ErrNotFound = errors.New("there is no such object")

// Open returns the store at a place: a directory, or s3://BUCKET/PREFIX. When such a store fails, its error holds a
// client.Refusal with ReasonStoreDenied, ReasonStoreUnusable or ReasonStoreUnavailable.
func Open(place string) (Store, error) {
	scheme, rest, hasScheme := strings.Cut(place, "://")
	switch scheme = strings.ToLower(scheme); {
	case place == "":
		return nil, errors.New("backup location: got nothing, expected a directory or s3://BUCKET/PREFIX")
	case !hasScheme && !strings.HasPrefix(scheme, "s3:") && !strings.HasPrefix(scheme, "s3//"):
		return directory{place}, nil // A slip in s3:// must not leave the backups on this machine.
	case scheme == "file" && rest != "":
		return directory{rest}, nil
	case scheme == "s3":
		store, err := openBucket(place)
		if err != nil {
			return nil, fmt.Errorf("backup location: %w", err)
		}
		return store, nil
	}
	return nil, fmt.Errorf("backup location: got %q, expected a directory or s3://BUCKET/PREFIX", place)
}

// readInto reads an object of a known size. New memory costs more than the copy into it, so buf is used if the object
// fits, and a new buffer has room for a next chunk that is a little longer.
func readInto(buf []byte, object io.Reader, size int64) ([]byte, error) {
	if size < 0 || size > 2*chunkBytes {
		return io.ReadAll(object) // A size that a store merely claims gets no memory.
	}
	if int64(cap(buf)) < size {
		buf = make([]byte, size+size/16)
	}
	n, err := io.ReadFull(object, buf[:size])
	return buf[:n], err
}
