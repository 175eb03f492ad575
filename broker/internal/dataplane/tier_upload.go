package dataplane

import (
	"errors"
	"time"

	"golang.org/x/time/rate"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/segment"
	"github.com/ister-mq/ister/broker/internal/telemetry"
	"github.com/ister-mq/ister/broker/internal/tier"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

const (
	// tierWorkersMax bounds the partitions for which a node does one kind of work on the store at a time. Uploads have
	// a bound of their own: each waits for three requests in a row and a commit.
	tierWorkersMax, uploadWorkersMax = 8, 64
	// uploadAgain is the first pause after a partition's work has failed, and uploadAgainMax the longest.
	uploadAgain, uploadAgainMax = 250 * time.Millisecond, 4 * time.Second
	// largeUpload is the least size of an upload that waits for its turn.
	largeUpload = 1 << 20
	// sweepGraces is how many grace periods lie between two sweeps for which there is no reason. They find what a
	// request that was given up has written later.
	sweepGraces = 360
	// sweepsPerGrace is how many sweeps a node begins in a grace period.
	sweepsPerGrace = 30
)

// leaderWork is what a leader remembers of its work on the store.
type leaderWork struct {
	of metadata.HeadWriter
	// settled is an offset below which all records are committed, and so are the markers of their transactions. A
	// replica that starts there never sees those records, and could not write such a marker again. The last stable
	// offset, stable, is settled once the log end of its time, end, is committed.
	settled, stable, end model.Offset
	// generation is the latest whose garbage is known. Any other leaves some for a sweep.
	generation        uint64
	sweepAt           time.Time
	failedAt, retryAt time.Time
	failures          int // in a row
	// hasTurn reports that sweepAt is a turn among the sweeps of the node.
	hasTurn bool
}

// task is a step of that work.
type task func() error

// uploadLoop gives each tiered partition that is led here a goroutine while it has something to do.
func (p *Plane) uploadLoop() {
	turns, tails := make(chan struct{}, uploadWorkersMax), newTailCutter(p.cfg.Remote)
	for range sleep.Every(p.ctx, tierInterval) {
		locals := p.snapshot()
		tails.choose(locals, time.Now())
		for _, l := range locals {
			if !l.tier.isBehind.Load() && (!l.leads.Load() || l.settings.Load().tiering == nil) {
				l.tier.tailBytes.Store(0)
				l.tier.wantsCut.Store(false)
				continue
			}
			if !l.tier.isBusy.CompareAndSwap(false, true) {
				continue
			}
			first := l.nextTask()
			if first == nil {
				l.tier.isBusy.Store(false)
				continue
			}
			turns <- struct{}{}
			p.start(func() {
				l.work(first)
				l.tier.isBusy.Store(false)
				<-turns
			})
		}
	}
}

// tasksAtOnce bounds the steps of a partition before others have their turn.
const tasksAtOnce = 4

func (l *local) work(do task) {
	w := &l.tier.work
	for left := tasksAtOnce; do != nil; left-- {
		if err := do(); err != nil && l.plane.ctx.Err() == nil {
			w.failedAt, w.retryAt = time.Now(), time.Now().Add(sleep.Backoff(w.failures, uploadAgain, uploadAgainMax))
			w.failures++
			w.sweepSoon(l.plane.cfg.RetiredGrace)
			l.plane.log(telemetry.UploadFailed{Partition: l.id, Err: err})
			return
		}
		if w.failures, do = 0, nil; left > 1 {
			do = l.nextTask()
		}
	}
}

func (w *leaderWork) sweepSoon(grace time.Duration) {
	if at := time.Now().Add(grace); w.sweepAt.IsZero() || at.Before(w.sweepAt) {
		w.sweepAt = at
	}
}

// maySweep has a sweep that is due queue up behind those of other partitions.
func (w *leaderWork) maySweep(turns *rate.Limiter, now time.Time) bool {
	if !w.hasTurn && !now.Before(w.sweepAt) {
		w.sweepAt, w.hasTurn = now.Add(turns.Reserve().Delay()), true
	}
	return !now.Before(w.sweepAt)
}

// nextTask is what a leader has to do for the store now, or nil. It does no I/O.
func (l *local) nextTask() task {
	p, w, now := l.plane, &l.tier.work, time.Now()
	l.tier.tailBytes.Store(0)
	log, _ := l.committed()
	if log == nil || p.ctx.Err() != nil || now.Before(w.retryAt) || !p.control.LeaseValid() {
		return nil
	}
	start := log.LogStart()
	im := p.control.Image()
	writer, leads := l.leaderOf(im)
	if !leads {
		return nil
	}
	place, s := tier.Place{Prefix: writer.Prefix, Head: im.Head(l.id)}, p.reachedStore()
	head := place.Head
	if writer != w.of || head != nil && head.Generation != w.generation {
		if writer != w.of {
			*w = leaderWork{of: writer}
		}
		if w.sweepSoon(p.cfg.RetiredGrace); head != nil {
			w.generation = head.Generation
		}
	}
	isBehind := l.tier.isBehind.Load()
	switch {
	case isBehind && (head == nil || !head.Unsure && (head.IsEmpty() || s != nil || l.continues(head))):
		return func() error { return l.catchUp(s, place) }
	case s == nil:
		return nil
	case head != nil && (head.Unsure || start > head.End && !head.IsEmpty()):
		return func() error { return l.findHead(s, place, start) }
	case isBehind:
		return nil
	}
	from, upTo := start, l.uploadable(writer.LeaderEpoch)
	if head != nil {
		from = max(from, head.End)
	}
	var tail int64
	if from < upTo {
		tail = log.BytesBetween(from, upTo)
	} else {
		l.tier.wantsCut.Store(false)
	}
	switch isCut := l.tier.wantsCut.Load(); {
	case head == nil || start > head.End:
		if isCut || s.IsDue(log, from, upTo) {
			return func() error { return p.raiseHead(p.ctx, writer, start) }
		}
	case l.tier.wantsRebuild.Swap(false) && !head.IsEmpty():
		return func() error { return l.rebuild(s, place) }
	case isCut || s.IsDue(log, from, upTo) && p.mayUpload(tail, now) || l.tier.wantsTrim.Load():
		return func() error { return l.upload(s, place, log, upTo) }
	case w.maySweep(p.tier.sweeps, now):
		return func() error { return l.sweep(s, place) }
	}
	l.tier.tailBytes.Store(tail)
	return nil
}

// mayUpload has large uploads begin one in each interval, as long as that keeps up. Partitions that are written alike
// are due at the same moment, and their chunks together would hold producers up on the network or the disk.
func (p *Plane) mayUpload(backlog int64, now time.Time) bool {
	chunk := int64(p.cfg.Remote.ChunkBytes)
	if backlog < max(chunk/2, largeUpload) || backlog >= 2*chunk {
		return true
	}
	last := p.tier.uploadedAt.Load()
	return (last == nil || now.Sub(*last) >= tierInterval/2) && p.tier.uploadedAt.CompareAndSwap(last, &now)
}

// uploadable is the offset below which records may go to the store.
func (l *local) uploadable(epoch model.LeaderEpoch) model.Offset {
	w := &l.tier.work
	l.mu.Lock()
	defer l.mu.Unlock()
	keep := l.settings.Load().tiering
	if keep == nil || keep.IsPaused || l.changing != nil || l.serving(epoch) != nil {
		return 0
	}
	high := l.replica.HighWatermark()
	if plantUnstable {
		return high
	}
	if high >= w.end {
		w.settled, w.stable, w.end = max(w.settled, w.stable), l.replica.LastStable(), l.log.LogEnd()
	}
	if high >= w.end {
		w.settled = max(w.settled, w.stable)
	}
	if keep.LagMs == 0 || keep.LagBytes == 0 || keep.LagMs < 0 && keep.LagBytes < 0 {
		return w.settled
	}
	return min(w.settled, l.closedBeyond(retentionOf(keep.LagMs), keep.LagBytes))
}

// upload writes the next manifest with the chunks that are due, and commits it.
func (l *local) upload(s *tier.Store, place tier.Place, log *segment.Log, upTo model.Offset) error {
	l.tier.wantsTrim.Store(false)
	src := l.source(log, upTo)
	src.CutsTail = l.tier.wantsCut.Swap(false)
	change, err := s.Extend(l.plane.ctx, place, src)
	return l.commitChange(place, change, err)
}

// rebuild replaces all objects of a damaged head.
func (l *local) rebuild(s *tier.Store, place tier.Place) error {
	log, committed := l.committed()
	if log == nil {
		return nil
	}
	change, err := s.Rebuild(l.plane.ctx, place, l.source(log, committed))
	if errors.Is(err, tier.ErrDamaged) {
		l.tier.noRebuild.Store(&noRebuild{*place.Head, err.Error()})
	}
	if err = l.commitChange(place, change, err); err == nil {
		l.tier.damage.Store(nil)
		l.tier.work.sweepSoon(l.plane.cfg.RetiredGrace)
		l.plane.log(telemetry.StoreRepaired{Partition: l.id, From: place.Head.Start, To: place.Head.End})
	}
	return err
}

func (l *local) source(log *segment.Log, upTo model.Offset) tier.Source {
	return tier.Source{
		Log: log, Epoch: l.tier.work.of.LeaderEpoch, UpTo: upTo,
		KeepsEpochs: l.plane.control.Image().Level >= metadata.Level4,
		Producers: func(at model.Offset) []byte {
			l.own()
			defer l.mu.Unlock()
			return log.ProducersBefore(at)
		},
	}
}

// commitChange commits what an upload has achieved, and returns why that is not all.
func (l *local) commitChange(place tier.Place, change *tier.Change, err error) error {
	p, w := l.plane, &l.tier.work
	switch {
	case errors.Is(err, tier.ErrDamaged):
		l.noteDamage(place.Head.Start, err)
	case errors.Is(err, tier.ErrLog) && isDamage(err):
		_ = l.readError(err) // as for any reader: a copy with a twin is made anew
	}
	if change == nil {
		return err
	}
	generation := change.Head.Generation
	commit := &metadata.CommitHead{
		HeadWriter: w.of, After: place.Head.Generation, Head: change.Head, Token: change.Token,
	}
	if err := p.commit(p.ctx, l.id, commit, func(h *metadata.Head) bool { return h.Generation >= generation }); err != nil {
		return err
	}
	w.generation = generation
	for _, name := range change.Garbage {
		p.tier.garbage.add(name, time.Now())
	}
	return err
}

// findHead commits the newest manifest in the store, for a head that may be older. If the log begins after even that
// one, the records between were deleted before the topic was tiered, and this leader is the first to know.
func (l *local) findHead(s *tier.Store, place tier.Place, localStart model.Offset) error {
	p, writer := l.plane, l.tier.work.of
	d, err := description(p.ctx, s, p.control.Image().TopicPrefix(l.id.Topic))
	if err != nil && !errors.Is(err, tier.ErrDamaged) { // The manifests have to do without one.
		return err
	}
	how := tier.Search{MayWrite: true}
	// The metadata is no older than this log, unless the log has been cut for a head that the metadata does not know.
	if log, _ := l.committed(); log != nil && localStart <= place.Head.End {
		how.Epoch = log.LastEpoch()
	}
	newest, err := p.newestHead(p.ctx, s, place, d, int(l.id.Index), how)
	if err != nil {
		return err
	}
	if newest == *place.Head && !newest.Unsure {
		return p.raiseHead(p.ctx, writer, localStart)
	}
	commit := &metadata.CommitHead{
		HeadWriter: writer, After: place.Head.Generation, Head: newest, IsFound: true, Token: s.Token(),
	}
	return p.commit(p.ctx, l.id, commit, func(h *metadata.Head) bool { return !h.Unsure && h.Generation >= newest.Generation })
}

// awaitStore returns the partition as a replica may act on it. One that is to lead waits, as if for a leader of the
// epoch before, until it is known not to give out offsets that the store has. Under mu.
func (l *local) awaitStore(im *metadata.Image, state *metadata.Partition, self model.NodeID) *metadata.Partition {
	head := im.Head(l.id)
	isBehind := head != nil && state.Leader == self && l.serving(state.LeaderEpoch) != nil &&
		(head.Unsure || !l.replica.Continues(head) && !plantShortLeader)
	if l.tier.isBehind.Store(isBehind); !isBehind {
		return state
	}
	waiting := *state
	waiting.Leader, waiting.LeaderEpoch = model.NoNode, state.LeaderEpoch-1
	return &waiting
}

// catchUp has a replica that is to lead go on where the store ends. It gives up nothing that is committed: all that it
// shares with the store is there, and what follows a record that differs was never committed.
func (l *local) catchUp(s *tier.Store, place tier.Place) (err error) {
	p, head := l.plane, place.Head
	var producers []byte
	if head != nil && !head.IsEmpty() && s != nil && !l.continues(head) {
		// A manifest that is lost must not keep the partition from taking writes.
		if producers, err = s.Producers(p.ctx, place); errors.Is(err, tier.ErrDamaged) {
			l.noteDamage(head.Start, err)
		} else if err != nil {
			return err
		}
		err = nil
	}
	l.own()
	writer, _ := l.leaderOf(p.control.Image())
	if head != nil && writer == l.tier.work.of && l.tier.isBehind.Load() && !l.dropped && l.offline == nil &&
		!l.replica.Continues(head) {
		p.log(telemetry.ReplicaBehindStore{Partition: l.id, LogEnd: l.log.LogEnd(), StoreEnd: head.End})
		err = l.replica.RestartAt(head.End, producers)
	}
	l.mu.Unlock()
	l.tier.work.retryAt = time.Now().Add(tierInterval) // Reconcile takes isBehind back.
	p.again.add([]*local{l})
	sleep.Wake(p.imageKick)
	return l.appendError(err)
}

func (l *local) continues(head *metadata.Head) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !l.dropped && l.log != nil && l.replica.Continues(head)
}

// sweep compares the store with the head in both directions.
func (l *local) sweep(s *tier.Store, place tier.Place) error {
	w, grace := &l.tier.work, l.plane.cfg.RetiredGrace
	w.sweepAt, w.hasTurn = time.Time{}, false
	isQuiet := time.Since(w.failedAt) >= 2*grace // A request that has failed may still land.
	isDone, err := s.Sweep(l.plane.ctx, place, w.of.LeaderEpoch, func() bool {
		isValid := l.plane.control.LeaseValid()
		writer, _ := l.leaderOf(l.plane.control.Image())
		return isValid && writer == w.of
	})
	if err == nil {
		err = l.audit(l.plane.ctx, s, place)
	}
	if errors.Is(err, tier.ErrDamaged) && l.head() == place.Head {
		l.noteDamage(place.Head.Start, err)
	}
	if isDone && isQuiet {
		grace *= sweepGraces
	}
	w.sweepSoon(max(grace, tierInterval))
	return err
}
