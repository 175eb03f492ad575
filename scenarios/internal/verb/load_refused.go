package verb

import (
	"maps"
	"slices"
	"time"

	"github.com/ister-mq/ister/scenarios/internal/load"
	"github.com/ister-mq/ister/scenarios/internal/verdict"
)

// A busy machine delays responses. Where brokers do answer, and refuse, a longer wait is their decision.

// delayErrors tell only of a delay, or send the client to another broker.
var delayErrors = []string{"REQUEST_TIMED_OUT", "NOT_LEADER_OR_FOLLOWER"}

// refusalIn names an error with which sends were still refused in the second half of a wait, or is "". An error at its
// start alone does not explain its length.
func refusalIn(l *load.Load, from, to int64) string {
	met := l.Errors(from+(to-from)/2, to)
	maps.Copy(met.Refused, met.GivenUp)
	for _, name := range slices.Sorted(maps.Keys(met.Refused)) {
		if slices.Contains(kafkaError.Values, name) && !slices.Contains(delayErrors, name) {
			return name
		}
	}
	return ""
}

// refusedOutputs lists the times of a window that refusals explain. l may be nil.
func refusedOutputs(l *load.Load, w verdict.Window) []string {
	if l == nil || w.ProduceGapMS == 0 || refusalIn(l, w.LongestGap.From, w.LongestGap.To) == "" {
		return []string{}
	}
	return []string{"produce_gap_ms", "p99_ms"}
}

// RefusalSince is refusalIn for any load, and for a wait that lasts until now.
func (e *TrafficEnv) RefusalSince(began time.Time) string {
	e.mu.Lock()
	loads := slices.Clone(e.loads)
	e.mu.Unlock()
	now := e.Recorder.Now()
	for _, l := range loads {
		if name := refusalIn(l, now-int64(time.Since(began)), now); name != "" {
			return name
		}
	}
	return ""
}
