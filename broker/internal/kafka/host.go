package kafka

import (
	"context"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/model"
)

// Host is what a node tells of itself and of the cluster, beside metadata and records.
type Host interface {
	// Storage describes the directory with the node's replicas.
	Storage() dataapi.Storage
	// Producers lists the idempotent producers that the log of a replica here remembers.
	Producers(id model.Partition) ([]dataapi.Producer, error)
	// Quorum describes the metadata quorum. The controller is asked, which alone knows all of it.
	Quorum(ctx context.Context) (Quorum, error)
	// Recover has partitions without a leader led by the live copies that reach farthest, although
	// these may lack committed records. One error for each.
	Recover(ctx context.Context, ids []model.Partition) []error
}

// Quorum is the metadata quorum.
type Quorum struct {
	Controller model.NodeID
	Term       model.Term
	Committed  model.Index
	Members    []QuorumMember
}

// QuorumMember is a member of it.
type QuorumMember struct {
	Node  model.NodeID
	Voter bool
	// End is how far its log reaches; -1 is unknown.
	End int64
	// CaughtUp: it answers and has every entry.
	CaughtUp bool
}
