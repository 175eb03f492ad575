package dataplane

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/replica"
	"github.com/ister-mq/ister/broker/internal/segment"
	"github.com/ister-mq/ister/broker/internal/telemetry"
	"github.com/ister-mq/ister/broker/internal/vfs"
)

// local is this node's replica of one partition.
//
// Lock order: Plane.mu, then local.mu, then session.mu or fetcher.mu. Appends
// are page-cache writes made under local.mu, since the order of appends is the
// order of offsets; nothing that waits for a disk or a node is. Whoever appends, gives
// the replica a role or closes the log takes the lock with own, which waits for a
// change that is under way without it.
type local struct {
	id    model.Partition
	plane *Plane
	meter meter

	leads atomic.Bool // mirrors the role, for counting without the lock
	// steppedDown is when it last stopped to lead, in unix nanoseconds.
	steppedDown atomic.Int64
	// settings may be replaced while the replica works, except for flushSync.
	settings atomic.Pointer[settings]
	waiting  atomic.Int32 // waiters in both queues, so that the timeout tick can pass by
	// marked: its directory says that records may be missing. To be taken back once the
	// copy is whole.
	marked atomic.Bool
	damage atomic.Pointer[knownDamage] // nil: reads have met none
	// yieldsUntil is how long a report of a stall may cost this leader its place unnoticed; nil: there was none.
	yieldsUntil atomic.Pointer[time.Time]
	// cleanFurthest is the greatest offset up to which any replica is compacted, as far as this node knows.
	cleanFurthest atomic.Int64
	agesAsked     agesAsked
	tier          tiered
	lanes         *lanes // that copy it, or nil; only the reconciler's

	activity atomic.Int32 // see activity.go
	dueTimer *time.Timer  // activates it for work that time brings; only housekeeping's
	counted  roleCounts   // what the gauges have of it; only housekeeping's

	mu       sync.Mutex    // guards everything below
	changing chan struct{} // closed when the change of the log that is under way ends; nil: none is
	began    time.Time     // when that change did
	// awaitsAssignment says that assigned may be out of date, since a change hung; see ownForAssignment.
	awaitsAssignment bool
	replica          *replica.Replica
	log              *segment.Log
	// offline is why this replica serves nothing; nil while it works. A fault
	// stays until the node restarts, want of room or of file handles until there are some.
	offline error
	dropped bool // given up; the log is closed
	// condition is what keeps this copy from leading; see copies.go.
	condition condition
	// loss is set while the log on disk lacks records. It is not open then, and offline says why; see loss.go.
	loss *loss
	// checkpointed is the high watermark that the checkpoint keeps while there is no open log.
	checkpointed model.Offset
	atStart      startState // see restored.go
	assigned     *metadata.Partition
	epochAt      time.Time // when this node heard of the newest leader epoch
	minISR       int

	appended atomic.Int64 // bytes that producers have added, here or at a leader that this replica was in sync with
	recent   recentEnds

	reported *sizes      // by the latest report; nil before the first
	idleAs   fingerprint // as it was when it last became idle

	// What a follower has put off; see fetcher_changes.go.
	toldStart *toldStart    // nil: no deletion waits or runs
	cutting   chan struct{} // closed when the cut that waits or runs has ended; nil: there is none
	// copySyncs counts the syncs of this log for which a fetcher waits. None is added during a change.
	copySyncs sync.WaitGroup

	deletion deletion

	readAt time.Time // when a consumer last read from it as a follower

	refused bool // records of its leader, since the disk is full

	held       model.Offset // of a log that was closed to be opened again: its durable end; only reconcile's
	reopenedAt time.Time    // when that was last done; only reconcile's

	commits   waitQueue // acks=all: until the high watermark passes
	durables  waitQueue // acks=1: until the own log is synced
	ledger    ledger
	polls     []*poll
	follows   []*follow
	flushedAt time.Time // flush.policy=interval: the latest sync
	dirty     bool      // and whether anything came since

	// isGathered: the batches from gatheredFrom on wait for the next round; see gather.go.
	isGathered   bool
	gatheredFrom model.Offset

	// flushing: the flusher was asked for this leader's log and has not answered.
	// One request is out at a time; its answer asks again for what came since.
	flushing  bool
	askedAt   time.Time                             // when
	flushDone func(durable model.Offset, err error) // leaderFlushed, bound once
}

// own takes the lock when nobody changes the log without it.
func (l *local) own() {
	l.mu.Lock()
	for l.changing != nil {
		ended := l.changing
		l.mu.Unlock()
		<-ended
		l.mu.Lock()
	}
}

