package objectstore

import (
	"context"
	"errors"
	"net/http"
	"syscall"

	"github.com/minio/minio-go/v7"
)

// Kind says whether a failure is transient.
type Kind int

const (
	// Unavailable means that the store is unreachable, full or failing.
	Unavailable Kind = iota
	// Denied means that a permission or credentials are missing. Trying again does not help.
	Denied
	// Unusable means that the location is named or set up wrongly. Trying again does not help.
	Unusable
)

// Failure is an error of a store, with what to do about it.
type Failure struct {
	Kind   Kind
	Advice string
	Cause  error
}

func (f *Failure) Error() string { return f.Cause.Error() }
func (f *Failure) Unwrap() error { return f.Cause }

// failure gives an error a kind and advice. A cancellation is not the store's fault and gets neither.
func failure(kind Kind, advice string, cause error) error {
	if errors.Is(cause, context.Canceled) {
		return cause
	}
	return &Failure{Kind: kind, Advice: advice, Cause: cause}
}

// IsPermanent reports whether the store is denied or unusable, so that trying again does not help.
func IsPermanent(err error) bool {
	f, ok := errors.AsType[*Failure](err)
	return ok && f.Kind != Unavailable
}

// IsFull reports whether a write failed for lack of room.
func IsFull(err error) bool {
	answer, _ := errors.AsType[minio.ErrorResponse](err)
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) ||
		answer.StatusCode == http.StatusInsufficientStorage
}

// Advice says what to do about an error of a store, or is empty.
func Advice(err error) string {
	if f, ok := errors.AsType[*Failure](err); ok {
		return f.Advice
	}
	return ""
}
