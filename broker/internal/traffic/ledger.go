package traffic

import (
	"maps"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

const (
	// WarmUp is how long a new controller watches a busy cluster before it knows the traffic.
	WarmUp = 4 * time.Second
	// staleAfter is the age at which a node's latest sample no longer tells its traffic. An idle node reports four
	// times in that time.
	staleAfter = 20 * time.Second
)

// Ledger has the traffic of all partitions, for one term of a controller.
type Ledger struct {
	began   time.Time
	series  map[model.Partition]*series
	sources map[model.NodeID]*source
	swept   time.Duration // when idle partitions were last dropped
}

// source is what the ledger knows of one node's samples.
type source struct {
	epoch    model.NodeEpoch
	sequence uint64
	through  time.Duration // all that the node served until then is counted
	wasIdle  bool          // before its first sample, so that the ledger has missed nothing
}

// NewLedger returns a ledger that watches from now on. All later times must be of the same monotonic clock.
func NewLedger(now time.Time) *Ledger {
	return &Ledger{began: now, series: map[model.Partition]*series{}, sources: map[model.NodeID]*source{}}
}

// Add takes in a sample that has arrived now.
func (l *Ledger) Add(node model.NodeID, epoch model.NodeEpoch, sample Sample, now time.Time) {
	from := l.source(node, sample.WasIdle)
	if from.epoch == epoch && sample.Sequence <= from.sequence {
		return
	}
	from.epoch, from.sequence = epoch, sample.Sequence
	end := now.Sub(l.began) - max(0, sample.Age)
	l.count(sample.Counts, end-sample.Span, end)
	if !sample.HasMore {
		from.through = max(from.through, end)
	}
}

// Forget drops a node that has left the cluster. What it has counted stays.
func (l *Ledger) Forget(node model.NodeID) { delete(l.sources, node) }

func (l *Ledger) source(node model.NodeID, wasIdle bool) *source {
	if l.sources[node] == nil {
		l.sources[node] = &source{wasIdle: wasIdle}
	}
	return l.sources[node]
}

func (l *Ledger) count(counts Counts, from, to time.Duration) {
	if to <= max(0, from) {
		return
	}
	for id, count := range counts {
		if l.series[id] == nil {
			l.series[id] = &series{}
		}
		l.series[id].add(count, from, to)
	}
	if to-l.swept >= lastingStep {
		maps.DeleteFunc(l.series, func(_ model.Partition, s *series) bool { return to-s.last > lastingWindow })
		l.swept = to
	}
}

// IsIdle reports that no partition has had traffic for as long as the ledger remembers.
func (l *Ledger) IsIdle() bool { return len(l.series) == 0 }

// IsYoung reports that the history is too short for Lasting to leave out a whole burst.
func (l *Ledger) IsYoung(now time.Time) bool { return now.Sub(l.began) < lastingWindow }

// Recent is the traffic of the last 30 seconds, for people and for the plans that they ask for.
func (l *Ledger) Recent(im *metadata.Image) map[model.Partition]placement.Traffic {
	scratch := make([]float32, recentBuckets)
	return l.estimates(im, func(s *series, end time.Duration) placement.Traffic {
		recent, _ := s.rings()
		return recent.estimate(end, scratch, meanSinceOnset)
	})
}

// Lasting is the traffic of the last 8 minutes without bursts and pauses, for plans that nobody asked for.
func (l *Ledger) Lasting(im *metadata.Image) map[model.Partition]placement.Traffic {
	scratch := make([]float32, lastingBuckets)
	return l.estimates(im, func(s *series, end time.Duration) placement.Traffic {
		_, lasting := s.rings()
		return lasting.estimate(end, scratch, meanWithoutBursts)
	})
}

// Memorable is the traffic that counts for Peaks: the writes of the last 150 seconds, and the lasting reads and
// requests. A consumer that replays a backlog says nothing about tomorrow.
func (l *Ledger) Memorable(im *metadata.Image, now time.Time) map[model.Partition]placement.Traffic {
	scratch := make([]float32, lastingBuckets)
	return l.estimates(im, func(s *series, end time.Duration) (rates placement.Traffic) {
		_, lasting := s.rings()
		if !l.IsYoung(now) {
			rates = lasting.estimate(end, scratch, meanWithoutBursts)
		}
		// The open bucket counts too, so that an election loses only seconds.
		rates.Written = lasting.estimate(end+lastingStep, scratch, meanOfLatest).Written
		return rates
	})
}

func (l *Ledger) estimates(
	im *metadata.Image, estimate func(s *series, end time.Duration) placement.Traffic,
) map[model.Partition]placement.Traffic {
	out := make(map[model.Partition]placement.Traffic, len(l.series))
	for id, s := range l.series {
		server := model.NodeID(id.Index)
		if p := im.Partition(id); p != nil {
			server = p.Leader
		} else if id != placement.RackReadsOf(server) {
			continue
		}
		// The window ends where the leader's samples do. So a late or missing report does not lower the figure.
		end := s.last
		if leader := l.sources[server]; leader != nil {
			end = max(end, leader.through)
		}
		if rates := estimate(s, end); rates != (placement.Traffic{}) {
			out[id] = rates
		}
	}
	return out
}

// Unmeasured lists the partitions that have no leader, or one whose traffic is unknown.
func (l *Ledger) Unmeasured(im *metadata.Image, now time.Time) map[model.Partition]bool {
	isMeasured := l.measuredNodes(im, now)
	led := 0
	for id := range isMeasured {
		led += im.NodeLoad(id).Leaders
	}
	if led == im.PartitionCount() {
		return nil
	}
	out := map[model.Partition]bool{}
	for t := range im.Topics.Values() {
		for _, p := range t.Partitions {
			if !isMeasured[p.Leader] {
				out[p.ID] = true
			}
		}
	}
	return out
}

// IsMeasured reports whether the traffic of every partition with a leader is known.
func (l *Ledger) IsMeasured(im *metadata.Image, now time.Time) bool {
	isMeasured := l.measuredNodes(im, now)
	return !xslices.Any(maps.Keys(im.Nodes), func(id model.NodeID) bool {
		return !isMeasured[id] && im.NodeLoad(id).Leaders > 0
	})
}

func (l *Ledger) measuredNodes(im *metadata.Image, now time.Time) map[model.NodeID]bool {
	watched := now.Sub(l.began)
	// A node that is silent may have led busy partitions, whose clients have yet to find the new leaders.
	hasMissedSome := xslices.Any(maps.Keys(im.Nodes), func(id model.NodeID) bool {
		return im.NodeLoad(id).Replicas > 0 && (l.sources[id] == nil || !l.sources[id].wasIdle)
	})
	if watched < WarmUp && hasMissedSome {
		return nil
	}
	out := map[model.NodeID]bool{}
	for id, from := range l.sources {
		hasBucket := from.wasIdle || from.through >= recentStep
		if hasBucket && watched-from.through < staleAfter {
			out[id] = true
		}
	}
	return out
}
