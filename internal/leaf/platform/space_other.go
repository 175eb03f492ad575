//go:build unix && !linux

package platform

import "golang.org/x/sys/unix"

// blockBytes is the unit in which statfs counts. Its type differs between systems.
func blockBytes(st unix.Statfs_t) int64 { return int64(st.Bsize) }
