package dataplane

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/replication"
	"github.com/ister-mq/ister/broker/internal/segment"
	"github.com/ister-mq/ister/broker/internal/telemetry"
	"github.com/ister-mq/ister/broker/internal/vfs"
	"github.com/ister-mq/ister/internal/leaf/advice"
	"github.com/ister-mq/ister/internal/leaf/parallel"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// The majority's metadata is no successor of forked metadata: epochs may go back, and topics vanish without having been
// deleted. So the reconciler never steps from one to the other. It closes all replicas, and begins as after a start.

const (
	// forkNote is a file in the directory of each log that a node had when it healed. It has the name of the partition,
	// which the majority may not know. A log with a note is quarantined where another would be truncated or deleted.
	forkNote          = "forked"
	forkNotesInterval = time.Second
	forkNoteBytesMax  = 1 << 10
	forkReason        = "the metadata of this node had forked, and other nodes may lack its records"
)

// errForkedApart takes a replica with a forkNote offline, to be set aside and copied anew.
var errForkedApart = errors.New(forkReason)

func init() { checks = append(checks, (*Checks).checkForked) }

// Suspend closes all replicas, and stops all deletion. The node must have given up its registration, and the plane goes
// on with the first image that has its next one.
func (p *Plane) Suspend(ctx context.Context) error {
	return p.reconciler.do(ctx, func() error {
		p.reconciler.closeAll()
		return nil
	})
}

func (p *Plane) isSuspended() bool { return p.wasSuspended.Load() && !p.ready.Load() }

// holdsPurge reports that what was given up may have been given up by forked metadata.
func (p *Plane) holdsPurge() bool {
	return p.isSuspended() || p.cfg.IsDisputed != nil && p.cfg.IsDisputed()
}

// KeepForked gives each log of a suspended plane its note, and quarantines those that the majority does not place here.
// That includes replicas which it has moved away or deleted, since this node may have gone on writing to them.
func (p *Plane) KeepForked(ctx context.Context, majority *metadata.Image) error {
	return p.reconciler.do(ctx, func() error {
		names, err := p.cfg.FS.List(p.logsDir())
		if err != nil {
			return fmt.Errorf("list logs: %w", err)
		}
		var logs []model.Partition
		for _, name := range names {
			base, _, isRetired := strings.Cut(name, ".deleted-")
			switch id, err := model.ParsePartition(base); {
			case err != nil: // It is quarantined already, or no log.
			case !isRetired:
				logs = append(logs, id)
			case p.isPlacedBy(majority, id):
				if err := p.keepRetired(id, name, majority); err != nil {
					return fmt.Errorf("quarantine %s: %w", name, err)
				}
			}
		}
		failures := make([]error, len(logs))
		parallel.Each(openParallel, len(logs), func(i int) {
			failures[i] = p.writeForkNote(p.logDir(logs[i]), p.control.Image().PartitionName(logs[i]))
		})
		if err := cmp.Or(failures...); err != nil {
			return fmt.Errorf("note the fork in a log: %w", err)
		}
		for _, id := range logs {
			if err := p.reconciler.keepIfForked(id, majority); err != nil {
				return fmt.Errorf("quarantine log %s: %w", id, err)
			}
		}
		p.checks.watchDirectories(time.Now())
		return nil
	})
}

func (p *Plane) isPlacedBy(im *metadata.Image, id model.Partition) bool {
	self, _ := p.control.Self()
	state := im.Partition(id)
	return state != nil && model.HasNode(state.Replicas, self)
}

func (p *Plane) writeForkNote(dir, partition string) error {
	return vfs.WriteFile(p.cfg.FS, path.Join(dir, forkNote), []byte(partition+"\n"), true)
}

func (p *Plane) hasForkNote(id model.Partition) bool {
	_, err := p.cfg.FS.Stat(path.Join(p.logDir(id), forkNote))
	return err == nil
}

// wouldDropRecords judges a response that truncates or restarts the log. One that has led without a write diverges
// too, but only by an empty leader epoch.
func (l *local) wouldDropRecords(news *peer.FetchResult) bool {
	l.own()
	defer l.mu.Unlock()
	if l.dropped || l.log == nil {
		return false
	}
	if news.LogStart > l.log.LogEnd() {
		return l.log.LogStart() < l.log.LogEnd()
	}
	divergence := replication.Divergence{Epoch: news.DivergingEpoch, End: news.DivergingEnd}
	to, restarts := replication.Repair(l.log, news.LogStart, divergence)
	if restarts {
		to = l.log.LogStart()
	}
	return to < l.log.LogEnd()
}

// keepRetired takes a replica that only the forked metadata has given up out of the purge's way.
func (p *Plane) keepRetired(id model.Partition, name string, majority *metadata.Image) error {
	if _, err := p.cfg.FS.Stat(p.logDir(id)); vfs.IsNotExist(err) {
		// The empty log that takes its place must not pass for a whole one.
		if err := p.markRebuilding(id, forkReason); err != nil {
			return err
		}
	}
	dir := path.Join(p.logsDir(), name)
	if err := p.writeForkNote(dir, majority.PartitionName(id)); err != nil {
		return err
	}
	for n := 1; ; n++ {
		to := fmt.Sprint(p.logDir(id), ".quarantined-", n)
		if _, err := p.cfg.FS.Stat(to); err == nil {
			continue
		}
		if err := p.cfg.FS.Rename(dir, to); err != nil {
			return err
		}
		p.log(telemetry.ReplicaQuarantined{Name: name, To: to, Reason: forkReason})
		return p.cfg.FS.SyncDir(p.logsDir())
	}
}

