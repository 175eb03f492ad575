// Package intern finds the equal strings of a long list in linear time.
//
// A map would do the same, but once it outgrows the processor's cache each look-up misses, and ten times the records
// take twenty times as long. This is a radix-partitioned hash join: its buckets of hashes each fit the cache.
package intern

import (
	"hash/maphash"
	"math/bits"
)

// bucketSize is about how many strings share a bucket.
const bucketSize = 4096

// First returns for each of n strings the index of the first that equals it. at gives the string with an index.
func First(n int, at func(int) string) []int32 {
	for {
		seed := maphash.MakeSeed()
		if first, ok := firstByHash(n, at, func(s string) uint64 { return maphash.String(seed, s) }); ok {
			return first
		}
	}
}

// firstByHash returns false if two different strings have the same hash.
func firstByHash(n int, at func(int) string, hash func(string) uint64) ([]int32, bool) {
	shift := 64 - bits.Len(uint(n/bucketSize))
	hashes := make([]uint64, n)
	next := make([]int32, 1<<(64-shift)+1) // where each bucket's next entry goes; at last, where it ends
	for i := range hashes {
		hashes[i] = hash(at(i))
		next[hashes[i]>>shift+1]++
	}
	for b := 1; b < len(next); b++ {
		next[b] += next[b-1]
	}
	type entry struct {
		hash  uint64
		index int32
	}
	entries := make([]entry, n)
	for i, h := range hashes {
		entries[next[h>>shift]] = entry{h, int32(i)}
		next[h>>shift]++
	}
	first := make([]int32, n)
	seen := make(map[uint64]int32, min(n, bucketSize))
	start := int32(0)
	for _, end := range next[:len(next)-1] {
		clear(seen)
		for _, e := range entries[start:end] {
			index, ok := seen[e.hash]
			if !ok {
				index, seen[e.hash] = e.index, e.index
			}
			first[e.index] = index
		}
		start = end
	}
	for i, index := range first {
		if int(index) != i && at(int(index)) != at(i) {
			return nil, false
		}
	}
	return first, true
}
