package kafka

import (
	"context"

	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/txn"
)

// Groups coordinates consumer groups. A node answers for the groups whose partition of
// the internal topic it leads, and refuses others with NOT_COORDINATOR. No method waits, except a
// moment for a coordinator that is loading: what takes time is answered by done, which is called
// exactly once, from any goroutine, possibly before the method returns. Requests and their bytes are not used after done.
type Groups interface {
	StreamsGroups

	// GroupCoordinator is the node that coordinates a group. It is the only method that
	// waits: the first call of a cluster creates the internal topic.
	GroupCoordinator(ctx context.Context, id group.ID) (model.NodeID, error)

	JoinGroup(req *group.JoinRequest, done func(group.Joined, error))
	SyncGroup(req *group.SyncRequest, done func(group.Synced, error))
	Heartbeat(caller group.Caller) error
	// Beat is a heartbeat of a member whose partitions the coordinator assigns.
	Beat(b *group.Beat, done func(group.Beaten, error))
	// LeaveGroup gives one error for each member that leaves, or one for all.
	LeaveGroup(id group.ID, leaving []group.Leaving, done func([]error, error))

	// CommitOffsets gives one error for each offset, or one for all.
	CommitOffsets(req *group.CommitRequest, done func([]error, error))
	// GroupOffsets gives what the group committed for the partitions, those without a
	// commit left out; for all partitions when the list is nil. A caller that names a member has
	// to be one.
	GroupOffsets(caller group.Caller, positions []group.TopicPartition, done func([]group.Commit, error))
	// OffsetsPartition is the partition of the internal topic that holds a group's offsets. It waits as GroupCoordinator does.
	OffsetsPartition(ctx context.Context, id group.ID) (model.TopicPartition, error)
	// CommitInTransaction is CommitOffsets in the transaction with this number, by its coordinator.
	CommitInTransaction(req *group.CommitRequest, caller txn.Caller, number int64, done func([]error, error))
	// IsUnstable reports whether an open transaction may change what the group committed for a partition; nil: for any.
	IsUnstable(id group.ID, at *group.TopicPartition) (bool, error)
	DeleteOffsets(id group.ID, positions []group.TopicPartition, done func([]error, error))

	// ShareStarts lists where a share group is, and SetShareStarts has one without members go on
	// elsewhere; share.NoStart forgets where it was.
	ShareStarts(ctx context.Context, id group.ID) ([]group.ShareStart, error)
	SetShareStarts(id group.ID, starts map[model.Partition]model.Offset, done func(error))

	// DeleteShareStarts has a share group without members begin anew in topics, with one error for each or one for all.
	DeleteShareStarts(id group.ID, topics []model.TopicID, done func([]error, error))
	// DescribeGroup describes one that does not exist as Dead, with GROUP_NOT_FOUND.
	DescribeGroup(id group.ID) (group.Description, error)
	// ListGroups lists the groups that this node coordinates.
	ListGroups() ([]group.Listed, error)
	DeleteGroup(id group.ID, done func(error))
}
