package practice

import "io/fs"

// isOwn is true, since each user has a temporary directory of their own.
func isOwn(fs.FileInfo) bool { return true }
