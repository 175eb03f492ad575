package fault

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
)

const canTellOwners = true

// hasSockDiag is set once the kernel has found a socket by sock_diag.
var hasSockDiag atomic.Bool

// connectionKey names a connection by the address of its dialling end, which its line in /proc/net/tcp has first.
func connectionKey(far, near netip.AddrPort) string { return hexAddress(far) + " " + hexAddress(near) }

// socket names the dialling end of a connection. It asks the kernel for that one socket: to list all of them, thousands
// on a busy machine, can take longer than brokers wait for a handshake. The list serves kernels without sock_diag.
func (l *look) socket(far, near netip.AddrPort) string {
	inode, err := socketInode(far, near)
	if err == nil {
		hasSockDiag.Store(true)
		return fmt.Sprintf("socket:[%d]", inode)
	}
	if hasSockDiag.Load() && errors.Is(err, os.ErrNotExist) {
		return "" // The caller has reset the connection.
	}
	l.listed.Do(l.listSockets)
	return l.sockets[connectionKey(far, near)]
}

func (l *look) listSockets() {
	l.sockets = make(map[string]string)
	data, err := os.ReadFile("/proc/net/tcp")
	if err != nil {
		return
	}
	for line := range strings.Lines(string(data)) {
		// A connection that nobody has any more has no socket.
		if fields := strings.Fields(line); len(fields) >= 10 && fields[9] != "0" {
			l.sockets[fields[1]+" "+fields[2]] = "socket:[" + fields[9] + "]"
		}
	}
}

func (l *look) take(processes map[int]string) {
	l.names = make(map[string]string)
	for pid, name := range processes {
		dir := fmt.Sprintf("/proc/%d/fd", pid)
		entries, err := os.ReadDir(dir)
		if err != nil {
			continue // it has ended
		}
		for _, e := range entries {
			if target, err := os.Readlink(filepath.Join(dir, e.Name())); err == nil && strings.HasPrefix(target, "socket:") {
				l.names[target] = name
			}
		}
	}
}

// hexAddress is an IPv4 address as /proc/net/tcp has it, in the byte order of
// the machine.
func hexAddress(a netip.AddrPort) string {
	ip := a.Addr().Unmap()
	if !ip.Is4() {
		return ""
	}
	bytes := ip.As4()
	return fmt.Sprintf("%08X:%04X", binary.NativeEndian.Uint32(bytes[:]), a.Port())
}
