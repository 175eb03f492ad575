package controlplane

import (
	"time"

	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/operation"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// State is where the node stands with its cluster.
type State = membership.State

// The states of a node's identity.
const (
	StateFresh, StateForming  = membership.StateFresh, membership.StateForming
	StateMember, StateRemoved = membership.StateMember, membership.StateRemoved
)

// Timing holds the intervals; zero fields take the default.
type Timing struct {
	Heartbeat time.Duration // 100 ms
	Lease     time.Duration // 1.5 s: a node is fenced after so long without a heartbeat
	Tick      time.Duration // 100 ms: operations are stepped while they live
	Report    time.Duration // 500 ms: between reports while nothing moves
	// Prefer, 30 s: how long leaderships must have been away from preferred nodes
	// that are in sync before they are handed back, so that a node that keeps
	// failing does not get them.
	Prefer time.Duration
	// Balance, 30 s: how often the controller looks for uneven nodes, when it may even them out. The first time is
	// as long after its term began: by then all nodes have reported what they hold.
	Balance time.Duration
	// Patience is how many times as long as usual raft's timeouts are at the start.
	Patience int
}

func (t Timing) withDefaults() Timing {
	set := func(d *time.Duration, fallback time.Duration) {
		if *d <= 0 {
			*d = fallback
		}
	}
	set(&t.Heartbeat, 100*time.Millisecond)
	set(&t.Lease, metadata.UsualLease)
	set(&t.Tick, 100*time.Millisecond)
	set(&t.Report, 500*time.Millisecond)
	set(&t.Prefer, 30*time.Second)
	set(&t.Balance, operation.BalancingRound)
	return t
}

// ExitStatus values of an Error, stable for scripts.
const (
	ExitSuperseded    = 1  // another process has taken the node's place; a restart is safe
	ExitUsage         = 2  // the settings contradict each other
	ExitRemoved       = 10 // the node was removed from its cluster
	ExitWrongIdentity = 11 // the data directory belongs elsewhere
	ExitDataDirInUse  = 12 // another process has the data directory
	ExitAddressInUse  = 13 // a port is taken (used by node)
	ExitUnreadable    = 14 // the cluster writes what this build does not read
)

// Codes of an Error, stable.
const (
	CodeNodeRemoved = "NODE_REMOVED"
	// CodeMetadataUnreadable: the build does not read what the cluster writes.
	CodeMetadataUnreadable = string(refusal.LevelUnreadable)

	CodeWrongCluster   = "WRONG_CLUSTER"
	CodeWrongIdentity  = "WRONG_IDENTITY"
	CodeDuplicateNode  = "DUPLICATE_NODE"
	CodeDiskWiped      = "DISK_WIPED"
	CodeDataDirInUse   = "DATA_DIR_IN_USE"
	CodeDataDirDamaged = "DATA_DIR_DAMAGED"
	CodeDataDirForeign = "DATA_DIR_FOREIGN"
	CodeSeedMismatch   = "SEED_MISMATCH"
	// CodeDataDirUnwritable: the file system is read-only, or has failed a write that the node cannot do without.
	CodeDataDirUnwritable = "DATA_DIR_UNWRITABLE"
)

// Error is why a node cannot start or go on, with advice and an exit status.
type Error struct {
	Code       string
	Message    string
	Advice     string
	ExitStatus int
	Err        error // underlying fault, may be nil
}

// Error implements error.
func (e *Error) Error() string {
	s := e.Code + ": " + e.Message
	if e.Advice != "" {
		s += "; " + e.Advice
	}
	return s
}

// Unwrap gives the underlying fault.
func (e *Error) Unwrap() error { return e.Err }
