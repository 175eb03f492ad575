package dataplane

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/segment"
	"github.com/ister-mq/ister/broker/internal/telemetry"
	"github.com/ister-mq/ister/internal/leaf/parallel"
)

// withdrawn is a copy that serves no more, and is still on disk.
type withdrawn struct {
	id     model.Partition
	reason string
	log    *segment.Log // nil: it is not open
	isKept bool         // it may have records that no other replica has, so it is quarantined
}

// withdraw ends the service of a replica that the metadata does not place here. It does not wait for the disk, which
// discardAll does. The replica need not be open: it may have moved away while the node was down.
func (r *reconciler) withdraw(id model.Partition, reason string) withdrawn {
	delete(r.marks, id) // a copy that comes back later begins anew
	l := r.remove(id)
	w := withdrawn{id: id, reason: reason}
	if l != nil {
		r.plane.fetchers.unfollow(l)
		w.log = l.drop()
	}
	return w
}

// discardAll closes withdrawn replicas and renames their directories, which purgeLoop removes later. It notes the
// replicas that the image lists as retiring, and leaves those that fail to retryUndone.
//
// The next image waits for it. So all renames share one sync, and nothing is unlinked for a healthy replica: on some
// disks an unlink takes far longer than any other call.
func (r *reconciler) discardAll(im *metadata.Image, self model.NodeID, gone []withdrawn) {
	p := r.plane
	results := make([]discarded, len(gone))
	parallel.Each(openParallel, len(gone), func(i int) { results[i] = p.discard(gone[i]) })
	for _, result := range results {
		if result.renamed != "" {
			r.renamed = append(r.renamed, result.renamed)
		}
	}
	syncErr := r.syncRenamed()
	for i, w := range gone {
		result := results[i]
		if result.isLeft {
			r.setRetired(w.id, false)
			continue
		}
		err := cmp.Or(result.err, syncErr)
		if err == nil {
			// Only now can no power cut bring the directory back, which must not happen without its mark.
			err = p.clearRebuilding(w.id)
		}
		if err != nil {
			p.log(telemetry.ReplicaNotDropped{Partition: w.id, Err: err})
			r.mu.Lock()
			r.undone[w.id] = w.reason
			r.mu.Unlock()
		} else {
			r.forgetUndone(w.id)
		}
		if result.renamed != "" {
			p.log(telemetry.ReplicaDropped{Partition: w.id, Reason: w.reason})
		}
		state := im.Partition(w.id)
		r.setRetired(w.id, err == nil && state != nil && model.HasNode(state.Retiring, self))
	}
}

// discarded is what has become of a withdrawn replica's directory.
type discarded struct {
	renamed string // its new name, which is not durable yet; empty if there was no directory
	isLeft  bool   // it could not be quarantined, which the next start does
	err     error
}

// discard closes a replica and renames its directory. Several calls may run at a time.
func (p *Plane) discard(w withdrawn) discarded {
	p.closeDropped(w.log)
	isKept := w.isKept || p.hasForkNote(w.id)
	if isKept && !p.quarantineGivenUp(w.id) {
		return discarded{isLeft: true}
	}
	renamed, err := p.markDeleted(w.id)
	return discarded{renamed: renamed, err: err}
}

// syncRenamed makes the renames durable. Only then may the directories be purged, or a power cut could bring a log back
// with some of its files.
func (r *reconciler) syncRenamed() error {
	if len(r.renamed) == 0 {
		return nil
	}
	p := r.plane
	if err := p.cfg.FS.SyncDir(p.logsDir()); err != nil {
		return fmt.Errorf("sync the names of deleted logs: %w", err)
	}
	for _, dir := range r.renamed {
		p.trash.add(dir, time.Now())
	}
	r.renamed = nil
	return nil
}

// giveUpAgain has reconcile look again at the copies that it could not give up.
func (r *reconciler) giveUpAgain() {
	r.mu.Lock()
	some := len(r.undone) > 0
	r.mu.Unlock()
	if some {
		r.wake()
	}
}

// retryUndone gives up what could not be given up before, unless the image wants
// it here again.
func (r *reconciler) retryUndone(im *metadata.Image, self model.NodeID) {
	r.mu.Lock()
	undone := maps.Clone(r.undone)
	r.mu.Unlock()
	// They stay in r.undone meanwhile, so that their topics are not reported as deleted too early.
	var gone []withdrawn
	for _, id := range slices.SortedFunc(maps.Keys(undone), model.Partition.Compare) {
		if state := im.Partition(id); state == nil || !model.HasNode(state.Replicas, self) {
			gone = append(gone, withdrawn{id: id, reason: undone[id]})
		}
	}
	r.discardAll(im, self, gone)
}

// drop ends a replica's service and returns its log.
func (l *local) drop() *segment.Log {
	l.own()
	finished := l.failWaiters(nil, errNotLeading(l.id))
	l.dropped = true
	l.activate()
	l.leads.Store(false)
	log := l.log
	l.mu.Unlock()
	l.plane.finish(finished)
	return log
}

// closeDropped closes what drop has returned.
func (p *Plane) closeDropped(log *segment.Log) {
	if log != nil {
		p.flusher.Discard(log)
		_ = log.Close(false) // its content is no longer wanted
	}
}
