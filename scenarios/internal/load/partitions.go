package load

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/scenarios/internal/history"
)

const (
	// lookTimeout bounds a question about topics that is asked beside the work of a step.
	lookTimeout = 3 * time.Second
	// partitionsEvery is how often a wait looks at what the partitions have acknowledged.
	partitionsEvery = 10 * time.Millisecond
	// stalledMax bounds the partitions that an error names.
	stalledMax = 8
)

// layout is the partitions and the keys of a load, by topic. It is replaced as a whole when a topic grows.
type layout struct {
	partitions map[string]int
	keys       map[string][]string
}

func countPartitions(ctx context.Context, client *kgo.Client, topics []string) (map[string]int, error) {
	listed, err := kadm.NewClient(client).ListTopics(ctx, topics...)
	if err != nil {
		return nil, fmt.Errorf("count the partitions of %v: %w", topics, err)
	}
	counts := map[string]int{}
	for _, topic := range topics {
		counts[topic] = max(len(listed[topic].Partitions), 1)
	}
	return counts, nil
}

// grownTo returns the layout for these partitions. The old keys stay, so that a producer that has not seen the new
// partitions yet still reaches all the old partitions.
func (old *layout) grownTo(counts map[string]int, c *Config) *layout {
	grown := &layout{partitions: map[string]int{}, keys: map[string][]string{}}
	for _, topic := range c.Topics {
		grown.partitions[topic], grown.keys[topic] = max(counts[topic], old.partitions[topic]), old.keys[topic]
		if grown.partitions[topic] == old.partitions[topic] {
			continue
		}
		isOld := map[string]bool{}
		for _, key := range old.keys[topic] {
			isOld[key] = true
		}
		covering := coveringKeys(c.keyPrefix(topic), max(c.Keys, 1), counts[topic])
		added := slices.DeleteFunc(covering, func(key string) bool { return isOld[key] })
		grown.keys[topic] = slices.Concat(old.keys[topic], added)
	}
	return grown
}

// Partitions counts the partitions of the load's topics, as far as it knows them.
func (l *Load) Partitions() (n int) {
	for _, topic := range l.Topics() {
		n += l.layout.Load().partitions[topic]
	}
	return n
}

func (l *Load) hasGrown() bool { return !maps.Equal(l.layout.Load().partitions, l.firstPartitions) }

// Discover makes the load use the partitions that were added to its topics. If the cluster does not answer in time, the
// next wait or read asks again.
func (l *Load) Discover(ctx context.Context, bootstrap Bootstrap) error {
	l.mayGrow.Store(true)
	client, err := kgo.NewClient(clientOptions(bootstrap)...)
	if err != nil {
		return fmt.Errorf("make a client: %w", err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	counts, _ := countPartitions(ctx, client, l.Topics()) // Without counts nothing grows.
	return l.grow(counts)
}

func (l *Load) grow(counts map[string]int) error {
	l.growing.Lock()
	defer l.growing.Unlock()
	old := l.layout.Load()
	grown := old.grownTo(counts, &l.config)
	if l.follower != nil && l.config.Driver != nil && !maps.Equal(old.partitions, grown.partitions) {
		if err := l.followFurther(old.partitions, grown.partitions); err != nil {
			return err
		}
	}
	l.layout.Store(grown)
	if !l.hasGrown() {
		return nil
	}
	// franz-go would take minutes to notice. It is told each time, as it may have asked a broker that lagged.
	if producer, isBuiltin := l.producer.(*kgo.Client); isBuiltin {
		producer.ForceMetadataRefresh()
	}
	if l.follower != nil && l.follower.client != nil {
		l.follower.client.ForceMetadataRefresh()
	}
	return nil
}

// markAdded takes the partitions of a read into the layout, and marks the partitions that the load did not begin with.
func (l *Load) markAdded(marks []history.Mark) error {
	counts := map[string]int{}
	for i, m := range marks {
		counts[m.Topic]++
		marks[i].Added = int(m.Partition) >= l.firstPartitions[m.Topic]
	}
	return l.grow(counts)
}

// acknowledgements is what each partition has acknowledged. It is safe for concurrent use.
type acknowledgements struct {
	mu    sync.Mutex
	last  map[history.Slot]int64 // guarded by mu: the offset of the latest one
	waits []*partitionWait       // guarded by mu
}

// partitionWait counts, on each partition, the acknowledged sends that began at since or later.
type partitionWait struct {
	since int64
	acked map[history.Slot]int64 // guarded by acknowledgements.mu
	// passed is, by topic, how many of its first partitions have enough. A look goes on from there, so that a whole
	// wait visits each partition about once.
	passed map[string]int32
}

func (a *acknowledgements) add(slot history.Slot, offset, sentAt int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.last[slot] = offset
	for _, w := range a.waits {
		if sentAt >= w.since {
			w.acked[slot]++
		}
	}
}

func (a *acknowledgements) watch(since int64) (w *partitionWait, stop func()) {
	w = &partitionWait{since: since, acked: map[history.Slot]int64{}, passed: map[string]int32{}}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.waits = append(a.waits, w)
	return w, func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.waits = slices.DeleteFunc(a.waits, func(other *partitionWait) bool { return other == w })
	}
}

func (a *acknowledgements) lastOffsets() map[history.Slot]int64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return maps.Clone(a.last)
}

