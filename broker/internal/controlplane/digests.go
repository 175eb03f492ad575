package controlplane

import (
	"slices"
	"sync"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/quorum"
)

const (
	// spansKept is the number of digests that stay when old ones go. It covers seconds of the busiest controller.
	spansKept = 4096
	// entriesDigested is the number of entries at the end of a batch that each get a digest. Longer batches occur only
	// while a node catches up, where an image for each entry would cost too much.
	entriesDigested = 16
)

// span is a range of raft indexes over which the image stayed the same.
type span struct {
	from, through model.Index
	lineage       model.Lineage
	digest        metadata.Digest
}

// digestingMachine is the machine of a running member. It remembers the digests of its latest images by raft index.
type digestingMachine struct {
	*machine

	mu    sync.Mutex // guards spans
	spans []span     // ascending, with gaps; the last one is that of the current image
}

// Apply implements quorum.Machine.
func (m *digestingMachine) Apply(entries []quorum.Entry) []any {
	results := make([]any, 0, len(entries))
	// A quorum that is opened again without a snapshot delivers its log a second time.
	for len(entries) > 0 && entries[0].Index <= m.latest().from {
		results = append(results, []bool(nil))
		entries = entries[1:]
	}
	for len(entries) > 0 {
		count := max(1, len(entries)-entriesDigested+1)
		before := m.current.Load()
		results = append(results, m.machine.Apply(entries[:count])...)
		m.note(before, entries[0].Index, entries[count-1].Index)
		entries = entries[count:]
	}
	return results
}

// note adds the span of the image that some entries have made of another.
func (m *digestingMachine) note(before *metadata.Image, first, last model.Index) {
	if m.failure.Load() != nil {
		return // The image is not what the log says.
	}
	im, previous := m.current.Load(), m.latest()
	if previous.from == 0 {
		before = nil
	}
	next := span{from: last, through: last, lineage: im.Lineage, digest: im.DigestSince(before, previous.digest)}
	m.extend(previous, first-1)

	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.spans) == 2*spansKept {
		m.spans = slices.Delete(m.spans, 0, spansKept)
	}
	m.spans = append(m.spans, next)
}

// RestoredAt implements quorum.IndexedMachine.
func (m *digestingMachine) RestoredAt(index model.Index) {
	im := m.current.Load()
	only := span{from: index, through: index, lineage: im.Lineage, digest: im.Digest()}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.spans = []span{only}
}

// latest is the zero span while nothing is applied.
func (m *digestingMachine) latest() span {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.spans) == 0 {
		return span{}
	}
	return m.spans[len(m.spans)-1]
}

// extend makes a span last until an index, if it is still the latest.
func (m *digestingMachine) extend(s span, through model.Index) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.spans) == 0 {
		return
	}
	if last := &m.spans[len(m.spans)-1]; last.from == s.from && last.lineage == s.lineage {
		last.through = max(last.through, through)
	}
}

// reach is the latest span, extended over the entries that raft keeps from the machine. That matters: a fork may
// consist of one command, at an index where the other members have a no-op.
func (m *digestingMachine) reach(q *quorum.Quorum) span {
	if s := m.latest(); s.from != 0 && m.failure.Load() == nil {
		m.extend(s, q.UnchangedThrough(s.through))
	}
	return m.latest()
}

// at finds the span of an index.
func (m *digestingMachine) at(index model.Index) (s span, isKnown bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, s := range slices.Backward(m.spans) {
		if s.from <= index {
			return s, index <= s.through
		}
	}
	return span{}, false
}
