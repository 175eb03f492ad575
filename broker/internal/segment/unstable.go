package segment

import (
	"cmp"
	"slices"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
)

// endedTransaction has its marker in this log. Until that is committed, the next leader may lack it, so readers must
// take the transaction as open.
type endedTransaction struct{ first, marker model.Offset }

// LastStable is the offset below which every transaction has its marker below the high watermark. It is never above the
// high watermark. It may run at any time.
func (l *Log) LastStable(highWatermark model.Offset) model.Offset {
	stable := highWatermark
	// An append lists a transaction as ended before it ceases to be open, so it is seen in one of the two places.
	if first, isOpen := l.FirstOpen(); isOpen {
		stable = min(stable, first)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.forgetMarkersLocked(highWatermark)
	for _, t := range l.ended {
		stable = min(stable, max(t.first, l.start))
	}
	return stable
}

// ForgetMarkers frees what LastStable keeps of the markers below the high watermark. Whoever appends markers calls it,
// since nobody may ever read the log.
func (l *Log) ForgetMarkers(highWatermark model.Offset) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.forgetMarkersLocked(highWatermark)
}

func (l *Log) forgetMarkersLocked(highWatermark model.Offset) {
	for len(l.ended) > 0 && l.ended[0].marker < highWatermark {
		l.ended = l.ended[1:]
	}
}

// noteEnded lists a marker; nil is none. l.mu is held.
func (l *Log) noteEnded(m *marker) {
	if m != nil && m.First != record.NoOffset {
		l.ended = append(l.ended, endedTransaction{first: m.First, marker: m.at})
	}
}

// RecallMarkers tells LastStable of the markers that a log had, from the high watermark on, when it was opened. It
// reads only the last one of each producer: a transaction begins once the markers of the one before are committed. For
// the log's owner only.
func (l *Log) RecallMarkers(highWatermark model.Offset) {
	var found []*marker
	for _, p := range l.producers.byID {
		if p.Marker >= highWatermark {
			found = append(found, &marker{at: p.Marker})
		}
	}
	slices.SortFunc(found, func(a, b *marker) int { return cmp.Compare(a.at, b.at) })
	for i, m := range found {
		// If a marker cannot be read, its First stays 0: nothing is stable until it is committed.
		batch, err := l.Read(m.at, 1, m.at+1, true)
		if err != nil {
			continue
		}
		if h, _, err := record.Parse(batch); err == nil {
			found[i] = markerOf(h, batch)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ended = nil
	for _, m := range found {
		l.noteEnded(m)
	}
}
