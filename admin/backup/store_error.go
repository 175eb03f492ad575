package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/objectstore"
)

// The reasons for which a store fails.
const (
	// ReasonStoreDenied means that a permission or credentials are missing. Trying again does not help.
	ReasonStoreDenied = "BACKUP_STORE_DENIED"
	// ReasonStoreUnusable means that the location is named or set up wrongly. Trying again does not help.
	ReasonStoreUnusable = "BACKUP_STORE_UNUSABLE"
	// ReasonStoreUnavailable means that the store is away, full or failing.
	ReasonStoreUnavailable = "BACKUP_STORE_UNAVAILABLE"
)

var storeKinds = map[string]adminv1.Refusal_Kind{
	ReasonStoreDenied:      adminv1.Refusal_DENIED,
	ReasonStoreUnusable:    adminv1.Refusal_PRECONDITION,
	ReasonStoreUnavailable: adminv1.Refusal_UNAVAILABLE,
}

// storeError is a refusal that still has its cause, for errors.Is and errors.As.
type storeError struct {
	refusal *client.Refusal
	cause   error
}

func (e *storeError) Error() string   { return e.refusal.Message }
func (e *storeError) Unwrap() []error { return []error{e.refusal, e.cause} }

// storeFailed wraps a store's error in a refusal with a reason and advice. A cancellation is not the store's fault, and
// is returned unchanged.
func storeFailed(reason, advice string, cause error) error {
	if errors.Is(cause, context.Canceled) {
		return cause
	}
	refusal := &client.Refusal{Kind: storeKinds[reason], Reason: reason, Message: cause.Error(), Advice: advice}
	return &storeError{refusal: refusal, cause: cause}
}

var storeReasons = map[objectstore.Kind]string{
	objectstore.Denied:      ReasonStoreDenied,
	objectstore.Unusable:    ReasonStoreUnusable,
	objectstore.Unavailable: ReasonStoreUnavailable,
}

// asRefusal turns the failure of a store into a refusal, and leaves other errors as they are.
func asRefusal(err error) error {
	if failure, ok := errors.AsType[*objectstore.Failure](err); ok {
		return storeFailed(storeReasons[failure.Kind], failure.Advice, err)
	}
	return err
}

// isUnwritable reports whether a write failed because the store is read-only, at least for this user, or is full.
func isUnwritable(err error) bool {
	isDenied := client.IsReason(err, ReasonStoreDenied) || errors.Is(err, fs.ErrPermission)
	isReadOnly := client.IsReason(err, ReasonStoreUnusable) // If it is unusable in another way, reading fails too.
	return isDenied || isReadOnly || objectstore.IsFull(err)
}

func unprotected(id string, cause error) error {
	return storeFailed(ReasonStoreUnavailable,
		"run the command again; if the location keeps failing writes, stop the schedules that use it, "+
			"and run the command with read-only credentials or on a read-only mount",
		fmt.Errorf("backup %s cannot be protected from pruning, so it was not read: %w", id, cause))
}

func mayBeManifest(name string, cause error) error {
	return storeFailed(ReasonStoreDenied,
		"let this user read the file, or move it out of "+manifests+" if it is no copy of a manifest",
		fmt.Errorf("pruning stopped, since %s may be a backup that somebody wants to keep: %w", name, cause))
}

func chunkTaken(name string) error {
	return storeFailed(ReasonStoreUnavailable,
		"run the command again; if a schedule of an older release prunes at this location, upgrade it",
		fmt.Errorf("no backup was made, since the chunk %s was deleted meanwhile", name))
}
