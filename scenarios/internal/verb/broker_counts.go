package verb

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/scenarios/internal/verdict"
	"github.com/ister-mq/ister/setups"
)

const (
	// countRunningEvery is how often the run's own brokers are counted, and countListedEvery those of another cluster.
	countRunningEvery, countListedEvery = 100 * time.Millisecond, time.Second
	// countListedWithin bounds one request for the list of brokers.
	countListedWithin = 3 * time.Second
	// countValidFor is how long a count stands while the cluster does not answer.
	countValidFor = 10 * time.Second
)

// brokerCounts follows how many brokers run in the cluster of each load, whatever starts or ends them.
type brokerCounts struct {
	counting sync.WaitGroup

	mu     sync.Mutex
	byLoad map[string]verdict.BrokerCounts // guarded by mu: each change
	ends   []func()                        // guarded by mu
}

// brokerCounter looks at a cluster once.
type brokerCounter struct {
	count func(context.Context) (brokers int, isKnown bool)
	every time.Duration
	close func()
}

// counterFor counts processes where the run has started them, and otherwise asks for the brokers that serve.
func counterFor(env *TrafficEnv, in loadStartInputs) (brokerCounter, error) {
	if _, isBorrowed := env.Cluster.(setups.Borrowed); !isBorrowed && !in.InKafka {
		running := func(context.Context) (int, bool) { return len(env.running()), true }
		return brokerCounter{running, countRunningEvery, func() {}}, nil
	}
	client, err := kgo.NewClient(env.bootstrapFor(in.ID).Options()...)
	if err != nil {
		return brokerCounter{}, fmt.Errorf("make a client: %w", err)
	}
	listed := func(ctx context.Context) (int, bool) {
		ctx, cancel := context.WithTimeout(ctx, countListedWithin)
		defer cancel()
		request := kmsg.NewPtrMetadataRequest()
		request.Topics = []kmsg.MetadataRequestTopic{} // nil would ask for all
		response, err := request.RequestWith(ctx, client)
		if err != nil {
			return 0, false
		}
		return len(response.Brokers), true
	}
	return brokerCounter{listed, countListedEvery, client.Close}, nil
}

// start counts once, and goes on until the run ends.
func (b *brokerCounts) start(ctx context.Context, load string, counter brokerCounter, now func() int64) {
	lastKnown := now()
	look := func(ctx context.Context) {
		brokers, isKnown := counter.count(ctx)
		if isKnown {
			lastKnown = now()
			b.note(load, verdict.BrokerCount{At: lastKnown, Brokers: brokers})
		} else if expiry := lastKnown + int64(countValidFor); now() > expiry {
			b.note(load, verdict.BrokerCount{At: expiry, Brokers: verdict.UnknownBrokers})
		}
	}
	look(ctx)
	running, cancel := context.WithCancel(context.Background())
	b.mu.Lock()
	b.ends = append(b.ends, cancel)
	b.mu.Unlock()
	b.counting.Go(func() {
		defer counter.close()
		for range sleep.Every(running, counter.every) {
			look(running)
		}
	})
}

func (b *brokerCounts) note(load string, count verdict.BrokerCount) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.byLoad == nil {
		b.byLoad = map[string]verdict.BrokerCounts{}
	}
	counts := b.byLoad[load]
	if len(counts) == 0 || counts[len(counts)-1].Brokers != count.Brokers {
		b.byLoad[load] = append(counts, count)
	}
}

func (b *brokerCounts) of(load string) verdict.BrokerCounts {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.byLoad[load])
}

func (b *brokerCounts) close() {
	b.mu.Lock()
	for _, end := range b.ends {
		end()
	}
	b.mu.Unlock()
	b.counting.Wait()
}
