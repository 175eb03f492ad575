package dataplane

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ister-mq/ister/broker/internal/bandwidth"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/replica"
	"github.com/ister-mq/ister/broker/internal/segment"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// session is the leader's side of one follower node. It remembers where the
// follower stands in each partition and lists those with news, so that a request
// costs what is active and not what exists.
type session struct {
	plane *Plane
	from  peer.Identity
	parts map[model.Partition]*follow // only the session's methods
	work  []*follow                   // reused by them
	calm  []*follow                   // news that can wait: a moved high watermark
	lent  []buffer                    // what the batches of the present answer are in
	// joining are the partitions of the present collect in whose ISR the follower is not.
	joining []*local
	// origins reports that the follower reads the ages of batches; only the session's methods.
	origins bool
	left    budget // of the present response
	sent    int    // bytes of batches in it
	moved   int    // the part of sent that is for replicas outside the ISR
	added   int    // bytes that producers have added to those since the response before
	window  moveWindow
	copier  copier

	began time.Time
	asked atomic.Int64 // when the latest request came, in nanoseconds since began
	// answered is when the latest response was complete, and confirmed the same of the latest one that a request has
	// followed. Both are in nanoseconds since began, plus one so that 0 is never.
	answered, confirmed atomic.Int64

	wake   chan struct{}
	refill *time.Timer // wakes a request that a throttle has held back
	forget func() bool // ends the watch for the plane's end

	mu        sync.Mutex // guards the fields below, and queued of each follow
	dirty     []*follow
	hasUrgent bool // among dirty
	isParked  bool // a request waits for news
}

// follow is one partition in a session; local.follows points back at it.
type follow struct {
	session *session
	local   *local
	queued  bool
	// readUntil is how long consumers may read from the follower, in Unix nanoseconds; 0: none do.
	readUntil atomic.Int64
	// isAwaited asks for a response although there is no news: a read waits for the request after it, or the follower
	// has ignored the log start.
	isAwaited atomic.Bool
	// ahead: the follower knows newer metadata than this node. It is answered when
	// the image is here. Guarded by local.mu.
	ahead bool
	// knowsBulk says that the follower has been told that the partition is bulk, and that this still held at the
	// latest look. Guarded by local.mu.
	knowsBulk bool

	// Only the session's methods:
	position  peer.FetchPosition // where the follower stands; written under local.mu
	sentHigh  model.Offset       // what it was last told
	sentStart model.Offset
	chase     bandwidth.Chase
	// offered is where the log ended when the follower was last allowed batches, or needed none; -1: never.
	offered model.Offset
	// place orders a response. Replicas outside the ISR come first, within their part of it; see laggard.place.
	place    int64
	placedAt time.Time
	calm     bool // in session.calm
}

// OpenSession implements peer.FetchHandler.
func (p *Plane) OpenSession(from peer.Identity) (peer.FetchSession, error) {
	if p.ctx.Err() != nil || !p.ready.Load() {
		return nil, refusal.New(refusal.NodeNotReady, "node "+from.Node.String(), "the leader is starting or stopping", "retry")
	}
	s := &session{plane: p, from: from, began: time.Now(), parts: map[model.Partition]*follow{}, wake: make(chan struct{}, 1)}
	s.copier = copier{pacer: p.pacer, flow: bandwidth.Flow{To: from.Node}}
	wake := func() { sleep.Wake(s.wake) }
	s.refill, s.forget = time.AfterFunc(time.Hour, wake), context.AfterFunc(p.ctx, wake)
	return s, nil
}

// mark lists f as having news. Urgent news wake a parked request; others go with
// the next answer. Called with the replica's lock held.
func (s *session) mark(f *follow, urgent bool) {
	s.mu.Lock()
	if !f.queued {
		f.queued = true
		s.dirty = append(s.dirty, f)
	}
	wakes := urgent && s.isParked
	s.hasUrgent, s.isParked = s.hasUrgent || urgent, s.isParked && !urgent
	s.mu.Unlock()
	if wakes {
		sleep.Wake(s.wake)
	}
}

// take swaps the list of news out.
func (s *session) take() []*follow {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.work = append(s.work[:0], s.dirty...)
	s.dirty, s.hasUrgent, s.isParked = s.dirty[:0], false, false
	for _, f := range s.work {
		f.queued = false
	}
	return s.work
}

