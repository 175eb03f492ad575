package dataplane

import (
	"errors"
	"fmt"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/segment"
	"github.com/ister-mq/ister/broker/internal/telemetry"
	"github.com/ister-mq/ister/broker/internal/vfs"
	"github.com/ister-mq/ister/internal/leaf/parallel"
)

// The data directory, as far as this plane owns it:
//
//	logs/<topic>-<index>/               one log
//	logs/<topic>-<index>.deleted-<n>/   given up; removed after the grace period
//	logs/<topic>-<index>.quarantined-<n>/ set aside; never removed by the node
//	rebuilding/<topic>-<index>          this copy is known to lack records and must not lead
//	opened/<topic>-<index>              this node has had the log, so it is a loss if there is none
//	journal/                            the flusher's
//	high-watermarks                     checkpoint
//	clock                               the node's own time
//	restored                            the directory is an older copy, and has not caught up
//	clean                               exists only between an orderly stop and the next start

func (p *Plane) cleanMarker() string   { return path.Join(p.cfg.Dir, "clean") }
func (p *Plane) rebuildingDir() string { return path.Join(p.cfg.Dir, "rebuilding") }
func (p *Plane) rebuildingMark(id model.Partition) string {
	return path.Join(p.rebuildingDir(), id.String())
}
func (p *Plane) logDir(id model.Partition) string { return path.Join(p.logsDir(), id.String()) }

// openDirectories prepares the data directory and replays the journal. The clean
// marker is taken off durably before anything else can change.
func (p *Plane) openDirectories() error {
	fsys := p.cfg.FS
	for _, dir := range []string{p.logsDir(), p.journalDir(), p.rebuildingDir()} {
		if err := fsys.MkdirAll(dir); err != nil {
			return fmt.Errorf("create %s: %w", dir, err)
		}
	}
	switch err := fsys.Remove(p.cleanMarker()); {
	case err == nil:
		p.clean = true
	case !vfs.IsNotExist(err):
		return fmt.Errorf("remove clean marker: %w", err)
	}
	if err := p.readRestored(); err != nil {
		return err
	}
	if err := fsys.SyncDir(p.cfg.Dir); err != nil {
		return fmt.Errorf("sync data directory: %w", err)
	}
	// The process before may have been killed after it had made or renamed log directories, and before their sync.
	if err := fsys.SyncDir(p.logsDir()); err != nil {
		return fmt.Errorf("sync %s: %w", p.logsDir(), err)
	}
	// The data directory's own name, too, may be new. Where the node may not open the directory above,
	// somebody else made this one.
	_ = fsys.SyncDir(path.Dir(p.cfg.Dir))
	p.clock = p.readClock()
	p.reconciler = newReconciler(p, p.readMarks())
	flusher, err := segment.NewFlusher(segment.FlusherConfig{
		FS: fsys, Dir: p.journalDir(), LogsDir: p.logsDir(), JournalBytes: p.cfg.JournalBytes,
	})
	if err != nil {
		return fmt.Errorf("open journal: %w", err)
	}
	p.flusher = flusher
	return nil
}

// makeLogDirs makes the directories of replicas that are about to be opened, with one sync for all, and reports whether
// that worked. If not, each log makes its own directory, and meets the fault itself.
func (p *Plane) makeLogDirs(locals []*local) bool {
	for _, l := range locals {
		if p.ctx.Err() != nil || p.cfg.FS.MkdirAll(p.logDir(l.id)) != nil {
			return false
		}
	}
	return len(locals) > 0 && p.cfg.FS.SyncDir(p.logsDir()) == nil
}

