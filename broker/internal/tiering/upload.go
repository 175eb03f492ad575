package tiering

import (
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
)

// retryFirst is the pause after an action of the upload lane has failed. It doubles up to retryMax.
const retryFirst, retryMax = 250 * time.Millisecond, 4 * time.Second

// term is what a replica remembers while it is elected in one leader epoch.
type term struct {
	writer metadata.HeadWriter
	// settled is an offset below which all records are committed, and so are the markers of their transactions. A
	// replica that starts there never sees those records, and could not write such a marker again. The last stable
	// offset, stable, is settled once the log end of its time, end, is committed.
	settled, stable, end model.Offset
	// tailBytes is what could be uploaded now, and cutsTail has it uploaded although it is no whole chunk.
	tailBytes int64
	cutsTail  bool
	// hasUploadTurn reports that the node has let the next large upload begin.
	hasUploadTurn bool
	// searched is the head for which the store has been searched for a newer manifest.
	searched Place
	sweeps   sweeps

	failedAt, retryAt time.Time
	pause             time.Duration // after the latest failure; 0 if an action has worked since
}

// MustWait reports that an elected replica may not lead yet, since it could give out offsets that the store has.
// isShort says that its log does not go on where the head ends.
func MustWait(head *metadata.Head, isShort bool) bool {
	return head.Unsure || isShort && !plantShortLeader
}

// MayRestart reports that a replica may empty its log for a CatchUp. It gives up nothing that is committed: all that it
// shares with the store is there, and what follows a record that differs was never committed.
func (f *Facts) MayRestart(a CatchUp) bool {
	isUnchanged := f.Role == Waits && f.Writer == a.Writer && f.equals(a.Place)
	return isUnchanged && a.IsShort && f.IsShort
}

// IsChunkDue reports whether a chunk is to be cut at an offset: a whole one is there below upTo, or the rest of a
// closed segment.
func IsChunkDue(log Spans, from, upTo model.Offset, chunkBytes int64) bool {
	if from >= upTo {
		return false
	}
	end, isClosed := log.SegmentEnd(from)
	return isClosed && end <= upTo || log.BytesBetween(from, min(end, upTo)) >= chunkBytes
}

func (r *Replica) nextUpload(f *Facts, now time.Time) Action {
	t := &r.term
	t.tailBytes = 0
	if f.Role == Follows || !f.HasLease {
		return nil
	}
	if t.writer != f.Writer {
		*t = term{writer: f.Writer}
		t.sweeps.soon(now.Add(r.node.cfg.Grace))
	}
	if now.Before(t.retryAt) {
		return nil
	}
	if f.Head != nil && f.Head.Generation != t.sweeps.generation {
		// This leader did not commit the head by an upload, so it does not know which objects that has replaced.
		t.sweeps.generation = f.Head.Generation
		t.sweeps.soon(now.Add(r.node.cfg.Grace))
	}

	switch {
	case f.isUnsure():
		return f.find()
	case f.Role == Waits:
		return f.catchUp()
	}
	if damage, holder := r.LedDamage(f); damage == nil {
		r.yields = yields{}
	} else if holder.IsInSync && !now.Before(r.yields.nextAt) {
		return Yield{To: holder.Node}
	}
	switch {
	case f.Head != nil && f.Start > f.Head.End:
		// Nothing is uploaded, since a manifest has no gap. Nothing is swept either: a chunk that no head lists may
		// be the only copy of the records in between.
		return r.closeGap(f)
	case f.Store != StoreUsable:
		return nil
	}
	return r.nextWrite(f, now)
}

// find is the search for a newer manifest, or nil while the store cannot be asked.
func (f *Facts) find() Action {
	if f.Store != StoreUsable {
		return nil
	}
	return Find{Place: f.Place, Writer: f.Writer, TrustsLogEpoch: f.Start <= f.Head.End}
}

// catchUp is nil while the replica needs the state of producers from a store that cannot be asked.
func (f *Facts) catchUp() Action {
	if f.IsShort && f.hasRecords() && f.Store != StoreUsable {
		return nil
	}
	return CatchUp{Place: f.Place, Writer: f.Writer, IsShort: f.IsShort}
}

