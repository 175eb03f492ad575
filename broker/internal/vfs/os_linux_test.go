package vfs

import (
	"errors"
	"testing"
)

func TestFileSystemWithoutASizeIsNotFull(t *testing.T) {
	t.Parallel()
	if space, err := (OS{}).Space("/proc"); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("got %+v, %v", space, err)
	}
}
