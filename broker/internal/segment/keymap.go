package segment

import (
	"hash/maphash"

	"github.com/ister-mq/ister/broker/internal/model"
)

// keyMap remembers the offset of the newest record of each key, by the key's hash. Two keys with
// the same 128 bits would be taken for one; with a billion keys the odds for that are below
// one in 10^20, and the seeds are new for each map, so that nobody can look for such keys.
type keyMap struct {
	seeds [2]maphash.Seed
	slots []keySlot
	free  int // how many more keys it takes
}

type keySlot struct {
	hash [2]uint64
	next model.Offset // after the record; 0: the slot is free
}

const (
	keySlotBytes = 24
	// Three of four slots are used at most, so that a search is short.
	keySlotsUsed, keySlotsOf = 3, 4
)

// newKeyMap makes a map for that many keys, or as many as fit into bytes.
func newKeyMap(keys, bytes int) *keyMap {
	slots := max(keySlotsOf, min(keys*keySlotsOf/keySlotsUsed+1, bytes/keySlotBytes))
	return &keyMap{
		seeds: [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()},
		slots: make([]keySlot, slots), free: slots * keySlotsUsed / keySlotsOf,
	}
}

// find returns the slot of a key, or the free one where it belongs.
func (m *keyMap) find(key []byte) (*keySlot, [2]uint64) {
	hash := [2]uint64{maphash.Bytes(m.seeds[0], key), maphash.Bytes(m.seeds[1], key)}
	for i := hash[0] % uint64(len(m.slots)); ; i = (i + 1) % uint64(len(m.slots)) {
		if s := &m.slots[i]; s.next == 0 || s.hash == hash {
			return s, hash
		}
	}
}

// put notes a record. It returns false when there is no room for another key.
func (m *keyMap) put(key []byte, at model.Offset) bool {
	s, hash := m.find(key)
	if s.next == 0 {
		if m.free == 0 {
			return false
		}
		m.free--
		s.hash = hash
	}
	s.next = max(s.next, at+1)
	return true
}

// newest returns the offset of the newest known record of a key, or -1.
func (m *keyMap) newest(key []byte) model.Offset {
	s, _ := m.find(key)
	return s.next - 1
}