// ownForClient is own for the request of a client, whose whole connection waits with it. A change never ends while the
// disk hangs, so the wait ends with a refusal, and without the lock, once another node may lead.
func (l *local) ownForClient() error {
	l.mu.Lock()
	for l.changing != nil {
		ended := l.changing
		l.mu.Unlock()
		select {
		case <-ended:
		case <-time.After(tickInterval):
			// The replica itself hears of a new leader only after the change.
			self, _ := l.plane.control.Self()
			if p := l.plane.control.Image().Partition(l.id); p == nil || p.Leader != self || !l.plane.mayAct(l) {
				return errNotLeading(l.id)
			}
		}
		l.mu.Lock()
	}
	return nil
}

// change runs what waits for the disk without the lock, but as the only one that may
// change the log. The caller holds the lock by own, and holds it again afterwards.
func (l *local) change(change func() error) error {
	ended := make(chan struct{})
	l.changing, l.began = ended, time.Now()
	l.activate()
	l.mu.Unlock()
	l.copySyncs.Wait() // Behind the change, such a sync would hold up all partitions of its fetcher.
	err := change()
	l.mu.Lock()
	l.changing = nil
	close(ended)
	if l.awaitsAssignment {
		l.plane.reconciler.revisit(l)
	}
	return err
}

// settings are what the topic says about this replica.
type settings struct {
	flushSync      bool
	flushInterval  time.Duration // 0: none
	segmentBytes   int64
	segmentAge     time.Duration // at which a segment is closed
	indexInterval  int
	compaction     *metadata.Compaction // nil: none
	tiering        *metadata.Tiering    // nil: none
	retention      time.Duration        // negative: for ever
	retentionBytes int64                // negative: no bound
	maxBatchBytes  int
	minISR         int
	// isRestoring keeps retention and compaction away until a restore has compared the topic with its backup.
	isRestoring bool
	isInternal  bool
}

func settingsOf(t *metadata.Topic) *settings {
	s := &settings{
		flushSync: t.FlushSync(), flushInterval: milliseconds(t.FlushInterval()),
		segmentBytes: t.SegmentBytes(), segmentAge: milliseconds(t.SegmentMs()), indexInterval: t.IndexInterval(),
		retentionBytes: t.RetentionBytes(), retention: retentionOf(t.RetentionMs()), tiering: t.Tiering(),
		maxBatchBytes: t.MaxMessageBytes(), minISR: t.MinISR(), compaction: t.Compaction(),
		isRestoring: t.Restoring(),
		isInternal:  t.Name.IsInternal(),
	}
	if t.Name == model.OffsetsTopic {
		// Snapshots keep this log short. One that is taken during a transaction writes a group's older offset after the
		// pending one, under the same key. Compaction would keep the older one, even when the transaction commits.
		s.compaction = nil
	}
	if s.compaction != nil {
		// Only closed segments are compacted.
		s.segmentAge = min(s.segmentAge, milliseconds(s.compaction.LagMax))
	}
	return s
}

// retentionOf is a time of that many milliseconds, or -1 for ever.
func retentionOf(ms int64) time.Duration {
	if ms < 0 {
		return -1
	}
	return milliseconds(ms)
}

