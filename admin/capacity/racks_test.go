package capacity

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestEachOfThreeRacksHoldsAllOfALoad(t *testing.T) {
	load := Load{BytesPerSecond: 10e6, Retention: 28 * time.Hour, Replicas: 3}
	for racks, want := range map[string]int{"": 4, "aaa": 4, "abcd": 4, "abc": 6, "abca": 6, "aaabc": 7, "aaabbbccc": 6} {
		got := Plan(load, Machine{DiskBytes: 1e12}, 1, 4, strings.Split(racks, "")).Now.Brokers
		if got != want {
			t.Errorf("racks %q: got %d brokers, want %d", racks, got, want)
		}
	}
}

// placed puts each replica in the rack with the fewest of its partition, and among those where it weighs least. It
// returns the replicas of the fullest broker.
func placed(racks rackSizes, partitions, replicas int) (fullest int) {
	held := make([]int, len(racks))
	for range partitions {
		own := make([]int, len(racks))
		for range replicas {
			best := -1
			for i, size := range racks {
				switch {
				case own[i] == size:
				case best < 0, own[i] < own[best], own[i] == own[best] && (held[i]+1)*racks[best] < (held[best]+1)*size:
					best = i
				}
			}
			own[best]++
			held[best]++
			fullest = max(fullest, (held[best]+racks[best]-1)/racks[best])
		}
	}
	return fullest
}

func TestTheFullestBrokerIsThatOfAPlacement(t *testing.T) {
	for seed := range uint64(3000) {
		r := rand.New(rand.NewPCG(seed, 0))
		present := make([]string, 1+r.IntN(12))
		for i := range present {
			present[i] = string("aaabbcde"[r.IntN(8)])
		}
		brokers, partitions := 1+r.IntN(20), 1+r.IntN(100)
		racks := sizesOf(present).resized(brokers)
		if _, sum := racks.clamped(0, brokers); sum != brokers || !slices.IsSorted(racks) {
			t.Fatalf("%v with %d brokers is %v", present, brokers, racks)
		}
		replicas := 1 + r.IntN(min(5, brokers))
		got, want := int(racks.fullest(float64(partitions), replicas)), placed(racks, partitions, replicas)
		if got > want || got < want-1 { // Placing one by one may miss the best by a replica.
			t.Fatalf("%d partitions of %d replicas on %v: got %d, placed %d", partitions, replicas, racks, got, want)
		}
	}
}
