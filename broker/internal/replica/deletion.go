package replica

import "github.com/ister-mq/ister/broker/internal/model"

// Records are deleted on the followers first and on the leader last. Clients learn the log start from the leader, so
// they never see one that its successor lacks.

// BeginDeletion has a leader tell its followers to delete the records before an offset, at most up to the high
// watermark. It keeps them itself until FinishDeletion. If it has none of them, that proves nothing of the followers:
// its predecessor may have failed half way.
func (r *Replica) BeginDeletion(before model.Offset) {
	if r.leader != nil {
		r.deleting = max(r.deleting, r.log.LogStart(), min(before, r.leader.HighWatermark()))
	}
}

// Deletion is the offset before which records are being deleted. It is false once this leader has deleted them too,
// has given up, or leads no longer.
func (r *Replica) Deletion() (before model.Offset, isPending bool) {
	return r.deleting, r.deleting > r.deleted
}

// FinishDeletion deletes the leader's own records, which the caller has found to be safe.
func (r *Replica) FinishDeletion() error {
	before := r.deleting
	if err := r.DeleteTo(before); err != nil {
		return err
	}
	r.deleted = before
	return nil
}

// Deleted is the log start that this leader has made sure of, or 0.
func (r *Replica) Deleted() model.Offset { return r.deleted }

// AbandonDeletion ends a deletion that the leader cannot finish. Followers keep what they have done of it.
func (r *Replica) AbandonDeletion() { r.deleting = 0 }

// StartFor is the log start that a follower is told whose log ends at an offset. One that is behind a pending
// deletion is served from the log as it is.
func (r *Replica) StartFor(end model.Offset) model.Offset {
	if end < r.deleting {
		return r.log.LogStart()
	}
	return max(r.log.LogStart(), r.deleting)
}

// HasDeleted reports whether a follower of this leader has deleted the records before an offset.
func (r *Replica) HasDeleted(node model.NodeID, before model.Offset) bool {
	return r.leader != nil && r.leader.HasStart(node, before)
}

// TakeStart has a replica that is about to lead catch up on a deletion that it has missed. If all that it holds is
// deleted, it goes on at start, so that no offset is given out again.
func (r *Replica) TakeStart(start model.Offset) error {
	if r.leader != nil || start <= r.log.LogStart() {
		return nil
	}
	if start > r.log.LogEnd() {
		return r.restart(FetchData{LogStart: start})
	}
	err := r.cfg.Change(func() error { return r.log.DeleteTo(start) })
	r.watermark = max(r.watermark, r.log.LogStart())
	return err
}