// forkNotesLoop runs until each log that was opened with a note has been compared with the other replicas. Fetching
// does not suffice: it cannot tell the records of two leaders apart that had the same leader epoch.
func (p *Plane) forkNotesLoop() {
	for p.forkNoted.len() > 0 && sleep.For(p.ctx, forkNotesInterval) == nil {
		for _, l := range p.forkNoted.take() {
			if !p.settleForkNote(l) {
				p.forkNoted.add(l)
			}
		}
	}
}

// settleForkNote removes the note of a log that matches the others, and has one that differs set aside.
func (p *Plane) settleForkNote(l *local) (isSettled bool) {
	self, _ := p.control.Self()
	state := p.image.Load().Partition(l.id)
	if state == nil || p.local(l.id) != l || !p.hasForkNote(l.id) {
		return true
	}
	if len(state.Replicas) > 1 {
		// The node left every shared ISR when it registered. Once it is back, its log has no end that the others lack.
		isBack := p.image.Load().Unfenced(self) && model.HasNode(state.ISR, self) && len(state.ISR) > 1
		if !isBack || p.cfg.CompareReplica == nil {
			return false
		}
		isSame, isKnown := p.cfg.CompareReplica(p.ctx, l.id)
		if isKnown && !isSame {
			l.fault("fork", errForkedApart)
		}
		if !isKnown || !isSame {
			return false
		}
	}
	return p.cfg.FS.Remove(path.Join(p.logDir(l.id), forkNote)) == nil
}

// do runs f between two steps of the reconciler, and waits for it.
func (r *reconciler) do(ctx context.Context, f func() error) error {
	result := make(chan error, 1)
	call := func() {
		r.working.Lock()
		defer r.working.Unlock()
		result <- f()
	}
	select {
	case r.calls <- call:
		return <-result
	case <-ctx.Done():
		return ctx.Err()
	}
}

// closeAll syncs and closes the logs, and forgets what the images so far have asked for.
func (r *reconciler) closeAll() {
	p := r.plane
	p.wasSuspended.Store(true)
	p.ready.Store(false)
	// All replicas stop serving before the first sync is waited for.
	var logs []*segment.Log
	for _, l := range p.snapshot() {
		if w := r.withdraw(l.id, forkReason); w.log != nil {
			logs = append(logs, w.log)
		}
		r.marks[l.id], _ = l.mark()
	}
	parallel.Each(openParallel, len(logs), func(i int) {
		p.flusher.Detach(logs[i])
		_ = logs[i].Close(true) // Opening it again recovers it, and holds it against its high watermark.
	})
	r.done = nil
	p.quotas.Store(nil)

	r.mu.Lock()
	defer r.mu.Unlock()
	clear(r.retired)
	clear(r.undone)
	clear(r.deleted)
}

func (r *reconciler) keepIfForked(id model.Partition, majority *metadata.Image) error {
	p := r.plane
	self, _ := p.control.Self()
	theirs := majority.Partition(id)
	isPlaced := p.isPlacedBy(majority, id)
	if isPlaced && !hasLedApart(self, p.image.Load().Partition(id), theirs) {
		return nil
	}
	if isPlaced {
		// The mark comes first, or a crash would leave an empty log that passes for a whole one.
		if err := p.markRebuilding(id, forkReason); err != nil {
			return err
		}
	}
	p.opened.forget(id)
	to, err := segment.Quarantine(p.cfg.FS, p.logDir(id))
	if err != nil {
		return err
	}
	delete(r.marks, id)
	name := p.control.Image().PartitionName(id)
	p.log(telemetry.ReplicaQuarantined{Name: name, To: to, Reason: forkReason})
	return nil
}

// hasLedApart reports that this node has led a partition of which the majority has another leader, and that an ordinary
// change of the leader does not explain it. Following that leader could drop committed records, or hide that two logs
// differ within one leader epoch.
func hasLedApart(self model.NodeID, own, theirs *metadata.Partition) bool {
	if own == nil || own.Leader != self || !hasWholeLeader(theirs, self) {
		return false
	}
	return !own.Member(theirs.Leader) || own.LeaderEpoch >= theirs.LeaderEpoch
}

// describeForked names a directory that was quarantined because of a fork. It gives nothing for any other.
func (c *Checks) describeForked(dir string) []string {
	name, err := vfs.ReadFile(c.cfg.FS, path.Join(dir, forkNote), forkNoteBytesMax)
	if err != nil {
		return nil
	}
	return []string{strings.TrimSpace(string(name)) + " in " + dir}
}

func (c *Checks) checkForked() (found refusal.Findings) {
	kept := c.directories.Load()
	if kept == nil || len(kept.forked) == 0 {
		return nil
	}
	self, _ := c.control.Self()
	found.Advise(refusal.SeverityWarning, "FORKED_RECORDS_KEPT", refusal.OfNode(self),
		fmt.Sprintf("broker %d keeps replicas from a fork of its metadata (%d), with records that only it may have: %s",
			self, len(kept.forked), strings.Join(kept.forked[:min(len(kept.forked), topicsNamed)], ", ")),
		advice.Say("move them out of "+c.host.logsDir()+" and read them, as docs/operate/metadata-forks.md shows"),
		advice.Say(", or remove them").If("nobody needs their records").Losing())
	return found
}
