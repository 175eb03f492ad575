package operation

import (
	"time"

	"github.com/ister-mq/ister/broker/internal/bandwidth"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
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
	// Slow are the nodes that cannot keep up with their moves: see Lags.
	Slow SlowNodes
	// Throttles are what nodes said of the data that they give to replicas outside the ISR.
	Throttles map[model.NodeID]Throttle
	// Overdue is the node that has been down for so long that its replicas are to be rebuilt, or NoNode.
	Overdue model.NodeID
	// ToCopy tells how many bytes a new replica of a partition copies. Nil: no size is known.
	ToCopy func(*metadata.Partition) (bytes int64, isKnown bool)
	// Written tells the bytes a second that producers write to a partition. Nil: that is not known.
	Written func(model.Partition) int64
	// Sizes gathers the sizes of all replicas and disks. It is called only when an operation plans. Nil: none is known.
	Sizes func() placement.World
}

// Throttle is the bound of one node on such data, in bytes per second (0: none), and what it
// has given of late.
type Throttle struct {
	MostBytes, GivenBytes int64
	Load                  bandwidth.Load
}

// ReplicaProgress is how far one replica has copied.
type ReplicaProgress struct {
	LogEnd       model.Offset
	LeaderLogEnd model.Offset
	Bytes        int64 // held by the replica
	InSync       bool
}

// Limits bound how many replica moves run at the same time, over all operations. Bytes bound them too: see slots.go.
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
	DefaultMovesPerNode = 160
	DefaultMovesTotal   = 800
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

// since is the age of a time in the metadata. One in the future was written by a controller with another clock, and
// counts as old: to wait until this clock gets there could take hours.
func since(then, now time.Time) time.Duration { return now.Sub(then).Abs() }
