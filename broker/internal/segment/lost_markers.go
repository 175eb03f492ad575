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
//   - An index lists the abort markers of its segment. Where it is left, exactly those are restored. Any other
//     transaction that ended there was committed, and gets a marker so that no replica takes it for open. It takes a
//     later marker or producer snapshot to tell that it has ended; otherwise it stays open, and is aborted as hanging.
//   - Any other hole is blind. A transaction that may have ended in one is aborted there, since its outcome is unknown.
//     Later markers and the producer snapshot tell which transactions went on beyond the hole, and those are spared.
//   - If the blind holes have too few offsets for the markers, the remaining transactions lose their batches instead.

// stretch is a producer's transactional batches in [first, next), between which it cannot have had a marker.
type stretch struct {
	producer    model.ProducerID
	epoch       model.ProducerEpoch
	first, next model.Offset
	// Its marker has an offset in [earliest, latest].
	earliest, latest model.Offset
}

// noLatest is the latest of a stretch that may still be open.
const noLatest model.Offset = math.MaxInt64

func (o stretch) mayEndIn(holes ...Hole) bool {
	return slices.ContainsFunc(holes, func(h Hole) bool { return max(o.earliest, h.From) <= min(o.latest, h.To-1) })
}

// outcomes is what Salvage does for the transactions whose markers are lost.
type outcomes struct {
	markers map[model.Offset]record.Marker
	dropped []stretch
}

// drops reports that a batch is to be replaced by an empty one.
func (x outcomes) drops(h record.Header) bool {
	return h.IsTransactional() && slices.ContainsFunc(x.dropped, func(o stretch) bool {
		return o.producer == h.ProducerID && o.first <= h.BaseOffset && h.BaseOffset < o.next
	})
}

func (x outcomes) dropsFrom(file remnant) bool {
	return slices.ContainsFunc(x.dropped, func(o stretch) bool { return o.first < file.next && file.base < o.next })
}

// markerSearch finds the stretches whose marker is not in the log.
type markerSearch struct {
	outcomes
	holes []Hole
	// listed are the abort markers that indexes have in holes, ascending, as far as the search has not passed them.
	listed []Aborted
	open   []stretch // their marker may still follow
	lost   []stretch // their marker has not come
	// The batches from wholeFrom to next follow each other without a hole, be it one that was filled earlier.
	wholeFrom, next model.Offset
}

// lostOutcomes finds the outcomes for the holes from start on.
func (m *Remains) lostOutcomes(start model.Offset) (outcomes, error) {
	r := recoverer{log: m.log, fs: m.log.cfg.FS}
	if err := r.list(); err != nil {
		return outcomes{}, err
	}
	s := markerSearch{holes: without(m.Holes, Hole{0, start})}
	if len(s.holes) == 0 {
		return outcomes{}, nil
	}
	s.markers = map[model.Offset]record.Marker{}
	blind := s.readIndexes(m.log, slices.Sorted(maps.Keys(r.indexes)))
	lastHole := s.holes[len(s.holes)-1]
	at, snapshot, err := m.log.newestSnapshot(r.snapshotsAscending, m.End)
	if err != nil {
		return outcomes{}, err
	}
	isNothingAborted := len(blind) == 0 && len(s.listed) == 0
	if isNothingAborted && snapshot != nil && at >= lastHole.To && !snapshot.hasTransactions() {
		return outcomes{}, nil // The log need not be read.
	}
	for _, file := range m.files {
		isUndecided := slices.ContainsFunc(s.open, func(o stretch) bool { return o.first < lastHole.From })
		if file.next <= start || file.base >= lastHole.To && !isUndecided {
			continue
		}
		if err := m.readSound(file, s.take); err != nil {
			return outcomes{}, err
		}
	}
	s.restoreBefore(m.End)
	s.lost = append(s.lost, s.open...)
	if snapshot != nil {
		s.narrowBy(snapshot, at)
	}
	s.decide(blind)
	return s.outcomes, nil
}

func (p *producers) hasTransactions() bool {
	for _, one := range p.byID {
		if one.isOpen() || one.Marker != record.NoOffset {
			return true
		}
	}
	return false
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
	if h.BaseOffset != s.next || h.Gap() {
		s.wholeFrom = h.BaseOffset
	}
	s.next = h.NextOffset()
	if m := markerOf(h, batch); m != nil {
		s.end(*m)
		return nil
	}
	if !h.IsTransactional() || h.IsControl() {
		return nil
	}
	for i, o := range s.open {
		if o.producer == h.ProducerID && o.first >= s.wholeFrom && o.latest == noLatest {
			s.open[i].epoch = max(o.epoch, h.ProducerEpoch)
			s.open[i].next, s.open[i].earliest = s.next, s.next
			return nil
		}
	}
	s.open = append(s.open, stretch{
		producer: h.ProducerID, epoch: h.ProducerEpoch, first: h.BaseOffset, next: s.next,
		earliest: s.next, latest: noLatest,
	})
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
				s.markers[a.Marker] = m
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

// decide gives the lost stretches their markers.
func (s *markerSearch) decide(blind []Hole) {
	var unknown, committed []stretch
	for _, o := range s.lost {
		if o.mayEndIn(blind...) {
			unknown = append(unknown, o)
		} else if o.latest != noLatest {
			committed = append(committed, o)
		}
	}
	for i, o := range committed {
		for _, later := range unknown {
			if later.producer == o.producer && later.first > o.first { // The commit must not cover that one.
				committed[i].latest = min(committed[i].latest, later.first-1)
			}
		}
	}
	s.dropped = s.place(unknown, blind, false)
	s.place(committed, s.holes, true) // Consumers get a stretch that is left without a marker.
}

// place puts markers for stretches on free offsets of holes, and returns the stretches for which there is none.
func (s *markerSearch) place(left []stretch, holes []Hole, commit bool) []stretch {
	// A hole may have few offsets. So the stretch that must end soonest goes first, and among equals the producer that
	// will not need a later marker anyway.
	last := map[model.ProducerID]model.Offset{}
	for _, o := range left {
		last[o.producer] = max(last[o.producer], o.first)
	}
	slices.SortStableFunc(left, func(a, b stretch) int {
		return cmp.Or(cmp.Compare(a.latest, b.latest), cmp.Compare(last[a.producer], last[b.producer]))
	})
	for _, hole := range holes {
		for at := nextDue(left, hole.From); at < hole.To; at = nextDue(left, at+1) {
			if _, isTaken := s.markers[at]; isTaken {
				continue
			}
			mayEndHere := func(o stretch) bool { return o.mayEndIn(Hole{at, at + 1}) }
			producer := left[slices.IndexFunc(left, mayEndHere)].producer
			isEnded := func(o stretch) bool { return o.producer == producer && mayEndHere(o) }
			// Its Stable of 0 says nothing of other transactions.
			m := record.Marker{Producer: producer, Commit: commit, Decision: record.NoDecision, First: at}
			for _, o := range left {
				if isEnded(o) {
					m.Epoch, m.First = max(m.Epoch, o.epoch), min(m.First, o.first)
				}
			}
			s.markers[at] = m
			left = slices.DeleteFunc(left, isEnded)
		}
	}
	return left
}

// nextDue is the least offset from the given one on at which one of the stretches may end.
func nextDue(all []stretch, from model.Offset) model.Offset {
	next := noLatest
	for _, o := range all {
		if at := max(from, o.earliest); at <= o.latest {
			next = min(next, at)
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