// Begin implements peer.FetchSession.
func (s *session) Begin(request *peer.FetchRequest, response *peer.FetchResponse) error {
	s.asked.Store(int64(time.Since(s.began)))
	took := time.Duration(s.asked.Load() - s.answered.Load())
	s.plane.admitter.noteFetched(s.from.Node, s.sent, took)
	s.window.noteRound(s.moved, s.added, took)
	s.sent, s.moved, s.added = 0, 0, 0
	s.origins = request.Origins
	for _, id := range request.Removed {
		s.unfollow(id)
	}
	for i := range request.Changed {
		s.follow(&request.Changed[i], response)
	}
	s.left = budget{bytes: request.MaxBytes, move: min(s.window.bytes(), request.MaxBytes*7/8)}
	s.confirmed.Store(s.answered.Load()) // last, when the partitions that it has left are gone from the session
	if c := &s.plane.confirmations; c.waiting.Load() > 0 {
		c.asked.Fire()
	}
	return nil
}

// Collect implements peer.FetchSession.
func (s *session) Collect(response *peer.FetchResponse, isLast bool) error {
	for isParked := false; !isParked; isParked = s.park() {
		s.collect(&s.left, response)
		if isLast || len(response.Partitions) > 0 {
			s.addCalm(response)
			s.answered.Store(int64(time.Since(s.began)) + 1)
			return nil
		}
	}
	if wait := s.left.throttled; wait > 0 {
		s.left.throttled = 0
		s.refill.Reset(wait)
	}
	return s.plane.ctx.Err()
}

// News implements peer.FetchSession.
func (s *session) News() <-chan struct{} { return s.wake }

// park has the next urgent news wake the request. It fails if some came since take.
func (s *session) park() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isParked = !s.hasUrgent
	return s.isParked
}

// Sent implements peer.FetchSession.
func (s *session) Sent(*peer.FetchResponse) { s.takeBack() }

// takeBack gives the buffers of the last answer to the pool.
func (s *session) takeBack() {
	for i := range s.lent {
		s.lent[i].put()
	}
	s.lent = s.lent[:0]
}

// Close implements peer.FetchSession.
func (s *session) Close() {
	s.refill.Stop()
	s.forget()
	s.takeBack()
	for id := range s.parts {
		s.unfollow(id)
	}
}