// WaitPartitions waits until each partition has acknowledged n records that are sent from now on. A load that sends
// nothing, since it has ended or stands at a hold, only has to get its answers. On an error, it also returns the
// partitions that are still waiting, such as orders/3.
func (l *Load) WaitPartitions(ctx context.Context, bootstrap Bootstrap, n int64) (stalled []string, err error) {
	w, stop := l.acks.watch(l.recorder.Now())
	defer stop()
	if l.mayGrow.Load() {
		if err := l.Discover(ctx, bootstrap); err != nil {
			return nil, err
		}
	}
	quiet := prober{load: l, rounds: n, sent: map[int]int64{}}
	for {
		if err := l.Err(); err != nil {
			return nil, err
		}
		quiet.probe()
		isIdle := !l.Sending() || l.isPaused.Load()
		if len(l.stalled(w, n, 1)) == 0 || isIdle && l.pending.Load() == 0 {
			return nil, nil
		}
		if sleep.For(ctx, partitionsEvery) != nil {
			if stalled = l.stalled(w, n, math.MaxInt); len(stalled) == 0 {
				return nil, nil
			}
			named := strings.Join(stalled[:min(len(stalled), stalledMax)], ", ")
			return stalled, fmt.Errorf("load %s: new records are not acknowledged on %d of %d partitions (%s), "+
				"and %d sends wait: %w", l.ID(), len(stalled), l.Partitions(), named, l.pending.Load(), ctx.Err())
		}
	}
}

// stalled lists up to limit partitions that have acknowledged fewer than n records.
func (l *Load) stalled(w *partitionWait, n int64, limit int) (stalled []string) {
	counts := l.layout.Load().partitions
	if _, isBuiltin := l.producer.(*kgo.Client); !isBuiltin {
		counts = l.firstPartitions // Another producer finds added partitions in its own time, which may be minutes.
	}
	written := slices.DeleteFunc(slices.Clone(l.config.Topics), l.topics.isWithheld)
	l.acks.mu.Lock()
	defer l.acks.mu.Unlock()
	for _, topic := range written {
		for p := w.passed[topic]; int(p) < counts[topic] && len(stalled) < limit; p++ {
			if w.acked[history.Slot{Topic: topic, Partition: p}] < n {
				stalled = append(stalled, fmt.Sprintf("%s/%d", topic, p))
			} else if p == w.passed[topic] {
				w.passed[topic]++
			}
		}
	}
	return stalled
}
