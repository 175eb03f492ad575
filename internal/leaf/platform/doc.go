// Package platform holds the system calls that differ between Linux, macOS and Windows, so that the rest of the
// repository compiles for all three. A call that a system lacks returns errors.ErrUnsupported.
//
// What macOS uses is plain Unix. It also builds on Linux, where `make portable` runs it.
//
// File map:
//
//	doc.go          this page
//	process*.go     process groups, sessions, signals and the shell
//	cache*.go       the page cache, and what files cost the disk
//	cpu*.go         the processor time that this process has used, and could get
//	crash*.go       how a crash ends the process
//	inspect*.go     when a process started, and whether it is stopped
//	waits*.go       how long threads have waited for a processor
//	descriptor*.go  locks and durable directories
//	space*.go       the size and free space of a file system
//	hangup*.go      whether the other end has closed a socket
//	transfer*.go    sockets that never wait
package platform
