package dataapi

import (
	"context"
	"time"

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
	// Committed ends the reading before the first transaction that is still open (read_committed), and asks for
	// those that do not count.
	Committed bool
	// Rack of a client that also reads from followers there (KIP-392); "" for others.
	Rack string

	// Memory is the account that the records read are charged to; nil: no bound.
	Memory *budget.Account

	held  int  // in it, for the records read
	whole bool // the next batch is larger than an account may hold
}

// Hold notes n bytes that records were read into. It reports false when there is no
// room for them: the backend then gives them up and answers without.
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

// Drop notes that all records read so far were given up.
func (r *FetchRequest) Drop() {
	if r.Memory != nil {
		r.Memory.Give(r.held)
	}
	r.held = 0
}

// Await waits until there is room for n bytes, which Hold then gets unless another
// request is faster. A batch that is too large for any account is let through, since its
// reader would never get past it.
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
