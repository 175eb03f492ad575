package dataplane

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"path"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	memory "github.com/ister-mq/ister/broker/internal/budget"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/broker/internal/remote"
	"github.com/ister-mq/ister/broker/internal/segment"
	"github.com/ister-mq/ister/broker/internal/telemetry"
	"github.com/ister-mq/ister/broker/internal/tier"
	"github.com/ister-mq/ister/broker/internal/tiering"
	"github.com/ister-mq/ister/broker/internal/vfs"
	"github.com/ister-mq/ister/internal/leaf/awake"
	"github.com/ister-mq/ister/internal/leaf/platform"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/internal/objectstore"
)

// Control is the control plane as the data plane uses it.
type Control interface {
	// Image is the newest metadata applied here, never nil.
	Image() *metadata.Image
	// OnImage registers a listener, called in order from one goroutine, first
	// with (nil, current).
	OnImage(func(old, new *metadata.Image))
	Propose(ctx context.Context, cmd metadata.Command) (any, error)
	Self() (model.NodeID, model.NodeEpoch)
	// LeaseValid: this node may act as a leader now.
	LeaseValid() bool
	Controller() (model.NodeID, bool)
}

// Peers opens fetch sessions to other nodes, and asks them.
type Peers interface {
	OpenFetch(ctx context.Context, to peer.Target) (*peer.FetchClient, error)
	OpenPadding(ctx context.Context, to peer.Target, requestBytes, responseBytes int) (*peer.Padding, error)
	Call(ctx context.Context, to peer.Target, name string, request, response any) error
	Probe(ctx context.Context, to peer.Target) (peer.Identity, error)
	Handle(name string, access peer.Access, handler peer.Handler)
	SlowestRoundTrip() time.Duration
}

// Config of a Plane. Zero durations and sizes take the default.
type Config struct {
	FS  vfs.FS
	Dir string // the node's data directory; the plane owns logs/, quarantine/, journal/ and the files in it that directory.go lists
	// JournalBytes is the size of each of the journal's two files.
	JournalBytes int64
	// IsDisputed reports that nodes have different metadata, and none a majority. May be nil.
	IsDisputed func() bool
	// CompareReplica holds the committed records here against those of the other replicas. May be nil.
	CompareReplica func(context.Context, model.Partition) (isSame, isKnown bool)

	// MoveBytesPerSecond bounds what is sent to replicas outside the ISR, over
	// all partitions; 0 is no bound.
	MoveBytesPerSecond int64
	// CapacityBytesPerSecond is what the node can send, and what it can receive; 0: it measures that.
	CapacityBytesPerSecond int64
	// ReadCPU is nil where the process's CPU says nothing of the node, as in a simulation.
	ReadCPU func() platform.CPUTimes
	// InternalBytesMax is the size from which a log of an internal topic is due for a snapshot; 0 is the default.
	InternalBytesMax int64
	// DiskReserveBytes is the free space below which appends are refused; 0 none.
	DiskReserveBytes int64
	// RetiredGrace is how long a given-up copy stays on disk. Default 1 minute.
	RetiredGrace time.Duration
	// AgreedAt, if set, lets a low disk shorten that default. It tells when the node last had the majority's metadata.
	AgreedAt func() time.Time
	// LagMax is how long a follower may be behind in the ISR, while replica.lag.time.max.ms is not set. Default 2 s.
	LagMax time.Duration
	// FetchWait is how long a leader holds a fetch without news. Default 500 ms.
	FetchWait time.Duration
	// NewsWait is how long a read is kept that names a newer leader epoch than this
	// node has heard of. Default 100 ms.
	NewsWait time.Duration
	// MetadataLagMax is how long a request waits for this node to act on a change of metadata: to open a partition that
	// it has been given, or to hear of a leader epoch in which the client has read. Default 2 s.
	MetadataLagMax time.Duration
	// StallGrace is how much longer than others a producer without idempotence is served by a leader that hears from
	// neither the controller nor its followers. Default 9 s, the time after which Kafka would elect another leader.
	StallGrace time.Duration
	// EpochGrace is how long readers that name an older leader epoch are served when its
	// leader stayed: the time in which every node hears of the new one. Default 1 s.
	EpochGrace time.Duration
	// CheckpointInterval is the time between high watermark checkpoints. Default 5 s.
	CheckpointInterval time.Duration
	// RetentionInterval is the time between retention rounds. Default 30 s.
	RetentionInterval time.Duration
	// AgesInterval is the time between two looks for ages to save or to ask for. Default 1 s.
	AgesInterval time.Duration

	// CompactionInterval is the time between rounds over the compacted logs. Default 15 s.
	CompactionInterval time.Duration
	// CompactionMemoryBytes bounds the memory for keys while a log is compacted: 32 bytes for each.
	// Default 64 MiB.
	CompactionMemoryBytes int64
	// CompactionBytesPerSecond bounds what compaction reads and writes; 0 is no bound.
	CompactionBytesPerSecond int64
	// CompactionMayRise makes that a floor, which compaction exceeds while that slows no writes.
	CompactionMayRise bool

	// OverdueAfter is the least time after which the uncommitted bytes of a partition leave the window of admission that
	// it shares with others. Default 2 s, the default of LagMax, so that a queue of healthy replicas stays as it is.
	OverdueAfter time.Duration
	// StallAfter is how long a disk may take for a sync or a write before another replica
	// is asked to lead. Default 3 s.
	StallAfter time.Duration
	// SyncTime tells how long a sync takes on a slow disk, and zero on a fast one; see stallAfter. May be nil.
	SyncTime func() time.Duration

	// Memory is the budget in which the write cache of the logs counts; nil: none.
	Memory *memory.Budget

	Remote remote.Config

	Logger  *slog.Logger       // nil: silent
	Metrics *telemetry.Metrics // nil: a private set
	// ClockAhead is added to the wall clock, so that simulated nodes can differ in it. Default 0.
	ClockAhead time.Duration
}

