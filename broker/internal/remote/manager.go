package remote

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	memory "github.com/ister-mq/ister/broker/internal/budget"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/broker/internal/telemetry"
	"github.com/ister-mq/ister/broker/internal/tier"
	"github.com/ister-mq/ister/broker/internal/tiering"
	"github.com/ister-mq/ister/internal/objectstore"
)

// Config says how a node reaches the remote store.
type Config struct {
	// Location is where the store is; "": where the metadata says, if anywhere.
	Location string
	// Open is objectstore.OpenRemote if nil.
	Open       func(location string) (objectstore.Store, error)
	ChunkBytes int
	// TailBytes bounds what the partitions that are led here have outside the store, together.
	TailBytes int
	// Memory is that of all clients.
	Memory *memory.Budget
	// OnRefused is told why a node that has just started cannot use the store, if that is its own fault.
	OnRefused func(error)
}

// Host is what a Manager needs of its node. All fields are required.
type Host struct {
	// Start runs a function on a goroutine for which the node waits when it stops.
	Start func(func())
	// Call sends a request to another node.
	Call func(ctx context.Context, id model.NodeID, method string, request, response any) error
	// AwaitImages waits for at most limit until none of n queries is pending. It asks again after each image.
	AwaitImages func(ctx context.Context, limit time.Duration, n int, isPending func(i int) bool)
	// Ready reports that the node has acted on its first image.
	Ready func() bool
	// Restored reports that the data directory is an older copy.
	Restored func() bool
	// AuditReplicas compares the store with the head of each replica on the node.
	AuditReplicas func(*tier.Store)

	Log     func(telemetry.Event)
	Metrics *telemetry.Metrics
	// Grace is how long deleted data is kept. The catalog is written again once in that time.
	Grace time.Duration
	// RetentionInterval is the time between two rounds of retention. No loop has a longer interval.
	RetentionInterval time.Duration
}

// Control is the control plane as a Manager uses it.
type Control interface {
	Image() *metadata.Image
	Propose(ctx context.Context, cmd metadata.Command) (any, error)
	Self() (model.NodeID, model.NodeEpoch)
	LeaseValid() bool
	Controller() (model.NodeID, bool)
}

// Peers is the port on which a Manager answers other nodes.
type Peers interface {
	Handle(name string, access peer.Access, handler peer.Handler)
}

const (
	// ReadsMax bounds the partitions for which one request reads the store at a time.
	ReadsMax = 32
	// writesMax bounds the topic descriptions that are written at a time.
	writesMax = 8
	// tickInterval is the shortest interval of a loop.
	tickInterval   = 100 * time.Millisecond
	proposeTimeout = 5 * time.Second
)

// ErrNotOpen means that this node has no store to ask.
var ErrNotOpen = errors.New("this broker has not opened it")

// Manager holds a node's connection to the remote store. Life: NewManager, Connect, then Follow for each image.
type Manager struct {
	cfg     Config
	host    Host
	control Control         // set by Connect
	ctx     context.Context // ends when the node begins to stop

	begin sync.Once // starts its goroutines
	store atomic.Pointer[tier.Store]
	// isJudged reports that the first attempt to reach the store has ended. isTried is set then too, or once that has
	// taken firstProbeWait.
	isJudged, isTried atomic.Bool
	// isLate reports that this node was running when the cluster got its store.
	isLate atomic.Bool
	audits audits
	// proven is the token by which other nodes have seen that this node's own location is the cluster's store.
	proven atomic.Pointer[string]
}

// NewManager returns a Manager whose goroutines end with ctx.
func NewManager(ctx context.Context, cfg Config, host Host) *Manager {
	return &Manager{cfg: cfg, host: host, ctx: ctx}
}

// Connect gives the Manager its control plane, and begins to answer other nodes.
func (nt *Manager) Connect(control Control, peers Peers) {
	nt.control = control
	peers.Handle(methodStore, peer.MembersOnly, nt.answerStore)
	peers.Handle(methodSees, peer.MembersOnly, nt.answerSees)
}

// Follow starts the loops once this node or its cluster has a store, and reports whether there is one.
func (nt *Manager) Follow(im *metadata.Image) (hasStore bool) {
	if im.Tier == nil && nt.cfg.Location == "" {
		nt.isLate.Store(true)
		return false
	}
	nt.begin.Do(func() {
		nt.host.Start(nt.reachLoop)
		nt.host.Start(nt.tierClockLoop)
		nt.host.Start(nt.catalogLoop)
		nt.host.Start(nt.heartbeatLoop)
	})
	return true
}

// Opened returns the store that this node has opened, or nil. The store may fail, or belong to another cluster.
func (nt *Manager) Opened() *tier.Store { return nt.store.Load() }

// Reached returns the store if it is the cluster's and its latest requests have worked, and nil otherwise.
func (nt *Manager) Reached() *tier.Store {
	s, t := nt.store.Load(), nt.control.Image().Tier
	if s != nil && t != nil && s.IsUsable() && s.Token() == t.Token {
		return s
	}
	return nil
}

// State says how the store answers this node. The store is nil unless it is usable.
func (nt *Manager) State() (*tier.Store, tiering.StoreState) {
	if s := nt.Reached(); s != nil {
		return s, tiering.StoreUsable
	}
	switch s := nt.store.Load(); {
	case s != nil && s.IsLost():
		return nil, tiering.StoreLost
	case !nt.isTried.Load():
		return nil, tiering.StoreUntried
	}
	return nil, tiering.StoreAway
}

// Interval returns the interval of a loop: the shorter of most and Host.RetentionInterval, but at least one tick.
func (nt *Manager) Interval(most time.Duration) time.Duration {
	return max(min(nt.host.RetentionInterval, most), tickInterval)
}
