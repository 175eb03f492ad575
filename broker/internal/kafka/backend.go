package kafka

import (
	"context"
	"time"

	"github.com/ister-mq/ister/broker/internal/budget"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/internal/recordage"
)

// Backend is what the listener serves. All methods are safe for concurrent use. An
// error is a *refusal.Refusal where the system says no, else a fault, which clients see
// as UNKNOWN_SERVER_ERROR.
type Backend interface {
	Data
	Groups
	Host
	Shares
	Transactions
}

// Data is one node's view of the cluster, its replicas, and the way to the controller.
type Data interface {
	// View returns the newest state this node knows. It must be cheap: it is
	// called once for each request.
	View() View

	// Produce appends req's batches in order, fills req.Results, and then calls
	// done exactly once, from any goroutine, possibly before Produce returns.
	//
	// It is called on the connection's reading goroutine, which does not wait for
	// done: it must not wait for disks to sync nor for followers. Requests of one
	// connection come in order, and their appends to one partition must happen in
	// call order; up to Config.RequestsInFlightMax of them are open at a time.
	// req and all it points to belong to the backend until it calls done, and
	// must not be touched afterwards.
	Produce(req *ProduceRequest, done func())

	// Fetch reads below the high watermark. It waits (a long poll) until MinBytes
	// can be returned, MaxWait has passed, a partition has an error or diverges,
	// or ctx ends; it then returns one result per partition, in request order.
	// It runs on the connection's writing goroutine, one at a time.
	Fetch(ctx context.Context, req *FetchRequest) FetchResponse

	// IsInTransaction reports whether a producer has an open transaction in a partition led here, so that its next batch
	// needs no ProducePartition.Transaction.
	IsInTransaction(id model.Partition, producer model.ProducerID, epoch model.ProducerEpoch) bool

	// ListOffsets answers one result per query, in order.
	ListOffsets(ctx context.Context, queries []OffsetQuery) []OffsetAnswer

	// OffsetForLeaderEpoch answers one result per query, in order (KIP-320).
	OffsetForLeaderEpoch(ctx context.Context, queries []EpochQuery) []EpochAnswer

	// DeleteRecords moves the log starts of partitions that this node leads, and waits until
	// every replica in sync has done so too, or ctx ends. It fills Start and Err.
	DeleteRecords(ctx context.Context, deletions []Deletion)

	// AllocateProducerID returns an id that no producer of this cluster ever had.
	AllocateProducerID(ctx context.Context) (model.ProducerID, error)

	// Propose hands a command to the controller, wherever it is, and returns its
	// result once it is applied on this node.
	Propose(ctx context.Context, cmd metadata.Command) (any, error)
}

// Deletion is what DeleteRecords does to one partition.
type Deletion struct {
	ID     model.Partition
	Before model.Offset // or BeforeHighWatermark
	// Start is where the log starts then: at the batch that holds Before.
	Start model.Offset
	Err   error
}

// BeforeHighWatermark deletes all that is committed.
const BeforeHighWatermark model.Offset = -1

// View is the cluster as one node sees it at one moment.
type View struct {
	// Image is never nil; metadata.Empty() before the first revision.
	Image *metadata.Image
	// Self is the node that serves the listener.
	Self model.NodeID
	// Listener is the name of the listener that the client came by; "": the first one, which has none. Clients are given
	// the addresses that nodes have for it.
	Listener string
	// Controller is the active controller, model.NoNode when not known.
	Controller model.NodeID
	// Replaying: the node has just started and does not know the present metadata
	// yet. What is missing in the image may exist, and no client must be told that it
	// does not.
	Replaying bool
	// Stale reports that the node has no lease from the controller, so the image may be out of date.
	Stale bool
	// Gone are fenced nodes that this one has found dead by itself, while it is stale.
	Gone []model.NodeID
}

// Acks is how many confirmations a producer waits for.
type Acks int16

