package dataplane

import (
	"context"
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/segment"
	"github.com/ister-mq/ister/broker/internal/telemetry"
	"github.com/ister-mq/ister/broker/internal/vfs"
	"github.com/ister-mq/ister/internal/leaf/advice"
)

// The majority's metadata is no successor of forked metadata: epochs may go back, and topics vanish without having been
// deleted. So the reconciler never steps from one to the other. It closes all replicas, and begins as after a start.

const (
	// forkNote is a file in a directory that was quarantined because of a fork. It has the name of the partition, which
	// the majority may not know.
	forkNote         = "forked"
	forkNoteBytesMax = 1 << 10
	forkReason       = "the metadata of this node had forked, and other nodes may lack its records"
)

func init() { checks = append(checks, (*Plane).checkForked) }

// Suspend closes all replicas, and stops all deletion. The node must have given up its registration, and the plane goes
// on with the first image that has its next one.
func (p *Plane) Suspend(ctx context.Context) error {
	return p.reconciler.do(ctx, func() error {
		p.reconciler.closeAll()
		return nil
	})
}

func (p *Plane) isSuspended() bool { return p.wasSuspended.Load() && !p.ready.Load() }

// KeepForked quarantines the logs of a suspended plane that the majority's metadata would delete or truncate. That
// includes replicas which the majority has moved away or deleted, since this node may have gone on writing to them.
func (p *Plane) KeepForked(ctx context.Context, majority *metadata.Image) error {
	return p.reconciler.do(ctx, func() error {
		names, err := p.cfg.FS.List(p.logsDir())
		if err != nil {
			return fmt.Errorf("list logs: %w", err)
		}
		for _, name := range names {
			id, err := model.ParsePartition(name)
			if err != nil {
				continue // It is set aside already, or no log.
			}
			if err := p.reconciler.keepIfForked(id, majority); err != nil {
				return fmt.Errorf("quarantine log %s: %w", id, err)
			}
		}
		p.watchDirectories(time.Now())
		return nil
	})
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
	forEach(openParallel, len(logs), func(i int) {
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
	isPlaced := theirs != nil && model.HasNode(theirs.Replicas, self)
	if isPlaced && !hasLedApart(self, p.image.Load().Partition(id), theirs) {
		return nil
	}
	if isPlaced {
		// The mark comes first, or a crash would leave an empty log that passes for a whole one.
		if err := p.markRebuilding(id, forkReason); err != nil {
			return err
		}
	}
	name := p.control.Image().PartitionName(id)
	if err := vfs.WriteFile(p.cfg.FS, path.Join(p.logDir(id), forkNote), []byte(name+"\n"), true); err != nil {
		return err
	}
	p.forgetOpened(id)
	to, err := segment.Quarantine(p.cfg.FS, p.logDir(id))
	if err != nil {
		return err
	}
	delete(r.marks, id)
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
func (p *Plane) describeForked(dir string) []string {
	name, err := vfs.ReadFile(p.cfg.FS, path.Join(dir, forkNote), forkNoteBytesMax)
	if err != nil {
		return nil
	}
	return []string{strings.TrimSpace(string(name)) + " in " + dir}
}

func (p *Plane) checkForked() (found refusal.Findings) {
	kept := p.watch.directories.Load()
	if kept == nil || len(kept.forked) == 0 {
		return nil
	}
	self, _ := p.control.Self()
	found.Advise(refusal.SeverityWarning, "FORKED_RECORDS_KEPT", refusal.OfNode(self),
		fmt.Sprintf("broker %d keeps replicas from a fork of its metadata (%d), with records that only it may have: %s",
			self, len(kept.forked), strings.Join(kept.forked[:min(len(kept.forked), topicsNamed)], ", ")),
		advice.Say("move the directories out of "+p.logsDir()+" and read them, as docs/operate/metadata-forks.md shows"),
		advice.Say(", or remove them").If("nobody needs their records").Losing())
	return found
}
