//go:build unix

package platform

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestReservedBlocksDoNotCountAsUsed(t *testing.T) {
	total, free := spaceOf(unix.Statfs_t{Bsize: 4096, Blocks: 250, Bfree: 195, Bavail: 35})
	if total != 90*4096 || free != 35*4096 {
		t.Errorf("got %d of %d bytes free, want 35 of 90 blocks", free, total)
	}
}
