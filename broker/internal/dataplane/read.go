package dataplane

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/segment"
	"github.com/ister-mq/ister/broker/internal/tier"
	"github.com/ister-mq/ister/broker/internal/tiering"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

const (
	pollFree = 200 * time.Microsecond // a look that takes less costs nobody anything
	// pollRest is how many times longer than its look a poll rests, for each that does so:
	// all together then take one part in so many of a core.
	pollRest    = 4
	pollRestMax = time.Second
	// pollLookMax is the most that a look at one partition counts for. What takes longer waited
	// for a processor, a lock or a disk, and the poll is not to pay for that.
	pollLookMax = 10 * time.Microsecond
)

// restOf is how long a poll over n partitions rests after a look that took so long, as one
// of several that do so.
func restOf(took time.Duration, n, resting int) time.Duration {
	if took = min(took, time.Duration(n)*pollLookMax); took <= pollFree {
		return 0
	}
	return min(pollRest*took*time.Duration(resting), pollRestMax)
}

// poll is one consumer fetch that waits for high watermarks to move.
type poll struct{ wake chan struct{} }

func (q *poll) notify() { sleep.Wake(q.wake) }

// Fetch implements kafka.Backend.
func (p *Plane) Fetch(ctx context.Context, request *dataapi.FetchRequest) dataapi.FetchResponse {
	out := &fetched{results: make([]dataapi.FetchResult, len(request.Partitions))}
	out.backlog.isPaced = p.pacer.hasWriters.Load()
	out.standing = p.confirmFetch(ctx, request)
	p.fetch(ctx, request, out)
	out.refuseStalled(request)
	if out.refused {
		p.redirected.Add(1)
	}
	total := 0
	for i := range out.results {
		total += len(out.results[i].Records)
	}
	p.metrics.FetchConsumer.Add(float64(total))
	p.pacer.endFetch(request, out, total)
	p.meterReads(request, out.results)
	return dataapi.FetchResponse{Partitions: out.results, Release: out.release}
}

// fetched is an answer and the buffers it is in.
type fetched struct {
	results []dataapi.FetchResult
	lent    []buffer
	refused bool // a partition was
	isAhead bool // the client has read a partition in a later leader epoch than its leader knows
	short   int  // bytes that there was no memory for, though nothing else was read
	stalled []stalled
	wake    chan struct{} // of the poll, for the remote store; nil before it waits

	hasStored bool // some of the records are from the remote store
	standing  standing
	backlog   oldReads
}

func (f *fetched) hasRecords() bool {
	return slices.ContainsFunc(f.results, func(r dataapi.FetchResult) bool { return len(r.Records) > 0 })
}

func (f *fetched) release() {
	for i := range f.lent {
		f.lent[i].put()
	}
	f.lent = f.lent[:0]
}

func (p *Plane) fetch(ctx context.Context, request *dataapi.FetchRequest, out *fetched) {
	enough := p.collect(request, out)
	if out.short > 0 && request.Await(ctx, out.short) == nil {
		enough = p.collect(request, out)
	}
	if out.refused { // looked at only now: most fetches are for what this node leads
		p.awaitEpochs(ctx, len(request.Partitions), func(i int) (model.Partition, model.LeaderEpoch) {
			return request.Partitions[i].ID, request.Partitions[i].LeaderEpoch
		})
		enough = p.collect(request, out)
		if out.isAhead {
			p.judgeLastEpochs(ctx, request, out)
			return
		}
	}
	limit := request.MaxWait
	if out.isLoading() || out.backlog.wait > 0 && request.MaxWait <= 0 {
		if limit = max(limit, storeWait); request.MaxWait <= 0 {
			limit = storeWaitMax
		}
	}
	if enough || limit <= 0 || len(request.Partitions) == 0 {
		return
	}
	wait := &poll{wake: make(chan struct{}, 1)}
	out.wake = wait.wake
	timer := time.NewTimer(limit)
	defer timer.Stop()
	defer p.leave(request, wait)
	p.join(request, wait)
	for {
		// Collected again after joining, so that no move in between is missed.
		started := time.Now()
		if p.collect(request, out) || out.short > 0 { // no wake-up would say that there is memory again
			return
		}
		isDue := request.MaxWait <= 0 || out.backlog.isProlonged
		if isDue && !out.isLoading() && out.backlog.wait == 0 || out.backlog.isProlonged && out.hasRecords() {
			return
		}
		var turn <-chan time.Time
		if out.backlog.wait > 0 {
			turn = time.After(out.backlog.wait)
		}
		// Any record wakes a poll over all partitions. It then rests for longer than a
		// look at all of them took, so that polls leave time for everything else.
		took, n := time.Since(started), len(request.Partitions)
		if restOf(took, n, 1) > 0 {
			rest := time.NewTimer(min(restOf(took, n, int(p.resting.Add(1))), request.MaxWait))
			select {
			case <-rest.C:
			case <-ctx.Done():
			case <-p.ctx.Done():
			}
			rest.Stop()
			p.resting.Add(-1)
		}
		select {
		case <-wait.wake:
		case <-turn:
		case <-timer.C:
			more := out.prolong(request, limit)
			if more == 0 {
				return
			}
			limit += more
			timer.Reset(more)
		case <-ctx.Done():
			return
		case <-p.ctx.Done():
			return
		}
	}
}

