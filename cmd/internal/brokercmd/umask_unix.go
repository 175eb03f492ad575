//go:build unix

package brokercmd

import "syscall"

// keepFilesPrivate makes every file that the broker writes its user's own, those of
// the libraries below it included.
func keepFilesPrivate() { syscall.Umask(0o077) }
