package dataplane

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/replica"
	"github.com/ister-mq/ister/broker/internal/segment"
	"github.com/ister-mq/ister/broker/internal/telemetry"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// Waits of a fetcher.
const (
	fetchRetryMin = 10 * time.Millisecond // after a refused partition or a broken session
	fetchRetryMax = time.Second
)

// fetcher copies from one leader node: one goroutine, one session, one request
// in flight. A round is: ask, append what came, sync what needs it, and only then
// ask again, for the asked offset tells the leader what is durable here. That sync is all that it waits for: see
// fetcher_changes.go.
type fetcher struct {
	plane  *Plane
	leader model.NodeID
	lanes  *lanes
	ctx    context.Context
	cancel context.CancelFunc
	ended  chan struct{}
	kicked chan struct{} // a member was added, for a fetcher without a session
	onDisk diskWait

	mu      sync.Mutex // guards the fields below
	members map[*local]*member
	pending []*member         // positions to tell the leader
	removed []model.Partition // to tell it too
	open    *peer.FetchClient // of the session
	client  *peer.FetchClient // the same, while a request is in flight
	request uint64            // number of the request in flight
	retry   bool              // the client was closed to open another at once

	wire  peer.FetchRequest     // reused, only by the fetcher's goroutine
	news  peer.FetchResponse    // the same
	syncs []segment.SyncRequest // the same
	// inSyncBytes is the part of the present response that is for replicas in the ISR; the same.
	inSyncBytes int
}

// member is one partition that the fetcher copies. The fetcher's mutex guards it.
type member struct {
	local   *local
	queued  bool
	asked   replica.FetchFrom // what the leader was last told; only the fetcher's goroutine
	start   model.Offset      // and the log start it was told
	retries int
	intake  intake // only the fetcher's goroutine
}

func newFetcher(p *Plane, leader model.NodeID, n *lanes) *fetcher {
	f := &fetcher{
		plane: p, leader: leader, lanes: n,
		ended: make(chan struct{}), kicked: make(chan struct{}, 1), members: map[*local]*member{},
	}
	f.ctx, f.cancel = context.WithCancel(p.ctx)
	go f.run()
	return f
}

// stop ends the fetcher and waits.
func (f *fetcher) stop() {
	f.cancel()
	f.reopen()
	<-f.ended
}

// add makes l a member. Renewed says that its epoch changed, so that the leader
// must be told its position again.
func (f *fetcher) add(l *local, renewed bool) {
	f.mu.Lock()
	m, known := f.members[l]
	if !known {
		m = &member{local: l, intake: intake{since: time.Now()}}
		f.members[l] = m
	}
	if !known || renewed {
		m.retries = 0
		f.queue(m)
	}
	f.mu.Unlock()
}

// member is nil unless l is one.
func (f *fetcher) member(l *local) *member {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.members[l]
}

// remove ends the membership of l.
func (f *fetcher) remove(l *local) {
	f.mu.Lock()
	if _, known := f.members[l]; known {
		delete(f.members, l)
		f.removed = append(f.removed, l.id)
	}
	f.mu.Unlock()
}

// queue has the next request carry m's position. A request in flight that does
// not return soon is interrupted for it. Under mu.
func (f *fetcher) queue(m *member) {
	if m.queued {
		return
	}
	m.queued = true
	f.pending = append(f.pending, m)
	sleep.Wake(f.kicked)
	if f.client != nil && len(f.pending) == 1 {
		number := f.request
		time.AfterFunc(interruptAfter, func() { f.interruptRequest(number) })
	}
}

// reopen ends the session so that another one begins, with what this node is now.
func (f *fetcher) reopen() {
	f.mu.Lock()
	client := f.open
	f.retry = client != nil
	f.mu.Unlock()
	if client != nil {
		client.Close()
	}
}

func (f *fetcher) run() {
	defer close(f.ended)
	failures := 0
	for f.ctx.Err() == nil {
		if !f.waitForMembers() {
			return
		}
		worked, err := f.session()
		f.mu.Lock()
		again := f.retry
		f.retry = false
		f.mu.Unlock()
		if f.ctx.Err() != nil {
			return
		}
		if again {
			continue
		}
		if worked {
			failures = 0
		}
		f.plane.log(telemetry.FetchInterrupted{Leader: f.leader, Err: err})
		_ = sleep.For(f.ctx, sleep.Backoff(failures, fetchRetryMin, fetchRetryMax)) // The loop ends with the context.
		failures++
	}
}

