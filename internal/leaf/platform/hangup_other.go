//go:build unix && !linux && !darwin

package platform

import "golang.org/x/sys/unix"

// hangUpEvents are those that poll reports once the other end has closed a socket. These systems lack POLLRDHUP, and
// report only a reset.
const hangUpEvents = unix.POLLHUP | unix.POLLERR
