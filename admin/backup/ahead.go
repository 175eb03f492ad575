package backup

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// A short partition costs the brokers a request and little else, and a backup rests for each request. So it fetches
// the beginnings of neighbouring partitions together, with one request for each leader. A copy takes such an answer in
// place of its first fetch. Where there is none, it fetches by itself, and deals with any error.

const (
	// aheadBytes is how much of each partition is fetched ahead. For partitionsPerLookup that is less than fetchBytes.
	aheadBytes = 64 << 10
	// aheadMin is the least number of partitions that are worth fetching ahead.
	aheadMin = 4 * atOnce
	// notAhead is the offset of a partition that is not fetched ahead.
	notAhead = -1
)

// fetchedAhead has answers, at the level readCommitted, that no copy has taken yet.
type fetchedAhead struct {
	mu      sync.Mutex // guards answers
	answers map[partitionOf]answerAhead
}

type answerAhead struct {
	fetched
	offset int64
}

func (a *fetchedAhead) put(from origin, got fetched) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.answers == nil {
		a.answers = map[partitionOf]answerAhead{}
	}
	a.answers[from.partitionOf] = answerAhead{got, from.offset}
}

// take forgets a partition's answer, and returns it if it is for that offset.
func (a *fetchedAhead) take(from origin) (fetched, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	got, isThere := a.answers[from.partitionOf]
	delete(a.answers, from.partitionOf)
	return got.fetched, isThere && got.offset == from.offset
}

// firstFetch is where the copy of a partition begins, if its stored chunks turn out to be usable.
func (c *cluster) firstFetch(t Topic, index int, stored earlier) origin {
	p := t.Partitions[index]
	from := p.Start
	if chain := reusable(stored.chunks, p.Start, p.stable, c.fullBytes()); len(chain) > 0 {
		from = chain[len(chain)-1].next
	}
	// Fetching ahead would exceed a rate, and would have the brokers read many objects of the remote store at once.
	if from >= p.stable || c.limit != nil || t.isTiered() {
		from = notAhead
	}
	return origin{t.partition(index), from}
}

func (c *cluster) fetchAhead(ctx context.Context, topics []string, firsts []origin) {
	firsts = xslices.Filter(firsts, func(o origin) bool { return o.offset != notAhead })
	if len(firsts) < aheadMin {
		return
	}
	m, err := c.admin.Metadata(ctx, topics...)
	if err != nil {
		return
	}
	byLeader := map[int32][]origin{}
	for _, o := range firsts {
		if p, isListed := m.Topics[o.topic].Partitions[o.index]; isListed && p.Leader >= 0 {
			byLeader[p.Leader] = append(byLeader[p.Leader], o)
		}
	}
	for _, leader := range slices.Sorted(maps.Keys(byLeader)) {
		asked, origins := time.Now(), byLeader[leader]
		r, err := fetchAll(ctx, c.client.Broker(int(leader)), origins, min(aheadBytes, c.fetchBytes), readCommitted)
		if err == nil {
			c.unrested.Add(int64(min(time.Since(asked), c.keepAhead(origins, r))))
		}
	}
}

// keepAhead keeps the answers that have records, and returns the most that they can have cost the brokers.
func (c *cluster) keepAhead(origins []origin, r *kmsg.FetchResponse) (cost time.Duration) {
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			// A response names a topic by its id or, before version 13, by its name.
			from, isAsked := xslices.Find(origins, func(o origin) bool {
				return o.index == p.Partition && (o.id == t.TopicID || o.topic == t.Topic)
			})
			if got, err := fetchedOf(p, readCommitted); isAsked && err == nil && len(got.records) > 0 {
				c.ahead.put(from, got)
				cost += got.costMax()
			}
		}
	}
	return cost
}
