package dataapi

import (
	"context"
	"time"

	"github.com/ister-mq/ister/broker/internal/admission"
	"github.com/ister-mq/ister/broker/internal/bandwidth"
	"github.com/ister-mq/ister/broker/internal/budget"
	"github.com/ister-mq/ister/broker/internal/model"
)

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
	// Committed asks for read_committed: the read stops before the first open transaction, and lists the aborted
	// transactions.
	Committed bool
	// Rack is the client's rack, if it may also read from followers in that rack (KIP-392). Otherwise it is "".
	Rack string
	// IsUnmetered marks a read that is not the load of a client, such as a backup or a coordinator that loads its state.
	IsUnmetered bool
	// Reader makes the reading of old records background work, and Client then says whose it is. With nil, nothing waits.
	Reader *Reader
	Client *admission.Client

	// Memory is the account that the records read are charged to; nil: no bound.
	Memory *budget.Account

	held  int  // in it, for the records read
	whole bool // the next batch is larger than an account may hold
}

// Reader is what the backend remembers of one connection's fetches. They must not overlap. The zero value is ready.
type Reader struct {
	Flow bandwidth.Flow
	// Cursors has the partitions in which it has lately asked for old records.
	Cursors   map[model.Partition]*Cursor
	Responses uint64
}

// Cursor is one partition in which a Reader is behind.
type Cursor struct {
	Chase   bandwidth.Chase
	AskedAt time.Time
	// Served is the number of the latest response that had records of it.
	Served uint64
}

// Hold charges n bytes of records to the request's memory account. It returns false if there is no room. The backend
// then drops those records and answers without them.
func (r *FetchRequest) Hold(n int) bool {
	switch {
	case r.Memory == nil || r.Memory.TryTake(n):
	case r.whole:
		r.whole = false
		r.Memory.Force(n)
	default:
		return false
	}
	r.held += n
	return true
}

// Drop releases the memory of all records that were read so far.
func (r *FetchRequest) Drop() {
	if r.Memory != nil {
		r.Memory.Give(r.held)
	}
	r.held = 0
}

// Await waits until there is room for n bytes, which Hold then gets unless another request is faster. A batch that is
// too large for any account is let through, since its consumer could otherwise never get past it.
func (r *FetchRequest) Await(ctx context.Context, n int) error {
	if r.Memory == nil {
		return nil
	}
	if n+r.Memory.Budget().Largest()/8 > r.Memory.Budget().Largest() {
		r.whole = true
		return nil
	}
	err := r.Memory.Take(ctx, n)
	if err == nil {
		r.Memory.Give(n)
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
	// Records are whole batches below the high watermark, or with FetchRequest.Committed below the last stable offset.
	// The first batch holds the requested offset. The bytes stay unchanged until Release.
	Records []byte
	// Aborted lists the aborted transactions that have records in Records. It is set only with FetchRequest.Committed.
	Aborted []Aborted
	// ReadFrom, when not NoNode, is a follower that is better for this client. There are no
	// records then.
	ReadFrom model.NodeID
	// Diverging, when not nil, says where the client's log diverges from this log.
	Diverging *Divergence
	// Err is nil on success. HighWatermark and LogStart are also valid with OFFSET_OUT_OF_RANGE.
	Err error
}

// Aborted says that the transactional records of a producer are aborted, from First up to its marker.
type Aborted struct {
	Producer model.ProducerID
	First    model.Offset
}

// Divergence is the largest epoch not above the client's, and its end offset.
type Divergence struct {
	Epoch model.LeaderEpoch
	End   model.Offset
}
