//go:build unix && !linux

package platform

import "golang.org/x/sys/unix"

// hangUpEvents are those that poll reports once the other end has closed a socket. These systems lack POLLRDHUP. macOS
// reports POLLHUP for an orderly close too, and the others only for a reset.
const hangUpEvents = unix.POLLHUP | unix.POLLERR