// Bounds of the plane.
const (
	openParallel        = 8       // logs opened at the same time
	fetchBytesMax       = 8 << 20 // batches in one replication response
	fetchPartitionBytes = 1 << 20 // of one partition in it
	tickInterval        = 100 * time.Millisecond
	proposeTimeout      = 5 * time.Second
	producerBlock       = 1000 // producer ids reserved at a time
)

func (c Config) withDefaults() Config {
	orDuration(&c.RetiredGrace, usualGrace)
	orDuration(&c.LagMax, 2*time.Second)
	orDuration(&c.FetchWait, 500*time.Millisecond)
	orDuration(&c.NewsWait, 100*time.Millisecond)
	orDuration(&c.MetadataLagMax, 2*time.Second)
	orDuration(&c.StallGrace, 9*time.Second)
	orDuration(&c.EpochGrace, time.Second)
	orDuration(&c.CheckpointInterval, 5*time.Second)
	orDuration(&c.RetentionInterval, 30*time.Second)
	orDuration(&c.AgesInterval, time.Second)
	orDuration(&c.CompactionInterval, 15*time.Second)
	c.CompactionMemoryBytes = cmp.Or(c.CompactionMemoryBytes, 64<<20)
	orDuration(&c.OverdueAfter, 2*time.Second)
	orDuration(&c.StallAfter, 3*time.Second)
	c.Remote.ChunkBytes = cmp.Or(c.Remote.ChunkBytes, tier.DefaultChunkBytes)
	c.Remote.TailBytes = cmp.Or(c.Remote.TailBytes, tiering.TailChunks*c.Remote.ChunkBytes)
	if c.Remote.Open == nil {
		c.Remote.Open = objectstore.OpenRemote
	}
	if c.Metrics == nil {
		c.Metrics = telemetry.NewMetrics()
	}
	return c
}

func orDuration(field *time.Duration, value time.Duration) {
	if *field == 0 {
		*field = value
	}
}

