package coordinator

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/kafka"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/segment"
	"github.com/ister-mq/ister/broker/internal/statemachine"
	"github.com/ister-mq/ister/broker/internal/telemetry"
	"github.com/ister-mq/ister/broker/internal/txn"
)

// Log is the data plane as the coordinator uses it.
type Log interface {
	statemachine.Log
	AllocateProducerID(ctx context.Context) (model.ProducerID, error)
	// SilentTransactions lists those in which nothing was written for a time, by the partitions led here.
	SilentTransactions(silence time.Duration) map[model.Partition][]segment.OpenTransaction
}

// Groups ends transactions in the log of consumer groups, which only their coordinator writes to.
type Groups interface {
	EndTransaction(partition int32, m record.Marker, done func(error))
	// AbortMarkers would abort the transactions that have pending offsets, by the partitions coordinated here.
	AbortMarkers() map[int32][]record.Marker
}

// Config of a Coordinator.
type Config struct {
	Control statemachine.Control
	Log     Log
	Peers   Peers
	Groups  Groups
	Logger  *slog.Logger       // nil: silent
	Limits  txn.Limits         // zero: txn.DefaultLimits
	Metrics *telemetry.Metrics // nil: a private set
	// SnapshotBytes is by how much the log of a partition grows, at least, before it is written again. Default 8 MiB.
	SnapshotBytes int
	// Partitions is how many the topic of the transactions is created with. Zero: the default.
	Partitions int
	// ClockAhead is added to the wall clock, so that simulated nodes can differ in it. Default 0.
	ClockAhead time.Duration
}

// Coordinator implements kafka.Transactions. Life: Start, Close.
type Coordinator struct {
	cfg    Config
	host   *statemachine.Host[*partition]
	ctx    context.Context
	cancel context.CancelFunc
	work   sync.WaitGroup
}

var _ kafka.Transactions = (*Coordinator)(nil)

// Start begins to act on the control plane's images.
func Start(cfg Config) *Coordinator {
	if cfg.Limits == (txn.Limits{}) {
		cfg.Limits = txn.DefaultLimits()
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	if cfg.Metrics == nil {
		cfg.Metrics = telemetry.NewMetrics()
	}
	c := &Coordinator{cfg: cfg}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.host = statemachine.Start(statemachine.Config[*partition]{
		Control: cfg.Control, Log: cfg.Log, Logger: cfg.Logger, Name: "transactions", ClockAhead: cfg.ClockAhead,
		Topic: statemachine.InternalTopic(model.TransactionsTopic, cfg.Partitions), Marker: txn.Marker(), SnapshotBytes: cfg.SnapshotBytes,
		New: func(m *machine) *partition { return newPartition(c, m) },
	})
	if cfg.Peers != nil {
		c.handle(cfg.Peers)
	}
	c.work.Go(c.watch)
	return c
}

// Close answers every open request and ends. The data plane must still run.
func (c *Coordinator) Close() {
	c.cancel()
	c.work.Wait()
	c.host.Close()
}

// watch keeps the gauges of what is open here, and looks for what hangs.
func (c *Coordinator) watch() {
	tick, hanging := time.NewTicker(gaugeInterval), time.NewTicker(hangingInterval)
	defer tick.Stop()
	defer hanging.Stop()
	orphans := time.NewTicker(orphanInterval)
	defer orphans.Stop()
	var known map[suspect]bool
	var pending map[pendingOffsets]bool
	for {
		select {
		case <-c.ctx.Done():
			return
		case <-hanging.C:
			ctx, cancel := context.WithTimeout(c.ctx, hangingInterval)
			c.endHanging(ctx)
			cancel()
		case <-orphans.C:
			ctx, cancel := context.WithTimeout(c.ctx, gaugeInterval)
			known = c.endOrphans(ctx, known)
			pending = c.endOrphanedOffsets(ctx, pending)
			cancel()
		case now := <-tick.C:
			c.cfg.Metrics.Guard("transactions", func() { c.measure(now) })
		}
	}
}

// measure sets the metrics of the open transactions.
func (c *Coordinator) measure(now time.Time) {
	count, longest := 0, time.Duration(0)
	fullest, most := 0, 0
	for _, m := range c.host.Partitions() {
		_ = m.Do(func(p *partition, _ time.Time, _ statemachine.Writer) { // one that is loading has none to show
			if n, oldest := p.state.Open(); n > 0 {
				count, longest = count+n, max(longest, now.Sub(oldest))
			}
			bytes, limit := p.state.Usage()
			fullest, most = max(fullest, bytes), limit
		})
	}
	c.cfg.Metrics.SetGroupLimit(telemetry.LimitTransactionBytes, fullest, most)
	c.cfg.Metrics.TransactionsOpen.Set(float64(count))
	c.cfg.Metrics.TransactionsOldest.Set(longest.Seconds())
}

// TransactionCoordinator implements kafka.Transactions.
func (c *Coordinator) TransactionCoordinator(ctx context.Context, id txn.ID) (model.NodeID, error) {
	return c.host.Leader(ctx, string(id))
}

// limits returns those of Config as the settings of this broker replace them.
func (c *Coordinator) limits() txn.Limits {
	l, im := c.cfg.Limits, c.cfg.Control.Image()
	self, _ := c.cfg.Control.Self()
	l.TimeoutMax = im.BrokerDuration(self, metadata.BrokerTransactionTimeout, l.TimeoutMax)
	l.Expiry = im.BrokerDuration(self, metadata.BrokerTransactionExpiry, l.Expiry)
	return l
}

const (
	gaugeInterval = 10 * time.Second
	// endWait is how long an answer waits for the markers of a transaction that is being ended. What
	// comes next would be refused until then, and clients would pause for longer.
	endWait = 500 * time.Millisecond
)
