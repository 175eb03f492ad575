//go:build unix && (!linux || !(amd64 || arm64))

package kafka

import "syscall"

// receive reads what a socket has now.
func receive(fd uintptr, b []byte) (int, error) { return syscall.Read(int(fd), b) }

// send writes what a socket takes now.
func send(fd uintptr, b []byte) (int, error) { return syscall.Write(int(fd), b) }
