package kafka

import (
	"context"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/share"
)

// Shares delivers the records of partitions that this node leads to members of share groups
// (KIP-932).
type Shares interface {
	// AcknowledgeShares takes what a member says of records, with one error for each partition, in
	// order. It waits until the answers are kept, so that what is accepted never comes again.
	AcknowledgeShares(ctx context.Context, who ShareMember, all []ShareAcknowledgement) []error
	// FetchShares locks records for a member, and waits until there are any, as Fetch does.
	FetchShares(ctx context.Context, who ShareMember, req *ShareFetch) ShareFetched
	// EndShares frees what a member has locked in some partitions.
	EndShares(who ShareMember, partitions []model.Partition)
}

// FullName is the full name of a topic that Kafka clients call name, whether it exists or not.
func FullName(im *metadata.Image, name string) model.TopicName { return topicName(im, name) }

// ShareMember is a member of a share group.
type ShareMember struct {
	Group  group.ID
	Member share.Member
}

// ShareAcknowledgement is what a member says of records of one partition.
type ShareAcknowledgement struct {
	ID      model.Partition
	Answers []share.Acknowledgement
	// IsRenewal says that the request is one for prolonging locks, which no other may do (KIP-1222).
	IsRenewal bool
}

// ShareFetch asks for records of some partitions.
type ShareFetch struct {
	Partitions []model.Partition // those named first are served first
	MaxWait    time.Duration
	// RecordsMax bounds the records; unless IsStrict, a batch that was begun is given whole.
	RecordsMax int
	IsStrict   bool
	// Reads is how the log is read: it has the bound in bytes and the memory that they are held in.
	Reads dataapi.FetchRequest
}

// ShareFetched has a result for each partition that has anything to tell.
type ShareFetched struct {
	Partitions []SharePartition
	Release    func() // not nil: called once when Records are no longer used
}

// SharePartition is one partition of an answer.
type SharePartition struct {
	ID      model.Partition
	Err     error
	Records []byte // whole batches, which also hold records that are not locked
	Locked  []share.Locked
}