// waitForMembers blocks while there is nothing to copy.
func (f *fetcher) waitForMembers() bool {
	for {
		f.mu.Lock()
		n := len(f.members)
		f.mu.Unlock()
		if n > 0 {
			return true
		}
		select {
		case <-f.ctx.Done():
			return false
		case <-f.kicked:
		}
	}
}

// target is where the leader is, by the newest image.
func (f *fetcher) target() (peer.Target, error) {
	n := f.plane.control.Image().Nodes[f.leader]
	if n == nil {
		return peer.Target{}, fmt.Errorf("node %s is not in the metadata", f.leader)
	}
	return peer.Target{Address: n.Endpoints.Raft, Node: n.ID, Incarnation: n.Incarnation}, nil
}

// session opens a session and runs rounds until it breaks.
func (f *fetcher) session() (worked bool, err error) {
	target, err := f.target()
	if err != nil {
		return false, err
	}
	opening, cancel := context.WithTimeout(f.ctx, proposeTimeout)
	client, err := f.plane.peers.OpenFetch(opening, target)
	cancel()
	if err != nil {
		return false, fmt.Errorf("open fetch session: %w", err)
	}
	defer f.closeSession(client)
	f.requeue(client)
	for {
		if err := f.fetch(client); err != nil {
			return worked, err
		}
		worked = true
		if err := f.apply(); err != nil {
			return worked, err
		}
		if f.idle() {
			return worked, errNothingToFetch
		}
	}
}

// errNothingToFetch ends the session of a fetcher without members.
var errNothingToFetch = errors.New("no partition is left to copy from this node")

// idle reports that there are no members left, in which case the session ends
// quietly.
func (f *fetcher) idle() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.members) > 0 {
		return false
	}
	f.retry = true
	return true
}

// requeue has a new session start with every member.
func (f *fetcher) requeue(client *peer.FetchClient) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.open = client
	f.removed = f.removed[:0]
	f.pending = f.pending[:0]
	for _, m := range f.members {
		m.queued = true
		f.pending = append(f.pending, m)
	}
}

func (f *fetcher) closeSession(client *peer.FetchClient) {
	f.mu.Lock()
	f.open = nil
	f.mu.Unlock()
	client.Close()
}

// fetch makes one request, with every position that changed.
func (f *fetcher) fetch(client *peer.FetchClient) error {
	f.mu.Lock()
	members := f.pending
	f.pending = nil
	f.wire.Removed = append(f.wire.Removed[:0], f.removed...)
	f.removed = f.removed[:0]
	for _, m := range members {
		m.queued = false
	}
	members = slices.DeleteFunc(members, func(m *member) bool { return f.members[m.local] != m })
	f.request++
	f.client = client
	f.mu.Unlock()

	f.wire.Changed = f.wire.Changed[:0]
	for _, m := range members {
		if position, ok := f.position(m); ok {
			f.wire.Changed = append(f.wire.Changed, position)
		}
	}
	f.wire.MaxBytes, f.wire.MaxWait, f.wire.Origins = fetchBytesMax, f.plane.cfg.FetchWait, true
	f.news.Partitions = f.news.Partitions[:0]
	err := client.Fetch(f.ctx, &f.wire, &f.news)

	f.mu.Lock()
	f.client = nil
	if f.pending == nil {
		f.pending = members[:0] // keep its memory
	}
	f.mu.Unlock()
	return err
}