// Plane holds every replica of this node and moves their data. It implements
// kafka.Backend and peer.FetchHandler. Life: Open, Run, Close.
type Plane struct {
	cfg     Config
	metrics *telemetry.Metrics
	flusher *segment.Flusher
	clean   bool // the last stop was orderly
	clock   clock

	control Control
	peers   Peers

	ctx     context.Context // ends when Close begins
	cancel  context.CancelFunc
	workers sync.WaitGroup

	mu     sync.RWMutex // guards locals; never held with a replica's lock taken first
	locals map[model.Partition]*local
	all    replicaSet // the same replicas

	activity  activity
	feeds     feeds
	metered   replicaSet   // whose meters are not zero
	rackReads atomic.Int64 // bytes read by consumers in this node's rack; see DrainTraffic

	reconciler *reconciler
	image      atomic.Pointer[metadata.Image] // the newest that the reconciler has carried out
	fetchers   fetchers

	onClientsBlocked atomic.Pointer[func()] // see hung.go

	compactionHarm compactionHarm

	producersWanted chan struct{} // a replica waits for its leader's producer state

	isr           isrQueue
	deletions     isrQueue      // leaders whose deletion may go on
	agesWanted    isrQueue      // replicas that have begun to follow
	repairWanted  chan struct{} // another node may be able to repair a replica that has lost records
	deleted       sleep.Signal  // fires when one has ended
	confirmations confirmations
	awake         awake.Clock
	early         early
	admitter      Admitter
	lagSetting    atomic.Int64 // replica.lag.time.max.ms in nanoseconds; 0: it is not set
	gathering     gathering
	cachePool     *segment.CachePool
	resting       atomic.Int32  // polls over many partitions, between two looks
	unpacking     chan struct{} // holds a token for each look-up by time: batches may unpack to a lot
	news          sleep.Signal  // fires when an image has changed the roles, and when it was carried out
	pacer         *pacer
	clientLoad    *loadGauge
	quotas        atomic.Pointer[replicaQuotas]
	disk          diskState
	tails         tails
	producers     producerIDs
	producerState producerState
	gone          atomic.Value // []model.NodeID; see gone.go
	opened        openedMarks
	trash         trash
	gradual       *vfs.Gradual
	remote        *remote.Manager
	tier          Tiering
	holds         memoryHolds
	checks        Checks
	verifier      Verifier
	ready         atomic.Bool // the first image was carried out
	// wasSuspended is set by the first Suspend.
	wasSuspended atomic.Bool
	forkNoted    replicaSet  // see forkNotesLoop
	restored     atomic.Bool // the data directory is an older copy
	// redirected counts the answers that sent a client to another node.
	redirected atomic.Int64
}

// Open reads the clean marker and the high watermarks and replays the journal.
// Logs are opened once an image says what this node holds; nothing is served
// until Run.
func Open(cfg Config) (*Plane, error) {
	cfg = cfg.withDefaults()
	p := &Plane{
		cfg: cfg, metrics: cfg.Metrics,
		locals: map[model.Partition]*local{}, fetchers: newFetchers(),
		unpacking: make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2)),
	}
	p.admitter.plane = p
	p.image.Store(metadata.Empty())
	p.ctx, p.cancel = context.WithCancel(context.Background())
	p.isr.kick, p.deletions.kick = make(chan struct{}, 1), make(chan struct{}, 1)
	p.agesWanted.kick = make(chan struct{}, 1)
	p.repairWanted = make(chan struct{}, 1)
	p.producersWanted = make(chan struct{}, 1)
	p.producers.turn = make(chan struct{}, 1)
	p.cachePool = segment.NewCachePool(cfg.Memory)
	p.pacer = newPacer(p)
	p.remote = newRemote(p)
	p.tier = newTiering(p)
	p.checks = newChecks(p)
	p.verifier = Verifier{host: p, all: &p.all, ctx: p.ctx}
	p.opened = openedMarks{fs: cfg.FS, dir: path.Join(cfg.Dir, "opened")}
	p.freeGradually()
	p.clientLoad = newLoadGauge(p)
	p.cfg.FS = vfs.Watched(p.cfg.FS, &p.clientLoad.syncs)
	if err := p.openDirectories(); err != nil {
		p.cancel()
		return nil, err
	}
	p.checkDisk()
	p.gathering.timer = time.AfterFunc(time.Hour, p.catchUp)
	p.gathering.timer.Stop()
	return p, nil
}

// Clean reports whether the node's last stop was orderly. Valid after Open.
func (p *Plane) Clean() bool { return p.clean }

// Remote returns the node's connection to the remote store.
func (p *Plane) Remote() *remote.Manager { return p.remote }

// Tiering returns the part that moves the replicas' records to the remote store.
func (p *Plane) Tiering() *Tiering { return &p.tier }

// Checks returns the part that finds problems for health.
func (p *Plane) Checks() *Checks { return &p.checks }

// Verifier returns the part that checks the replicas' files and records.
func (p *Plane) Verifier() *Verifier { return &p.verifier }