// The acknowledgement levels. AcksLeader is confirmed when the leader's own
// append is durable as its topic's flush.policy says; AcksAll when the batch is
// below the high watermark, hence on at least min.insync.replicas nodes. Readers
// never see a record above the high watermark, whatever its producer asked for.
const (
	AcksNone   Acks = 0
	AcksLeader Acks = 1
	AcksAll    Acks = -1
)

// ProduceRequest is a produce call on partitions whose topics exist in the view.
type ProduceRequest struct {
	Acks Acks
	// Timeout bounds the wait for AcksAll; 0 means do not wait. When it passes the
	// batch stays in the log and the result is an OUTCOME_UNKNOWN refusal, which
	// clients see as REQUEST_TIMED_OUT.
	Timeout    time.Duration
	Partitions []ProducePartition
	// Fence, when not nil, is the only leader epoch in which the batches may be
	// appended; in another they are refused at once. It is for those who decided on
	// what the log of that epoch held.
	Fence *model.LeaderEpoch
	// Results has the length of Partitions; the backend fills it.
	Results []ProduceResult
}

// ProducePartition is one batch for one partition.
type ProducePartition struct {
	ID model.Partition
	// Batch aliases the request buffer. The backend may stamp offset and leader
	// epoch in place.
	Batch record.Checked
	// Transaction is the number of the transaction that a transactional batch may begin here, by its coordinator; 0: it may
	// only go on with one. With ProduceRequest.Fence it is not looked at.
	Transaction int64
	// Marker, when not nil, is appended instead of a batch: it ends a transaction in the partition.
	Marker *record.Marker
	// Restored, when not nil, are batches of a backup that are appended instead, at the offsets that they name. The first must
	// begin at the log end. The backend stamps the leader epoch in place.
	Restored []byte
}

// ProduceResult is the outcome for one partition.
type ProduceResult struct {
	// Base is the offset of the batch's first record; of the original one when
	// the batch is a duplicate (KIP-98).
	Base     model.Offset
	LogStart model.Offset
	// Err nil is success. With AcksNone it tells only whether the batch was
	// taken.
	Err error
}

// FetchRequest is a consumer's fetch of partitions whose topics exist in the view.
type FetchRequest struct {
	// MaxWait bounds the long poll; 0 answers at once.
	MaxWait time.Duration
	// MinBytes is the total to wait for; 0 answers at once.
	MinBytes int
	// MaxBytes bounds the total of Records. The first non-empty partition is
	// answered with at least one whole batch even if that is larger.
	MaxBytes   int
	Partitions []FetchPartition
	// Committed ends the reading before the first transaction that is still open (read_committed), and asks for
	// those that do not count.
	Committed bool
	// Rack of a client that also reads from followers there (KIP-392); "" for others.
	Rack string

	memory *budget.Account // nil: no bound
	held   int             // in it, for the records read
	whole  bool            // the next batch is larger than an account may hold
}

// Hold notes n bytes that records were read into. It reports false when there is no
// room for them: the backend then gives them up and answers without.
func (r *FetchRequest) Hold(n int) bool {
	switch {
	case r.memory == nil || r.memory.TryTake(n):
	case r.whole:
		r.whole = false
		r.memory.Force(n)
	default:
		return false
	}
	r.held += n
	return true
}

// Drop notes that all records read so far were given up.
func (r *FetchRequest) Drop() {
	if r.memory != nil {
		r.memory.Give(r.held)
	}
	r.held = 0
}

// Await waits until there is room for n bytes, which Hold then gets unless another
// request is faster. A batch that is too large for any account is let through, since its
// reader would never get past it.
func (r *FetchRequest) Await(ctx context.Context, n int) error {
	if r.memory == nil {
		return nil
	}
	if n+r.memory.Budget().Largest()/8 > r.memory.Budget().Largest() {
		r.whole = true
		return nil
	}
	err := r.memory.Take(ctx, n)
	if err == nil {
		r.memory.Give(n)
	}
	return err
}

