package replica

import (
	"fmt"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/replication"
)

// searchStepBytes bounds what a follower reads of its own log for one answer of the leader. A change of the log that
// takes long counts as a stalled disk, and holds up assignments.
const searchStepBytes = 4 << 20

// FetchPosition is what to ask the leader next; the caller adds NodeEpoch, which
// its registration gave it, and MaxBytes. False:
// not a follower, or (with FlushSync) what was appended is not synced yet; ask
// again after Flushed.
func (r *Replica) FetchPosition() (FetchFrom, bool) {
	if r.role != RoleFollower || r.counted() < r.log.LogEnd() {
		return FetchFrom{}, false
	}
	return FetchFrom{
		Node: r.cfg.Self, LeaderEpoch: r.partition.LeaderEpoch,
		Offset: r.log.LogEnd(), LastFetchedEpoch: r.log.LastEpoch(), LogStart: r.log.LogStart(),
	}, true
}

// NeedsSync reports that FetchPosition waits for a sync: after a start, or when
// FollowerAppend said so.
func (r *Replica) NeedsSync() bool { return r.counted() < r.log.LogEnd() }

// FollowerAppend takes the leader's answer. An answer to another question than
// FetchPosition now asks is ignored. NeedSync: the log has to be synced, and
// Flushed called, before FetchPosition goes on. An error is a fault of the log,
// or INTERNAL when the leader lacks what this replica knows to be committed:
// then nothing was changed, and somebody has to look.
func (r *Replica) FollowerAppend(d FetchData, _ time.Time) (needSync bool, err error) {
	if !r.Awaits(d) {
		return false, nil
	}
	switch {
	case d.LogStart > d.From:
		return false, r.restart(d)
	case d.Diverging:
		return r.NeedsSync(), r.truncate(d)
	}
	if len(d.Batches) > 0 {
		if err := r.append(d); err != nil {
			return false, fmt.Errorf("append to %s at %d: %w", r.id, d.From, err)
		}
	}
	r.watermark = max(r.watermark, min(d.HighWatermark, r.log.LogEnd()))
	r.log.ForgetMarkers(r.watermark)
	if err := r.FollowStart(d.LeaderEpoch, d.LogStart); err != nil {
		return false, err
	}
	return r.NeedsSync(), nil
}

func (r *Replica) follows(epoch model.LeaderEpoch) bool {
	return r.role == RoleFollower && epoch == r.partition.LeaderEpoch
}

// Awaits reports that d answers the question that FetchPosition now asks.
func (r *Replica) Awaits(d FetchData) bool {
	return r.follows(d.LeaderEpoch) && d.From == r.log.LogEnd() && d.FromEpoch == r.log.LastEpoch()
}

// WouldCut reports that FollowerAppend would truncate the log or begin it anew for an answer that it awaits.
func (r *Replica) WouldCut(d FetchData) bool {
	if d.LogStart > d.From || d.Diverging {
		return true
	}
	if len(d.Batches) == 0 || r.log.LogStart() < d.From {
		return false
	}
	// An empty log that starts inside a batch begins anew where that batch does.
	first, _, err := record.Parse(d.Batches)
	return err == nil && first.BaseOffset < d.From
}

// FollowStart deletes the records before a log start that the leader of an epoch has told. It is the last step of
// FollowerAppend, which a caller may put off. It does nothing once the epoch has ended, or the log was cut below start.
func (r *Replica) FollowStart(epoch model.LeaderEpoch, start model.Offset) error {
	if !r.follows(epoch) || start <= r.log.LogStart() || start > r.log.LogEnd() {
		return nil
	}
	if err := r.cfg.Change(func() error { return r.log.DeleteTo(start) }); err != nil {
		return fmt.Errorf("advance the log start of %s to %d: %w", r.id, start, err)
	}
	return nil
}

// append writes to the page cache. Only an empty log may have to move its start first,
// which waits for the disk.
func (r *Replica) append(d FetchData) error {
	batches, origin := d.Batches, d.Origin // A closure over d would put it on the heap each time.
	if r.log.LogStart() == r.log.LogEnd() {
		return r.cfg.Change(func() error { _, err := r.log.AppendCopy(batches, origin); return err })
	}
	_, err := r.log.AppendCopy(batches, origin)
	return err
}

// truncate drops what the leader does not have.
func (r *Replica) truncate(d FetchData) error {
	divergence := replication.Divergence{Epoch: d.DivergingEpoch, End: d.DivergingEnd}
	to, restart := replication.Repair(r.log, d.LogStart, divergence)
	isLossAccepted := r.partition.LossEpoch > 0 && r.log.LastEpoch() < r.partition.LossEpoch
	if r.cfg.FlushSync && !isLossAccepted && (to < r.watermark && !restart || d.DivergingEnd < r.log.LogStart()) {
		return refusal.New(refusal.InternalInconsistency, r.id.String(),
			fmt.Sprintf("the leader of epoch %d shares nothing from offset %d on, but all below %d was committed", d.LeaderEpoch, min(to, d.DivergingEnd), r.watermark),
			"keep the data directories of all replicas and compare them with `ister admin verify`; if `topics recover` "+
				"gave these records up, move this replica to another broker")
	}
	if !restart && isLossAccepted && to < r.log.LogEnd() {
		// Compaction may have dropped records in favour of those that are given up now, and only the leader has them.
		// One that is under way cannot exchange a segment between the search and the cut, since the caller owns the
		// log throughout, nor after the cut, which ends it.
		hasHole, isDone, err := r.searchHole(to)
		if err != nil || !isDone {
			return err // The follower asks again, and the search goes on with the next answer.
		}
		restart = hasHole
	}
	if restart {
		return r.restart(d)
	}
	if err := r.cfg.Change(func() error { return r.log.TruncateTo(to) }); err != nil {
		return fmt.Errorf("truncate %s to %d: %w", r.id, to, err)
	}
	r.watermark = min(r.watermark, to, r.log.LogEnd()) // a gap that compaction left goes as a whole
	return nil
}

// searchHole takes one step of the search for a record that the log lacks before an offset.
func (r *Replica) searchHole(to model.Offset) (hasHole, isDone bool, err error) {
	err = r.cfg.Change(func() (err error) {
		hasHole, isDone, err = r.log.SearchHole(&r.holeSearch, to, searchStepBytes)
		return err
	})
	if err != nil {
		return false, false, fmt.Errorf("read %s before it is truncated to %d: %w", r.id, to, err)
	}
	return hasHole, isDone, nil
}

// restart empties the log and goes on at the leader's log start: all that the log held is
// below it or not the leader's. It never goes on below: this replica may be in the ISR, and
// as the leader it would give committed offsets out again.
func (r *Replica) restart(d FetchData) error {
	at := d.LogStart
	if err := r.cfg.Change(func() error { return r.log.ResetToCopy(at, d.Producers, d.Origin.Age) }); err != nil {
		return fmt.Errorf("restart %s at %d: %w", r.id, at, err)
	}
	r.watermark = at
	return nil
}
