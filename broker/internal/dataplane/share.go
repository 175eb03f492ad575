package dataplane

import (
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/segment"
)

const (
	// regularFrom is after how many responses in a row, each within two periods of the one before, another is expected.
	regularFrom = 3
	// A sync is put off for one in lingerPart of a period at most.
	lingerPart = 3
)

// sharing has the syncs that a busy node puts off, so that its own batches and those of all its leaders share one. The
// rounds of the nodes are in step, but their messages come one after another.
type sharing struct {
	syncs   []segment.SyncRequest
	until   time.Time // when they are asked for at the latest; zero: there are none
	sources []source
}

// source is a fetcher that has brought batches lately.
type source struct {
	fetcher *fetcher
	at      time.Time     // of its latest
	gap     time.Duration // between the last few
	inRow   int
	isHere  bool // its syncs are put off
}

// came notes that a fetcher has brought batches.
func (s *sharing) came(f *fetcher, now time.Time, period time.Duration) {
	s.sources = slices.DeleteFunc(s.sources, func(o source) bool { return !o.isHere && now.Sub(o.at) > 2*period })
	i := slices.IndexFunc(s.sources, func(o source) bool { return o.fetcher == f })
	if i < 0 {
		i, s.sources = len(s.sources), append(s.sources, source{fetcher: f, at: now})
	}
	o := &s.sources[i]
	o.at, o.gap, o.inRow, o.isHere = now, (o.gap+now.Sub(o.at))/2, o.inRow+1, true
}

// add puts syncs off while another source is due. Otherwise it returns them, with all that was put off.
func (s *sharing) add(syncs []segment.SyncRequest, now time.Time, period time.Duration) []segment.SyncRequest {
	isDue := func(o source) bool {
		age := now.Sub(o.at)
		return !o.isHere && o.inRow >= regularFrom && age > o.gap/3 && age < 2*o.gap
	}
	if len(syncs) == 0 {
		return syncs
	}
	if period == 0 || !slices.ContainsFunc(s.sources, isDue) {
		return s.take(syncs)
	}
	if s.syncs = append(s.syncs, syncs...); s.until.IsZero() {
		s.until = now.Add(period / lingerPart)
	}
	clear(syncs)
	return syncs[:0]
}

// take appends all that was put off.
func (s *sharing) take(syncs []segment.SyncRequest) []segment.SyncRequest {
	syncs = append(syncs, s.syncs...)
	clear(s.syncs)
	s.syncs, s.until = s.syncs[:0], time.Time{}
	for i := range s.sources {
		s.sources[i].isHere = false
	}
	return syncs
}
