package dataplane

import (
	"fmt"
	"path"
	"slices"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/vfs"
)

// A data directory that was restored from a volume snapshot lacks records that the node had acknowledged, while the ISR
// may still list the node. Two things keep such a replica from making the others drop these records (decision 18):
//
//   - Where it is known, by the marker file, every replica is reported as one that may lack records.
//   - A snapshot of a running node looks like a power cut, and may not be known. So a leader that has followed nobody
//     since its start does not have another member truncate its log. It gives way to the other members.

func (p *Plane) restoredMarker() string { return path.Join(p.cfg.Dir, "restored") }

func (p *Plane) readRestored() error {
	_, err := p.cfg.FS.Stat(p.restoredMarker())
	if err != nil && !vfs.IsNotExist(err) {
		return fmt.Errorf("look for the marker of a restored data directory: %w", err)
	}
	p.restored.Store(err == nil)
	return nil
}

// Restored reports that the data directory is known to be an older copy, and has not caught up yet.
func (p *Plane) Restored() bool { return p.restored.Load() }

// MarkRestored notes that the data directory is an older copy. It must be called before the node registers. After an
// error it holds for this process only.
func (p *Plane) MarkRestored() error {
	p.restored.Store(true)
	text := "this data directory is an older copy; the broker removes this file once it has caught up\n"
	if err := vfs.WriteFile(p.cfg.FS, p.restoredMarker(), []byte(text), true); err != nil {
		return fmt.Errorf("mark the data directory as restored: %w", err)
	}
	return nil
}

// startState is what is known of a replica from before this start, and how far its log reached before it led.
type startState struct {
	// suspect is the state that it is reported in since the data directory was restored; CopyWhole when it is not.
	suspect metadata.CopyState
	// witnesses are the other members of that time. They are forgotten once this replica is known to hold everything
	// committed. One that leaves the ISR meanwhile stays a witness: a node leaves it whenever it restarts.
	witnesses []model.NodeID
	epoch     model.LeaderEpoch
	end       model.Offset
}

// startStateOf is that of a replica which the first image places here.
func (p *Plane) startStateOf(state *metadata.Partition, self model.NodeID) startState {
	others := model.WithoutNode(slices.Concat(state.ISR, state.Eligible), self)
	switch {
	case !p.restored.Load():
		return startState{witnesses: others}
	case len(state.Replicas) > 1 && len(others) == 0:
		// A replica outside the ISR may reach farther, and elections do not compare with those. `topics recover` does.
		return startState{suspect: metadata.CopyIncomplete}
	}
	return startState{suspect: metadata.CopyCut}
}

// opened returns the condition of a replica whose log was found in this one. Under mu.
func (l *local) opened(found condition) condition {
	l.atStart.epoch, l.atStart.end = l.log.LastEpoch(), l.log.LogEnd()
	if l.atStart.suspect == metadata.CopyWhole || found.state == metadata.CopyIncomplete {
		return found
	}
	return condition{state: l.atStart.suspect, epoch: l.atStart.epoch, end: l.atStart.end}
}

// noteFetched notes that a leader's records were appended. Under mu.
func (l *local) noteFetched(highWatermark model.Offset) {
	l.atStart.epoch, l.atStart.end = l.log.LastEpoch(), l.log.LogEnd()
	if l.atStart.end >= highWatermark {
		l.atStart.witnesses = nil
	}
}

// givesWayTo reports that this leader must not have a follower truncate its log, and has the controller elect another.
// That loses nothing even if the follower's records were never committed: a whole member holds all that were. It is too
// late once this leader has committed records of its own. followerEnd is the follower's log end offset. Under mu.
func (l *local) givesWayTo(follower model.NodeID, followerEnd model.Offset) bool {
	if followerEnd == 0 {
		// It has only a leader epoch without records to drop. The leader of an empty partition tells its followers no
		// high watermark, so this replica still has its witnesses, however long it has followed.
		return false
	}
	isWitness := slices.Contains(l.atStart.witnesses, follower) && l.assigned.Impairment(follower) == nil
	if !isWitness || l.replica.HighWatermark() > l.atStart.end {
		return false
	}
	if !l.condition.state.Suspect() {
		l.condition = condition{state: metadata.CopyCut, epoch: l.atStart.epoch, end: l.atStart.end}
		l.plane.isr.add(l)
	}
	return true
}

// clearRestored removes the marker once no replica may lack records any more.
func (p *Plane) clearRestored() {
	if !p.restored.Load() || !p.ready.Load() {
		return
	}
	isDone := true
	for _, l := range p.snapshot() {
		l.mu.Lock()
		if l.offline == nil && !l.condition.state.Suspect() {
			l.atStart.suspect = metadata.CopyWhole
		}
		isDone = isDone && l.atStart.suspect == metadata.CopyWhole
		l.mu.Unlock()
	}
	if !isDone {
		return
	}
	// A marker that a power cut brings back has the replicas compared once more.
	if err := p.cfg.FS.Remove(p.restoredMarker()); err == nil || vfs.IsNotExist(err) {
		p.restored.Store(false)
	}
}