// position is what the leader is told of one partition; false while there is
// nothing to ask. A log that has to be synced first comes back by itself.
func (f *fetcher) position(m *member) (position peer.FetchPosition, ok bool) {
	l := m.local
	l.mu.Lock()
	if l.dropped || l.offline != nil {
		l.mu.Unlock()
		return position, false
	}
	if ended := l.cutting; ended != nil {
		l.mu.Unlock()
		f.queueAfter(m, ended)
		return position, false
	}
	maxBytes := int32(fetchPartitionBytes)
	if l.changing != nil {
		// It can append nothing now. It stays in the session, by which the leader knows that it is still followed.
		maxBytes = 0
		f.queueAfter(m, l.changing)
	}
	from, ok := l.replica.FetchPosition()
	unsynced := !ok && l.replica.Role() == replica.RoleFollower && l.replica.NeedsSync()
	start, end, log := l.replica.LogStart(), l.replica.LogEnd(), l.log
	l.mu.Unlock()
	if unsynced {
		f.syncThenQueue(m, log, end)
	}
	if !ok {
		return position, false
	}
	m.asked, m.start = from, start
	return peer.FetchPosition{
		Partition: l.id, LeaderEpoch: from.LeaderEpoch, LastFetchedEpoch: from.LastFetchedEpoch,
		Offset: from.Offset, LogStart: start, MaxBytes: maxBytes,
	}, true
}

// syncThenQueue makes m's log durable and has it asked for then.
func (f *fetcher) syncThenQueue(m *member, log *segment.Log, end model.Offset) {
	f.plane.flusher.Request(log, end, func(durable model.Offset, err error) {
		m.local.onFlushed(durable, err)
		if err == nil {
			f.queueIfMember(m)
		}
	})
}

// apply appends the news of one response and waits until all of it that needs to
// be durable is: the next request says so.
func (f *fetcher) apply() error {
	var syncing sync.WaitGroup
	var again []*member
	bytes := 0
	f.inSyncBytes = 0
	f.onDisk.begin()
	for i := range f.news.Partitions {
		news := &f.news.Partitions[i]
		l := f.plane.local(news.Partition)
		if l == nil {
			continue
		}
		m := f.member(l)
		if m == nil {
			continue
		}
		if news.Reason != "" {
			f.retryLater(m)
			continue
		}
		bytes += len(news.Batches)
		moved, err := f.append(m, news, &syncing)
		m.intake.isBehind = m.asked.Offset < news.HighWatermark
		if news.IsBulk {
			m.intake.isAnnounced = true
			moved = moved || f == f.lanes.quick // so that it changes its lane now
		}
		if err != nil {
			f.retryAfterError(m, err)
		} else if moved {
			again = append(again, m)
		}
	}
	f.syncs = f.plane.joinRound(f, f.syncs, bytes)
	began, hasSyncs := time.Now(), len(f.syncs) > 0
	f.plane.flusher.Help(f.syncs)
	clear(f.syncs)
	f.syncs = f.syncs[:0]
	syncing.Wait()
	f.onDisk.end()
	now := time.Now()
	f.lanes.inflow.add(now, bytes)
	var synced time.Duration
	if hasSyncs {
		synced = now.Sub(began)
		f.plane.checks.noteSync(now, synced)
		f.plane.compactionHarm.syncs.add(synced)
	}
	f.plane.pacer.noteCopied(f.inSyncBytes, bytes-f.inSyncBytes, synced)
	for _, m := range again {
		if f == f.lanes.bulk {
			m.local.uncache(now)
		}
		f.lanes.sort(f, m, now)
	}
	f.mu.Lock()
	for _, m := range again {
		m.retries = 0
		if f.members[m.local] == m {
			f.queue(m)
		}
	}
	f.mu.Unlock()
	return f.ctx.Err()
}

// dataOf is one partition's news as its replica takes them.
func (m *member) dataOf(news *peer.FetchResult) (replica.FetchData, error) {
	l := m.local
	data := replica.FetchData{
		LeaderEpoch: news.LeaderEpoch, From: m.asked.Offset, FromEpoch: m.asked.LastFetchedEpoch,
		HighWatermark: news.HighWatermark, LogStart: news.LogStart,
		Diverging: news.Diverging, DivergingEpoch: news.DivergingEpoch, DivergingEnd: news.DivergingEnd,
		Batches: news.Batches, Origin: news.Origin,
	}
	if news.Diverging || news.LogStart > m.asked.Offset {
		if l.plane.hasForkNote(l.id) && l.wouldDropRecords(news) {
			return data, errForkedApart
		}
		data.Batches, data.Producers = nil, news.Batches
	} else if l.head() != nil {
		data.LogStart = 0 // The replicas of a tiered partition each keep their own.
	}
	return data, nil
}