// nextWrite is the next action of a leader whose log goes on where the head ends, in a store that works.
func (r *Replica) nextWrite(f *Facts, now time.Time) Action {
	t := &r.term
	from, upTo := f.Start, t.uploadable(f)
	if f.Head != nil {
		from = f.Head.End
	}
	var tail int64
	if from < upTo {
		tail = f.Log.BytesBetween(from, upTo)
	} else {
		t.cutsTail = false
	}
	isDue := IsChunkDue(f.Log, from, upTo, r.node.cfg.ChunkBytes)

	switch {
	case f.Head == nil:
		// A partition gets its head only for its first upload, so that an empty one costs no metadata.
		if start := f.vacantTo(); start >= f.Start && (isDue || t.cutsTail) {
			return Raise{Writer: f.Writer, To: start, Cause: ByVacancy}
		}
	case r.mayRebuild && f.hasRecords():
		return Rebuild{Place: f.Place, Writer: f.Writer, UpTo: f.LastStable}
	case t.cutsTail, r.trimTo > 0 && r.trimTo <= f.Head.Start, isDue && r.hasUploadTurn(tail, now):
		return Upload{Place: f.Place, Writer: f.Writer, UpTo: upTo, CutsTail: t.cutsTail}
	case t.sweeps.isDue(r.node, now):
		isQuiet := now.Sub(t.failedAt) >= quietGraces*r.node.cfg.Grace
		return Sweep{Place: f.Place, Writer: f.Writer, isQuiet: isQuiet}
	}
	t.tailBytes = tail
	return nil
}

func (r *Replica) hasUploadTurn(backlog int64, now time.Time) bool {
	t := &r.term
	t.hasUploadTurn = t.hasUploadTurn || r.node.takeUploadTurn(backlog, now)
	return t.hasUploadTurn
}

// uploadable is the offset below which records may go to the store.
func (t *term) uploadable(f *Facts) model.Offset {
	if f.Settings.IsPaused || f.IsChanging {
		return 0
	}
	if plantUnstable {
		return f.HighWatermark
	}
	if f.HighWatermark >= t.end {
		t.settled = max(t.settled, t.stable)
		t.stable, t.end = f.LastStable, f.End
	}
	if f.HighWatermark >= t.end {
		t.settled = max(t.settled, t.stable)
	}
	lag := Bound{Ms: f.Settings.LagMs, Bytes: f.Settings.LagBytes}
	isUnbounded := lag.Ms < 0 && lag.Bytes < 0
	if lag.Ms == 0 || lag.Bytes == 0 || isUnbounded {
		return t.settled
	}
	return min(t.settled, f.Log.ClosedBeyond(lag))
}

func (r *Replica) uploadDone(a Action, out Outcome, now time.Time) {
	t, grace := &r.term, r.node.cfg.Grace
	if out.Generation > 0 {
		t.sweeps.generation = out.Generation
		r.node.addGarbage(out.Garbage, now)
	}
	switch a := a.(type) {
	case Upload:
		t.cutsTail, t.hasUploadTurn = false, false
		if a.Head.Start >= r.trimTo { // Retention may have raised the head during the upload.
			r.trimTo = 0
		}
	case Rebuild:
		r.rebuilt(a, out)
		t.sweeps.soon(now.Add(grace))
	case Sweep:
		t.sweeps.done(out.IsComplete && a.isQuiet, grace, now)
	case Find:
		if out.Err == nil {
			t.searched = a.Place
		}
	case CatchUp:
		t.retryAt = now.Add(retryFirst) // The role changes a moment later.
	case Yield:
		r.yields.done(t.writer.LeaderEpoch, r.node.cfg.RetentionInterval, now)
	}
	if out.Err == nil {
		t.pause = 0
		return
	}
	t.pause = min(max(2*t.pause, retryFirst), retryMax)
	t.failedAt, t.retryAt = now, now.Add(t.pause)
	t.sweeps.soon(now.Add(grace)) // It may have left objects behind.
}
