//go:build !linux

package fault

import (
	"net/netip"
	"os/exec"
	"strconv"
	"strings"
)

// lsof comes with macOS.
var lsof, errNoLsof = exec.LookPath("lsof")

var canTellOwners = errNoLsof == nil

// connectionKey names a connection as lsof does for its dialling end.
func connectionKey(far, near netip.AddrPort) string { return far.String() + "->" + near.String() }

func (l *look) socket(far, near netip.AddrPort) string { return l.sockets[connectionKey(far, near)] }

func (l *look) take(processes map[int]string) {
	l.sockets, l.names = make(map[string]string), make(map[string]string)
	var pids []string
	for pid, name := range processes {
		pids = append(pids, strconv.Itoa(pid))
		l.names[strconv.Itoa(pid)] = name
	}
	if len(pids) == 0 {
		return
	}
	// lsof fails when one of the processes has ended, and still lists the connections of the others.
	out, _ := exec.Command(lsof, "-n", "-P", "-w", "-Fpn", "-a", "-iTCP", "-p", strings.Join(pids, ",")).Output()
	var pid string
	for _, field := range strings.Fields(string(out)) {
		switch field[0] {
		case 'p':
			pid = field[1:]
		case 'n':
			l.sockets[field[1:]] = pid
		}
	}
}