// judgeLastEpochs answers a fetch whose client has read in a later leader epoch than this leader knows.
func (p *Plane) judgeLastEpochs(ctx context.Context, request *dataapi.FetchRequest, out *fetched) {
	p.awaitImages(ctx, p.cfg.MetadataLagMax, len(request.Partitions), func(i int) bool {
		return p.isUnknownEpoch(request.Partitions[i].ID, request.Partitions[i].LastFetchedEpoch)
	})
	p.collect(request, out)
	for i, part := range request.Partitions {
		result := &out.results[i]
		isAhead := result.HighWatermark >= 0 && refusal.Is(result.Err, refusal.UnknownLeaderEpoch)
		if isAhead && ctx.Err() == nil && p.ctx.Err() == nil && p.isUnknownEpoch(part.ID, part.LastFetchedEpoch) {
			result.Err = refusal.New(refusal.OffsetOutOfRange, part.ID.String(),
				fmt.Sprintf("the partition has never had leader epoch %d", part.LastFetchedEpoch),
				"start from the earliest or latest offset")
		}
	}
}

// collect reads every partition and reports whether the answer should go out.
func (p *Plane) collect(request *dataapi.FetchRequest, out *fetched) (enough bool) {
	out.release()
	request.Drop()
	out.refused, out.isAhead, out.short, out.stalled = false, false, 0, out.stalled[:0]
	out.hasStored = false
	out.backlog.parts = out.backlog.parts[:0]
	total := 0
	for i := range request.Partitions {
		result := p.readPartition(request, i, min(request.Partitions[i].MaxBytes, request.MaxBytes-total), total == 0, out)
		total += len(result.Records)
		enough = enough || result.Diverging != nil || result.ReadFrom != model.NoNode
	}
	enough = p.readBacklog(request, out, total) > 0 || enough // A turn does not grow while the fetch waits.
	enough = enough || out.hasStored                          // The store gives one block at a time, however long the fetch waits for more.
	isHeldBack := len(out.stalled) > 0 || out.backlog.wait > 0
	return enough || out.refused || total >= request.MinBytes && (total > 0 || !isHeldBack)
}

// readPartition puts the result of read into the response.
func (p *Plane) readPartition(
	request *dataapi.FetchRequest, index, maxBytes int, atLeastOne bool, out *fetched,
) *dataapi.FetchResult {
	offset := request.Partitions[index].Offset
	result, lent := p.read(request, index, maxBytes, atLeastOne, out)
	if result.LogStart <= offset && offset < result.HighWatermark && refusal.Is(result.Err, refusal.OffsetOutOfRange) {
		// The log has deleted it meanwhile, but the remote store may have it.
		result, lent = p.read(request, index, maxBytes, atLeastOne, out)
	}
	if lent.memory != nil {
		out.lent = append(out.lent, lent)
	}
	out.results[index] = result
	out.refused = out.refused || result.Err != nil
	return &out.results[index]
}