// milliseconds is a time of that many, or the longest there is.
func milliseconds(n int64) time.Duration {
	return time.Duration(min(n, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond
}

// configure puts changed settings of the topic in force. An assignment that was decided with
// them comes after them, so that a leader never judges it by an older min ISR.
func (l *local) configure(s *settings) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.settings.Store(s)
	l.activate()
	if l.log != nil {
		l.log.SetSegmentBytes(s.segmentBytes)
	}
	if l.replica != nil {
		l.replica.Configure(s.minISR, s.maxBatchBytes)
	}
}

// errNotLeading is the refusal of a replica that does not lead.
func errNotLeading(id model.Partition) error {
	return refusal.New(refusal.NotLeader, id.String(), "this node does not lead the partition", "refresh the metadata and ask its leader")
}

// serving returns why the replica cannot answer as leader, or nil. Under mu.
func (l *local) serving(epoch model.LeaderEpoch) error {
	if l.dropped || l.offline != nil || l.replica.Role() != replica.RoleLeader {
		return errNotLeading(l.id)
	}
	return l.sameEpoch(epoch)
}

// sameEpoch refuses a caller who knows another leader epoch, under mu.
func (l *local) sameEpoch(epoch model.LeaderEpoch) error {
	switch {
	case epoch == model.NoEpoch || epoch == l.replica.LeaderEpoch():
		return nil
	case epoch < l.replica.LeaderEpoch():
		return refusal.New(refusal.FencedLeaderEpoch, l.id.String(), "the leader epoch is older than the current one", "refresh the metadata")
	}
	return errNewerEpoch(l.id)
}

// readable is serving for consumers, under mu. A move begins a new leader epoch also where
// the leader stays. Consumers that were refused at once would ask for the new epoch while
// other nodes do not know it yet, be refused again with the answer, and then wait for their
// back-off, a second with some. So they are served for a while yet, which is safe as long as
// no other node has led since: the log was not cut. Then they are told, since a client that
// learns of an epoch only when its leader has died checks its offsets with the dead node.
func (l *local) readable(epoch model.LeaderEpoch) error {
	err := l.serving(epoch)
	if refusal.Is(err, refusal.FencedLeaderEpoch) && l.replica.Led(epoch) && time.Since(l.epochAt) < l.plane.cfg.EpochGrace {
		return nil
	}
	return err
}

func errNewerEpoch(id model.Partition) error {
	return refusal.New(refusal.UnknownLeaderEpoch, id.String(), "the leader epoch is newer than what this node knows", "try again")
}

// advanced is called under mu after the high watermark moved: it takes the
// committed waiters off the queue, wakes the long polls, and tells the followers
// at their next answer.
func (l *local) advanced(finished []waiter) []waiter {
	l.ledger.confirm(l.replica.HighWatermark())
	for {
		w, ok := l.commits.front()
		if !ok {
			break
		}
		committed, err := l.replica.Committed(w.last, w.epoch)
		if plantAckGathered && l.isGathered && l.replica.HighWatermark() >= l.released() {
			committed = true
		}
		if !committed && err == nil {
			break
		}
		w.err = err
		finished = append(finished, w)
		l.commits.pop()
		l.waiting.Add(-1)
	}
	for _, q := range l.polls {
		q.notify()
	}
	for _, f := range l.follows {
		f.session.mark(f, f.hasReaders())
	}
	return finished
}

// leaderFlushed is the flusher's answer to a leader: whatever was appended while
// the sync ran goes into the next, also if somebody else has synced it: the replica has to be told.
func (l *local) leaderFlushed(durable model.Offset, err error) {
	l.onFlushed(durable, err)
	now := time.Now()
	l.mu.Lock()
	log, took := l.log, now.Sub(l.askedAt)
	again := err == nil && !l.dropped && l.offline == nil && durable < l.released()
	l.flushing, l.askedAt = again, now
	recovered := l.condition.state == metadata.CopyStalled && l.noteStall(now)
	l.mu.Unlock()
	l.plane.metrics.FlushLatency.Observe(took.Seconds())
	l.plane.checks.noteSync(now, took)
	l.plane.compactionHarm.syncs.add(took)
	if recovered {
		l.plane.isr.add(l)
	}
	if again {
		l.plane.flusher.Request(log, log.LogEnd(), l.flushDone)
	}
}

// wantFlush reports whether the flusher has to be asked; then the caller does so,
// without the lock. Under mu.
func (l *local) wantFlush(now time.Time) bool {
	if l.flushing {
		return false
	}
	l.flushing, l.askedAt = true, now
	return true
}

// onFlushed takes the flusher's word, for leaders and followers alike.
func (l *local) onFlushed(durable model.Offset, err error) {
	if errors.Is(err, segment.ErrDetached) {
		return // the log is being closed
	}
	if err != nil {
		l.fault("sync", err)
		return
	}
	var buffer [16]waiter
	finished := buffer[:0]
	l.mu.Lock()
	if l.dropped || l.offline != nil {
		l.mu.Unlock()
		return
	}
	now := time.Now()
	if l.replica.Flushed(durable, now) {
		finished = l.advanced(finished)
	}
	l.ledger.noteProgress(l.replica, now)
	finished = l.synced(durable, finished)
	l.mu.Unlock()
	l.plane.finish(finished)
}

// synced takes the waiters with acks=1 off their queue whose batches are durable. A leader whose lease is out confirms
// only what is committed, so they then wait for that. Under mu.
func (l *local) synced(durable model.Offset, finished []waiter) []waiter {
	w, ok := l.durables.front()
	lease := !ok || l.plane.control.LeaseValid() && l.leadsByNewest()
	for ; ok && w.last < durable; w, ok = l.durables.front() {
		l.durables.pop()
		if !lease {
			l.commits.push(w)
			continue
		}
		finished = append(finished, w)
		l.waiting.Add(-1)
	}
	if !lease {
		finished = l.advanced(finished)
	}
	return finished
}

// failWaiters empties both queues with err, and gives back what waits for a commit to admission. Under mu.
func (l *local) failWaiters(finished []waiter, err error) []waiter {
	l.ledger.abandonAll()
	for _, q := range []*waitQueue{&l.commits, &l.durables} {
		for {
			w, ok := q.front()
			if !ok {
				break
			}
			w.err = err
			finished = append(finished, w)
			q.pop()
			l.waiting.Add(-1)
		}
	}
	for _, q := range l.polls {
		q.notify()
	}
	return finished
}

// stopServing ends every wait on this replica.
func (l *local) stopServing() {
	l.mu.Lock()
	finished := l.failWaiters(nil, errNotLeading(l.id))
	l.mu.Unlock()
	l.plane.finish(finished)
}

// fault takes the replica offline: only a restart, with its recovery, brings it
// back. Others of this node go on. A full disk is no fault of the replica.
func (l *local) fault(what string, err error) {
	if errors.Is(err, segment.ErrClosed) {
		return // it was closed under a reader, to be given up or opened again
	}
	l.mu.Lock()
	if l.offline != nil || l.dropped {
		l.mu.Unlock()
		return
	}
	l.offline = err
	l.activate()
	l.leads.Store(false)
	finished := l.failWaiters(nil, errNotLeading(l.id))
	l.mu.Unlock()

	l.plane.finish(finished)
	if !errors.Is(err, errForkedApart) { // That is no fault of the disk.
		l.plane.metrics.Faults.WithLabelValues(what).Inc()
	}
	l.plane.log(telemetry.ReplicaOffline{Partition: l.id, Reason: what, Err: err})
	l.plane.isr.add(l) // the controller has to know, so that it elects others
}

// mayRecover reports whether the replica is offline only for want of something that comes
// back by itself, room on the disk or a file handle, or can be made anew.
func (l *local) mayRecover() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.loss != nil {
		return !l.dropped && l.loss.isDue()
	}
	isPassing := vfs.IsNoSpace(l.offline) || vfs.IsTooManyFiles(l.offline)
	return !l.dropped && (isPassing || isFileLost(l.offline) || isUnreadable(l.offline))
}

