package metadata

import (
	"fmt"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

func init() {
	registerCommand(&SetLease{}, "set_lease", ControllerOnly)
	registerRecord(&LeaseChanged{}, "lease_changed")
}

// UsualLease is the length of a node's lease on fast links.
const UsualLease = 1500 * time.Millisecond

// LongestLease is the longest lease that a node may hold.
func (im *Image) LongestLease(id model.NodeID) time.Duration {
	if n := im.Nodes[id]; n != nil {
		return max(UsualLease, n.Lease)
	}
	return UsualLease
}

// SetLease records how long a lease of a node may be, which every later controller has to wait out before it fences
// that node for silence.
type SetLease struct {
	ID model.NodeID `json:"id"`
	// Lease is zero for the usual one.
	Lease time.Duration `json:"lease,omitempty"`
}

// decide writes a record even if the node has that lease. An earlier change with an unknown outcome may still be on its
// way through the log, and only a record after it proves which one counts.
func (c *SetLease) decide(im *Image, _ Env) (Decision, error) {
	if im.Nodes[c.ID] == nil {
		return Decision{}, nodeNotFound(c.ID)
	}
	if c.Lease < 0 {
		return Decision{}, refusal.New(refusal.InvalidArgument, c.ID,
			fmt.Sprintf("the lease of node %d is %v, expected zero or more", c.ID, c.Lease), "correct the lease")
	}
	return Decision{Records: []Record{&LeaseChanged{ID: c.ID, Lease: c.Lease}}}, nil
}

// LeaseChanged sets Node.Lease.
type LeaseChanged struct {
	ID    model.NodeID  `json:"id"`
	Lease time.Duration `json:"lease,omitempty"`
}

func (r *LeaseChanged) apply(d *draft) {
	if n := d.image.Nodes[r.ID]; n != nil {
		changed := *n
		changed.Lease = r.Lease
		own(&d.nodes, &d.image.Nodes)[r.ID] = &changed
	}
}
