package coordinator

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/kafka"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/statemachine"
	"github.com/ister-mq/ister/broker/internal/telemetry"
)

// Control is the control plane as the coordinator uses it.
type Control = statemachine.Control

// Log is the data plane as the coordinator uses it.
type Log = statemachine.Log

// Config of a Coordinator.
type Config struct {
	Control Control
	Log     Log
	Peers   Peers
	// OnLag is told now and then how many records each group coordinated here has still to
	// read. nil: nobody.
	OnLag func(map[string]int64)
	// OnCount is told as often how many groups of each type are coordinated here. nil: nobody.
	OnCount func(group.Kind, int)
	// Metrics keeps a fault in the two from ending the node. nil: a private set.
	Metrics *telemetry.Metrics
	Logger  *slog.Logger // nil: silent
	Limits  group.Limits // zero: group.DefaultLimits
	// SnapshotBytes is by how much the log of a partition grows, at least, before its
	// groups are written again. Default 8 MiB.
	SnapshotBytes int
	// Partitions is how many the topic of the groups is created with. Zero: the default.
	Partitions int
	// ClockAhead is added to the wall clock, so that simulated nodes can differ in it. Default 0.
	ClockAhead time.Duration
}

// Coordinator implements kafka.Groups. Life: Start, Close.
type Coordinator struct {
	cfg    Config
	host   *statemachine.Host[*partition]
	ctx    context.Context
	cancel context.CancelFunc
	work   sync.WaitGroup
	// resets are the goroutines that tell leaders of changed share positions. The host starts them, so they outlive it.
	resets sync.WaitGroup
	// dropShares is set once by OnShareReset.
	dropShares atomic.Pointer[func(group.ID, []model.Partition)]
}

var _ kafka.Groups = (*Coordinator)(nil)

// Start begins to act on the control plane's images.
func Start(cfg Config) *Coordinator {
	if cfg.Limits == (group.Limits{}) {
		cfg.Limits = group.DefaultLimits()
	}
	if cfg.Metrics == nil {
		cfg.Metrics = telemetry.NewMetrics()
	}
	c := &Coordinator{cfg: cfg}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.host = statemachine.Start(statemachine.Config[*partition]{
		Control: cfg.Control, Log: cfg.Log, Logger: cfg.Logger, Name: "consumer groups", ClockAhead: cfg.ClockAhead,
		Topic:  statemachine.InternalTopic(model.OffsetsTopic, cfg.Partitions),
		New:    func(*machine) *partition { return newPartition(c.limits, cfg.Control.Image) },
		Marker: group.Marker(), SnapshotBytes: cfg.SnapshotBytes,
	})
	if cfg.OnLag != nil {
		c.work.Go(c.watchLag)
		c.work.Go(c.watchLimits)
	}
	if cfg.Peers != nil {
		c.handle(cfg.Peers)
	}
	return c
}

// Close answers every open request and ends. The data plane must still run.
func (c *Coordinator) Close() {
	c.cancel()
	c.work.Wait()
	c.host.Close()
	c.resets.Wait()
}

var (
	errUnavailable = statemachine.ErrUnavailable
	errLongGroup   = refusal.New(refusal.InvalidGroup, "group", "the name of the group has more than 32767 bytes", "use a shorter group id")
)

// GroupCoordinator implements kafka.Groups.
func (c *Coordinator) GroupCoordinator(ctx context.Context, id group.ID) (model.NodeID, error) {
	return c.host.Leader(ctx, string(id))
}

// coordinated finds the partition of a group, or says why this node does not answer for it.
func (c *Coordinator) coordinated(id group.ID) (*machine, error) {
	if len(id) > group.NameMax {
		return nil, errLongGroup
	}
	return c.host.Find(string(id))
}

// read looks at the groups of a partition.
func read(m *machine, look func(s *group.State) error) error {
	var out error
	err := m.Do(func(p *partition, _ time.Time, _ statemachine.Writer) { out = look(p.state) })
	if err != nil {
		return err
	}
	return out
}

// limits returns those of Config as the settings of this broker replace them.
func (c *Coordinator) limits() group.Limits {
	l, im := c.cfg.Limits, c.cfg.Control.Image()
	if len(im.BrokerConfig) == 0 {
		return l
	}
	self, _ := c.cfg.Control.Self()
	l.SessionMin = im.BrokerDuration(self, metadata.BrokerSessionMin, l.SessionMin)
	l.SessionMax = im.BrokerDuration(self, metadata.BrokerSessionMax, l.SessionMax)
	l.InitialDelay = im.BrokerDuration(self, metadata.BrokerInitialDelay, l.InitialDelay)
	l.OffsetsRetention = im.BrokerDuration(self, metadata.BrokerOffsetsRetention, l.OffsetsRetention)
	l.MembersMax = im.BrokerInt(self, metadata.BrokerMembersMax, l.MembersMax)
	l.StateBytesMax = im.BrokerInt(self, metadata.BrokerGroupStateBytesMax, l.StateBytesMax)
	l.CommitTextMax = im.BrokerInt(self, metadata.BrokerCommitTextMax, l.CommitTextMax)
	return l
}
