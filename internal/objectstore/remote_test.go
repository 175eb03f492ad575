package objectstore

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"
)

func openRemote(t *testing.T, place string) Store {
	t.Helper()
	store, err := OpenRemote(place)
	mustWork(t, err)
	return store
}

// fakeService has the bucket "backups" and returns its URL. A request goes to front first, which may answer it.
func fakeService(t *testing.T, front func(http.ResponseWriter, *http.Request) (isAnswered bool)) string {
	t.Helper()
	memory := s3mem.New()
	mustWork(t, memory.CreateBucket("backups"))
	service := gofakes3.New(memory).Server()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if front == nil || !front(w, r) {
			service.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func fakeRemote(t *testing.T, front func(http.ResponseWriter, *http.Request) bool) Store {
	t.Helper()
	setAWS(t, someKeys)
	return openRemote(t, "s3://backups?region=r&endpoint="+fakeService(t, front))
}

func TestUploadsCarryTheCheapestChecksumThatTheServiceVerifies(t *testing.T) {
	const header = "X-Amz-Checksum-Crc32c"
	for behaviour, want := range map[string]string{
		"verifies": "crc crc ", "ignores": "crc md5 md5 ", "rejects": "crc md5 md5 ",
	} {
		sent := make(chan string, 10)
		s := fakeRemote(t, func(w http.ResponseWriter, r *http.Request) bool {
			if r.Header.Get("Content-MD5") != "" {
				sent <- "md5 "
			}
			if r.Header.Get(header) != "4waSgw==" { // the check value of CRC32C
				return false
			}
			sent <- "crc "
			switch behaviour {
			case "verifies":
				w.Header().Set(header, r.Header.Get(header))
			case "rejects":
				w.WriteHeader(http.StatusNotImplemented)
			}
			return behaviour == "rejects"
		})
		for range 2 {
			mustWork(t, s.Put(t.Context(), "x", []byte("123456789")))
		}
		got := ""
		for len(sent) > 0 {
			got += <-sent
		}
		if got != want {
			t.Errorf("a service that %s CRC32C: got %q, expected %q", behaviour, got, want)
		}
	}
}

func TestRealServerRefusesAnUploadThatWasDamagedOnTheWay(t *testing.T) {
	server := realServer(t)
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: server.Address()})
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // The server refuses a body that is cut short, too.
		r.Body = io.NopCloser(bytes.NewReader(bytes.ReplaceAll(body, []byte("whole"), []byte("wrong"))))
		forward.ServeHTTP(w, r)
	}))
	defer proxy.Close()
	s := openRemote(t, strings.Replace(server.Location(), "http://"+server.Address(), proxy.URL, 1))
	expectFailure(t, s.Put(t.Context(), "a/1", []byte("whole")), Unavailable, "try again")
	mustWork(t, s.Put(t.Context(), "a/2", []byte("other")))
}

func TestResponseThatIsNotTheRangeIsAnError(t *testing.T) {
	for _, one := range []struct {
		contentRange, length, body string
		kind                       Kind
		words                      string
	}{
		{"bytes 2-5/10", "4", "23", Unavailable, "unexpected EOF"},
		{"bytes 2-5/10", "2", "23", Unavailable, "unexpected EOF"},
		{"bytes 2-3/10", "2", "23", Unavailable, "got the bytes 2 to 3"},
		{"bytes 0-3/*", "4", "0123", Unavailable, "got the bytes 0 to 3"},
		{"rows", "4", "2345", Unavailable, "Content-Range"},
		{"", "10", "0123456789", Unusable, "range requests"},
	} {
		s := fakeRemote(t, func(w http.ResponseWriter, _ *http.Request) bool {
			w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
			w.Header().Set("Content-Range", one.contentRange)
			w.Header().Set("Content-Length", one.length)
			_, _ = io.WriteString(w, one.body)
			return true
		})
		_, err := s.GetRange(t.Context(), "x", 2, 4)
		expectFailure(t, err, one.kind, one.words)
		if one.length == "4" && one.body == "23" {
			_, err = s.Get(t.Context(), "x", nil)
			expectFailure(t, err, Unavailable, "unexpected EOF")
		}
	}
}

func TestThrottledRequestIsRepeatedOnce(t *testing.T) {
	var requests atomic.Int32
	s := fakeRemote(t, func(w http.ResponseWriter, _ *http.Request) bool {
		requests.Add(1)
		w.WriteHeader(http.StatusServiceUnavailable)
		return true
	})
	expectFailure(t, s.Put(t.Context(), "x", []byte("1")), Unavailable, "try again")
	if requests.Load() != 2 {
		t.Errorf("got %d requests, expected 2", requests.Load())
	}
}

