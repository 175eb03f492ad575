package dataplane

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/bandwidth"
	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/segment"
)

// recentFor is how long records count as near the end at least. After twice as long they no longer do.
const recentFor = 2 * time.Second

// recentEnds knows where a log ended a few seconds ago. local.mu guards it.
type recentEnds struct {
	at           time.Time
	newer, older model.Offset
}

// since returns the offset from which records are recent.
func (r *recentEnds) since(now time.Time, end model.Offset) model.Offset {
	switch age := now.Sub(r.at); {
	case age >= 2*recentFor:
		*r = recentEnds{at: now, newer: end, older: end}
	case age >= recentFor:
		*r = recentEnds{at: now, newer: end, older: r.newer}
	}
	return r.older
}

// noteAppended is told of new bytes of producers, which begin at an offset. Under mu.
func (l *local) noteAppended(now time.Time, at model.Offset, bytes int) {
	l.recent.since(now, at)
	l.appended.Add(int64(bytes))
	settings, a := l.settings.Load(), l.plane.pacer
	// A replay commits offsets, and must not slow down for their sake.
	if !settings.isInternal {
		a.received.Add(int64(bytes))
	}
	if settings.tiering != nil && l.leads.Load() {
		a.uploads.appended.Add(int64(bytes))
	}
}

// backlogMin is the bytes of old records from which a reader is behind.
const backlogMin = 64 << 10

func isBacklog(log *segment.Log, from, oldUntil, localStart model.Offset) bool {
	return from < localStart || from < oldUntil && expectedBytes(log, from, oldUntil) > backlogMin
}

// oldReads has the partitions of one fetch in which its consumer is behind.
type oldReads struct {
	parts []oldRead
	// isPaced says that they are read after the others, within a turn.
	isPaced bool
	// isClosed says that no more are added: they are being read, or the fetch began at the end and waits for more.
	isClosed bool
	// wait is the time until the consumer may have a turn, or 0 if it has not had to wait.
	wait time.Duration
	turn int
	// isProlonged says that the fetch waits beyond its own time. isOverdue lets it have one batch without a turn.
	isProlonged, isOverdue bool
}

// turnWait is how long a fetch without a long poll waits for its turn. It then gets one batch without a turn.
const turnWait = 5 * time.Second

// prolong is how much longer a fetch waits whose time is up. A long poll never does: kafka-go hangs up once its wait is
// over, and would lose its place in the queue.
func (f *fetched) prolong(request *dataapi.FetchRequest, waited time.Duration) time.Duration {
	b := &f.backlog
	if request.MaxWait > 0 || b.wait == 0 || b.isOverdue || f.hasRecords() {
		return 0
	}
	b.isProlonged = true
	if waited < turnWait {
		return turnWait - waited
	}
	b.isOverdue = true
	return storeWaitMax // The batch may be in the remote store.
}

type oldRead struct {
	index  int // in the request
	cursor *dataapi.Cursor
}

// putsOff notes a partition in which the consumer is behind, and reports that it is to be read after the others.
func (b *oldReads) putsOff(request *dataapi.FetchRequest, index int, l *local) bool {
	r := request.Reader
	asksForOffsets := request.Partitions[index].MaxBytes <= 0
	if r == nil || b.isClosed || asksForOffsets {
		return false
	}
	if r.Cursors == nil {
		r.Cursors = map[model.Partition]*dataapi.Cursor{}
	}
	cursor := r.Cursors[l.id]
	if cursor == nil {
		cursor = &dataapi.Cursor{Chase: bandwidth.NewChase(l.appended.Load())}
		r.Cursors[l.id] = cursor
	}
	cursor.Chase.Advance(l.appended.Load())
	b.parts = append(b.parts, oldRead{index, cursor})
	return b.isPaced
}

