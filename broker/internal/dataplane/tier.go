package dataplane

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/remote"
	"github.com/ister-mq/ister/broker/internal/segment"
	"github.com/ister-mq/ister/broker/internal/telemetry"
	"github.com/ister-mq/ister/broker/internal/tier"
	"github.com/ister-mq/ister/broker/internal/tiering"
)

// The log of a tiered partition knows nothing of the store: its start is the local start, in which replicas differ.
// What clients see as the start is in the partition's head, which the controller keeps (decision 32).

// tierHost lists the methods of Plane that Tiering calls.
type tierHost interface {
	start(f func())
	call(ctx context.Context, id model.NodeID, method string, request, response any) error
	awaitImages(ctx context.Context, limit time.Duration, n int, isPending func(i int) bool)

	holdsPurge() bool

	local(id model.Partition) *local
	snapshot() []*local
	changed(f *feed) []*local
	DeleteBefore(id model.Partition, epoch model.LeaderEpoch, to model.Offset) error
}

// Tiering schedules the uploads, retention and repairs of a node's tiered replicas.
type Tiering struct {
	host    tierHost
	remote  *remote.Manager
	control Control         // set by Plane.Run
	ctx     context.Context // ends when the plane begins to close
	metrics *telemetry.Metrics

	reconciled  func() *metadata.Image      // returns the newest image that the reconciler has carried out
	countVisits func([]*local) []*local     // see activity.visits
	onFullRound func(*tierRound, time.Time) // reports the upload backlog to the self-checks

	uploads feed      // for tierLoop
	begin   sync.Once // starts its goroutines

	// mu guards rules, and the rules of every replica. It is taken after local.mu.
	mu    sync.Mutex
	rules *tiering.Node
}

func newTiering(p *Plane) Tiering {
	return Tiering{
		host: p, remote: p.remote, ctx: p.ctx, metrics: p.metrics,
		reconciled: p.image.Load, countVisits: p.activity.count, onFullRound: p.checks.watchUploads,
		rules: newTierRules(p.cfg),
	}
}

func newRemote(p *Plane) *remote.Manager {
	return remote.NewManager(p.ctx, p.cfg.Remote, remote.Host{
		Start:             p.start,
		Call:              p.call,
		AwaitImages:       p.awaitImages,
		Ready:             p.Ready,
		Restored:          p.Restored,
		AuditReplicas:     p.tier.auditReplicas,
		Log:               p.log,
		Metrics:           p.metrics,
		Grace:             p.cfg.RetiredGrace,
		RetentionInterval: p.cfg.RetentionInterval,
	})
}

// follow starts tiering once this node or its cluster has a store.
func (nt *Tiering) follow(im *metadata.Image) {
	if !nt.remote.Follow(im) {
		return
	}
	nt.begin.Do(func() {
		nt.host.start(nt.tierLoop)
		nt.host.start(nt.agreeLoop)
	})
}

func newTierRules(cfg Config) *tiering.Node {
	return tiering.NewNode(tiering.Config{
		ChunkBytes:        int64(cfg.Remote.ChunkBytes),
		TailBytes:         int64(cfg.Remote.TailBytes),
		Grace:             cfg.RetiredGrace,
		RetentionInterval: min(cfg.RetentionInterval, remote.ClockInterval),
	})
}

// tiered is the tiering state of one replica.
type tiered struct {
	// isBehind reports that the replica is to lead once its log goes on where the store ends.
	isBehind atomic.Bool
	// rules is nil until it is first needed. Use local.withRules.
	rules *tiering.Replica

	// local.mu guards the fields below.
	busy          tiering.Lanes      // that have a goroutine
	holdsFollower bool               // whose fetch has to be looked at again
	followers     []tiering.Follower // room for the facts
}

// withRules runs something that does no I/O on the replica's rules. The caller may hold mu.
func (l *local) withRules(use func(*tiering.Replica)) {
	t := &l.plane.tier
	t.mu.Lock()
	defer t.mu.Unlock()
	if l.tier.rules == nil {
		l.tier.rules = tiering.NewReplica(t.rules)
	}
	use(l.tier.rules)
}

// head is the partition's head by the newest image, or nil. It must be asked after the local start that it is compared
// with, since that follows it.
func (l *local) head() *metadata.Head { return l.plane.control.Image().Head(l.id) }

// earliest is the log start that clients see.
func earliest(localStart model.Offset, head *metadata.Head) model.Offset {
	return tiering.Earliest(localStart, head)
}

// earliestIn is earliest, but not below a start that the metadata has and the replica has yet to delete up to.
func earliestIn(im *metadata.Image, id model.Partition, localStart model.Offset) model.Offset {
	start := earliest(localStart, im.Head(id))
	if p := im.Partition(id); p != nil {
		start = max(start, p.LogStart)
	}
	return start
}

// earliest is that of this replica. Under mu.
func (l *local) earliest() model.Offset {
	return earliestIn(l.plane.control.Image(), l.id, l.log.LogStart())
}

