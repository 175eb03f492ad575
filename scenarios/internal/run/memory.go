package run

import (
	"fmt"
	"runtime/metrics"

	"github.com/ister-mq/ister/internal/leaf/memlimit"
)

// The bound on the memory that the runner takes itself: a part of the machine's, since the
// brokers need the rest, and never less than a long run needs for its history.
const (
	memoryPart    = 4
	memoryMaxMin  = 1 << 30
	memoryUnknown = 4 << 30 // where the machine does not tell what it has
)

// tooLarge is why a run was ended whose runner took too much memory.
type tooLarge struct{ taken, bound uint64 }

// Error implements error.
func (t *tooLarge) Error() string {
	return fmt.Sprintf("the runner itself took %d MiB of memory, and its bound is %d MiB: run for a shorter time, or with a lower rate", t.taken>>20, t.bound>>20)
}

// overMemory is a *tooLarge when this process has taken more than its bound; nil when not.
func overMemory(bound uint64) error {
	sample := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(sample)
	if taken := sample[0].Value.Uint64() - sample[1].Value.Uint64(); taken > bound {
		return &tooLarge{taken, bound}
	}
	return nil
}

// memoryBound is the bound on this machine.
func memoryBound() uint64 {
	total := uint64(memlimit.Bytes())
	if total == 0 {
		return memoryUnknown
	}
	return max(memoryMaxMin, total/memoryPart)
}
