package platform

import "golang.org/x/sys/unix"

// hangUpEvents are those that poll reports once the other end has closed a socket. macOS lacks POLLRDHUP, and reports
// POLLHUP for an orderly close too.
const hangUpEvents = unix.POLLHUP | unix.POLLERR