// readBacklog reads the partitions that were put off, the longest unserved first. total is what the others have got.
func (p *Plane) readBacklog(request *dataapi.FetchRequest, out *fetched, total int) (bytes int) {
	b := &out.backlog
	b.wait = 0
	b.isClosed = true
	defer func() { b.isClosed = len(b.parts) == 0 && !out.refused }()
	if !b.isPaced || len(b.parts) == 0 {
		return 0
	}
	fresh := 0
	for _, part := range b.parts {
		fresh += part.cursor.Chase.Fresh()
	}
	if b.turn, b.wait = p.pacer.turn(&request.Reader.Flow, fresh); b.turn == 0 && !b.isOverdue {
		p.pacer.users.noteHeldReader()
		return 0
	}
	slices.SortStableFunc(b.parts, func(x, y oldRead) int { return cmp.Compare(x.cursor.Served, y.cursor.Served) })
	for _, part := range b.parts {
		asked := min(request.Partitions[part.index].MaxBytes, request.MaxBytes-total-bytes)
		result := p.readPartition(request, part.index, min(asked, b.turn-bytes), bytes == 0, out)
		got := len(result.Records)
		if got > max(asked, 0) && total > 0 {
			part.cursor.Served = request.Reader.Responses + 1
			return out.keepFirstOf(part.index)
		}
		bytes += got
		// If the rest of the turn is less than a batch, to try each partition would read them all in vain.
		if bytes >= b.turn || got == 0 && bytes > 0 {
			break
		}
	}
	if total > 0 {
		out.short = 0 // The other partitions do not wait for memory.
	}
	return bytes
}

// keepFirstOf is for a partition whose batch exceeds the request's bounds. As in Kafka, only the first partition with
// records may do that. It returns the bytes that the partition keeps.
func (f *fetched) keepFirstOf(index int) int {
	isFirst := index == slices.IndexFunc(f.results, func(r dataapi.FetchResult) bool { return len(r.Records) > 0 })
	for i := range f.results {
		if isKept := (i == index) == isFirst; !isKept {
			f.results[i].Records, f.results[i].Aborted = nil, nil
		}
	}
	return len(f.results[index].Records)
}

// cursorKept is how long a cursor outlives its partition's latest fetch. Clients leave a partition out of their
// requests while they have records of it.
const cursorKept = time.Minute

// endFetch tells the budget of a response with total bytes.
func (a *pacer) endFetch(request *dataapi.FetchRequest, out *fetched, total int) {
	r := request.Reader
	if r == nil {
		if !request.IsUnmetered {
			a.noteSent(total)
		}
		return
	}
	r.Responses++
	old, batch := 0, 0
	for _, part := range out.backlog.parts {
		if records := out.results[part.index].Records; len(records) > 0 {
			part.cursor.Served = r.Responses
			old += len(records)
			batch = max(batch, firstBatchBytes(records))
		}
	}
	// What producers have added pays for any partition, since they are served in turn.
	live := 0
	for _, part := range out.backlog.parts {
		spent := min(old-live, part.cursor.Chase.Fresh())
		part.cursor.Chase.Spend(spent)
		live += spent
	}
	forgetCursors(request, out.backlog.parts)
	if old > 0 {
		a.locked(func(b *bandwidth.Budget, now time.Time) {
			b.Sent(bandwidth.Exempt, live)
			if out.backlog.turn > 0 {
				b.Took(now, &r.Flow, old-live, batch)
			} else { // What had no turn is no debt, or it could hold moves back without a bound.
				b.Sent(bandwidth.Background, old-live)
			}
		})
	}
	if total > 0 {
		a.noteSent(total - old)
		a.users.noteRead(request.Client, total)
	}
}

// forgetCursors drops those of partitions that have caught up, or that the consumer no longer reads.
func forgetCursors(request *dataapi.FetchRequest, behind []oldRead) {
	cursors := request.Reader.Cursors
	if len(cursors) == 0 {
		return
	}
	now := time.Now()
	for i := range request.Partitions {
		delete(cursors, request.Partitions[i].ID)
	}
	maps.DeleteFunc(cursors, func(_ model.Partition, c *dataapi.Cursor) bool { return now.Sub(c.AskedAt) > cursorKept })
	for _, part := range behind {
		part.cursor.AskedAt = now
		cursors[request.Partitions[part.index].ID] = part.cursor
	}
}