// Run begins to act on the control plane's images. Call it once.
func (p *Plane) Run(control Control, peers Peers) {
	p.control, p.peers = control, peers
	p.tier.control, p.checks.control = control, control
	p.remote.Connect(control, peers)
	p.start(p.reconciler.run)
	p.start(p.isrLoop)
	p.start(p.housekeepingLoop)
	p.start(p.purgeLoop)
	p.start(p.clockLoop)
	p.start(p.awakeLoop)
	p.start(p.checks.watchLoop)
	p.start(p.checks.backlogLoop)
	p.start(p.spareLoop)
	p.start(p.goneLoop)
	p.start(p.producerLoop)
	peers.Handle(methodClean, peer.MembersOnly, p.answerClean)
	peers.Handle(methodPermit, peer.MembersOnly, p.answerPermit)
	peers.Handle(methodHold, peer.MembersOnly, p.answerHold)
	peers.Handle(methodInflow, peer.MembersOnly, p.answerInflow)
	peers.Handle(methodProbe, peer.MembersOnly, peer.Decoded(p.pacer.answerProbe))
	peers.Handle(methodCapacity, peer.MembersOnly, peer.Decoded(p.clientLoad.answerCapacity))
	p.start(p.clientLoad.readLoop)
	p.start(p.clientLoad.measureLoop)
	p.start(p.compactLoop)
	p.start(p.retentionLoop)
	p.start(p.deletionLoop)
	p.start(p.repairLoop)
	p.start(p.verifier.presenceLoop)
	peers.Handle(methodProducers, peer.MembersOnly, p.answerProducers)
	p.start(p.lostProducersLoop)
	peers.Handle(methodAges, peer.MembersOnly, p.answerAges)
	p.start(p.agesLoop)
	peers.Handle(methodStarts, peer.MembersOnly, p.tier.answerStarts)
	control.OnImage(func(_, _ *metadata.Image) { p.reconciler.wake() })
}

// start runs f until it returns; Close waits for it.
func (p *Plane) start(f func()) { p.workers.Go(f) }

// callTimeout bounds a question to another node.
const callTimeout = 5 * time.Second

// call asks another node, at the address that the newest image has for it.
func (p *Plane) call(ctx context.Context, id model.NodeID, method string, request, response any) error {
	n := p.control.Image().Nodes[id]
	if n == nil {
		return fmt.Errorf("node %s is not in the metadata", id)
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	to := peer.Target{Address: n.Endpoints.Raft, Node: n.ID, Incarnation: n.Incarnation}
	return p.peers.Call(ctx, to, method, request, response)
}

// Ready reports whether the first image has been carried out: every replica of
// this node is open or known to be broken.
func (p *Plane) Ready() bool { return p.ready.Load() }

// LeaderCount is how many partitions this node leads now.
func (p *Plane) LeaderCount() int {
	return xslices.Count(p.snapshot(), func(l *local) bool { return l.leads.Load() })
}

// Close stops everything and closes the logs. When everything could be synced it
// leaves the clean marker, so that the next start need not recover. The Kafka
// listener and the peer endpoint must have stopped calling.
func (p *Plane) Close() error {
	p.stopWorkers()
	return p.closeLogs()
}

// Abandon ends the plane as a crash would: nothing is synced and no marker is
// left, unless nothing was changed since one was found.
func (p *Plane) Abandon() {
	p.stopWorkers()
	p.flusher.Close()
	for _, l := range p.snapshot() {
		p.closeDropped(l.drop())
	}
	if p.isStillClean() {
		_ = p.leaveMarker()
	}
}

// isStillClean reports that the last stop was orderly, and that the plane has not served since.
func (p *Plane) isStillClean() bool { return p.clean && !p.ready.Load() && !p.wasSuspended.Load() }

func (p *Plane) stopWorkers() {
	p.cancel()
	p.gradual.Close()
	p.fetchers.stop()
	p.workers.Wait()
	for _, l := range slices.Concat(p.snapshot(), p.active()) {
		l.stopTimer()
	}
}

// FailWaiters answers every waiting produce and wakes every long poll, so that
// the Kafka listener can end. New ones are refused from here on.
func (p *Plane) FailWaiters() {
	p.cancel()
	for _, id := range p.early.expired(time.Now().Add(time.Hour)) {
		p.serveEarly(id)
	}
	for _, l := range p.snapshot() {
		l.stopServing()
	}
}

// local returns this node's replica, or nil.
func (p *Plane) local(id model.Partition) *local {
	p.mu.RLock()
	l := p.locals[id]
	p.mu.RUnlock()
	return l
}

// snapshot lists the replicas, in no order. The slice must not be changed.
func (p *Plane) snapshot() []*local { return p.activity.count(p.all.list()) }

func (p *Plane) log(e telemetry.Event) { telemetry.Log(p.cfg.Logger, e) }

func (p *Plane) logsDir() string    { return path.Join(p.cfg.Dir, "logs") }
func (p *Plane) journalDir() string { return path.Join(p.cfg.Dir, "journal") }
