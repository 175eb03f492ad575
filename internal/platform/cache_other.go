//go:build !linux

package platform

import "os"

// Uncache does nothing, since this system takes no such advice.
func Uncache(*os.File, int64, int64) {}
