package kafka

import (
	"context"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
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
	View() dataapi.View

	// Produce appends req's batches in order, fills req.Results, and then calls
	// done exactly once, from any goroutine, possibly before Produce returns.
	//
	// It is called on the connection's reading goroutine, which does not wait for
	// done: it may wait for admission, which keeps the client's further requests in
	// its socket, but not for the commit of this one. Requests of one
	// connection come in order, and their appends to one partition must happen in
	// call order; up to Config.RequestsInFlightMax of them are open at a time.
	// req and all it points to belong to the backend until it calls done, and
	// must not be touched afterwards.
	Produce(req *dataapi.ProduceRequest, done func())

	// Fetch reads below the high watermark. It waits (a long poll) until MinBytes
	// can be returned, MaxWait has passed, a partition has an error or diverges,
	// or ctx ends; it then returns one result per partition, in request order.
	// It runs on the connection's writing goroutine, one at a time.
	Fetch(ctx context.Context, req *dataapi.FetchRequest) dataapi.FetchResponse

	// IsInTransaction reports whether a producer has an open transaction in a partition led here, so that its next batch
	// needs no ProducePartition.Transaction.
	IsInTransaction(id model.Partition, producer model.ProducerID, epoch model.ProducerEpoch) bool

	// ListOffsets answers one result per query, in order.
	ListOffsets(ctx context.Context, queries []dataapi.OffsetQuery) []dataapi.OffsetAnswer

	// OffsetForLeaderEpoch answers one result per query, in order (KIP-320).
	OffsetForLeaderEpoch(ctx context.Context, queries []dataapi.EpochQuery) []dataapi.EpochAnswer

	// DeleteRecords moves the log starts of partitions that this node leads, and waits until
	// every replica in sync has done so too, or ctx ends. It fills Start and Err.
	DeleteRecords(ctx context.Context, deletions []dataapi.Deletion)

	// AllocateProducerID returns an id that no producer of this cluster ever had.
	AllocateProducerID(ctx context.Context) (model.ProducerID, error)

	// Propose hands a command to the controller, wherever it is, and returns its
	// result once it is applied on this node.
	Propose(ctx context.Context, cmd metadata.Command) (any, error)
}
