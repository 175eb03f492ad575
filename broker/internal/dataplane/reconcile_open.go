package dataplane

import (
	"errors"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/replica"
	"github.com/ister-mq/ister/broker/internal/telemetry"
	"github.com/ister-mq/ister/internal/leaf/parallel"
)

// openNew opens, in parallel, the logs of partitions that this node now holds. They can be
// thousands, so it stops when the plane does.
func (r *reconciler) openNew(im *metadata.Image, self model.NodeID, ids []model.Partition) {
	p := r.plane
	var missing []*local
	for _, id := range ids {
		l := &local{id: id, plane: p}
		l.settings.Store(settingsOf(im.Topics.Get(id.Topic).On(self)))
		l.flushDone = l.leaderFlushed
		l.ledger.admitter = &p.admitter
		if !p.ready.Load() {
			l.atStart = p.startStateOf(im.Partition(id), self)
		}
		missing = append(missing, l)
	}
	isDirDurable := p.makeLogDirs(missing)
	opened := make([]bool, len(missing))
	parallel.Each(openParallel, len(missing), func(i int) {
		if opened[i] = p.ctx.Err() == nil; opened[i] {
			o := r.openingOf(im, missing[i])
			o.isDirDurable = isDirDurable
			r.open(missing[i], self, o)
		}
	})
	for i, l := range missing {
		if opened[i] {
			r.insert(l)
		}
	}
}

// open gives a replica its log, or the reason why it has none.
func (r *reconciler) open(l *local, self model.NodeID, o opening) {
	p := r.plane
	s := l.settings.Load()
	log, found, err := p.openLog(l.id, s, o)
	if !p.ready.Load() && p.hasForkNote(l.id) {
		p.forkNoted.add(l)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.checkpointed = r.marks[l.id]
	l.damage.Store(nil)
	if lost := new(loss); errors.As(err, &lost) {
		l.noteLoss(lost)
		return
	}
	if l.loss != nil {
		l.loss, l.condition = nil, condition{}
	}
	if err != nil {
		if l.offline == nil {
			p.metrics.Faults.WithLabelValues("open").Inc()
			p.log(telemetry.ReplicaOffline{Partition: l.id, Reason: "open", Err: err})
		}
		l.offline = err
		return
	}
	l.log, l.offline, l.dirty, l.flushing, l.held = log, nil, false, false, 0
	log.OnFailure(l.activate)
	l.condition = l.opened(found)
	l.marked.Store(found.state.Suspect())
	l.replica = replica.New(replica.Config{
		Self: self, FlushSync: s.flushSync, MinISR: s.minISR, LagMax: p.lagMax(),
		MaxBatchBytes: s.maxBatchBytes, HighWatermark: r.marks[l.id], Change: l.change,
	}, l.id, log)
}

// reopen has a replica that went offline for want of room, of file handles or of a file recover its
// log, as a restart would. Where there are none yet, it stays offline and is tried again.
// A damaged log is set aside once another node leads with a whole copy, to be copied anew.
func (r *reconciler) reopen(im *metadata.Image, l *local, self model.NodeID) {
	state := im.Partition(l.id)
	l.own()
	old, fault := l.log, l.offline
	if l.loss != nil {
		l.mu.Unlock()
		r.repair(im, l, self)
		return
	}
	if !mayReopen(state, self, fault) {
		l.mu.Unlock()
		return
	}
	if l.replica != nil {
		r.marks[l.id] = l.replica.HighWatermark()
	}
	l.log, l.reopenedAt = nil, time.Now()
	l.mu.Unlock()
	if old != nil {
		l.held = old.Durable()
		r.plane.flusher.Detach(old)
		_ = old.Close(false) // Opening it again recovers it.
	}
	if isUnreadable(fault) && hasWholeLeader(state, self) {
		if err := r.plane.setAside(l.id, fault.Error()); err != nil {
			l.mu.Lock()
			l.offline = err
			l.mu.Unlock()
			return
		}
	}
	r.open(l, self, r.openingOf(im, l))
}
