package segment

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/vfs"
)

// A consumer takes the records of a transaction for committed unless an abort marker names them. So a hole that has
// swallowed such a marker would show aborted records, and Salvage writes the markers into the hole again:
//
//   - An index lists the abort markers of its segment. Where it is left, exactly those are restored.
//   - Any other hole is blind. A transaction that may have ended in one is aborted there, since its outcome is unknown.
//     Later markers and the producer snapshot tell which transactions went on beyond the hole, and those are spared.

// stretch is a producer's transactional batches, with neither a hole nor a marker of its own between them.
type stretch struct {
	producer model.ProducerID
	epoch    model.ProducerEpoch
	first    model.Offset
	// Its marker has an offset in [earliest, latest].
	earliest, latest model.Offset
}

// markerSearch finds the stretches whose marker is not in the log.
type markerSearch struct {
	holes []Hole
	// listed are the abort markers that indexes have in holes, ascending, as far as the search has not passed them.
	listed []Aborted
	open   []stretch // their marker may still follow
	lost   []stretch // their marker has not come
	aborts map[model.Offset]record.Marker
}

// lostAborts returns the abort markers for the holes from start on, by their offsets.
func (m *Remains) lostAborts(start model.Offset) (map[model.Offset]record.Marker, error) {
	r := recoverer{log: m.log, fs: m.log.cfg.FS}
	if err := r.list(); err != nil {
		return nil, err
	}
	s := markerSearch{holes: without(m.Holes, Hole{0, start}), aborts: map[model.Offset]record.Marker{}}
	blind := s.readIndexes(m.log, slices.Sorted(maps.Keys(r.indexes)))
	if len(blind) == 0 && len(s.listed) == 0 {
		return s.aborts, nil
	}
	lastHole := s.holes[len(s.holes)-1]
	for _, file := range m.files {
		isUndecided := slices.ContainsFunc(s.open, func(o stretch) bool { return o.first < lastHole.From })
		if file.next <= start || file.base >= lastHole.To && !isUndecided {
			continue
		}
		if err := m.readSound(file, s.take); err != nil {
			return nil, err
		}
	}
	s.restoreBefore(m.End)
	at, snapshot, err := m.log.newestSnapshot(r.snapshotsAscending, m.End)
	if err != nil {
		return nil, err
	}
	s.lost = append(s.lost, s.open...)
	if snapshot != nil {
		s.narrowBy(snapshot, at)
	}
	for _, hole := range blind {
		s.abortIn(hole)
	}
	return s.aborts, nil
}

// readIndexes fills s.listed, and returns the blind holes.
func (s *markerSearch) readIndexes(l *Log, bases []model.Offset) (blind []Hole) {
	blind = s.holes
	for _, base := range bases {
		if len(blind) == 0 {
			break
		}
		x, ok := l.soundIndex(base)
		if !ok {
			continue
		}
		for _, a := range x.Aborted {
			if isInHole(blind, a.Marker) {
				s.listed = append(s.listed, a)
			}
		}
		blind = without(blind, Hole{x.Base, x.Next})
	}
	return blind
}

// soundIndex reads an index file, whatever has become of its segment.
func (l *Log) soundIndex(base model.Offset) (index, bool) {
	name := indexName(base)
	b, err := vfs.ReadFile(l.cfg.FS, l.path(name), maxFrameBytes)
	if err != nil {
		return index{}, false
	}
	x, err := decodeIndex(name, base, b)
	return x, err == nil
}

// take is called with each sound batch, in order.
func (s *markerSearch) take(h record.Header, batch []byte) error {
	s.restoreBefore(h.BaseOffset)
	if m := markerOf(h, batch); m != nil {
		s.end(*m)
		return nil
	}
	if !h.IsTransactional() || h.IsControl() {
		return nil
	}
	for i, o := range s.open {
		isBetween := func(hole Hole) bool { return o.first < hole.From && hole.To <= h.BaseOffset }
		if o.producer == h.ProducerID && !slices.ContainsFunc(s.holes, isBetween) {
			s.open[i].epoch, s.open[i].earliest = max(o.epoch, h.ProducerEpoch), h.NextOffset()
			return nil
		}
	}
	s.open = append(s.open, stretch{h.ProducerID, h.ProducerEpoch, h.BaseOffset, h.NextOffset(), math.MaxInt64})
	return nil
}

