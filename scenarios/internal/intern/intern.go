// Package intern finds the equal keys of a long list in linear time.
//
// A map would do the same, but once it outgrows the processor's cache each look-up misses, and ten times the records
// take twenty times as long. This is a radix-partitioned hash join: its buckets of hashes each fit the cache.
package intern

import (
	"hash/maphash"
	"math/bits"
)

// bucketSize is about how many keys share a bucket.
const bucketSize = 4096

// digest stands for a key. Comparing the keys themselves would miss the cache again. With 96 bits from fresh seeds,
// two of ten million keys have the same digest less than once in 10^15 calls.
type digest [3]uint32

// First returns for each of n keys the index of the first that equals it. at gives the key with an index.
func First[K comparable](n int, at func(int) K) []int32 {
	keys := NewKeys[K](n)
	for i := range n {
		keys.Add(at(i))
	}
	return keys.First()
}

// Keys is First for a caller that takes more from each record than one key, and reads the records only once.
type Keys[K comparable] struct {
	high, low maphash.Seed
	digests   []digest
}

// NewKeys has room for n keys.
func NewKeys[K comparable](n int) *Keys[K] {
	return &Keys[K]{high: maphash.MakeSeed(), low: maphash.MakeSeed(), digests: make([]digest, 0, n)}
}

// Add appends a key.
func (k *Keys[K]) Add(key K) {
	high, low := maphash.Comparable(k.high, key), maphash.Comparable(k.low, key)
	k.digests = append(k.digests, digest{uint32(high >> 32), uint32(high), uint32(low)})
}

// First returns for each key the index of the first that equals it.
func (k *Keys[K]) First() []int32 {
	digests, n := k.digests, len(k.digests)
	bucketBits := bits.Len(uint(n / bucketSize))
	bucketOf := func(d digest) uint32 { return d[0] >> (32 - bucketBits) }
	next := make([]int32, 1<<bucketBits+1) // where each bucket's next entry goes; at last, where it ends
	for _, d := range digests {
		next[bucketOf(d)+1]++
	}
	for b := 1; b < len(next); b++ {
		next[b] += next[b-1]
	}
	type entry struct {
		digest digest
		index  int32
	}
	entries, first := make([]entry, n), make([]int32, n)
	for i, d := range digests {
		first[i] = int32(i)
		entries[next[bucketOf(d)]] = entry{d, int32(i)}
		next[bucketOf(d)]++
	}
	seen := make(map[digest]int32, min(n, bucketSize))
	start := int32(0)
	for _, end := range next[:len(next)-1] {
		clear(seen)
		for _, e := range entries[start:end] {
			if index, ok := seen[e.digest]; ok {
				first[e.index] = index
			} else {
				seen[e.digest] = e.index
			}
		}
		start = end
	}
	return first
}
