package txn

import (
	"maps"
	"slices"

	"github.com/ister-mq/ister/broker/internal/record"
)

// Replay applies one record of the log. Records come in the order of their offsets.
func (s *State) Replay(r record.Rec) error { return s.replay(r, false) }

func (s *State) replay(r record.Rec, isStale bool) error {
	id, err := decodeKey(r.Key)
	if err != nil {
		return err
	}
	if before := s.byID[id]; before != nil {
		delete(s.byID, id)
		delete(s.open, id)
		s.bytes -= before.bytes
	}
	if r.Value == nil {
		return nil
	}
	t, err := decode(id, r.Value)
	if err != nil {
		return err
	}
	t.isStale = isStale
	s.byID[id] = t
	s.weigh(t)
	return nil
}

// Endings lists the transactions that are being ended, by id. After a replay their markers are to be written again: the
// coordinator before may have written none, some or all.
func (s *State) Endings() []Ending {
	var out []Ending
	for _, id := range s.IDs() {
		if t := s.byID[id]; t.phase.isEnding() {
			out = append(out, t.ending())
		}
	}
	return out
}

// IsEnding reports that the markers of a transaction are being written.
func (s *State) IsEnding(id ID) bool {
	t := s.byID[id]
	return t != nil && t.phase.isEnding()
}

// IDs lists the transactional ids, sorted.
func (s *State) IDs() []ID { return slices.Sorted(maps.Keys(s.byID)) }

// Snapshot returns the records that make up a transactional id now.
func (s *State) Snapshot(id ID) []record.Rec {
	if t := s.byID[id]; t != nil {
		return []record.Rec{t.record()}
	}
	return nil
}
