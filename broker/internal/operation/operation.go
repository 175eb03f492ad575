package operation

import (
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// Observations are what the controller knows beyond the image when it steps the
// operations. Step reads no clock: Now is the present.
type Observations struct {
	Now time.Time
	// Progress is the latest report per partition and replica, for whoever shows
	// an operation. Step does not look at it: it decides on the image alone, where
	// a replica in the ISR is one that the leader saw caught up.
	Progress map[model.Partition]map[model.NodeID]ReplicaProgress
	Limits   Limits
	// Copying is how the replicas that are being added go on: see TrackCopies. One
	// without an entry does not stall.
	Copying map[Copy]Copying
	// Throttles are what nodes said of the data that they give to replicas outside the ISR.
	Throttles map[model.NodeID]Throttle
	// Bytes and Disk are those of placement.World. They are looked at only when
	// NeedsSizes says so.
	Bytes map[model.Partition]int64
	Disk  map[model.NodeID]placement.Disk
}

// Throttle is the bound of one node on such data, in bytes per second (0: none), and what it
// has given of late.
type Throttle struct{ MostBytes, GivenBytes int64 }

// ReplicaProgress is how far one replica has copied.
type ReplicaProgress struct {
	LogEnd       model.Offset
	LeaderLogEnd model.Offset
	Bytes        int64 // held by the replica
	InSync       bool
}

// Limits bound how many replica moves run at the same time, over all operations.
type Limits struct {
	MovesPerNode int // moves that touch one node, as source or target; 0 means DefaultMovesPerNode
	MovesTotal   int // 0 means DefaultMovesTotal
	// TargetGrace is how long an operation that waits for nothing else waits for
	// a fenced target before it gives the move up; 0 means DefaultTargetGrace.
	TargetGrace time.Duration
	// StallAfter is how long a replica may copy nothing before its move is taken for
	// stalled, as if its node were fenced; 0 means DefaultStallAfter.
	StallAfter time.Duration
	// MovesPerPlan is how many moves an operation gets at a time; 0 means MovesPerPlan.
	MovesPerPlan int
}

// The default limits.
const (
	DefaultMovesPerNode = 10
	DefaultMovesTotal   = 50
	DefaultTargetGrace  = 30 * time.Second
	DefaultStallAfter   = time.Minute
)

func (l Limits) withDefaults() Limits {
	if l.MovesPerNode <= 0 {
		l.MovesPerNode = DefaultMovesPerNode
	}
	if l.MovesTotal <= 0 {
		l.MovesTotal = DefaultMovesTotal
	}
	if l.TargetGrace <= 0 {
		l.TargetGrace = DefaultTargetGrace
	}
	if l.StallAfter <= 0 {
		l.StallAfter = DefaultStallAfter
	}
	if l.MovesPerPlan <= 0 {
		l.MovesPerPlan = MovesPerPlan
	}
	return l
}

// Finding is a finding of a preflight, as a plan has them.
type Finding = refusal.Finding

// Blocker is a finding that keeps a node from being removed or promoted; its
// severity is always error.
type Blocker = refusal.Finding

// QuorumView is what the controller knows about the metadata quorum. The zero
// value knows nothing, and nothing is safe under it.
type QuorumView struct {
	Controller model.NodeID // NoNode when unknown
	Voters     []Member
	Learners   []Member
	// Pending: a membership change is not committed yet.
	Pending bool
	// MinVoters is the fewest voters the operator allows; 0 means no explicit
	// floor (then going below 3 is a warning and every voter left must be live).
	MinVoters int
}

// Member is one member of the quorum as the controller sees it.
type Member struct {
	Node model.NodeID
	// Known: the controller has a current opinion on Alive. False is never safe.
	Known       bool
	Alive       bool          // answered within its lease, seen from the controller
	LastContact time.Duration // since the latest answer
	AppliedLag  uint64        // metadata entries it is behind the commit index
}

// Request is what a preflight judges.
type Request struct {
	Kind     metadata.OperationKind
	Node     model.NodeID    // unload, promote, remove
	Topic    model.TopicName // move
	To       model.NodeID    // move; 0: best other node
	Replicas bool            // move: replica data and not only leadership
	MaxMoves int             // rebalance
	Factor   int             // resize: replicas of each partition
}

// since is the age of a time in the metadata. One in the future was written by a controller with another clock, and
// counts as old: to wait until this clock gets there could take hours.
func since(then, now time.Time) time.Duration { return now.Sub(then).Abs() }
