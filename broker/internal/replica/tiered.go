package replica

import (
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/replication"
)

// DropLocal deletes the replica's own copy of committed records that are in the remote store, in any role.
func (r *Replica) DropLocal(off model.Offset) error {
	if off = min(off, r.HighWatermark()); off <= r.log.LogStart() {
		return nil
	}
	return r.cfg.Change(func() error { return r.log.DeleteTo(off) })
}

// Continues reports whether the log goes on where the records in the remote store end. One that has lost records, or
// was elected although it lacks some, may end earlier or have others there. It must not lead as it is.
func (r *Replica) Continues(head *metadata.Head) bool {
	if r.log.LogEnd() < head.End {
		return false
	}
	own := r.log.EpochAt(head.End - 1)
	return head.Epoch == model.NoEpoch || own == model.NoEpoch || own == head.Epoch
}

// RestartAt empties the log of a replica that does not lead, and has it go on at the end of the remote store.
// Producers is their state there.
func (r *Replica) RestartAt(end model.Offset, producers []byte) error {
	return r.restart(FetchData{LogStart: end, Producers: producers})
}

// judgeByStore judges a follower that ends where the leader's log starts, so that the logs have no record to compare.
// It would have to give up all of its own, which may be the last copy. But if the remote store ends there too, its head
// has the epoch of the record before.
func (f FetchFrom) judgeByStore(otherwise replication.Divergence) (replication.Verdict, replication.Divergence) {
	switch h := f.Stored; {
	case h == nil || h.Unsure || h.IsEmpty() || h.End != f.Offset || h.Epoch == model.NoEpoch ||
		f.LastFetchedEpoch < h.Epoch:
		return replication.Diverges, otherwise
	case f.LastFetchedEpoch > h.Epoch: // Its later epochs may have written nothing.
		return replication.Diverges, replication.Divergence{Epoch: h.Epoch, End: h.End}
	}
	return replication.Prefix, replication.Divergence{}
}
