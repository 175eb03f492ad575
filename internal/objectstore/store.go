package objectstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

// Store keeps objects by name. Names are relative paths with slashes. An object appears whole or not at all, and Put
// replaces an object of the same name. All methods may be called from many goroutines.
type Store interface {
	// Put may still read data for a while after its context has ended, so do not reuse data after an error.
	Put(ctx context.Context, name string, data []byte) error
	// Get returns an error that wraps ErrNotFound where there is no such object. It may read into the memory of buf,
	// which may be nil.
	Get(ctx context.Context, name string, buf []byte) ([]byte, error)
	// GetRange returns exactly size bytes from the position at. The error wraps ErrNotFound where there is no such
	// object, and ErrTooShort where the object ends earlier. The size must be positive.
	GetRange(ctx context.Context, name string, at, size int64) ([]byte, error)
	// List gives the objects whose names begin with prefix, sorted by name. A listing has every object that existed
	// throughout the listing.
	List(ctx context.Context, prefix string) ([]Object, error)
	// Folders gives the folders directly below a folder, sorted, without listing the objects in them. All these names
	// are whole paths that end in a slash. A folder may be empty.
	Folders(ctx context.Context, folder string) ([]string, error)
	// Delete of an object that is not there is not an error. In a directory store, the name of an empty folder removes
	// that folder.
	Delete(ctx context.Context, name string) error
}

// Object is one entry of a listing.
type Object struct {
	Name  string
	Bytes int64
}

// KeepsChecksums reports whether a store verifies each upload and protects its bytes from then on, as a bucket does. A
// directory does not: only reading a whole object shows that it is intact.
func KeepsChecksums(s Store) bool {
	_, isBucket := s.(*bucket)
	return isBucket
}

var (
	// ErrNotFound is wrapped by the errors of Get and GetRange.
	ErrNotFound = errors.New("there is no such object")
	// ErrTooShort is wrapped by the error of GetRange.
	ErrTooShort = errors.New("the object ends before the range")
	// ErrGone is wrapped by the error for a bucket that does not exist, or a directory that has lost all its objects.
	ErrGone = errors.New("missing or empty")
)

// purpose is what a store is used for. It decides the wording of errors, and how failures are handled.
type purpose struct {
	location string // what the user calls the place
	object   string // what errors call an object
	// permissionsAdvice and roomAdvice follow the advice for a denied request and for a full disk.
	permissionsAdvice, roomAdvice string
	// isBroker means a caller that runs for months, retries by itself, and has little CPU to spare.
	isBroker bool
}

var (
	forBackups = purpose{
		location: "backup location",
		object:   "backup",
		permissionsAdvice: "reading needs s3:ListBucket and s3:GetObject, " +
			"making backups also s3:PutObject and s3:DeleteObject",
		roomAdvice: ", and try again: what was copied so far is used",
	}
	forBrokers = purpose{
		location:          "remote store",
		object:            "remote store object",
		permissionsAdvice: "brokers need s3:ListBucket, s3:GetObject, s3:PutObject and s3:DeleteObject",
		roomAdvice:        ", or lower the retention of tiered topics",
		isBroker:          true,
	}
)

// action begins the message of an error: "read backup".
func (p purpose) action(verb string) string {
	if verb == "list" {
		return "list " + p.object + "s"
	}
	return verb + " " + p.object
}

// OpenBackups returns the store of backups at a location: a directory, or s3://BUCKET/PREFIX. It sends no request.
func OpenBackups(place string) (Store, error) { return open(place, forBackups) }

// OpenRemote returns the remote store of tiered storage at a location: a directory, or s3://BUCKET/PREFIX. It sends no
// request. The store repeats a failed request at most once, and every call returns when its context ends.
func OpenRemote(place string) (Store, error) { return open(place, forBrokers) }

func open(place string, use purpose) (Store, error) {
	scheme, rest, hasScheme := strings.Cut(place, "://")
	switch scheme = strings.ToLower(scheme); {
	case place == "":
		return nil, fmt.Errorf("%s: got nothing, expected a directory or s3://BUCKET/PREFIX", use.location)
	case !hasScheme && !strings.HasPrefix(scheme, "s3:") && !strings.HasPrefix(scheme, "s3//"):
		return openDirectory(place, use), nil // A slip in s3:// must not leave the objects on this machine.
	case scheme == "file" && rest != "":
		return openDirectory(rest, use), nil
	case scheme == "s3":
		store, err := openBucket(place, use)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", use.location, err)
		}
		return store, nil
	}
	return nil, fmt.Errorf("%s: got %q, expected a directory or s3://BUCKET/PREFIX", use.location, place)
}

// claimedBytesMax is the most memory that is allocated up front for the size that a store claims an object has.
const claimedBytesMax = 64 << 20

// readInto reads an object of a known size. New memory costs more than the copy into it, so buf is used if the object
// fits, and a new buffer has room for a next object that is a little longer.
func readInto(buf []byte, object io.Reader, size int64) ([]byte, error) {
	if size < 0 || size > claimedBytesMax {
		return io.ReadAll(object)
	}
	if int64(cap(buf)) < size {
		buf = make([]byte, size+size/16)
	}
	n, err := io.ReadFull(object, buf[:size])
	return buf[:n], err
}

func checkRange(name string, at, size int64) error {
	if at < 0 || size <= 0 || at+size < 0 {
		return fmt.Errorf("read %s: got %d bytes at %d, expected a range of at least one byte", name, size, at)
	}
	return nil
}

func sortedByName(objects []Object) []Object {
	slices.SortFunc(objects, func(a, b Object) int { return cmp.Compare(a.Name, b.Name) })
	return objects
}

// FoldersOf is the result of Store.Folders for a listing of that folder.
func FoldersOf(listing []Object, folder string) []string {
	var out []string
	for _, o := range listing {
		if name, _, isInFolder := strings.Cut(strings.TrimPrefix(o.Name, folder), "/"); isInFolder {
			out = append(out, folder+name+"/")
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}
