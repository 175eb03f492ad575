package objectstore

import "context"

// Pace returns when so many more bytes of an upload may be sent. An error ends the upload.
type Pace func(bytes int) error

type paceKey struct{}

// WithPace makes a bucket's Put call pace before it sends each piece of the object, also in a retry. pace may be called
// from another goroutine, and for a while after Put has failed. A directory never calls it.
func WithPace(ctx context.Context, pace Pace) context.Context {
	return context.WithValue(ctx, paceKey{}, pace)
}

// progress is the S3 client's hook, which it calls with each piece that it is about to send.
type progress Pace

func (p progress) Read(piece []byte) (int, error) { return len(piece), p(len(piece)) }
