package segment

import (
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
)

// A hole is an offset without a record. Compaction leaves holes, and a copy of a compacted log has them too. Only the
// batches tell of all holes: CleanTo moves when a whole compaction has ended, and is neither durable nor copied.

// HoleSearch is how far SearchHole has come in one log. The zero value is the beginning.
type HoleSearch struct {
	next       model.Offset // no batch before it has a hole
	generation uint64       // of the log, for which that holds
}

// SearchHole looks for a hole in the batches that begin before to. It reads about stepBytes at most, so it has to be
// called again with the same search until isDone. The search begins anew if the log was compacted or cut meanwhile.
// Only the log's owner calls it.
func (l *Log) SearchHole(s *HoleSearch, to model.Offset, stepBytes int) (hasHole, isDone bool, err error) {
	l.mu.Lock()
	if s.generation != l.generation {
		*s = HoleSearch{generation: l.generation}
	}
	s.next, to = max(s.next, l.start), min(to, l.end)
	l.mu.Unlock()

	err = l.each(s.next, to, func(h record.Header, batch []byte) bool {
		hasHole = h.Records <= h.LastOffsetDelta
		if hasHole {
			return false
		}
		s.next = h.NextOffset()
		stepBytes -= len(batch)
		return stepBytes > 0 && s.next < to
	})
	return hasHole, hasHole || s.next >= to, err
}
