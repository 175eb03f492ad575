package dataplane

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/remote"
	"github.com/ister-mq/ister/broker/internal/segment"
	"github.com/ister-mq/ister/broker/internal/tier"
	"github.com/ister-mq/ister/broker/internal/tiering"
	"github.com/ister-mq/ister/internal/leaf/parallel"
	"github.com/ister-mq/ister/internal/recordage"
)

// A fetch never waits for the store while it has anything else to answer with. What it lacks is loaded meanwhile, and
// the next fetch finds it in the cache.
const (
	// storeWait is the least that a fetch waits when all of its records are in the store.
	storeWait = 500 * time.Millisecond
	// storeWaitMax is how long a fetch without a long poll waits for them. It is refused then, since its caller would
	// take no records for the end of the log.
	storeWaitMax = 5 * time.Second
)

var errNotListed = errors.New("the leader has yet to look for them there")

// errStore is the refusal for records that the store does not give now. Its cause may name paths and hosts, and is for
// the node's log and for health.
func errStore(id model.Partition, cause error) error {
	what := "the remote store fails"
	if errors.Is(cause, tier.ErrDamaged) {
		what = "an object in the remote store is missing or damaged"
	}
	return refusal.New(refusal.StoreUnavailable, id.String(), what+", so that older records cannot be read now",
		"retry; `cluster health` has the cause")
}

// stalled is a partition of a fetch for which the store has given nothing.
type stalled struct {
	index int
	err   error // tier.ErrPending, or why
}

// isStored reports that the head alone decides about a read at an offset.
func isStored(head *metadata.Head, off model.Offset) bool {
	return head != nil && !head.Unsure && off < head.End
}

// readStored reads records below the local start into a result.
func (l *local) readStored(request *dataapi.FetchRequest, place tier.Place, want tier.Want, result *dataapi.FetchResult, out *fetched) error {
	s := l.plane.remote.Opened()
	switch {
	case s == nil:
		return remote.ErrNotOpen
	case want.From >= place.Head.End || place.Head.Unsure:
		return errNotListed
	case out.short > 0:
		return nil
	}
	want.Wake = out.wake
	found, err := s.Read(place, want)
	if errors.Is(err, tier.ErrDamaged) {
		l.noteDamage(want.From, err)
	}
	if err != nil || len(found.Records) == 0 {
		return err
	}
	if !request.Hold(len(found.Records)) {
		if want.AtLeastOne {
			out.short = len(found.Records)
		}
		return nil
	}
	result.Records, out.hasStored = found.Records, true
	for i := 0; request.Committed && i < len(found.Aborted); i++ {
		result.Aborted = append(result.Aborted, dataapi.Aborted{Producer: found.Aborted[i].Producer, First: found.Aborted[i].First})
	}
	return nil
}

// refuseStalled gives a fetch without any record the errors of the store.
func (f *fetched) refuseStalled(request *dataapi.FetchRequest) {
	if len(f.stalled) == 0 || f.hasRecords() {
		return
	}
	for _, s := range f.stalled {
		if !errors.Is(s.err, tier.ErrPending) || request.MaxWait <= 0 {
			f.results[s.index].Err = errStore(request.Partitions[s.index].ID, s.err)
		}
	}
}

// isLoading reports that records of the fetch are on their way from the store.
func (f *fetched) isLoading() bool {
	for _, s := range f.stalled {
		if errors.Is(s.err, tier.ErrPending) {
			return true
		}
	}
	return false
}

// eachQuery answers the queries of a request. Those that may wait for the store run in parallel.
func (nt *Tiering) eachQuery(n int, id func(int) model.Partition, answer func(int)) {
	var stored []int
	im := nt.control.Image()
	for i := range n {
		if head := im.Head(id(i)); head != nil && !head.IsEmpty() && n > 1 {
			stored = append(stored, i)
		} else {
			answer(i)
		}
	}
	if len(stored) > 0 {
		parallel.Each(remote.ReadsMax, len(stored), func(i int) { answer(stored[i]) })
	}
}

