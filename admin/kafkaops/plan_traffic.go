package kafkaops

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/planner"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// Traffic is the records that a partition has got of late, times the mean size of its latest ones. An hour's records
// are counted by their timestamps, which smooths bursts. Producers set those, so the end offsets are sampled as well.
const (
	trafficLong, trafficShort = time.Hour, 5 * time.Minute
	trafficSample             = 2 * time.Second
	// trafficKept is how long the plans of one call share a measurement.
	trafficKept = 10 * time.Minute

	// The timestamps of ListOffsets that are none.
	atLogEnd, atLogStart, atLocalLogStart = -1, -2, -4
)

// trafficFacts is one measurement.
type trafficFacts struct {
	at time.Time // zero if there was none
	// rates has bytes per second. unknown has the partitions whose leader has not told; their rates are guesses.
	rates   map[partitionID]int64
	unknown []partitionID
	// inflows has the partitions that get records. unweighed has their topics of which no record could be read.
	inflows   map[partitionID]inflow
	unweighed []string
}

type trafficCache struct {
	mu   sync.Mutex
	last trafficFacts
}

func (c *trafficCache) get() trafficFacts {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.last
}

func (c *trafficCache) put(facts trafficFacts) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last = facts
}

// lookToPlan gathers all that a plan is made from.
func (c *Cluster) lookToPlan(ctx context.Context, goal Goal) (*View, error) {
	v, err := c.lookFor(ctx, goal)
	if err != nil || goal.Kind == MoveTopic {
		return v, err
	}
	facts := c.traffic.get()
	if facts.at.IsZero() || time.Since(facts.at) > trafficKept {
		lasting, _ := v.split()
		if facts, err = measureTraffic(ctx, c.kafka.offsets, lasting.Partitions); err != nil {
			return nil, fmt.Errorf("measure the traffic: %w", err)
		}
		facts.weigh(c.kafka.recordSizes(ctx, v, facts.toWeigh()))
		c.traffic.put(facts)
	}
	v.traffic = facts
	for i, p := range v.Partitions {
		v.Partitions[i].Traffic = facts.rates[p.PartitionID]
	}
	return v, nil
}

// listOffsets is the method offsets of wire.
type listOffsets func(ctx context.Context, partitions []planner.Partition, at int64) (map[partitionID]int64, error)

// logOffsets are those of one partition. Each is -1 if it is unknown, or if no record is that late.
type logOffsets struct {
	// end was read some time before endLater.
	end, endLater     int64
	start, localStart int64
	// The first records that are younger than trafficLong and trafficShort, and the first that is an hour ahead.
	sinceLong, sinceShort, future int64
}

// measureTraffic counts records. Their size is an estimate until weigh has replaced it.
func measureTraffic(ctx context.Context, list listOffsets, all []planner.Partition) (trafficFacts, error) {
	now := time.Now()
	facts := trafficFacts{at: now, rates: map[partitionID]int64{}, inflows: map[partitionID]inflow{}}
	asked := xslices.Filter(all, func(p planner.Partition) bool { return p.Bytes > 0 && p.Leader >= 0 })
	if len(asked) == 0 {
		return facts, nil
	}
	ends, err := list(ctx, asked, atLogEnd)
	if err != nil {
		return facts, err
	}
	sampledAt := time.Now()
	// A broker that does not answer is not waited for again.
	asked = slices.DeleteFunc(asked, func(p planner.Partition) bool {
		_, isTold := ends[p.PartitionID]
		if !isTold {
			facts.unknown = append(facts.unknown, p.PartitionID)
		}
		return !isTold
	})
	answers := []map[partitionID]int64{ends}
	ago := func(d time.Duration) int64 { return now.Add(-d).UnixMilli() }
	for _, at := range []int64{atLogStart, atLocalLogStart, ago(trafficLong), ago(trafficShort), ago(-time.Hour), atLogEnd} {
		if at == atLogEnd {
			if err := sleep.For(ctx, trafficSample-time.Since(sampledAt)); err != nil {
				return facts, err
			}
		}
		answer, err := list(ctx, asked, at)
		if err != nil {
			return facts, err
		}
		answers = append(answers, answer)
	}
	sampled := time.Since(sampledAt)
	for _, p := range asked {
		of := xslices.Map(answers, func(answer map[partitionID]int64) int64 {
			if offset, isTold := answer[p.PartitionID]; isTold {
				return offset
			}
			return -1
		})
		o := logOffsets{
			end: of[0], start: of[1], localStart: of[2], sinceLong: of[3], sinceShort: of[4], future: of[5], endLater: of[6],
		}
		if o.start < 0 || o.endLater < 0 {
			facts.unknown = append(facts.unknown, p.PartitionID)
			continue
		}
		facts.rates[p.PartitionID] = 0
		// The size of a tiered log is that of its local part.
		first, perSecond := max(o.start, o.localStart), o.recordsPerSecond(sampled)
		if stored := o.endLater - first; stored > 0 && perSecond > 0 {
			facts.rates[p.PartitionID] = int64(perSecond * float64(p.Bytes) / float64(max(o.end-first, 1)))
			facts.inflows[p.PartitionID] = inflow{perSecond, o.endLater - min(stored, weighedRecords)}
		}
	}
	facts.guessUnknown()
	return facts, nil
}

// guessUnknown takes a partition for an average one of its topic, or else of the cluster. As idle ones they would draw
// traffic to the very broker that does not answer.
func (f trafficFacts) guessUnknown() {
	const anyTopic = ""
	sums, counts := map[string]int64{}, map[string]int64{}
	for id, rate := range f.rates {
		for _, topic := range []string{id.Topic, anyTopic} {
			sums[topic] += rate
			counts[topic]++
		}
	}
	for _, id := range f.unknown {
		like := id.Topic
		if counts[like] == 0 {
			like = anyTopic
		}
		f.rates[id] = sums[like] / max(1, counts[like])
	}
}

func (o logOffsets) recordsPerSecond(sampled time.Duration) float64 {
	rate := float64(max(0, o.endLater-o.end)) / sampled.Seconds()
	if o.future >= 0 { // Any search by time ends at that record, however old it is.
		return rate
	}
	since := func(offset int64, span time.Duration) float64 { return float64(o.endLater-offset) / span.Seconds() }
	// Where the log begins within a span, it may have taken less time to fill, and the span gives only a lower bound.
	switch {
	case o.sinceLong < 0: // It is idle, or its records have the time of old events.
		return rate
	case o.sinceLong > o.start:
		return since(o.sinceLong, trafficLong)
	case o.sinceShort > o.start:
		return max(since(o.sinceLong, trafficLong), since(o.sinceShort, trafficShort))
	case o.sinceShort < 0:
		return max(since(o.sinceLong, trafficLong), rate)
	}
	return max(since(o.sinceShort, trafficShort), rate)
}

func (l *findings) unmeasured(v *View) {
	if len(v.traffic.unknown) > 0 {
		names := xslices.Map(v.traffic.unknown, partitionID.String)
		l.add(SeverityWarning, reasonUnknown, "cluster",
			"the plan guesses the traffic of "+some(names)+", whose leaders have not told their offsets",
			"plan again when they answer")
	}
	if len(v.traffic.unweighed) > 0 {
		l.add(SeverityWarning, reasonUnknown, "cluster",
			"the plan guesses the size of the records of "+some(v.traffic.unweighed)+" from the size of their logs, "+
				"which deletion and compaction distort",
			"give this user the ACL Read on those topics, or plan again when their leaders answer")
	}
}
