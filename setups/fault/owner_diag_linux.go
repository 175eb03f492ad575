package fault

import (
	"encoding/binary"
	"errors"
	"net/netip"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// Sizes and offsets in struct inet_diag_req_v2 and struct inet_diag_msg, see sock_diag(7).
const (
	diagRequestSize = 56
	diagPorts       = 8
	diagSource      = 12
	diagDestination = 28
	diagCookie      = 48
	diagInode       = 68
)

// socketInode looks up one TCP socket over IPv4 by its two addresses; the inode is 0 once its owner has closed it.
// netlink.SocketGet does the same by a dump, for which the kernel walks all sockets under a lock.
func socketInode(local, remote netip.AddrPort) (uint32, error) {
	query := make([]byte, diagRequestSize)
	query[0], query[1] = unix.AF_INET, unix.IPPROTO_TCP
	binary.BigEndian.PutUint16(query[diagPorts:], local.Port())
	binary.BigEndian.PutUint16(query[diagPorts+2:], remote.Port())
	copy(query[diagSource:], local.Addr().Unmap().AsSlice())
	copy(query[diagDestination:], remote.Addr().Unmap().AsSlice())
	binary.NativeEndian.PutUint64(query[diagCookie:], ^uint64(0)) // INET_DIAG_NOCOOKIE, twice
	request := nl.NewNetlinkRequest(nl.SOCK_DIAG_BY_FAMILY, 0)
	request.AddRawData(query)
	responses, err := request.Execute(unix.NETLINK_SOCK_DIAG, nl.SOCK_DIAG_BY_FAMILY)
	if err != nil {
		return 0, err
	}
	if len(responses) != 1 || len(responses[0]) < diagInode+4 {
		return 0, errors.New("sock_diag did not answer with one socket")
	}
	return binary.NativeEndian.Uint32(responses[0][diagInode:]), nil
}
