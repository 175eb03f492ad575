package objectstore

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/ister-mq/ister/internal/testkit/s3test"
	"github.com/ister-mq/ister/setups/porttest"
)

// realServer starts an S3 server and puts its keys into the environment, or skips the test.
func realServer(t *testing.T) *s3test.Server {
	t.Helper()
	server, err := s3test.New(t.Context(), s3test.Options{
		Dir: t.TempDir(), StagingDir: t.TempDir(), Address: porttest.Address(t), Log: t.Output(),
	})
	if errors.Is(err, s3test.ErrNotInstalled) {
		t.Skip(err)
	}
	mustWork(t, err)
	t.Cleanup(server.Stop)
	setAWS(t, nil)
	for _, pair := range server.Env() {
		name, value, _ := strings.Cut(pair, "=")
		t.Setenv(name, value)
	}
	return server
}

// forEachStore runs a test on an empty store of each kind and each purpose.
func forEachStore(t *testing.T, test func(t *testing.T, s Store)) {
	for kind, start := range map[string]func(t *testing.T) (before, after string){
		"directory": func(t *testing.T) (string, string) { return filepath.Join(t.TempDir(), "not", "there"), "" },
		"fake": func(t *testing.T) (string, string) {
			setAWS(t, someKeys)
			return "s3://backups/of", "?region=eu-1&endpoint=" + fakeService(t, nil)
		},
		"rclone": func(t *testing.T) (string, string) {
			bucket, options, _ := strings.Cut(realServer(t).Location(), "?")
			return bucket, "?" + options
		},
	} {
		t.Run(kind, func(t *testing.T) {
			before, after := start(t)
			for name, use := range map[string]purpose{"backups": forBackups, "brokers": forBrokers} {
				store, err := open(before+"/"+name+after, use)
				mustWork(t, err)
				t.Run(name, func(t *testing.T) { test(t, store) })
			}
		})
	}
}

func TestStoresKeepTheirContract(t *testing.T) {
	forEachStore(t, func(t *testing.T, s Store) {
		t.Run("objects", func(t *testing.T) { checkObjects(t, s) })
		t.Run("folders", func(t *testing.T) { checkFolders(t, s) })
		t.Run("ranges", func(t *testing.T) { checkRanges(t, s) })
		t.Run("parallel", func(t *testing.T) { checkParallelUse(t, s) })
	})
}

func checkObjects(t *testing.T, s Store) {
	ctx := t.Context()
	if found, err := s.List(ctx, "a/"); err != nil || len(found) > 0 {
		t.Error("an empty store has", found, err)
	}
	if _, err := s.Get(ctx, "a/1", nil); !errors.Is(err, ErrNotFound) {
		t.Error("an object that is not there:", err)
	}
	mustWork(t, s.Put(ctx, "ab/1", []byte("an object that is replaced")))
	for _, object := range []string{"a/2", "a/1", "ab/1"} {
		mustWork(t, s.Put(ctx, object, []byte("data of "+object)))
	}
	if found, err := s.List(ctx, "a/"); err != nil || fmt.Sprint(found) != "[{a/1 11} {a/2 11}]" {
		t.Error(found, err)
	}
	if b, err := s.Get(ctx, "ab/1", make([]byte, 100)); err != nil || string(b) != "data of ab/1" {
		t.Errorf("%q %v", b, err)
	}
	for range 2 { // the second time it is gone already
		mustWork(t, s.Delete(ctx, "a/1"))
	}
	if found, err := s.List(ctx, "a/"); err != nil || len(found) != 1 {
		t.Error("after a deletion there are", found, err)
	}
	mustWork(t, s.Delete(ctx, "a/2"))
	mustWork(t, s.Delete(ctx, "a"))
	mustWork(t, s.Put(ctx, "a/empty", nil))
	if b, err := s.Get(ctx, "a/empty", nil); err != nil || len(b) > 0 {
		t.Errorf("an empty object: %q %v", b, err)
	}
}

func checkFolders(t *testing.T, s Store) {
	for _, name := range []string{"f/a/1", "f/a/deep/1", "f/a-b/1", "f/object", "ff/c/1"} {
		mustWork(t, s.Put(t.Context(), name, []byte("x")))
	}
	for folder, want := range map[string]string{"f/": "f/a-b/ f/a/", "f/a/": "f/a/deep/", "f/a-b/": "", "none/": ""} {
		if got, err := s.Folders(t.Context(), folder); err != nil || strings.Join(got, " ") != want {
			t.Errorf("%s: got %q, %v, expected %q", folder, got, err, want)
		}
	}
}