// read answers one partition. AtLeastOne lets the first batch exceed maxBytes.
func (p *Plane) read(request *dataapi.FetchRequest, index, maxBytes int, atLeastOne bool, out *fetched) (dataapi.FetchResult, buffer) {
	part := &request.Partitions[index]
	l := p.local(part.ID)
	if l == nil {
		return dataapi.FetchResult{Err: errNotLeading(part.ID), HighWatermark: -1, LastStable: -1, LogStart: -1}, buffer{}
	}
	l.mu.Lock()
	err, leads := l.readable(part.LeaderEpoch), true
	if err != nil && request.Rack != "" && !l.leads.Load() {
		err, leads = l.readableCopy(part.LeaderEpoch, request.Rack), false
		l.readAt = time.Now()
	}
	if err != nil {
		l.mu.Unlock()
		return dataapi.FetchResult{Err: err, HighWatermark: -1, LastStable: -1, LogStart: -1}, buffer{}
	}
	log, localStart := l.log, l.servedStart()
	im := p.control.Image()
	result := dataapi.FetchResult{
		HighWatermark: l.replica.HighWatermark(), LastStable: l.replica.LastStable(), LogStart: earliestIn(im, l.id, localStart),
	}
	readable := result.HighWatermark
	if request.Committed {
		readable = result.LastStable
	}
	end, newest := log.LogEnd(), l.replica.LeaderEpoch()
	if part.LastFetchedEpoch > newest {
		l.mu.Unlock()
		result.Err, out.isAhead = errNewerEpoch(part.ID), out.isAhead || leads
		return result, buffer{}
	}
	if part.LastFetchedEpoch != model.NoEpoch {
		if epoch, at := log.EndOffsetFor(part.LastFetchedEpoch); epoch < part.LastFetchedEpoch || at < part.Offset {
			l.mu.Unlock()
			result.Diverging = &dataapi.Divergence{Epoch: epoch, End: at}
			return result, buffer{}
		}
	}
	if leads && request.Rack != "" && part.Offset >= result.LogStart { // A follower may have yet to delete.
		if result.ReadFrom = p.nearest(l, request.Rack, part.Offset); result.ReadFrom != model.NoNode {
			l.mu.Unlock()
			return result, buffer{}
		}
	}
	oldUntil := part.Offset
	if part.Offset < readable {
		oldUntil = min(l.recent.since(time.Now(), end), readable)
	}
	l.mu.Unlock()
	switch {
	case leads && !l.mayServe(out.standing, part.Offset < result.HighWatermark):
		result.Err = errOutOfDate(part.ID)
		return result, buffer{}
	case !leads && (part.Offset > end || part.Offset < localStart && !isStored(im.Head(l.id), part.Offset)):
		// The leader knows best. It may not know this replica's start, so what is in the store is served here.
		return outsideCopy(part.ID, part.Offset, localStart, end), buffer{}
	case part.Offset < result.LogStart || part.Offset > end:
		result.Err = outOfRange(part.ID, part.Offset, result.LogStart, end)
		return result, buffer{}
	case part.Offset >= readable || maxBytes <= 0 && !atLeastOne:
		return result, buffer{}
	case isBacklog(log, part.Offset, oldUntil, localStart) && out.backlog.putsOff(request, index, l):
		return result, buffer{}
	case part.Offset < localStart:
		want := tier.Want{From: part.Offset, UpTo: readable, LocalStart: localStart, MaxBytes: maxBytes, AtLeastOne: atLeastOne}
		if err := l.readStored(request, tiering.PlaceOf(im, l.id), want, &result, out); err != nil {
			out.stalled = append(out.stalled, stalled{index, err})
		}
		return result, buffer{}
	}
	// Memory comes first: to read what cannot be kept would only cost time.
	maxBytes = max(maxBytes, 0)
	class := readClass(log, part.Offset, maxBytes, readable)
	if out.short > 0 || !request.Hold(bufferClasses[class]) {
		if atLeastOne && out.short == 0 {
			out.short = bufferClasses[class]
		}
		return result, buffer{}
	}
	// What is below the high watermark does not change, so it is read without
	// the lock; retention may overtake it, and then says so.
	records, lent, err := readLog(log.ReadRecordsInto, class, part.Offset, maxBytes, readable, atLeastOne)
	if err != nil {
		result.Err = l.readError(err)
		return result, buffer{}
	}
	if more := len(records) - bufferClasses[class]; more > 0 && !request.Hold(more) {
		lent.put()
		out.short = len(records)
		return result, buffer{}
	}
	result.Records = records
	if request.Committed {
		if result.Aborted, err = abortedIn(part.ID, log, part.Offset, records); err != nil {
			lent.put()
			result.Records, result.Err = nil, l.readError(err)
			return result, buffer{}
		}
	}
	return result, lent
}

