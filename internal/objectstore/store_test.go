package objectstore

import (
	"errors"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"
)

// stores gives one of each kind, empty.
func stores(t *testing.T) map[string]Store {
	t.Helper()
	service := s3mem.New()
	if err := service.CreateBucket("backups"); err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(gofakes3.New(service).Server())
	t.Cleanup(server.Close)
	setAWS(t, someKeys)
	out := map[string]Store{}
	for _, place := range []string{
		filepath.Join(t.TempDir(), "not", "there", "yet"),
		"s3://backups/of/ister?plain=true&region=eu-1&endpoint=" + strings.TrimPrefix(server.URL, "http://"),
	} {
		store, err := OpenBackups(place)
		if err != nil {
			t.Fatal(err)
		}
		out[fmt.Sprintf("%T", store)] = store
	}
	return out
}

func TestStoresKeepObjects(t *testing.T) {
	for name, s := range stores(t) {
		t.Run(name, func(t *testing.T) {
			ctx := t.Context()
			if found, err := s.List(ctx, "a/"); err != nil || len(found) > 0 {
				t.Error("an empty store has", found, err)
			}
			if _, err := s.Get(ctx, "a/1", nil); !errors.Is(err, ErrNotFound) {
				t.Error("an object that is not there:", err)
			}
			for _, object := range []string{"a/2", "a/1", "ab/1"} {
				if err := s.Put(ctx, object, []byte("data of "+object)); err != nil {
					t.Fatal(err)
				}
			}
			if found, err := s.List(ctx, "a/"); err != nil || fmt.Sprint(found) != "[{a/1 11} {a/2 11}]" {
				t.Error(found, err)
			}
			if b, err := s.Get(ctx, "ab/1", make([]byte, 100)); err != nil || string(b) != "data of ab/1" {
				t.Errorf("%q %v", b, err)
			}
			for range 2 { // the second time it is gone already
				if err := s.Delete(ctx, "a/1"); err != nil {
					t.Error(err)
				}
			}
			if found, err := s.List(ctx, "a/"); err != nil || len(found) != 1 {
				t.Error("after a deletion there are", found, err)
			}
		})
	}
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
		if expectFailure(t, err, reason, "/mnt/x"); !errors.Is(err, cause) {
			t.Error("the cause is lost:", err)
		}
	}
}
