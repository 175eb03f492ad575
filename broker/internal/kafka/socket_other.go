//go:build !linux || !(amd64 || arm64)

package kafka

import "github.com/ister-mq/ister/internal/platform"

// receive reads what a socket has now.
func receive(fd uintptr, b []byte) (int, error) { return platform.Receive(fd, b) }

// send writes what a socket takes now.
func send(fd uintptr, b []byte) (int, error) { return platform.Send(fd, b) }
