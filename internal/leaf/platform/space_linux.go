package platform

import (
	"cmp"

	"golang.org/x/sys/unix"
)

// blockBytes is the unit in which statfs counts. Bsize is only the best size of a transfer: 1 MiB on virtiofs, whose
// blocks have 4 KiB.
func blockBytes(st unix.Statfs_t) int64 { return int64(cmp.Or(st.Frsize, st.Bsize)) }
