package brokercmd

import (
	"os"
	"runtime/debug"
	"runtime/metrics"
	"slices"
	"time"
)

const (
	// heapBase is what a broker needs beside its clients' requests and answers.
	heapBase = 256 << 20
	// heapLook is how often the bound is compared with what is alive.
	heapLook = time.Second
	// gcPercent trades memory for collections: a broker's live heap is small and its garbage comes fast.
	gcPercent = 400
	// garbageMax is how much garbage gcPercent may lead to. Thousands of idle connections are alive, and make no garbage
	// that would be worth five times their memory.
	garbageMax = 32 << 20
	// When much is alive, these keep the cost of collections in proportion. It is that of following pointers, of which
	// buffers have none.
	gcPercentMin      = 25
	scannedPercentMin = 100
	// A connection keeps about six times its goroutine's stack alive, and mostly waits. Its memory counts only half as
	// much as that of replicas and metadata.
	connectionStacks, connectionPercent = 6, 50
)

// collectAt is the percentage of what is alive after which the collector runs.
func collectAt(liveBytes, stackBytes, scannedBytes int64) int {
	liveBytes += stackBytes
	scannedBytes = min(scannedBytes, liveBytes)
	ofConnections := min(scannedBytes, stackBytes*connectionStacks)
	garbage := max(garbageMax, ((scannedBytes-ofConnections)*scannedPercentMin+ofConnections*connectionPercent)/100)
	return int(max(gcPercentMin, min(gcPercent, 100*garbage/max(liveBytes, 1))))
}

// heapBound is the memory that the collector tries to stay within. gcPercent alone
// would let garbage grow to four times what clients make a broker hold. The bound is
// not below one and a half times of what is alive, since the collector would then do
// nothing but run.
func heapBound(clientBytes, liveBytes int64) int64 {
	return max(heapBase+clientBytes*3/2, liveBytes*3/2)
}

// boundHeap fits the collector to what is alive until stop is called. What the user has set by GOGC or GOMEMLIMIT
// stays.
func boundHeap(clientBytes int64) (stop func()) {
	last := 0
	fit := func(liveBytes, stackBytes, scannedBytes int64) {
		if percent := collectAt(liveBytes, stackBytes, scannedBytes); percent != last && os.Getenv("GOGC") == "" {
			debug.SetGCPercent(percent) // which stops everything for a moment
			last = percent
		}
		if os.Getenv("GOMEMLIMIT") == "" {
			debug.SetMemoryLimit(heapBound(clientBytes, liveBytes))
		}
	}
	fit(0, 0, 0)
	ended := make(chan struct{})
	go func() {
		tick := time.NewTicker(heapLook)
		defer tick.Stop()
		alive := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/stack:bytes"}, {Name: "/gc/scan/total:bytes"}}
		for {
			select {
			case <-tick.C:
				metrics.Read(alive)
				if !slices.ContainsFunc(alive, func(s metrics.Sample) bool { return s.Value.Kind() != metrics.KindUint64 }) {
					fit(int64(alive[0].Value.Uint64()), int64(alive[1].Value.Uint64()), int64(alive[2].Value.Uint64()))
				}
			case <-ended:
				return
			}
		}
	}()
	return func() { close(ended) }
}
