package verb

import (
	"context"
	"sync"

	"github.com/ister-mq/ister/scenarios/internal/load"
)

// streamRecordMax stands for the size of a stream's records, which is not kept.
const streamRecordMax = 1 << 26

// removers counts the steps under way that may remove records.
type removers struct {
	mu    sync.Mutex
	count int // guarded by mu
}

// begin has only the first of overlapping steps look, and the others wait for that. What a step removes has its reason
// only when the step ends, so a look in between would take it for lost.
func (r *removers) begin(look func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.count == 0 {
		look()
	}
	r.count++
}

func (r *removers) end() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.count--
}

// noteStarts notes where the logs of all loads and streams start.
func noteStarts(ctx context.Context, env *TrafficEnv) {
	var largest int64 // of all writers, since they may share a topic
	for _, l := range env.allLoads() {
		largest = max(largest, l.Largest())
	}
	for _, s := range env.allStreams() {
		largest = streamRecordMax
		load.NoteStarts(ctx, env.bootstrap(), s.Topics(), largest, env.Recorder)
	}
	for _, l := range env.loadsInCluster() {
		load.NoteStarts(ctx, env.bootstrapFor(l.ID()), l.Topics(), largest, env.Recorder)
	}
}
