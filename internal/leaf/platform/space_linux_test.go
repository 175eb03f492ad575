package platform

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestSpaceIsCountedInFragments(t *testing.T) {
	virtiofs := unix.Statfs_t{Bsize: 1 << 20, Frsize: 4096, Blocks: 100, Bfree: 30, Bavail: 30}
	if total, free := spaceOf(virtiofs); total != 100*4096 || free != 30*4096 {
		t.Errorf("got %d of %d bytes free, want 30 of 100 blocks", free, total)
	}
}