// abortedIn lists the transactions that do not count among the records that were read from an offset on.
func abortedIn(id model.Partition, log *segment.Log, from model.Offset, records []byte) ([]dataapi.Aborted, error) {
	end := from
	for rest := records; len(rest) > 0; {
		_, after, h, err := record.Next(rest)
		if err != nil {
			return nil, err
		}
		end, rest = h.NextOffset(), after
	}
	// A marker that was deleted or cut since the records were read is missing from the list. The order matters, because
	// a cut marker may be appended again: first all transactions have ended, then the list is made, without a cut.
	cuts := log.Cuts()
	first, isOpen := log.FirstOpen()
	found, err := log.Aborted(from, end)
	if start := log.LogStart(); from < start {
		return nil, outOfRange(id, from, start, log.LogEnd())
	}
	if isOpen && first < end || log.Cuts() != cuts {
		return nil, errNotLeading(id)
	}
	if err != nil || len(found) == 0 {
		return nil, err
	}
	out := make([]dataapi.Aborted, len(found))
	for i, a := range found {
		out[i] = dataapi.Aborted{Producer: a.Producer, First: a.First}
	}
	return out, nil
}

// errOutOfDate answers readers of what this leader does not know to be committed, while
// its lease is out and its followers have left: another node may lead by now, and have committed more. What is
// committed here stays so, and is served.
func errOutOfDate(id model.Partition) error {
	return refusal.New(refusal.LeaseExpired, id.String(),
		"the leader has not heard from the controller for too long to know the newest offsets", "refresh the metadata and retry")
}

func outOfRange(id model.Partition, offset, start, end model.Offset) error {
	return refusal.New(refusal.OffsetOutOfRange, id.String(), fmt.Sprintf("offset %d is not within %d to %d", offset, start, end), "start from the earliest or latest offset")
}

// join registers a poll with every partition of a request; leave takes it off.
func (p *Plane) join(request *dataapi.FetchRequest, q *poll) {
	for i := range request.Partitions {
		if l := p.local(request.Partitions[i].ID); l != nil {
			l.mu.Lock()
			l.polls = append(l.polls, q)
			l.mu.Unlock()
		}
	}
}

func (p *Plane) leave(request *dataapi.FetchRequest, q *poll) {
	for i := range request.Partitions {
		if l := p.local(request.Partitions[i].ID); l != nil {
			l.mu.Lock()
			if at := slices.Index(l.polls, q); at >= 0 {
				l.polls = slices.Delete(l.polls, at, at+1)
			}
			l.mu.Unlock()
		}
	}
}

// writesWait bounds how long a request waits for the batches that its client has sent before it.
const writesWait = time.Second

// awaitWrites returns when all that has been appended to the partitions is committed, for those of n queries that ask
// for it. Kafka takes a connection's next request only after it has answered the one before, and clients rely on that.
func (p *Plane) awaitWrites(ctx context.Context, n int, query func(i int) (id model.Partition, waits bool)) {
	var request dataapi.FetchRequest
	for i := range n {
		id, waits := query(i)
		if !waits {
			continue
		}
		if high, end := p.leaderEnds(id); high < end {
			request.Partitions = append(request.Partitions, dataapi.FetchPartition{ID: id, Offset: end})
		}
	}
	if len(request.Partitions) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, writesWait)
	defer cancel()
	wait := &poll{wake: make(chan struct{}, 1)}
	defer p.leave(&request, wait)
	p.join(&request, wait)
	for left := request.Partitions; len(left) > 0; {
		if high, end := p.leaderEnds(left[0].ID); high >= min(end, left[0].Offset) {
			left = left[1:]
			continue
		}
		select {
		case <-wait.wake:
		case <-ctx.Done():
			return
		}
	}
}

