package objectstore

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func errorDocument(code string) string {
	return `<?xml version="1.0"?>` + "\n <Error><Code>" + code + "</Code><Message>" + code + "</Message></Error>"
}

// Each kind of request gets each response that is a refusal or proves nothing. No such response may be mistaken for a
// success, or for a statement about the object.
func TestResponseThatProvesNothingIsAFailure(t *testing.T) {
	requests := map[string]func(Store) error{
		"put":    func(s Store) error { return s.Put(t.Context(), "other", []byte("123456789")) },
		"get":    func(s Store) error { _, err := s.Get(t.Context(), "x", nil); return err },
		"range":  func(s Store) error { _, err := s.GetRange(t.Context(), "x", 0, 4); return err },
		"list":   func(s Store) error { _, err := s.List(t.Context(), ""); return err },
		"delete": func(s Store) error { return s.Delete(t.Context(), "x") },
	}
	for _, response := range []struct {
		status     int
		body, only string
	}{
		{http.StatusOK, errorDocument("InternalError"), ""},
		{http.StatusOK, errorDocument("AccessDenied"), ""},
		{http.StatusOK, "<html><body>Please log in</body></html>", "put list"},
		{http.StatusOK, "", "put list"},
		{http.StatusOK, "<ListBucketResult><Contents><Key>x</Key>", "list"},
		{http.StatusForbidden, errorDocument("AccessDenied"), ""},
		{http.StatusForbidden, errorDocument("InvalidObjectState"), ""},
		{http.StatusNotFound, errorDocument("NoSuchBucket"), ""},
		{http.StatusNotFound, errorDocument("NoSuchKey"), "put list"},
		{http.StatusServiceUnavailable, errorDocument("SlowDown"), ""},
	} {
		var isOn atomic.Bool
		s := fakeRemote(t, func(w http.ResponseWriter, r *http.Request) bool {
			if !isOn.Load() {
				return false
			}
			_, _ = io.Copy(io.Discard, r.Body)
			w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
			w.WriteHeader(response.status)
			_, _ = io.WriteString(w, response.body)
			return true
		})
		mustWork(t, s.Put(t.Context(), "x", []byte("123456789")))
		isOn.Store(true)
		for name, request := range requests {
			if response.only != "" && !strings.Contains(response.only, name) {
				continue
			}
			t.Run(fmt.Sprint(name, " ", response.status, " ", response.body), func(t *testing.T) {
				t.Parallel() // The client pauses before it repeats a request.
				err := request(s)
				if _, isFailure := errors.AsType[*Failure](err); !isFailure || errors.Is(err, ErrNotFound) {
					t.Errorf("got %v, expected a failure of the store", err)
				}
			})
		}
	}
}

// Google Cloud Storage answers so.
func TestDeletionOfAMissingObjectMayBeAnswered404(t *testing.T) {
	for _, body := range []string{errorDocument("NoSuchKey"), ""} {
		s := fakeRemote(t, func(w http.ResponseWriter, _ *http.Request) bool {
			w.WriteHeader(http.StatusNotFound)
			_, _ = io.WriteString(w, body)
			return true
		})
		mustWork(t, s.Delete(t.Context(), "x"))
	}
}

func TestObjectMayLookLikeAnError(t *testing.T) {
	s, content := fakeRemote(t, nil), errorDocument("InternalError")
	mustWork(t, s.Put(t.Context(), "x", []byte(content)))
	if got, err := s.Get(t.Context(), "x", nil); err != nil || string(got) != content {
		t.Errorf("got %q and %v", got, err)
	}
}
