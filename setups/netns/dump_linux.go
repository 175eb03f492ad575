package netns

import (
	"errors"

	"github.com/vishvananda/netlink"
)

// dumpTries bounds how often the kernel is asked for one list.
const dumpTries = 100

// wholeDump asks the kernel for a list until no change has interrupted it. Other programs change links and routes at any
// time, and so does the kernel while it dismantles a namespace.
func wholeDump[T any](dump func() ([]T, error)) (all []T, err error) {
	for range dumpTries {
		all, err = dump()
		if !errors.Is(err, netlink.ErrDumpInterrupted) {
			break
		}
	}
	return all, err
}
