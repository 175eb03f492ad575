package dataplane

import (
	"cmp"
	"context"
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
}

// isBacklog reports that more than a few old records lie before a reader.
func isBacklog(log *segment.Log, from, oldUntil, localStart model.Offset) bool {
	return from < localStart || from < oldUntil && expectedBytes(log, from, oldUntil) > bandwidth.TurnMin
}

// oldReads has the partitions of one fetch in which its consumer is behind.
type oldReads struct {
	parts []oldRead
	// turn is how many bytes they get beside what producers have added. With 0, they are read like any others.
	turn      int
	isReading bool // the other partitions have been read
}

type oldRead struct {
	index  int // in the request
	cursor *dataapi.Cursor
}

// beginFetch has a consumer that was behind at its previous fetch wait for its turn. It holds no records meanwhile.
func (a *pacer) beginFetch(ctx context.Context, request *dataapi.FetchRequest) oldReads {
	switch r := request.Reader; {
	case r == nil || !a.hasWriters.Load():
		return oldReads{}
	case r.IsBehind:
		return oldReads{turn: a.awaitTurn(ctx, &r.Flow)}
	}
	return oldReads{turn: bandwidth.TurnMin}
}

// putsOff notes a partition in which the consumer is behind, and reports that it is to be read after the others.
func (b *oldReads) putsOff(request *dataapi.FetchRequest, index int, l *local) bool {
	r := request.Reader
	if r == nil || b.isReading {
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
	cursor.AskedAt = time.Now()
	b.parts = append(b.parts, oldRead{index, cursor})
	return b.turn > 0
}

// readBacklog reads the partitions that were put off, the longest unserved first. total is what the response has so far.
func (p *Plane) readBacklog(request *dataapi.FetchRequest, out *fetched, total int) (bytes int) {
	b := &out.backlog
	if b.turn == 0 || len(b.parts) == 0 {
		return 0
	}
	b.isReading = true
	defer func() { b.isReading = false }()
	// As in Kafka, the first partition with records gets a batch of any size.
	first := slices.IndexFunc(out.results, func(r dataapi.FetchResult) bool { return len(r.Records) > 0 })
	slices.SortStableFunc(b.parts, func(x, y oldRead) int { return cmp.Compare(x.cursor.Served, y.cursor.Served) })
	left := b.turn
	for _, part := range b.parts {
		left += part.cursor.Chase.Fresh()
	}
	for _, part := range b.parts {
		if bytes >= left {
			break
		}
		asked := min(request.Partitions[part.index].MaxBytes, request.MaxBytes-total-bytes)
		mayExceed := bytes == 0 && (first < 0 || part.index < first)
		result := p.readPartition(request, part.index, min(asked, left-bytes), bytes == 0, out)
		if len(result.Records) > asked && !mayExceed {
			result.Records, result.Aborted = nil, nil
		}
		bytes += len(result.Records)
		if len(result.Records) == 0 && bytes > 0 {
			break // The rest of the turn is less than a batch. To try each partition would read them all in vain.
		}
	}
	return bytes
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
	old := 0
	for _, part := range out.backlog.parts {
		if bytes := len(out.results[part.index].Records); bytes > 0 {
			part.cursor.Served = r.Responses
			old += bytes
		}
	}
	for _, part := range out.backlog.parts {
		live := min(old, part.cursor.Chase.Fresh())
		part.cursor.Chase.Spend(live)
		old -= live
	}
	r.IsBehind = len(out.backlog.parts) > 0
	maps.DeleteFunc(r.Cursors, func(_ model.Partition, c *dataapi.Cursor) bool { return time.Since(c.AskedAt) > cursorKept })
	if old > 0 {
		a.endTurn(&r.Flow, old)
	}
	if total > 0 {
		a.noteSent(total - old)
		a.users.noteRead(request.Client, total)
	}
}