// The service answers only when all requests of a round have come, so each round needs that many connections.
func TestParallelRequestsKeepTheirConnections(t *testing.T) {
	const parallel = 32
	var arrived sync.WaitGroup
	var connections sync.Map
	var opened atomic.Int32
	s := fakeRemote(t, func(_ http.ResponseWriter, r *http.Request) bool {
		if _, isKnown := connections.LoadOrStore(r.RemoteAddr, true); !isKnown {
			opened.Add(1)
		}
		arrived.Done()
		arrived.Wait()
		return false
	})
	for range 2 {
		var all sync.WaitGroup
		arrived.Add(parallel)
		for range parallel {
			all.Go(func() {
				if err := s.Delete(t.Context(), "x"); err != nil {
					t.Error(err)
				}
			})
		}
		all.Wait()
	}
	if opened.Load() != parallel {
		t.Errorf("got %d connections, expected %d", opened.Load(), parallel)
	}
}

func TestUnmountedDirectoryIsAwayAndNotEmpty(t *testing.T) {
	for name, leave := range map[string]func(root string) error{
		"missing": func(string) error { return nil },
		"empty":   func(root string) error { return os.Mkdir(root, 0o700) },
		"loop":    func(root string) error { return os.Symlink(root, root) },
	} {
		t.Run(name, func(t *testing.T) {
			ctx, root := t.Context(), filepath.Join(t.TempDir(), "store")
			s := openRemote(t, root)
			mustWork(t, s.Put(ctx, "a/1", []byte("kept")))
			mustWork(t, errors.Join(os.Rename(root, root+".away"), leave(root)))
			_, getErr := s.Get(ctx, "a/1", nil)
			_, rangeErr := s.GetRange(ctx, "a/1", 0, 1)
			_, listErr := s.List(ctx, "a/")
			for _, err := range []error{getErr, rangeErr, listErr, s.Put(ctx, "a/2", nil), s.Delete(ctx, "a/1")} {
				expectFailure(t, err, Unavailable, "mount")
				if errors.Is(err, ErrNotFound) {
					t.Error("an object is taken for lost:", err)
				}
			}
			if written, _ := os.ReadDir(root); len(written) > 0 {
				t.Error("below the mount point there are", written)
			}
			mustWork(t, errors.Join(os.RemoveAll(root), os.Rename(root+".away", root)))
			if b, err := s.Get(ctx, "a/1", nil); err != nil || string(b) != "kept" {
				t.Errorf("mounted again: %q, %v", b, err)
			}
		})
	}
}

// Opening a named pipe blocks as a file on a dead NFS server does.
func TestReadOfAHangingDirectoryEndsWithItsContext(t *testing.T) {
	root := t.TempDir()
	pipe := filepath.Join(root, "x")
	mustWork(t, syscall.Mkfifo(pipe, 0o600))
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	_, err := openRemote(t, root).Get(ctx, "x", nil)
	expectFailure(t, err, Unavailable, "deadline")
	writer, err := os.OpenFile(pipe, os.O_RDWR, 0) // It lets the call that was left behind end.
	mustWork(t, err)
	mustWork(t, writer.Close())
}

func TestBrokersRemoveWhatKilledUploadsLeftAndEmptyFolders(t *testing.T) {
	ctx, root := t.Context(), t.TempDir()
	old, recent := filepath.Join(root, staging, unfinished+"1"), filepath.Join(root, staging, unfinished+"2")
	then := time.Now().Add(-abandonedAfter - time.Minute)
	mustWork(t, errors.Join(os.Mkdir(filepath.Dir(old), 0o700), os.WriteFile(old, nil, 0o600),
		os.WriteFile(recent, nil, 0o600), os.Chtimes(old, then, then)))
	s := openRemote(t, root)
	mustWork(t, errors.Join(s.Put(ctx, "a/1", nil), s.Put(ctx, "b/1", nil)))
	mustWork(t, errors.Join(s.Delete(ctx, "a/1"), s.Delete(ctx, "a"), s.Delete(ctx, "b")))
	left, _ := filepath.Glob(filepath.Join(root, "*", "*"))
	if _, err := os.Stat(filepath.Join(root, "a")); err == nil || len(left) != 2 || left[0] != recent {
		t.Errorf("got the files %q and the folder a (%v), expected %s and b/1", left, err, recent)
	}
}