// leaderEnds returns the high watermark and the log end of a partition; zeros unless it is led here.
func (p *Plane) leaderEnds(id model.Partition) (high, end model.Offset) {
	l := p.local(id)
	if l == nil {
		return 0, 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.serving(model.NoEpoch) != nil {
		return 0, 0
	}
	return l.replica.HighWatermark(), l.replica.LogEnd()
}

// ListOffsets implements kafka.Backend.
func (p *Plane) ListOffsets(ctx context.Context, queries []dataapi.OffsetQuery) []dataapi.OffsetAnswer {
	p.awaitEpochs(ctx, len(queries), func(i int) (model.Partition, model.LeaderEpoch) { return queries[i].ID, queries[i].LeaderEpoch })
	p.awaitWrites(ctx, len(queries), func(i int) (model.Partition, bool) { return queries[i].ID, queries[i].AfterWrites })
	read := standing{asksStart: slices.ContainsFunc(queries, asksStart)}
	standing := p.confirmFor(ctx, read, len(queries), func(i int) model.Partition { return queries[i].ID })
	answers := make([]dataapi.OffsetAnswer, len(queries))
	began := time.Now()
	p.tier.eachQuery(len(queries), func(i int) model.Partition { return queries[i].ID }, func(i int) {
		q := queries[i]
		if ctx.Err() != nil || p.ctx.Err() != nil {
			answers[i] = dataapi.OffsetAnswer{Offset: -1, Timestamp: -1, LeaderEpoch: model.NoEpoch, Err: errNotLeading(q.ID)}
			return
		}
		answers[i] = p.listOffset(ctx, q, standing)
		l := p.local(q.ID)
		if answers[i].Err != nil || l == nil {
			return
		}
		if q.Timestamp == dataapi.TimestampEarliest && answers[i].LeaderEpoch == model.NoEpoch {
			answers[i].LeaderEpoch = l.storedEpochs(ctx, began.Add(storeWait)).First()
		}
		if q.Ages {
			if log, _ := l.committed(); log != nil {
				answers[i].Ages = l.ages(ctx, log)
			}
		}
	})
	return answers
}

func asksStart(q dataapi.OffsetQuery) bool { return q.Timestamp != dataapi.TimestampLatest }

func (p *Plane) listOffset(ctx context.Context, q dataapi.OffsetQuery, s standing) dataapi.OffsetAnswer {
	none := dataapi.OffsetAnswer{Offset: -1, Timestamp: -1, LeaderEpoch: model.NoEpoch}
	l := p.local(q.ID)
	if l == nil {
		none.Err = errNotLeading(q.ID)
		return none
	}
	l.mu.Lock()
	if none.Err = l.readable(q.LeaderEpoch); none.Err != nil {
		l.mu.Unlock()
		return none
	}
	log, epoch := l.log, l.replica.LeaderEpoch()
	latest, err := l.replica.LatestOffset()
	if q.Committed {
		latest = min(latest, l.replica.LastStable())
	}
	l.mu.Unlock()
	s.asksStart = asksStart(q)
	if !l.isConfirmed(s) {
		none.Err = errOutOfDate(q.ID)
		return none
	}

	localStart := log.LogStart()
	im := p.control.Image()
	place := tiering.PlaceOf(im, q.ID)
	switch {
	case q.Timestamp != dataapi.TimestampLatest && place.Head != nil && place.Head.Unsure:
		none.Err = errStore(q.ID, errNotListed)
		return none
	case q.Timestamp == dataapi.TimestampEarliest:
		start := earliestIn(im, q.ID, localStart)
		return dataapi.OffsetAnswer{Offset: start, Timestamp: -1, LeaderEpoch: log.EpochAt(start)}
	case q.Timestamp <= dataapi.TimestampEarliestLocal:
		return storedOffset(q.Timestamp, log, localStart, place)
	case err != nil:
		none.Err = err
		return none
	case q.Timestamp == dataapi.TimestampLatest:
		return dataapi.OffsetAnswer{Offset: latest, Timestamp: -1, LeaderEpoch: epoch}
	}
	found, err := l.offsetForTime(ctx, log, q.Timestamp)
	if found == nil && err == nil && q.Timestamp == dataapi.TimestampMax {
		found, err = l.largestKeptTime(ctx, log)
	}
	if none.Err = err; found == nil || found.Offset >= latest {
		return none
	}
	return dataapi.OffsetAnswer{Offset: found.Offset, Timestamp: found.Timestamp, LeaderEpoch: found.Epoch}
}

// offsetForTime finds the first record at or after a time, or that with the largest one; nil if there is none.
func (l *local) offsetForTime(ctx context.Context, log *segment.Log, timestamp int64) (found *tier.Timed, err error) {
	if head := l.head(); head != nil && log.LogStart() < head.Start {
		_ = l.dropLocal(nil) // It has records that are deleted.
	}
	wanted := timestamp
	if wanted == dataapi.TimestampMax {
		wanted = -1
		for _, s := range log.Segments() {
			wanted = max(wanted, s.MaxTimestamp)
		}
	}
	searched := log.LogStart() // Nothing below it is left to look at.
	if place := tiering.PlaceOf(l.plane.control.Image(), l.id); earliest(searched, place.Head) < searched {
		if found, wanted, err = l.storedForTime(ctx, place, timestamp, wanted); found != nil || err != nil {
			return found, err
		}
		searched = place.Head.End
	}
	select {
	case l.plane.unpacking <- struct{}{}:
		defer func() { <-l.plane.unpacking }()
	case <-ctx.Done():
		return nil, errNotLeading(l.id)
	}
	offset, at, epoch, ok, err := log.OffsetForTime(wanted)
	start := log.LogStart()
	switch head := l.head(); {
	case head == nil && ok && offset < earliestIn(l.plane.control.Image(), l.id, start),
		head != nil && (start > searched || ok && offset < head.Start || refusal.Is(err, refusal.OffsetOutOfRange)):
		return nil, refusal.New(refusal.OffsetNotAvailable, l.id.String(), "the log start has moved during the search", "retry")
	case err != nil:
		return nil, l.readError(err)
	case !ok:
		return nil, nil
	}
	return &tier.Timed{Offset: offset, Timestamp: at, Epoch: epoch}, nil
}

// OffsetForLeaderEpoch implements kafka.Backend.
func (p *Plane) OffsetForLeaderEpoch(ctx context.Context, queries []dataapi.EpochQuery) []dataapi.EpochAnswer {
	p.awaitEpochs(ctx, len(queries), func(i int) (model.Partition, model.LeaderEpoch) { return queries[i].ID, queries[i].CurrentEpoch })
	p.awaitImages(ctx, p.cfg.MetadataLagMax, len(queries), func(i int) bool {
		q := queries[i]
		return q.CurrentEpoch <= p.heardEpoch(q.ID) && p.isUnknownEpoch(q.ID, q.Epoch) && p.Leads(q.ID)
	})
	hasWaited := ctx.Err() == nil && p.ctx.Err() == nil
	answers := make([]dataapi.EpochAnswer, len(queries))
	for i, q := range queries {
		answers[i] = dataapi.EpochAnswer{Epoch: model.NoEpoch, End: -1}
		l := p.local(q.ID)
		if l == nil {
			answers[i].Err = errNotLeading(q.ID)
			continue
		}
		l.mu.Lock()
		answers[i].Err = l.readable(q.CurrentEpoch)
		switch {
		case answers[i].Err != nil:
		case q.Epoch > l.replica.LeaderEpoch():
			if !hasWaited || !p.isUnknownEpoch(q.ID, q.Epoch) {
				answers[i].Err = errNewerEpoch(q.ID)
			}
		default:
			answers[i].Epoch, answers[i].End = l.log.EndOffsetFor(q.Epoch)
		}
		l.mu.Unlock()
	}
	deadline := time.Now().Add(storeWaitMax)
	p.tier.eachQuery(len(queries), func(i int) model.Partition { return queries[i].ID }, func(i int) {
		if l := p.local(queries[i].ID); l != nil && l.head() != nil {
			l.endInStore(ctx, deadline, queries[i].Epoch, &answers[i])
		}
	})
	return answers
}
