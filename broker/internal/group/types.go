package group

import (
	"bytes"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
)

// ID names a group.
type ID string

// NameMax is the most bytes of a name that Kafka's records have room for. A longer one could be written and
// not be read again, and its whole partition with it.
const NameMax = 1<<15 - 1

// MemberID names one life of a member. The coordinator gives it.
type MemberID string

// InstanceID is the name that a static member keeps over restarts (KIP-345); "" for
// dynamic members.
type InstanceID string

// Generation counts the rebalances of a group. Where the coordinator assigns partitions it is
// called an epoch, and each member has its own.
type Generation int32

// NoGeneration is sent by those who commit without being a member.
const NoGeneration Generation = -1

// Ticket is the caller's name for a request that is answered later; 0 is none.
type Ticket uint64

// Protocol is one way of assigning partitions that a member supports, with what the
// member tells the group's leader under it.
type Protocol struct {
	Name     string
	Metadata []byte
}

func (p Protocol) equal(other Protocol) bool {
	return p.Name == other.Name && bytes.Equal(p.Metadata, other.Metadata)
}

// JoinRequest asks to be in the next generation.
type JoinRequest struct {
	Group    ID
	Member   MemberID // "" at the first time
	Instance InstanceID
	// NewMember is the id that the member gets if it has none yet.
	NewMember            MemberID
	ClientID, ClientHost string
	SessionTimeout       time.Duration
	RebalanceTimeout     time.Duration
	ProtocolType         string
	Protocols            []Protocol // the preferred one first
	// NeedsID: a dynamic member without an id is given one and must join again with
	// it (KIP-394), so that a join whose answer is lost leaves no member behind.
	NeedsID bool
	// CanSkip: the client understands Joined.SkipAssignment (KIP-814).
	CanSkip bool
}

// Joined answers a join. With MEMBER_ID_REQUIRED only Member is set.
type Joined struct {
	Member       MemberID
	Generation   Generation
	ProtocolType string
	Protocol     string
	Leader       MemberID
	// SkipAssignment tells a leader that came back to keep the present assignment.
	SkipAssignment bool
	Members        []JoinedMember // for the leader only
}

// JoinedMember is what the leader of a group learns of a member.
type JoinedMember struct {
	Member   MemberID
	Instance InstanceID
	Metadata []byte
}

// Caller is what a member says of itself in every request.
type Caller struct {
	Group      ID
	Member     MemberID
	Instance   InstanceID
	Generation Generation
}

// SyncRequest asks for the member's assignment; the leader brings all of them.
type SyncRequest struct {
	Caller
	ProtocolType string // "": not checked
	Protocol     string // "": not checked
	Assignments  map[MemberID][]byte
}

// Synced answers a sync.
type Synced struct {
	ProtocolType string
	Protocol     string
	Assignment   []byte
}

// Leaving names a member that leaves, by its id, its instance, or both.
type Leaving struct {
	Member   MemberID
	Instance InstanceID
}

// TopicPartition names a partition as clients do.
type TopicPartition = model.TopicPartition

// Offset is a committed position: the offset of the next record to read.
type Offset struct {
	Offset      model.Offset
	LeaderEpoch model.LeaderEpoch // of the last record read; model.NoEpoch when not given
	Metadata    string
	// TopicID is of the topic that the offset belongs to, since another topic can
	// take over a name.
	TopicID model.TopicID
	// CommittedAt is in milliseconds since 1970. Commit sets it.
	CommittedAt int64
	// Origin is set by Carry only.
	Origin Origin `json:",omitempty"`
}

// Origin says who has committed an offset.
type Origin int8

// The origins. An offset that was copied below format level 4 is replayed as FromClient.
const (
	FromClient Origin = iota
	FromSource        // A standby has copied it from its source.
)

// Commit is one position to commit.
type Commit struct {
	TopicPartition
	Offset
}

// CommitRequest commits positions for a member, or for nobody in particular while the
// group is empty.
type CommitRequest struct {
	Caller
	Offsets []Commit
	// Restores says that the offsets come from a backup, for topics that no member can read yet. They are taken also
	// while the group has members.
	Restores bool
	// IsClassicOnly says that the request is of a version without member epochs, which only members of the classic
	// protocol may use.
	IsClassicOnly bool `json:",omitempty"`
}

// Output is what a step asks of its caller.
type Output struct {
	// Records are to be appended in this order. Later steps build on them; when they
	// cannot be appended the whole state is void and has to be replayed.
	Records []record.Rec
	// Transaction, when not nil, is the one that the records belong to.
	Transaction *Transaction
	// Answers may be given once the records of this and all earlier steps are
	// committed.
	Answers []Answer
	// ResetShares are the partitions in which an operator has changed or deleted the position of a share group. Their
	// leaders have to drop what they hold of it before the operator is answered.
	ResetShares []model.Partition
}

// Answer is for one open request. Err nil is success.
type Answer struct {
	Ticket Ticket
	Err    error
	Joined Joined // to a join
	Synced Synced // to a sync
}