func checkRanges(t *testing.T, s Store) {
	const data = "0123456789"
	mustWork(t, s.Put(t.Context(), "r/1", []byte(data)))
	for _, r := range [][2]int64{{0, 1}, {0, 10}, {3, 4}, {9, 1}} {
		if b, err := s.GetRange(t.Context(), "r/1", r[0], r[1]); err != nil || string(b) != data[r[0]:][:r[1]] {
			t.Errorf("%v: got %q, %v", r, b, err)
		}
	}
	for _, r := range [][2]int64{{0, 11}, {9, 2}, {10, 1}, {50, 1}} {
		if b, err := s.GetRange(t.Context(), "r/1", r[0], r[1]); !errors.Is(err, ErrTooShort) {
			t.Errorf("%v: got %q, %v, expected ErrTooShort", r, b, err)
		}
	}
	for _, r := range [][2]int64{{-1, 1}, {0, 0}, {1, -1}, {math.MaxInt64, 2}} {
		if b, err := s.GetRange(t.Context(), "r/1", r[0], r[1]); err == nil || errors.Is(err, ErrTooShort) {
			t.Errorf("%v: got %q, %v, expected an error about the range", r, b, err)
		}
	}
	if _, err := s.GetRange(t.Context(), "r/2", 0, 1); !errors.Is(err, ErrNotFound) {
		t.Error("an object that is not there:", err)
	}
}

func checkParallelUse(t *testing.T, s Store) {
	const writers = 32
	var all sync.WaitGroup
	for i := range writers {
		all.Go(func() {
			name, data := fmt.Sprintf("p/%d/%d", i%4, i), bytes.Repeat([]byte{byte(i)}, 70_000)
			err := s.Put(t.Context(), name, data)
			got, readErr := s.GetRange(t.Context(), name, 1, int64(len(data)-1))
			if err != nil || readErr != nil || !bytes.Equal(got, data[1:]) {
				t.Errorf("%s: got %d bytes, %v, %v", name, len(got), err, readErr)
			}
		})
	}
	all.Wait()
	if found, err := s.List(t.Context(), "p/"); err != nil || len(found) != writers {
		t.Error(found, err)
	}
}

func TestRealServerThatIsAwayOrRefusesSaysWhatToDo(t *testing.T) {
	server, ctx := realServer(t), t.Context()
	s := openRemote(t, server.Location())
	mustWork(t, s.Put(ctx, "a/1", []byte("kept")))
	server.Stop()
	_, err := s.GetRange(ctx, "a/1", 0, 4)
	expectFailure(t, err, Unavailable, "read remote store object from bucket")
	mustWork(t, server.Start(ctx))
	if b, err := s.Get(ctx, "a/1", nil); err != nil || string(b) != "kept" {
		t.Errorf("after a restart: %q, %v", b, err)
	}

	_, err = openRemote(t, strings.Replace(server.Location(), s3test.Bucket, "other", 1)).Get(ctx, "a/1", nil)
	expectFailure(t, err, Unusable, "create the bucket")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "wrong")
	expectFailure(t, openRemote(t, server.Location()).Put(ctx, "a/2", nil), Denied, "brokers need")
}

func TestUnfinishedFilesAreNoObjects(t *testing.T) {
	dir := t.TempDir()
	s, err := OpenBackups("file://" + dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, unfinished+"17"), []byte("half"), 0o600); err != nil {
		t.Fatal(err)
	}
	if found, err := s.List(t.Context(), ""); err != nil || len(found) > 0 {
		t.Error(found, err)
	}
}

func TestPlacesThatAreNone(t *testing.T) {
	setAWS(t, nil)
	for _, place := range []string{
		"", "ftp://host/x", "file://", "s3://", "s3:/bucket/x", "s3:bucket", "s3//bucket", "s3://minio:9000/bucket",
		"s3://key:secret@bucket/x", "s3://key:secret/+@bucket/x", "s3://bucket?endpoint=http://key:secret@host",
		"s3://bucket/?region=x&colour=red", "s3://bucket?plain=maybe", "s3://bucket?plain", "s3://bucket?endpoint=",
		"s3://bucket?endpoint=a;plain=true", "s3://bucket?endpoint=a&endpoint=b", "s3://bucket?region=a?endpoint=b",
		"s3://bucket/x&endpoint=a", "s3://bucket/x#endpoint=a", "s3://bucket?endpoint=https://a&plain=true",
		"s3://bucket?endpoint=ftp://a", "s3://bucket?endpoint=http://a/bucket",
	} {
		if s, err := OpenBackups(place); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q gave %T, %v", place, s, err)
		}
	}
}

func TestDirectoryThatCannotBeWrittenSaysWhatToDo(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	mustWork(t, os.WriteFile(file, nil, 0o600))
	err := directory{filepath.Join(file, "below"), forBackups}.Put(t.Context(), "x", nil)
	expectFailure(t, err, Unusable, "name a directory")
	for cause, reason := range map[error]Kind{
		syscall.EACCES: Denied, syscall.EROFS: Unusable,
		syscall.ENOSPC: Unavailable, syscall.EIO: Unavailable,
	} {
		err := directory{"/mnt/x", forBackups}.failed("write", &os.PathError{Op: "open", Path: "y", Err: cause})
		expectFailure(t, err, reason, "/mnt/x")
		if !errors.Is(err, cause) {
			t.Error("the cause is lost:", err)
		}
	}
}
