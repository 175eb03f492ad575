package placement

import (
	"fmt"
	"slices"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// World is everything the planner looks at: the image and what nodes reported
// about their disks. Bytes and Disk may lack entries; a plan made without them
// says so in its findings.
type World struct {
	Image *metadata.Image
	// Bytes is the size of one replica of each partition, in bytes.
	Bytes map[model.Partition]int64
	Disk  map[model.NodeID]Disk
	// Tails has the tiered partitions, as their leaders reported them. Held is what each node has on its disk; it is
	// there only with Tails, since replicas of other partitions are all of one size.
	Tails map[model.Partition]Tail
	Held  map[model.NodeID]int64
	// Traffic has the smoothed traffic of each partition. An idle partition has no entry. Nil means that no traffic is
	// known at all. See RackReadsOf for its other keys.
	Traffic map[model.Partition]Traffic
	// Peaks has the highest traffic of each partition in the last day, as far as it is known.
	Peaks map[model.Partition]Traffic
	// Unmeasured has the partitions whose traffic is unknown. They are not idle.
	Unmeasured map[model.Partition]bool
	// Unreachable has the nodes that clients cannot reach. They are given no leaderships.
	Unreachable map[model.NodeID]bool
	// Avoid are nodes that failed to take a partition of late. They get it only where no
	// other node can.
	Avoid map[model.Partition][]model.NodeID
	// IsSaturated says that a node holds its producers back. A plan then gives up a little width to end sooner.
	IsSaturated bool
	// Foreign is what only a cluster that is not Ister has.
	Foreign Foreign
}

// Traffic is what clients ask of one partition, per second. Replication is not in it, since it follows from Written.
type Traffic struct {
	Written  int64 `json:"w,omitempty"` // bytes
	Read     int64 `json:"r,omitempty"` // bytes
	Requests int64 `json:"q,omitempty"` // that wrote or read records
}

// Plus is the sum of two.
func (t Traffic) Plus(o Traffic) Traffic {
	return Traffic{t.Written + o.Written, t.Read + o.Read, t.Requests + o.Requests}
}

// Sent is what the leader of so many replicas sends to consumers and followers, in bytes per second.
func (t Traffic) Sent(replicas int) int64 { return t.Read + t.Written*int64(max(0, replicas-1)) }

// Foreign are further bounds of a plan. The zero value is none.
type Foreign struct {
	// Fixed partitions count, and do not change. Closed nodes count, and get no new replica.
	Fixed  map[model.Partition]bool
	Closed map[model.NodeID]bool
	// Rooms has the bytes that each log directory of a node may still take. A replica has to fit into one of them.
	Rooms map[model.NodeID][]int64
	// IsRacklessUnknown says that a node without a rack may be in any of the racks.
	IsRacklessUnknown bool
	// IsTrafficSampled says that traffic is estimated from a few samples, and not metered.
	IsTrafficSampled bool
	// ElectsFirstOnly says that a new leader has to become the first replica.
	ElectsFirstOnly bool
}

// Tail is the part of a tiered replica that is not in the remote store. A new replica copies only that.
type Tail struct {
	Bytes int64 `json:"b"`
	// LocalStart is where the replica's local log starts.
	LocalStart model.Offset `json:"s,omitempty"`
	// CopiesAll reports that a new replica has to copy the whole local log, since the store may have lost it.
	CopiesAll bool `json:"a,omitempty"`
	// LocalBytes is the size of that log. Reports have it in another place.
	LocalBytes int64 `json:"-"`
}

// BytesToCopy is what a new replica of a partition copies, as far as it is known.
func (w World) BytesToCopy(id model.Partition) int64 {
	if tail, isTiered := w.Tails[id]; isTiered && !tail.CopiesAll {
		return tail.Bytes
	}
	return w.Bytes[id]
}

// Options bound a rebalance.
type Options struct {
	// MaxMoves is the most partitions that the plan touches; 0 means no bound.
	MaxMoves int
	// IsUnasked marks a plan that the cluster makes by itself, again and again. It takes a larger imbalance to begin.
	IsUnasked bool
	// GoesOn marks the rest of a plan that MaxMoves cut short. It counts as begun, or it would stop halfway.
	GoesOn bool
	// Filled, if set, is a node that gives up no replica or leadership for balance. A caller that runs only the moves to
	// that node would otherwise run one half of an exchange.
	Filled model.NodeID
}

func (o Options) check() error {
	if o.MaxMoves < 0 {
		return refusal.New(refusal.InvalidArgument, "max-moves",
			fmt.Sprintf("max moves is %d, expected 0 (no bound) or more", o.MaxMoves), "")
	}
	return nil
}

// Plan is a computed change that has not started: a value. It holds at most one
// move per partition. Accepting it (metadata.StartOperation, fenced on
// PlacementRevision) makes an operation of it.
type Plan struct {
	Kind metadata.OperationKind
	// Subject is a node id or a topic's full name; "" for a rebalance or a heal.
	Subject string
	// Node is the node that an unload empties; otherwise NoNode.
	Node model.NodeID

	Moves []*metadata.Move // in the order to run them
	// Goals has the goal behind each of the first moves of a rebalance.
	Goals map[model.Partition]Goal `json:",omitempty"`

	Before, After     Balance
	PlacementRevision model.Revision
	Findings          []Finding // errors first, then warnings, then information

	ReplicaMoves int   // replicas that get a new home
	LeaderMoves  int   // partitions that get another leader
	MovesLeft    int   `json:",omitempty"` // that MaxMoves cut off
	BytesMoved   int64 // to copy, as far as sizes are known
}

// Empty reports a plan with nothing to do.
func (p Plan) Empty() bool { return len(p.Moves) == 0 }

// Has reports whether a finding of this severity is in the plan.
func (p Plan) Has(s Severity) bool {
	return slices.ContainsFunc(p.Findings, func(f Finding) bool { return f.Severity == s })
}

// Severity says how much a finding matters.
type Severity = refusal.Severity

// The severities of package refusal.
const (
	SeverityError   = refusal.SeverityError
	SeverityWarning = refusal.SeverityWarning
	SeverityInfo    = refusal.SeverityInfo
)

// Codes that only findings use; errors use the codes of package refusal.
const (
	// LeadersOnly: an unload hands leadership away but keeps replicas for want of
	// another home.
	LeadersOnly refusal.Reason = "LEADERS_ONLY"
	// PlanTruncated: MaxMoves cut the plan short.
	PlanTruncated refusal.Reason = "PLAN_TRUNCATED"
	// BelowShare: a new node ends with less than its share.
	BelowShare refusal.Reason = "BELOW_SHARE"
	// Uneven: nothing that keeps the goals would even things out any further.
	Uneven refusal.Reason = "UNEVEN"
)

// Finding is one thing that a planner or a preflight noticed.
type Finding = refusal.Finding
