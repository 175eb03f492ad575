package backup

import (
	"context"
	"slices"

	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// The Kafka client caches a topic's leaders for five seconds. A backup that takes longer would send a Metadata request
// for each further topic, and the client scans its whole cache for each answer. The backup would also rest for that
// time. So the leaders of neighbouring partitions are looked up together, just before they are needed.

// partitionsPerLookup is small enough that so many short partitions are copied while their leaders are cached.
const partitionsPerLookup = 100

// copyQueue lists partitions in the order in which they are copied.
type copyQueue struct {
	firsts []origin // the first fetch of each partition
	copies []func(context.Context) error
}

func (q *copyQueue) add(first origin, do func(context.Context) error) {
	q.firsts = append(q.firsts, first)
	q.copies = append(q.copies, do)
}

// run copies the partitions, some at a time. It calls prepare before each run of partitionsPerLookup partitions.
func (q *copyQueue) run(ctx context.Context, prepare func(context.Context, []origin)) error {
	var todo []func(context.Context) error
	for firsts := range slices.Chunk(q.firsts, partitionsPerLookup) {
		// The first copy takes the token, and the others wait for the close. A sync.Once would stop the simulator's clock.
		token := make(chan bool, 1)
		token <- true
		for _, do := range q.copies[len(todo):][:len(firsts)] {
			todo = append(todo, func(ctx context.Context) error {
				if isFirst := <-token; isFirst {
					prepare(ctx, firsts)
					close(token)
				}
				return do(ctx)
			})
		}
	}
	return together(ctx, atOnce, todo)
}

// prepare renews the client's cache for the topics of some partitions, and fetches ahead. If that fails, each partition
// looks its leader up by itself, and reports the error.
func (c *cluster) prepare(ctx context.Context, firsts []origin) {
	topics := slices.Compact(xslices.Map(firsts, func(o origin) string { return o.topic }))
	if len(topics) > 1 { // A single topic gains nothing, and a large one would be listed again and again.
		_, _ = c.admin.Metadata(uncached(ctx), topics...)
	}
	c.fetchAhead(ctx, topics, firsts)
}