// isFileLost reports that somebody has removed or cut a file of a log, or its directory.
func isFileLost(err error) bool { return errors.Is(err, segment.ErrFileLost) || vfs.IsNotExist(err) }

// isUnreadable reports damage that opening the log again would not find or not get past. A format version that this
// build does not know is damage too, since no build writes one before every member can read it.
func isUnreadable(err error) bool {
	if errors.Is(err, errForkedApart) {
		return true // It is handled like damage.
	}
	return isDamage(err) && !isFileLost(err) || refusal.Is(err, refusal.UnsupportedFormat)
}

// isDamage reports that bytes on the disk are not those that were written.
func isDamage(err error) bool { return errors.As(err, new(*segment.CorruptError)) }

// readError sorts the outcome of a read: refusals pass, and anything else takes the replica
// offline. So does damage, which another copy does not have. In the only
// copy it costs no more than the records that it hit.
func (l *local) readError(err error) error {
	var damage *segment.CorruptError
	switch {
	case errors.As(err, &damage) && !isFileLost(err) && !l.hasTwin():
		l.noteDamaged(damage)
		return refusal.New(refusal.CorruptBatch, l.id.String(),
			fmt.Sprintf("the log is damaged at offset %d (%s, byte %d), and no other whole copy is available",
				damage.Offset, damage.Segment, damage.Position),
			"start the brokers that hold the other replicas; without any, read on from a later offset")
	case damage == nil && refusal.As(err) != nil:
		return err
	}
	l.fault("read", err)
	return errNotLeading(l.id)
}

// hasTwin reports whether another node has a whole copy and could lead with it. That includes an eligible replica
// outside the ISR: the damage may be what keeps it from catching up.
func (l *local) hasTwin() bool {
	self, _ := l.plane.control.Self()
	im := l.plane.control.Image()
	p := im.Partition(l.id)
	return p != nil && slices.ContainsFunc(p.Replicas, func(id model.NodeID) bool {
		return id != self && p.Member(id) && p.Impairment(id) == nil && im.Unfenced(id)
	})
}

// appendError sorts the outcome of an append: refusals pass, a full disk becomes
// one, and anything else takes the replica offline, also a log that a full disk left in
// pieces: it has to be opened again.
func (l *local) appendError(err error) error {
	switch {
	case err == nil || refusal.As(err) != nil && !isDamage(err):
		return err
	case vfs.IsNoSpace(err) && l.failed() == nil:
		l.plane.disk.noteFull()
		return errDiskFull(l.id.String())
	}
	l.fault("append", err)
	return errNotLeading(l.id)
}

// failed is the fault that left the log unusable, or nil.
func (l *local) failed() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.log == nil {
		return l.offline
	}
	return l.log.Failed()
}

func errDiskFull(subject string) error {
	return refusal.New(refusal.DiskFull, subject, "the disk of this node is full, so that nothing can be appended", "free disk space or inodes on the node, or move partitions away from it")
}