// openLog opens or creates the log of a partition, and says what the controller has to know of it. The error is a *loss
// for a log that cannot be opened for what it lacks. A log that only ends below what was committed in it is opened, and
// marked durably as incomplete, since such a copy that leads would lose what is committed.
func (p *Plane) openLog(id model.Partition, s *settings, o opening) (log *segment.Log, found condition, err error) {
	started := time.Now()
	why, incomplete := p.readRebuilding(id)
	cfg := p.segmentConfig(id, s)
	cfg.IsDirDurable = o.isDirDurable
	// The mark is written before a directory is set aside, so it explains why there is none.
	cfg.MustExist = !incomplete && (o.checkpointed > 0 || p.opened.has(id))
	log, recovery, err := p.openWhole(id, cfg, o)
	if lost := new(loss); errors.As(err, &lost) && incomplete {
		lost.isEndLost = true // It had not caught up yet.
	}
	if err != nil {
		return nil, condition{}, err
	}
	p.opened.note(id)
	if !incomplete && !o.isLossAccepted && log.LogEnd() < o.committed {
		why = fmt.Sprintf("the log ends at offset %d, but was committed up to %d", log.LogEnd(), o.committed)
		if err := p.markRebuilding(id, why); err != nil {
			log.Close(false)
			return nil, condition{}, err
		}
		p.metrics.Quarantined.Inc()
		p.log(telemetry.ReplicaLostData{Partition: id, LogEnd: log.LogEnd(), HighWatermark: o.committed})
		incomplete = true
	}
	if recovery.TruncatedBytes > 0 {
		p.metrics.TruncatedBytes.Add(float64(recovery.TruncatedBytes))
	}
	p.log(telemetry.ReplicaOpened{Partition: id, LogEnd: log.LogEnd(), Truncated: recovery.TruncatedBytes, Took: time.Since(started)})
	if err := p.flusher.Attach(log); err != nil {
		log.Close(false)
		return nil, condition{}, fmt.Errorf("attach log %s: %w", id, err)
	}
	switch {
	case o.isLossAccepted:
	case incomplete:
		found = condition{state: metadata.CopyIncomplete, epoch: recovery.LastEpoch, end: recovery.LogEnd, why: why}
	case recovery.MayLackRecords, log.LacksProducers():
		found = condition{state: metadata.CopyCut, epoch: recovery.LastEpoch, end: recovery.LogEnd}
	}
	return log, found, nil
}

func (p *Plane) segmentConfig(id model.Partition, s *settings) segment.Config {
	cfg := segment.Config{
		FS:                 p.cfg.FS,
		Dir:                p.logDir(id),
		SegmentBytes:       s.segmentBytes,
		IndexIntervalBytes: s.indexInterval,
		ProducerExpiry:     p.producerExpiry(),
		Now:                p.clock.now,
	}
	if s.flushSync { // Others acknowledge what the page cache has, which outlives the process.
		cfg.CachePool = p.cachePool
	}
	return cfg
}

// setAside quarantines a log and marks the partition as rebuilding, in the order
// that a crash in between leaves the mark, not an unmarked empty log.
func (p *Plane) setAside(id model.Partition, reason string) error {
	if err := p.markRebuilding(id, reason); err != nil {
		return err
	}
	p.opened.forget(id)
	to, err := segment.Quarantine(p.cfg.FS, p.logDir(id))
	if err != nil && !vfs.IsNotExist(err) { // The directory may be what was lost.
		return fmt.Errorf("quarantine log %s: %w", id, err)
	}
	p.metrics.Quarantined.Inc()
	p.log(telemetry.ReplicaQuarantined{Name: id.String(), To: to, Reason: reason})
	return nil
}

// quarantineGivenUp sets aside the log of a partition that has gone on without it, and reports that none is left.
func (p *Plane) quarantineGivenUp(id model.Partition) bool {
	if _, err := p.cfg.FS.Stat(p.logDir(id)); vfs.IsNotExist(err) {
		return true
	}
	p.opened.forget(id)
	to, err := segment.Quarantine(p.cfg.FS, p.logDir(id))
	if err != nil {
		p.log(telemetry.ReplicaNotDropped{Partition: id, Err: err})
		return false
	}
	p.metrics.Quarantined.Inc()
	p.log(telemetry.ReplicaQuarantined{Name: id.String(), To: to, Reason: "the partition began again without it"})
	return p.clearRebuilding(id) == nil
}

// markRebuilding notes, durably, that a copy is incomplete and must not lead.
func (p *Plane) markRebuilding(id model.Partition, reason string) error {
	write := func() error { return vfs.WriteFile(p.cfg.FS, p.rebuildingMark(id), []byte(reason+"\n"), true) }
	err := write()
	if vfs.IsNotExist(err) { // Whoever removed files of the log may have removed empty directories too.
		if err = errors.Join(p.cfg.FS.MkdirAll(p.rebuildingDir()), p.cfg.FS.SyncDir(p.cfg.Dir)); err == nil {
			err = write()
		}
	}
	if err != nil {
		return fmt.Errorf("mark %s as rebuilding: %w", id, err)
	}
	return nil
}

// readRebuilding returns the reason that markRebuilding has noted, if the copy is marked.
func (p *Plane) readRebuilding(id model.Partition) (reason string, isMarked bool) {
	if _, err := p.cfg.FS.Stat(p.rebuildingMark(id)); err != nil {
		return "", false
	}
	text, _ := vfs.ReadFile(p.cfg.FS, p.rebuildingMark(id), 1<<16) // The mark counts without its text.
	return strings.TrimSpace(string(text)), true
}