// append takes one partition's news, and waits for no sync. It reports whether the leader needs a new position.
func (f *fetcher) append(m *member, news *peer.FetchResult, syncing *sync.WaitGroup) (moved bool, err error) {
	l := m.local
	data, err := m.dataOf(news)
	if err != nil {
		return false, l.appendError(err)
	}
	hadBatches := len(data.Batches) > 0
	self, _ := f.plane.control.Self()
	refused := hadBatches && f.plane.disk.full.Load()
	l.mu.Lock()
	if refused || l.changing != nil {
		data.Batches = nil // What retention deleted at the leader still goes: that makes room.
	}
	switch {
	case l.dropped || l.offline != nil:
		l.mu.Unlock()
		return false, nil
	case l.cutting != nil || !l.replica.Awaits(data):
		l.mu.Unlock()
		f.leaveSession(m) // so that the leader tells its high watermark and log start again
		return true, nil
	case l.replica.WouldCut(data):
		l.cutLater(data, f.lanes)
		l.mu.Unlock()
		f.leaveSession(m)
		return false, nil
	}
	log := l.log
	if data.LogStart > log.LogStart() {
		l.deleteLater(toldStart{offset: data.LogStart, epoch: data.LeaderEpoch, log: log, lanes: f.lanes})
	}
	isStartUntold := min(data.LogStart, log.LogStart()) > m.start
	data.LogStart = 0
	if hadBatches && l.assigned != nil && model.HasNode(l.assigned.ISR, self) {
		f.inSyncBytes += len(news.Batches)
		l.noteAppended(time.Now(), data.From, len(data.Batches))
	}
	needSync, err := l.takeFetched(data)
	if needSync && l.changing == nil {
		syncing.Add(1)
		l.copySyncs.Add(1)
		done := func(durable model.Offset, err error) {
			l.onFlushed(durable, err)
			l.copySyncs.Done()
			syncing.Done()
		}
		f.syncs = append(f.syncs, segment.SyncRequest{Log: log, End: log.LogEnd(), Done: done})
	}
	l.mu.Unlock()
	if err != nil {
		return false, l.appendError(err)
	}
	if refused {
		l.refuse()
		return false, errDiskFull(l.id.String())
	}
	m.intake.bytes += len(data.Batches)
	return needSync || hadBatches || isStartUntold, nil
}

// takeFetched hands a leader's answer to the replica. Under own, or under mu if the answer leaves the log as it is.
func (l *local) takeFetched(data replica.FetchData) (needSync bool, err error) {
	before := l.replica.HighWatermark()
	l.activate()
	needSync, err = l.replica.FollowerAppend(data, time.Now())
	l.dirty = l.dirty || len(data.Batches) > 0
	if l.replica.HighWatermark() != before {
		for _, q := range l.polls { // of consumers that read from this follower
			q.notify()
		}
	}
	if err != nil {
		return false, err
	}
	if l.atStart.witnesses != nil && !data.Diverging {
		l.noteFetched(data.HighWatermark)
	}
	l.plane.metrics.ReplicateBytes.Add(float64(len(data.Batches)))
	return needSync, nil
}

// reasonOf is the refusal reason that a response carries for err.
func reasonOf(err error) refusal.Reason {
	if r := refusal.As(err); r != nil {
		return r.Reason
	}
	return refusal.InternalInconsistency
}

// refuse notes that a full disk kept the records of a leader out, so that the leader need
// not wait for this copy.
func (l *local) refuse() {
	l.mu.Lock()
	l.refused = true
	l.activate()
	changed := l.noteStall(time.Now())
	l.mu.Unlock()
	if changed {
		l.plane.isr.add(l)
	}
}

// readLately is for how long a copy stays in the page cache after a consumer has read from it.
const readLately = time.Minute

// uncache frees the page cache of a follower's log, unless consumers or compaction read it.
func (l *local) uncache(now time.Time) {
	l.mu.Lock()
	log, isRead := l.log, now.Sub(l.readAt) < readLately || l.settings.Load().compaction != nil
	l.mu.Unlock()
	if log != nil && !isRead {
		log.Uncache()
	}
}