// follow takes a follower's new position in one partition.
func (s *session) follow(position *peer.FetchPosition, response *peer.FetchResponse) {
	f := s.parts[position.Partition]
	l := s.plane.local(position.Partition)
	if f != nil && f.local != l {
		s.unfollow(position.Partition)
		f = nil
	}
	if l == nil {
		response.Partitions = append(response.Partitions, peer.FetchResult{Partition: position.Partition, Reason: refusal.NotLeader})
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if f == nil {
		f = &follow{session: s, local: l, chase: bandwidth.NewChase(l.appended.Load()), offered: -1}
		s.parts[position.Partition] = f
		l.follows = append(l.follows, f)
	}
	if position.LeaderEpoch != f.position.LeaderEpoch {
		f.sentHigh, f.sentStart = 0, 0 // The follower may have ignored the last response of the epoch before.
	}
	f.position = *position
	if position.LogStart < f.sentStart && l.head() == nil {
		f.sentStart = position.LogStart // It could not delete, and is told again.
	}
	s.mark(f, false)
}

func (s *session) unfollow(id model.Partition) {
	f := s.parts[id]
	if f == nil {
		return
	}
	delete(s.parts, id)
	f.local.mu.Lock()
	if i := slices.Index(f.local.follows, f); i >= 0 {
		f.local.follows = slices.Delete(f.local.follows, i, i+1)
	}
	f.local.mu.Unlock()
}

// budget bounds one response.
type budget struct {
	bytes     int           // left for all replicas
	move      int           // left for replicas outside the ISR
	throttled time.Duration // until the first of the buckets that held a partition back has room; 0: none did
}

// collect answers every partition with news: it notes the follower's progress,
// which may commit records, and adds batches as far as the budget goes.
func (s *session) collect(left *budget, response *peer.FetchResponse) {
	news := s.take()
	slices.SortStableFunc(news, func(a, b *follow) int { return cmp.Compare(a.place, b.place) })
	for _, f := range news {
		if s.parts[f.position.Partition] == f {
			s.collectOne(f, left, response)
		}
	}
	left.throttled = s.copier.endPass()
	if len(s.joining) > 0 {
		s.plane.isr.add(s.joining...) // together, so that one proposal has them all
		s.joining = nil
	}
}

func (s *session) collectOne(f *follow, left *budget, response *peer.FetchResponse) {
	l := f.local
	var buffer [16]waiter
	finished := buffer[:0]
	l.mu.Lock()
	if l.dropped || l.offline != nil {
		l.mu.Unlock()
		response.Partitions = append(response.Partitions, peer.FetchResult{Partition: l.id, Reason: refusal.NotLeader})
		return
	}
	l.activate()
	inSync := l.assigned != nil && model.HasNode(l.assigned.ISR, s.from.Node) && l.assigned.Impairment(s.from.Node) == nil
	lagging := f.asLaggard(inSync)
	want := s.window.partitionBytes(int(f.position.MaxBytes))
	if behind := f.position.Offset < l.released(); behind {
		want = max(0, min(want, left.bytes))
		if !inSync {
			want = s.copier.allow(&lagging, max(0, min(want, left.move)))
		}
		if want == 0 {
			s.mark(f, left.bytes <= 0) // the rest goes with the next answer
		}
		if left.bytes <= 0 && f.position.Offset < l.replica.LogStart() {
			l.mu.Unlock()
			return // it starts anew: what it needs for that may be megabytes
		}
	}
	deleting, isDeleting := l.replica.Deletion()
	keepsOwnStart, hadDeleted := l.head() != nil, l.replica.HasDeleted(s.from.Node, deleting)
	if l.awaitsAudit(f) {
		l.mu.Unlock()
		return
	}
	now := time.Now()
	data, err := l.replica.LeaderFetch(replica.FetchFrom{
		Node: s.from.Node, NodeEpoch: s.from.Epoch, LeaderEpoch: f.position.LeaderEpoch,
		Offset: f.position.Offset, LastFetchedEpoch: f.position.LastFetchedEpoch, SkipTo: l.skipTo(f),
		LogStart: f.position.LogStart, KeepsOwnStart: keepsOwnStart, Stored: l.head(),
	}, now)
	if isDeleting && !hadDeleted && l.replica.HasDeleted(s.from.Node, deleting) {
		s.plane.deletions.add(l)
	}
	if data.HighWatermarkChanged {
		finished = l.advanced(finished)
	}
	l.ledger.noteProgress(l.replica, now)
	if data.Diverging && l.givesWayTo(s.from.Node, f.position.Offset) {
		err = errNotLeading(l.id)
	}
	log, end := l.log, l.released()
	if want > 0 {
		f.offered = end
	}
	f.ahead = refusal.Is(err, refusal.UnknownLeaderEpoch) || refusal.Is(err, refusal.IneligibleReplica)
	ahead := f.ahead
	isBulk := l.ledger.isBulk(now)
	if isBulk && !f.knowsBulk {
		f.isAwaited.Store(true) // It is told also if there are no batches yet.
	}
	f.knowsBulk = isBulk
	l.mu.Unlock()
	s.plane.finish(finished)
	if ahead {
		return
	}

	switch {
	case err != nil:
	case data.Diverging || data.LogStart > f.position.Offset:
		data.Batches = data.Producers
	case want > 0 && f.position.Offset < end:
		data.Batches, err = s.read(f, log, want, end)
		data.Origin = log.OriginAt(f.position.Offset)
	}
	if !s.origins {
		data.Origin = segment.Origin{}
	}
	if err != nil {
		response.Partitions = append(response.Partitions, peer.FetchResult{Partition: l.id, Reason: reasonOf(l.readError(err))})
		return
	}
	s.sent += len(data.Batches)
	left.bytes -= len(data.Batches)
	if inSync {
		s.plane.pacer.noteSent(len(data.Batches))
		s.plane.metrics.FetchFollower.Add(float64(len(data.Batches)))
	} else {
		s.spendOutside(l, &lagging, data.Batches)
	}
	noted := len(response.Partitions)
	f.note(data, !keepsOwnStart && data.LogStart > max(f.sentStart, f.position.LogStart), response)
	if len(response.Partitions) > noted {
		response.Partitions[noted].IsBulk = isBulk
	}
}

// read reads batches for a follower without the replica's lock. What was read
// counts only if the epoch is still led here: otherwise the log may have been cut
// and written anew under the read, by another leader.
func (s *session) read(f *follow, log *segment.Log, want int, end model.Offset) ([]byte, error) {
	batches, lent, err := readLog(log.ReadInto, readClass(log, f.position.Offset, want, end), f.position.Offset, want, end, true)
	f.local.mu.Lock()
	stale := f.local.serving(f.position.LeaderEpoch)
	f.local.mu.Unlock()
	if stale != nil && !plantStaleRead {
		lent.put()
		return nil, stale
	}
	if err != nil {
		return nil, err
	}
	s.lent = append(s.lent, lent)
	return batches, nil
}

// note puts the answer of one partition into the response, or aside when it is
// only a moved high watermark. hasToDelete says that the follower has not been told of a deletion.
func (f *follow) note(data replica.FetchData, hasToDelete bool, response *peer.FetchResponse) {
	s := f.session
	isAwaited := f.isAwaited.Swap(false)
	switch {
	case len(data.Batches) > 0, data.Diverging, data.LogStart > f.position.Offset:
		response.Partitions = append(response.Partitions, peer.FetchResult{
			Partition: f.local.id, LeaderEpoch: data.LeaderEpoch, HighWatermark: data.HighWatermark, LogStart: data.LogStart,
			Diverging: data.Diverging, DivergingEpoch: data.DivergingEpoch, DivergingEnd: data.DivergingEnd, Batches: data.Batches,
			Origin: data.Origin,
		})
		f.sentHigh, f.sentStart, f.calm = data.HighWatermark, data.LogStart, false
	// The first high watermark tells a follower that has restarted that it holds all that is committed.
	case isAwaited, hasToDelete, data.HighWatermark != f.sentHigh && (f.sentHigh == 0 || f.hasReaders()):
		response.Partitions = append(response.Partitions, peer.FetchResult{
			Partition: f.local.id, LeaderEpoch: data.LeaderEpoch, HighWatermark: data.HighWatermark, LogStart: data.LogStart,
		})
		f.sentHigh, f.sentStart, f.calm = data.HighWatermark, data.LogStart, false
	case data.HighWatermark != f.sentHigh || data.LogStart != f.sentStart:
		if !f.calm {
			f.calm = true
			s.calm = append(s.calm, f)
		}
	}
}

// addCalm adds the high watermarks that moved and were not sent with batches.
// They alone never end a long poll, unless consumers read from the follower: that would
// double the rounds.
func (s *session) addCalm(response *peer.FetchResponse) {
	for _, f := range s.calm {
		if !f.calm || s.parts[f.position.Partition] != f {
			continue
		}
		f.calm = false
		l := f.local
		l.mu.Lock()
		if l.serving(f.position.LeaderEpoch) != nil {
			l.mu.Unlock()
			continue
		}
		start := l.replica.StartFor(f.position.Offset) // It is read once, since a change deletes without mu.
		if start > f.position.Offset {
			s.mark(f, true) // it starts anew, for which it needs more than this answer has
			l.mu.Unlock()
			continue
		}
		f.sentHigh, f.sentStart = l.replica.HighWatermark(), start
		l.mu.Unlock()
		response.Partitions = append(response.Partitions, peer.FetchResult{
			Partition: l.id, LeaderEpoch: f.position.LeaderEpoch, HighWatermark: f.sentHigh, LogStart: f.sentStart,
		})
	}
	s.calm = s.calm[:0]
}

// spendOutside counts what a replica outside the ISR has got.
func (s *session) spendOutside(l *local, g *laggard, batches []byte) {
	bytes := len(batches)
	s.joining = append(s.joining, l)
	s.moved += bytes
	s.left.move -= bytes
	s.copier.spend(g, batches)
	l.ledger.catchesUp(s.from.Node, bytes)
	s.plane.metrics.FetchMove.Add(float64(bytes))
}
