package fault

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
)

const canTellOwners = true

// connectionKey names a connection by the address of its dialling end, which its line in /proc/net/tcp has first.
func connectionKey(far, near netip.AddrPort) string { return hexAddress(far) + " " + hexAddress(near) }

func (l *look) take(processes map[int]string) {
	l.sockets, l.names = make(map[string]string), make(map[string]string)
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