// restoreBefore passes the listed markers below an offset, and restores those whose producer has records left.
func (s *markerSearch) restoreBefore(end model.Offset) {
	for ; len(s.listed) > 0 && s.listed[0].Marker < end; s.listed = s.listed[1:] {
		a := s.listed[0]
		m := record.Marker{Producer: a.Producer, Decision: record.NoDecision, First: a.First, Stable: a.Stable}
		for _, o := range s.open {
			if o.producer == a.Producer {
				m.Epoch = max(m.Epoch, o.epoch)
				s.aborts[a.Marker] = m
			}
		}
		s.end(marker{m, a.Marker})
	}
}

// end takes in a marker. It tells where its own transaction began, and which others had ended before it.
func (s *markerSearch) end(m marker) {
	began := m.First
	if wroteNothing := m.First == record.NoOffset && m.Stable != record.NoOffset; wroteNothing {
		began = m.at
	}
	stillOpen := s.open[:0]
	for _, o := range s.open {
		switch {
		case o.producer != m.Producer:
			if o.first < m.Stable {
				o.latest = min(o.latest, m.at-1)
			}
			stillOpen = append(stillOpen, o)
		case o.first < began:
			o.latest = min(o.latest, began-1)
			s.lost = append(s.lost, o)
		}
	}
	s.open = stillOpen
}

// narrowBy takes in which transactions were open at the offset of a snapshot.
func (s *markerSearch) narrowBy(snapshot *producers, at model.Offset) {
	for i, o := range s.lost {
		began := at
		if p := snapshot.byID[o.producer]; p != nil && p.isOpen() {
			began = p.Open
		}
		if o.first < began {
			s.lost[i].latest = min(o.latest, began-1)
		} else {
			s.lost[i].earliest = max(o.earliest, at)
		}
	}
}

// abortIn aborts the stretches that may have ended in a blind hole. A marker takes an offset, and a hole may have few,
// so the stretch that must end soonest goes first.
func (s *markerSearch) abortIn(hole Hole) {
	slices.SortStableFunc(s.lost, func(a, b stretch) int { return cmp.Compare(a.latest, b.latest) })
	for at := hole.From; at < hole.To; {
		mayEndHere := func(o stretch) bool { return o.earliest <= at && at <= o.latest }
		i := slices.IndexFunc(s.lost, mayEndHere)
		if i < 0 {
			at = s.nextEarliest(at)
			continue
		}
		// A Stable of 0 says nothing of other transactions.
		m := record.Marker{Producer: s.lost[i].producer, Decision: record.NoDecision, First: at}
		isEnded := func(o stretch) bool { return o.producer == m.Producer && mayEndHere(o) }
		for _, o := range s.lost {
			if isEnded(o) {
				m.Epoch, m.First = max(m.Epoch, o.epoch), min(m.First, o.first)
			}
		}
		s.lost = slices.DeleteFunc(s.lost, isEnded)
		s.aborts[at] = m
		at++
	}
}

// nextEarliest is the least offset after the given one from which a lost stretch may end.
func (s *markerSearch) nextEarliest(after model.Offset) model.Offset {
	next := model.Offset(math.MaxInt64)
	for _, o := range s.lost {
		if o.earliest > after {
			next = min(next, o.earliest)
		}
	}
	return next
}

func isInHole(holes []Hole, at model.Offset) bool {
	return slices.ContainsFunc(holes, func(h Hole) bool { return h.From <= at && at < h.To })
}

// without returns what is left of holes outside a range.
func without(holes []Hole, taken Hole) (left []Hole) {
	for _, h := range holes {
		for _, part := range []Hole{{h.From, min(h.To, taken.From)}, {max(h.From, taken.To), h.To}} {
			if part.From < part.To {
				left = append(left, part)
			}
		}
	}
	return left
}
