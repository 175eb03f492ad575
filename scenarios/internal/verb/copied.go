package verb

import (
	"cmp"
	"context"
	"fmt"
	"sync"

	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups"
)

type copiedOutputs struct {
	Bytes int64 `json:"bytes" doc:"bytes that all brokers copied for moves and new records; a stopped broker counts with its last value"`
}

func init() {
	define(meta{
		name: "replicas.copied", needs: []setups.Ability{setups.AbilityAdmin}, risk: spec.ReadOnly,
		doc:     "Count the bytes that followers have copied from leaders. Two counts tell what a move cost.",
		command: "curl http://<metrics>/metrics | grep ister_replicate_bytes_total", note: "bytes {bytes}",
	}, replicasCopied, nil)
}

// copiedBytes keeps a total that only grows, though brokers leave and their counters begin anew at a restart.
type copiedBytes struct {
	mu    sync.Mutex
	last  map[brokerProcess]int64 // guarded by mu
	total int64                   // guarded by mu
}

// brokerProcess tells the starts of a broker apart, where the setup knows process ids.
type brokerProcess struct {
	name string
	pid  int
}

func (*copiedBytes) close() {}

// see notes the counter of a process; c.mu is held.
func (c *copiedBytes) see(p brokerProcess, counter int64) {
	if c.last == nil {
		c.last = map[brokerProcess]int64{}
	}
	if counter >= c.last[p] {
		c.total -= c.last[p]
	}
	c.total += counter
	c.last[p] = counter
}

func replicasCopied(ctx context.Context, env *ClusterEnv, _ none) (copiedOutputs, error) {
	const name = "ister_replicate_bytes_total"
	c := owned[copiedBytes](env)
	c.mu.Lock()
	defer c.mu.Unlock()
	err := eachMetricsPage(ctx, env, func(b setups.Broker, page string) error {
		counter, ok := metricOf(page, name)
		if !ok {
			return fmt.Errorf("%s has no metric %s", b.Name, name)
		}
		c.see(brokerProcess{b.Name, b.PID}, int64(counter))
		return nil
	})
	return copiedOutputs{Bytes: c.total}, err
}

// eachMetricsPage calls look with the metrics of every broker that runs.
func eachMetricsPage(ctx context.Context, env *ClusterEnv, look func(b setups.Broker, page string) error) error {
	for _, b := range env.running() {
		page, err := getPage(ctx, cmp.Or(b.Metrics, b.Admin)+"/metrics", env.TLS)
		if err != nil {
			return fmt.Errorf("metrics of %s: %w", b.Name, err)
		}
		if err := look(b, page); err != nil {
			return err
		}
	}
	return nil
}