// pendingBytes is the size of the local records that are not in the store. Under mu.
func (l *local) pendingBytes() int64 {
	if head := l.head(); head != nil {
		return l.log.BytesBetween(head.End, l.log.LogEnd())
	}
	return l.log.Bytes()
}

// leaderOf is the replica as the writer of its head, if an image says that this node leads the tiered partition.
func (l *local) leaderOf(im *metadata.Image) (metadata.HeadWriter, bool) {
	self, _ := l.plane.control.Self()
	state := im.Partition(l.id)
	if state == nil || state.Leader != self || !im.Topics.Get(l.id.Topic).Tiered() {
		return metadata.HeadWriter{}, false
	}
	return metadata.HeadWriter{
		Partition: l.id, LeaderEpoch: state.LeaderEpoch, Prefix: im.StorePrefix(l.id), Lineage: im.Lineage,
	}, true
}

// awaitStore returns the partition as a replica may act on it. One that is to lead waits, as if for a leader of the
// epoch before, until it is known not to give out offsets that the store has. Under mu.
func (l *local) awaitStore(im *metadata.Image, state *metadata.Partition, self model.NodeID) *metadata.Partition {
	head := im.Head(l.id)
	isElected := state.Leader == self && l.serving(state.LeaderEpoch) != nil
	isBehind := head != nil && isElected && tiering.MustWait(head, !l.replica.Continues(head))
	l.tier.isBehind.Store(isBehind)
	if !isBehind {
		return state
	}
	waiting := *state
	waiting.Leader, waiting.LeaderEpoch = model.NoNode, state.LeaderEpoch-1
	return &waiting
}

// tierFacts is what the rules decide by, and what carrying out their actions needs. The rules may read the facts only
// for as long as local.mu is held.
type tierFacts struct {
	tiering.Facts
	store *tier.Store // nil unless it is usable
	log   *segment.Log
}

// tierFacts is nil unless the replica works, and its topic is tiered. Under mu.
func (l *local) tierFacts() *tierFacts {
	keep := l.settings.Load()
	if keep.tiering == nil || l.dropped || l.offline != nil || l.log == nil {
		return nil
	}
	start := l.log.LogStart() // It is read before the image, since it follows the head.
	im := l.plane.control.Image()
	place, state := tiering.PlaceOf(im, l.id), im.Partition(l.id)
	if place.Prefix == "" || state == nil {
		return nil
	}
	retention := tiering.Bound{Ms: keep.retention.Milliseconds(), Bytes: keep.retentionBytes}
	if keep.retention < 0 {
		retention.Ms = -1
	}
	f := &tierFacts{log: l.log, Facts: tiering.Facts{
		Place: place, RecordedStart: state.LogStart, Token: im.Tier.Token, ClockMs: im.Tier.ClockMs,
		Settings: tiering.Settings{Tiering: *keep.tiering, Retention: retention, IsRestoring: keep.isRestoring},
		Log:      tierLog{l}, Start: start, End: l.log.LogEnd(), IsChanging: l.changing != nil,
		HighWatermark: l.replica.HighWatermark(), LastStable: l.replica.LastStable(),
	}}
	f.store, f.Store = l.plane.remote.State()

	writer, isElected := l.leaderOf(im)
	switch {
	case isElected && l.tier.isBehind.Load():
		f.Role, f.IsShort = tiering.Waits, place.Head != nil && !l.replica.Continues(place.Head)
	case isElected && l.serving(writer.LeaderEpoch) == nil:
		f.Role, f.Followers = tiering.Leads, l.tierFollowers(im, state)
	default:
		return f
	}
	f.Writer, f.HasLease = writer, l.plane.control.LeaseValid()
	f.IsLeaseAwaited = l.replica.IsLeaseAwaited(time.Now())
	return f
}

// tierFollowers describes the other replicas of a partition that is led here. Under mu.
func (l *local) tierFollowers(im *metadata.Image, state *metadata.Partition) []tiering.Follower {
	all := l.tier.followers[:0]
	for _, id := range state.Replicas {
		if id == state.Leader {
			continue
		}
		o := tiering.Follower{
			Node: id, IsInSync: model.HasNode(state.ISR, id), IsElectable: state.Member(id), IsFenced: !im.Unfenced(id),
		}
		for _, f := range l.follows { // The latest session comes last.
			if at := &f.position; f.session.from.Node == id && at.LeaderEpoch == state.LeaderEpoch {
				o.HasFetched, o.Start, o.End = true, at.LogStart, at.Offset
			}
		}
		all = append(all, o)
	}
	l.tier.followers = all
	return all
}

// tierLog is a replica's log as the rules read it. Under mu.
type tierLog struct{ local *local }

func (t tierLog) SegmentEnd(off model.Offset) (model.Offset, bool) {
	return t.local.log.SegmentEnd(off)
}

func (t tierLog) BytesBetween(from, to model.Offset) int64 { return t.local.log.BytesBetween(from, to) }

func (t tierLog) ClosedBeyond(b tiering.Bound) model.Offset {
	return t.local.closedBeyond(retentionOf(b.Ms), b.Bytes)
}
