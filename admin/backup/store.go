package backup

import (
	"context"
	"regexp"

	"github.com/ister-mq/ister/internal/objectstore"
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

// simulatedStore is a store of the simulator, whose few records have to fill chunks and fetches too.
type simulatedStore interface {
	SimulatedChunkBytes() int
}

// tidier is a store in which a process that dies can leave something that List does not show.
type tidier interface {
	tidy(ctx context.Context) error
}

// headReader is a store that can read the beginning of an object without the rest.
type headReader interface {
	head(ctx context.Context, name string, size int64) ([]byte, error)
}

// Object is one entry of a list.
type Object struct {
	Name  string
	Bytes int64
}

// ErrNotFound is wrapped by the error of Get.
var ErrNotFound = objectstore.ErrNotFound

// Open returns the store at a place: a directory, or s3://BUCKET/PREFIX. When such a store fails, its error holds a
// client.Refusal with ReasonStoreDenied, ReasonStoreUnusable or ReasonStoreUnavailable.
func Open(place string) (Store, error) {
	store, err := objectstore.OpenBackups(place)
	if err != nil {
		return nil, err
	}
	return openedStore{store}, nil
}

// openedStore gives a store of package objectstore the types and the refusals of this package.
type openedStore struct{ store objectstore.Store }

func (s openedStore) Put(ctx context.Context, name string, data []byte) error {
	return asRefusal(s.store.Put(ctx, name, data))
}

func (s openedStore) Get(ctx context.Context, name string, buf []byte) ([]byte, error) {
	data, err := s.store.Get(ctx, name, buf)
	return data, asRefusal(err)
}

func (s openedStore) head(ctx context.Context, name string, size int64) ([]byte, error) {
	data, err := s.store.GetRange(ctx, name, 0, size)
	return data, asRefusal(err)
}

func (s openedStore) List(ctx context.Context, prefix string) ([]Object, error) {
	objects, err := s.store.List(ctx, prefix)
	var out []Object
	for _, o := range objects {
		out = append(out, Object(o))
	}
	return out, asRefusal(err)
}

func (s openedStore) Delete(ctx context.Context, name string) error {
	return asRefusal(s.store.Delete(ctx, name))
}

var chunkFolder = regexp.MustCompile(`^` + chunks + `[0-9a-f]{32}/\d+$`)

// tidy removes the halves of chunks that killed backups left.
func (s openedStore) tidy(ctx context.Context) error {
	if store, ok := s.store.(objectstore.Tidier); ok {
		return asRefusal(store.Tidy(ctx, chunks+"*/*", chunkFolder))
	}
	return nil
}