// quarantineUnknown sets aside every log directory that the image gives this node
// no reason to have. It deletes nothing: an image can be wrong about us. Copies that
// the image says were moved away, or are of a deleted topic, are given up in the
// ordinary way.
func (p *Plane) quarantineUnknown(im *metadata.Image, self model.NodeID) error {
	names, err := p.cfg.FS.List(p.logsDir())
	if err != nil {
		return fmt.Errorf("list logs: %w", err)
	}
	var deleted []withdrawn
	defer func() { p.reconciler.discardAll(im, self, deleted) }()
	for _, name := range names {
		switch {
		case strings.Contains(name, ".deleted-"):
			p.trash.add(path.Join(p.logsDir(), name), time.Now())
			continue
		case strings.Contains(name, ".quarantined-"):
			continue
		}
		id, err := model.ParsePartition(name)
		if err != nil {
			continue // nothing of ours; leave it where it is
		}
		state := im.Partition(id)
		if state != nil && (model.HasNode(state.Replicas, self) || model.HasNode(state.Retiring, self)) {
			continue
		}
		if model.HasNode(im.Deleted.Get(id.Topic), self) {
			deleted = append(deleted, p.reconciler.withdraw(id, "topic deleted"))
			continue
		}
		to, err := segment.Quarantine(p.cfg.FS, path.Join(p.logsDir(), name))
		if err != nil {
			return fmt.Errorf("quarantine %s: %w", name, err)
		}
		p.metrics.Quarantined.Inc()
		p.log(telemetry.ReplicaQuarantined{Name: name, To: to, Reason: "the metadata does not place this partition on this node"})
	}
	return nil
}

// trash is what was given up and waits for the end of its grace period.
type trash struct {
	mu    sync.Mutex
	items []trashItem // oldest first
}

type trashItem struct {
	path string
	at   time.Time
}

func (t *trash) add(path string, at time.Time) {
	t.mu.Lock()
	t.items = append(t.items, trashItem{path, at})
	t.mu.Unlock()
}

// due takes off what was added before the given time.
func (t *trash) due(before time.Time) []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	var out []string
	for len(t.items) > 0 && t.items[0].at.Before(before) {
		out = append(out, t.items[0].path)
		t.items = t.items[1:]
	}
	return out
}

// closeLogs closes every log and, when all went well, leaves the checkpoint and
// the clean marker.
func (p *Plane) closeLogs() error {
	locals := p.snapshot()
	clean := p.ready.Load() || p.isStillClean()
	if err := p.writeMarks(true); err != nil {
		clean = false
	}
	_ = p.writeClock()
	if err := p.flusher.Close(); err != nil {
		clean = false
	}
	parallel.Each(openParallel, len(locals), func(i int) { locals[i].closeLog() })
	for _, l := range locals {
		if l.offline != nil {
			clean = false
		}
	}
	if !clean {
		return nil // the next start recovers
	}
	return p.leaveMarker()
}

func (p *Plane) leaveMarker() error {
	if err := vfs.WriteFile(p.cfg.FS, p.cleanMarker(), []byte("clean\n"), true); err != nil {
		return fmt.Errorf("write clean marker: %w", err)
	}
	return nil
}

func (l *local) closeLog() {
	l.own()
	defer l.mu.Unlock()
	if l.dropped || l.log == nil {
		return
	}
	if err := l.log.Close(l.offline == nil); err != nil && l.offline == nil {
		l.offline = err
	}
}

// markDeleted renames a log's directory, if there is one. The caller syncs the new name.
func (p *Plane) markDeleted(id model.Partition) (renamed string, err error) {
	p.opened.trash(id, p.logDir(id))
	if _, err := p.cfg.FS.Stat(p.logDir(id)); vfs.IsNotExist(err) {
		return "", nil
	}
	return segment.RenameDeleted(p.cfg.FS, p.logDir(id))
}

// clearRebuilding takes off the mark, durably.
func (p *Plane) clearRebuilding(id model.Partition) error {
	if _, err := p.cfg.FS.Stat(p.rebuildingMark(id)); vfs.IsNotExist(err) {
		return nil // Even an unlink that finds nothing may be slow.
	}
	if err := p.cfg.FS.Remove(p.rebuildingMark(id)); err != nil {
		if vfs.IsNotExist(err) {
			return nil
		}
		return err
	}
	return p.cfg.FS.SyncDir(p.rebuildingDir())
}