// FetchPartition is the position of one partition to fetch from.
type FetchPartition struct {
	ID     model.Partition
	Offset model.Offset
	// LeaderEpoch is the epoch the client knows; model.NoEpoch: not checked.
	// Older: FENCED_LEADER_EPOCH, in time; newer: UNKNOWN_LEADER_EPOCH.
	LeaderEpoch model.LeaderEpoch
	// LastFetchedEpoch is the epoch of the last record the client has
	// (KIP-595); model.NoEpoch: no check for divergence.
	LastFetchedEpoch model.LeaderEpoch
	MaxBytes         int
}

// FetchResponse has one result per requested partition, in order.
type FetchResponse struct {
	Partitions []FetchResult
	// Release, when not nil, is called once when the Records are no longer used.
	Release func()
}

// FetchResult is what one partition answered.
type FetchResult struct {
	HighWatermark model.Offset
	// LastStable is where the first open transaction begins, or else the high watermark.
	LastStable model.Offset
	LogStart   model.Offset
	// Records are whole batches below the high watermark, with FetchRequest.Committed below the last
	// stable offset. The first one holds the requested offset. They stay unchanged until Release.
	Records []byte
	// Aborted are the transactions with a part in Records that do not count, with FetchRequest.Committed.
	Aborted []Aborted
	// ReadFrom, when not NoNode, is a follower that is better for this client. There are no
	// records then.
	ReadFrom model.NodeID
	// Diverging, when not nil, says where the client's log leaves this one.
	Diverging *Divergence
	// Err nil is success. HighWatermark and LogStart are used with an
	// OFFSET_OUT_OF_RANGE too.
	Err error
}

// Aborted says that the transactional records of a producer from First on do not count, until its marker.
type Aborted struct {
	Producer model.ProducerID
	First    model.Offset
}

// Divergence is the largest epoch not above the client's, and its end offset.
type Divergence struct {
	Epoch model.LeaderEpoch
	End   model.Offset
}

// Special timestamps of an OffsetQuery.
const (
	TimestampLatest   int64 = -1 // the high watermark, or with OffsetQuery.Committed the last stable offset
	TimestampEarliest int64 = -2 // the log start offset
	TimestampMax      int64 = -3 // the record with the largest timestamp (KIP-734)
)

// OffsetQuery asks for the first offset at or after a time.
type OffsetQuery struct {
	ID model.Partition
	// Timestamp is in milliseconds since 1970, or one of the special values.
	Timestamp   int64
	LeaderEpoch model.LeaderEpoch // as in FetchPartition
	// Committed: nothing from the first open transaction on is there (read_committed).
	Committed bool
	// Ages asks for OffsetAnswer.Ages.
	Ages bool
}

// OffsetAnswer answers an OffsetQuery. No such record: Offset -1, Timestamp -1.
// For latest and earliest, Timestamp is -1. A leader whose high watermark has not
// reached the start of its own epoch refuses TimestampLatest and a time lookup
// with OFFSET_NOT_AVAILABLE (KIP-207).
type OffsetAnswer struct {
	Offset      model.Offset
	Timestamp   int64
	LeaderEpoch model.LeaderEpoch // epoch of the record; model.NoEpoch: none
	Ages        recordage.Ages    // of the whole log, if the query asked for them
	Err         error
}

// EpochQuery asks where a leader epoch ended.
type EpochQuery struct {
	ID           model.Partition
	CurrentEpoch model.LeaderEpoch // what the client knows, as in FetchPartition.LeaderEpoch
	Epoch        model.LeaderEpoch
}

// EpochAnswer is the largest epoch not above the asked one, and the offset after
// its last record; model.NoEpoch and -1 when there is none.
type EpochAnswer struct {
	Epoch model.LeaderEpoch
	End   model.Offset
	Err   error
}