// storedEpochs is the leader epoch history of the records that only the store has. It is empty if there are none, or
// the store does not tell in time. What the log says then is not exact, but has no reader skip or truncate anything.
func (l *local) storedEpochs(ctx context.Context, deadline time.Time) (epochs tier.Epochs) {
	log, _ := l.committed()
	if log == nil {
		return epochs
	}
	start := log.LogStart()
	s, place := l.plane.remote.Reached(), tiering.PlaceOf(l.plane.control.Image(), l.id)
	if s != nil && isStored(place.Head, start-1) && place.Head.Start < start {
		ctx, cancel := context.WithDeadline(ctx, deadline)
		defer cancel()
		epochs, _ = s.Epochs(ctx, place)
	}
	return epochs
}

// endInStore corrects the log's answer for a leader epoch that had ended by the local start.
func (l *local) endInStore(ctx context.Context, deadline time.Time, epoch model.LeaderEpoch, a *dataapi.EpochAnswer) {
	if log, _ := l.committed(); log == nil || a.Err != nil || a.End < 0 || a.End > log.LogStart() {
		return
	}
	if found, end := l.storedEpochs(ctx, deadline).EndOffsetFor(epoch); end >= 0 && end <= a.End {
		a.Epoch, a.End = found, end
	}
}

// storedOffset answers the queries for the bounds of what is local and what is in the store.
func storedOffset(timestamp int64, log *segment.Log, localStart model.Offset, place tier.Place) dataapi.OffsetAnswer {
	head := place.Head
	at := max(localStart, earliest(localStart, head))
	switch {
	case timestamp == dataapi.TimestampLatestTiered && (head == nil || head.IsEmpty()):
		return dataapi.OffsetAnswer{Offset: -1, Timestamp: -1, LeaderEpoch: model.NoEpoch}
	case timestamp == dataapi.TimestampLatestTiered:
		return dataapi.OffsetAnswer{Offset: head.End - 1, Timestamp: -1, LeaderEpoch: head.Epoch}
	case timestamp == dataapi.TimestampPendingUpload && head != nil:
		at = max(at, head.End)
	}
	return dataapi.OffsetAnswer{Offset: at, Timestamp: -1, LeaderEpoch: log.EpochAt(at)}
}

// storedForTime looks for a time, or for the largest one, in the store. Least is that time, or the log's largest. The
// answer is nil if it is not there. The timestamp is then the one to look for in the log.
func (l *local) storedForTime(ctx context.Context, place tier.Place, timestamp, least int64) (*tier.Timed, int64, error) {
	if place.Head.MaxTimestamp < least {
		return nil, least, nil
	}
	s := l.plane.remote.Opened()
	if s == nil || place.Head.Unsure {
		return nil, 0, errStore(l.id, remote.ErrNotOpen)
	}
	ctx, cancel := context.WithTimeout(ctx, storeWaitMax)
	defer cancel()
	if timestamp == dataapi.TimestampMax {
		largest, err := s.MaxTimestamp(ctx, place)
		if err != nil {
			return nil, 0, errStore(l.id, err)
		}
		timestamp = max(largest, least)
	}
	found, err := s.OffsetForTime(ctx, place, timestamp)
	if err != nil {
		return nil, 0, errStore(l.id, fmt.Errorf("look for a time: %w", err))
	}
	return found, timestamp, nil
}

// ages lists how old all records of a partition are. Those in a store that fails count as old as the oldest local ones.
func (l *local) ages(ctx context.Context, log *segment.Log) recordage.Ages {
	ages, start := log.Ages(), log.LogStart()
	im, s := l.plane.control.Image(), l.plane.remote.Reached()
	place := tiering.PlaceOf(im, l.id)
	if s == nil || place.Head == nil || place.Head.Start >= start {
		return ages
	}
	if len(ages) > 0 {
		start = model.Offset(ages[0].Base)
	}
	ctx, cancel := context.WithTimeout(ctx, storeWaitMax)
	defer cancel()
	stored, _ := s.Ages(ctx, place, start, im.Tier.ClockMs)
	return append(stored, ages...)
}
