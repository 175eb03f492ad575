package node

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"
)

func loadRemoteStore(location string) (Config, error) {
	return Load(Sources{Flag: from(map[string]string{"data-dir": "data", remoteStoreSetting: location})})
}

func TestRemoteDirectoryIsMadeAbsolute(t *testing.T) {
	for location, dir := range map[string]string{
		"store": "store", "file://store": "store", "data-store": "data-store", "data/..": ".", "./~": "~",
	} {
		want, err := filepath.Abs(dir)
		if err != nil {
			t.Fatal(err)
		}
		if c, err := loadRemoteStore(location); err != nil || c.RemoteStore != want {
			t.Errorf("%s: got %s and error %v, want %s", location, c.RemoteStore, err, want)
		}
	}
}

func TestSlipsInTheRemoteStoreAreRefused(t *testing.T) {
	for location, want := range map[string]string{
		"data":              "is in --data-dir",
		"./data/store":      "is in --data-dir",
		"file://data/logs":  "is in --data-dir",
		"~/store":           "give its whole path",
		" ":                 "give its whole path",
		"s3:/bucket":        "expected a directory or s3://BUCKET/PREFIX",
		"s3://k:hunter2@b/": "AWS_SECRET_ACCESS_KEY",
	} {
		_, err := loadRemoteStore(location)
		if !errors.As(err, new(*UsageError)) || !strings.Contains(err.Error(), want) ||
			strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: got %v, want wrong usage with %q and no secret", location, err, want)
		}
	}
}
