package kafkaops

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/planner"
)

// logSample is a partition's log on its leader at one time. Offsets and bytes may be Unmeasured.
type logSample struct {
	at                time.Time
	topicID           string
	leader            int32
	start, end, bytes int64
}

// logGrowth sums up the intervals between the samples of one log.
type logGrowth struct {
	last logSample
	// records were appended in seconds. Retention and compaction change no end offset, so each interval counts whose
	// ends are known.
	records, seconds float64
	// sizedRecords have added sizedBytes. Only those intervals count in which the log lost nothing.
	sizedRecords, sizedBytes float64
}

func (g *logGrowth) add(now logSample) {
	before := g.last
	g.last = now
	isSameLog := !before.at.IsZero() && before.topicID == now.topicID
	if !isSameLog || before.end == Unmeasured || now.end < before.end {
		return
	}
	g.records += float64(now.end - before.end)
	g.seconds += now.at.Sub(before.at).Seconds()

	// Each replica deletes and compacts at its own time, so the sizes on two brokers say nothing of each other.
	isComparable := now.leader == before.leader && before.bytes != Unmeasured
	hasLostNothing := now.start != Unmeasured && now.start == before.start && now.bytes >= before.bytes
	if isComparable && hasLostNothing {
		// An interval with bytes and no record counts too: a write may fall between the two requests of a sample.
		g.sizedRecords += float64(now.end - before.end)
		g.sizedBytes += float64(now.bytes - before.bytes)
	}
}

type logGrowths map[partitionID]logGrowth

// topic sums up the partitions of one topic. It also returns of how many the rate is known, and the size of the log.
func (logs logGrowths) topic(partitions []planner.Partition) (t SurveyedTopic, rated, sized int) {
	t = SurveyedTopic{
		Name: partitions[0].Topic, Partitions: len(partitions), ReplicationFactor: len(partitions[0].Replicas),
	}
	var rate, stored, sizedRecords, sizedBytes float64
	for _, p := range partitions {
		t.ReplicationFactor = min(t.ReplicationFactor, len(p.Replicas)) // A partition has more while it moves.
		g := logs[p.PartitionID]
		if g.seconds > 0 {
			rate += g.records / g.seconds
			rated++
		}
		if g.last.bytes != Unmeasured {
			stored += float64(g.last.bytes)
			sized++
		}
		sizedRecords += g.sizedRecords
		sizedBytes += g.sizedBytes
	}
	t.RecordsPerSecond, t.StoredBytes, t.RecordBytes = Unmeasured, Unmeasured, Unmeasured
	if rated > 0 {
		t.RecordsPerSecond = rate * float64(t.Partitions) / float64(rated)
	}
	if sized > 0 {
		t.StoredBytes = stored * float64(t.Partitions) / float64(sized)
	}
	if sizedRecords > 0 && sizedBytes > 0 {
		t.RecordBytes = sizedBytes / sizedRecords
	}
	return t, rated, sized
}

// sampleLogs adds a sample of every partition to logs. It reads the metadata again, since leaders may have changed.
func (w *wire) sampleLogs(ctx context.Context, logs logGrowths) (*View, error) {
	v := newView()
	if err := w.readBrokers(ctx, v, []string{}); err != nil {
		return nil, err
	}
	if err := w.readTopics(ctx, v, nil); err != nil {
		return nil, err
	}
	led := map[int32][]planner.Partition{}
	for _, p := range v.Partitions {
		led[p.Leader] = append(led[p.Leader], p)
	}
	leaders := slices.Sorted(maps.Keys(led))

	// The requests go out together, so that offsets and sizes are of one moment, and a broker that does not answer delays
	// no other. Their only error is that of ctx.
	type offsets struct {
		starts, ends map[partitionID]int64
		at           time.Time
	}
	answers := make([]offsets, len(leaders))
	var asking sync.WaitGroup
	for i, leader := range leaders {
		asking.Go(func() {
			answers[i].ends, _ = w.offsets(ctx, led[leader], atLogEnd)
			answers[i].at = time.Now()
		})
		asking.Go(func() { answers[i].starts, _ = w.offsets(ctx, led[leader], atLogStart) })
	}
	_ = w.readLogDirs(ctx, v, leaders, requestTimeout, nil)
	asking.Wait()

	for i, leader := range leaders {
		told := answers[i]
		for _, p := range led[leader] {
			id := p.PartitionID
			g := logs[id]
			g.add(logSample{
				at: told.at, topicID: v.TopicIDs[p.Topic], leader: leader,
				start: measured(told.starts, id), end: measured(told.ends, id), bytes: measured(v.stored[leader], id),
			})
			logs[id] = g
		}
	}
	return v, ctx.Err()
}

func measured(figures map[partitionID]int64, id partitionID) int64 {
	if figure, isTold := figures[id]; isTold && figure >= 0 {
		return figure
	}
	return Unmeasured
}
