package fault

import (
	"fmt"
	"net"
	"testing"
)

func TestSockDiagAndProcNameTheSameSocket(t *testing.T) {
	conn := dial(t, echo(t, new(Network)))
	local, remote := conn.LocalAddr().(*net.TCPAddr).AddrPort(), conn.RemoteAddr().(*net.TCPAddr).AddrPort()
	inode, err := socketInode(local, remote)
	if err != nil {
		t.Skipf("this kernel has no sock_diag for TCP: %v", err)
	}
	var l look
	l.listSockets()
	if got, want := fmt.Sprintf("socket:[%d]", inode), l.sockets[connectionKey(local, remote)]; got != want {
		t.Errorf("sock_diag says %s, /proc/net/tcp says %q", got, want)
	}
}
