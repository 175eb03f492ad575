package leader

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/budget"
	"github.com/ister-mq/ister/broker/internal/dataapi"
	"github.com/ister-mq/ister/broker/internal/group"
	"github.com/ister-mq/ister/broker/internal/kafka"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/share"
	"github.com/ister-mq/ister/broker/internal/telemetry"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// Control is the control plane as share groups use it.
type Control interface {
	Image() *metadata.Image // never nil
	Self() (model.NodeID, model.NodeEpoch)
	LeaseValid() bool
	Voters() []model.NodeID
	Propose(ctx context.Context, cmd metadata.Command) (any, error)
}

// Peers are the other nodes.
type Peers interface {
	Handle(name string, access peer.Access, handler peer.Handler)
	Call(ctx context.Context, to peer.Target, name string, request, response any) error
}

func targetOf(n *metadata.Node) peer.Target {
	return peer.Target{Address: n.Endpoints.Raft, Node: n.ID, Incarnation: n.Incarnation}
}

// Log is the data plane as share groups use it.
type Log interface {
	Produce(req *dataapi.ProduceRequest, done func())
	Fetch(ctx context.Context, req *dataapi.FetchRequest) dataapi.FetchResponse
	ListOffsets(ctx context.Context, queries []dataapi.OffsetQuery) []dataapi.OffsetAnswer
	OffsetForLeaderEpoch(ctx context.Context, queries []dataapi.EpochQuery) []dataapi.EpochAnswer
}

// States keeps what share groups know, with the coordinators of the groups.
type States interface {
	Shared(ctx context.Context, r *group.ShareRequest) (group.Shared, error)
	KeepShared(ctx context.Context, r *group.ShareRequest) error
	// OnShareReset names the function that is called when an operator has changed the position of a group.
	OnShareReset(drop func(group.ID, []model.Partition))
}

// Config of a Sharing.
type Config struct {
	Control Control
	Log     Log
	States  States
	Peers   Peers
	// Memory is what reads for receivers are charged to. nil: no bound.
	Memory *budget.Budget
	// OnGivenUp is told of records that a group gave up. nil: nobody.
	OnGivenUp func(isRejected bool, records int)
	Metrics   *telemetry.Metrics // nil: a private set
	Logger    *slog.Logger       // nil: silent
}

// tickInterval is how exact the times of locks are.
const tickInterval = 200 * time.Millisecond

// Sharing implements kafka.Shares. Life: Start, Close.
type Sharing struct {
	cfg    Config
	ctx    context.Context
	cancel context.CancelFunc
	work   sync.WaitGroup
	// unpackers is a semaphore of unpackersMax.
	unpackers chan struct{}
	transfers transfers
	shortages shortages

	mu         sync.Mutex // guards partitions and their members; taken before a partition's own
	partitions map[key]*partition
	ticking    bool
}

var _ kafka.Shares = (*Sharing)(nil)

var (
	errNotLeader = refusal.New(refusal.NotLeader, "partition", "this node does not lead the partition", "look the leader up again")
	errUnsure    = refusal.New(refusal.CoordinatorUnavailable, "partition", "the group's coordinator does not answer, so another node may lead the partition", "fetch again")
	errNoRenewal = refusal.New(refusal.InvalidArgument, "acknowledgement",
		"a lock is prolonged in a request that is not for that", "set is_renew_ack")
	errMoved = refusal.New(refusal.NotLeader, "partition", "the position of the group was changed elsewhere", "fetch again")
)

// Start returns one that serves.
func Start(cfg Config) *Sharing {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	if cfg.Metrics == nil {
		cfg.Metrics = telemetry.NewMetrics()
	}
	s := &Sharing{cfg: cfg, partitions: map[key]*partition{}, unpackers: make(chan struct{}, unpackersMax)}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.transfers.turn = make(chan struct{}, 1)
	s.answerPeers()
	cfg.Peers.Handle(settingsQuestion, peer.MembersOnly, peer.Decoded(s.answerSettings))
	cfg.Metrics.WatchDeadLetters(s.deadLetterTroubles)
	cfg.States.OnShareReset(s.drop)
	return s
}

// Close ends everything. Locks end with it: the next leaders deliver the records again.
func (s *Sharing) Close() {
	s.cancel()
	s.work.Wait()
}

// open finds a partition that a group reads here, and loads it if need be. The member has it until
// EndShares.
func (s *Sharing) open(who kafka.ShareMember, id model.Partition) (*partition, error) {
	return s.openFrom(who, id, "")
}

// leaderEpoch is the epoch in which this node leads a partition.
func (s *Sharing) leaderEpoch(id model.Partition) (model.LeaderEpoch, error) {
	self, _ := s.cfg.Control.Self()
	state := s.cfg.Control.Image().Partition(id)
	if state == nil {
		return 0, refusal.New(refusal.PartitionNotFound, id.String(), "there is no such partition", "look at the metadata again")
	}
	if state.Leader != self {
		return 0, errNotLeader
	}
	return state.LeaderEpoch, nil
}

// standsIn reports whether the locks stand in an epoch. In the very next one no other node can have led in between.
func (p *partition) standsIn(epoch model.LeaderEpoch) bool { return epoch <= p.latest+1 }

// openFrom is open with a reset as in Source.
func (s *Sharing) openFrom(who kafka.ShareMember, id model.Partition, reset string) (*partition, error) {
	epoch, err := s.leaderEpoch(id)
	if err != nil {
		return nil, err
	}
	if isReceiver(who.Member) {
		who.Member = receivers
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		return nil, errNotLeader
	}
	k := key{who.Group, id}
	p := s.partitions[k]
	if p != nil && (!p.standsIn(epoch) || p.hasFailed()) {
		p.void()
		p = nil
	}
	if p == nil {
		p = &partition{
			key: k, owner: s, epoch: epoch, reset: reset, loaded: make(chan struct{}),
			members: map[share.Member]bool{}, waiting: map[*waiter]struct{}{},
		}
		s.partitions[k] = p
		s.work.Go(p.load)
	} else if !p.members[who.Member] {
		p.mu.Lock()
		p.arrivals++
		p.mu.Unlock()
	}
	if who.Member == receivers && !p.members[receivers] {
		p.receiversUntil = time.Now().Add(receiversStay)
	}
	p.members[who.Member], p.latest = true, max(p.latest, epoch)
	if !s.ticking {
		s.ticking = true
		s.work.Go(s.tick)
	}
	return p, nil
}

// drop voids what is held of a group in some partitions. The next request loads it anew.
func (s *Sharing) drop(id group.ID, partitions []model.Partition) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, at := range partitions {
		if p := s.partitions[key{id, at}]; p != nil {
			p.void()
			delete(s.partitions, p.key)
		}
	}
}

// hasFailed reports a partition that could not be loaded, so that another attempt is due.
func (p *partition) hasFailed() bool { return p.isLoaded() && p.err != nil }

// isLoaded reports that loading has ended, well or not.
func (p *partition) isLoaded() bool {
	select {
	case <-p.loaded:
		return true
	default:
		return false
	}
}

func (s *Sharing) forget(p *partition) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.partitions[p.key] == p {
		delete(s.partitions, p.key)
	}
}

// tick ends locks whose time is over, while there are any partitions.
func (s *Sharing) tick() {
	for now := range sleep.Every(s.ctx, tickInterval) {
		for _, p := range s.all() {
			s.endReceivers(p, now)
			if p.err != nil {
				s.forgetUnused(p)
				continue
			}
			limits := p.limits()
			_ = p.do(func(state *share.Partition) (bool, error) {
				isUnblocked := state.IsOrdered() && !limits.IsOrdered
				state.Configure(limits)
				return state.Tick(now) || isUnblocked, nil
			})
			if p.isBurialDue(now) {
				p.bury()
			}
			if p.save() == nil {
				s.forgetUnused(p)
			}
		}
		if !s.goesOn() {
			return
		}
	}
}

// goesOn reports whether there is anything left to tick for.
func (s *Sharing) goesOn() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ticking = len(s.partitions) > 0
	return s.ticking
}

// all lists the partitions that are loaded.
func (s *Sharing) all() []*partition {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := make([]*partition, 0, len(s.partitions))
	for _, p := range s.partitions {
		if p.isLoaded() {
			out = append(out, p)
		}
	}
	return out
}

// AcknowledgeShares implements kafka.Shares.
func (s *Sharing) AcknowledgeShares(ctx context.Context, who kafka.ShareMember, all []kafka.ShareAcknowledgement) []error {
	errs := make([]error, len(all))
	waits := make([]func(context.Context) error, len(all))
	now := time.Now()
	for i, a := range all {
		p, err := s.open(who, a.ID)
		if err == nil {
			err = p.ready(ctx)
		}
		if err == nil && !a.IsRenewal && slices.ContainsFunc(a.Answers, renews) {
			err = errNoRenewal
		}
		if err == nil {
			waits[i], err = p.acknowledge(func(state *share.Partition) error {
				return state.Acknowledge(now, who.Member, a.Answers)
			})
		}
		errs[i] = err
	}
	for i, wait := range waits { // All are being written at the same time.
		if wait != nil {
			errs[i] = wait(ctx)
		}
	}
	return errs
}

func renews(a share.Acknowledgement) bool { return slices.Contains(a.Answers, share.Renew) }

// EndShares implements kafka.Shares. A partition that nobody has any more is forgotten by a tick, once its
// state is kept.
func (s *Sharing) EndShares(who kafka.ShareMember, partitions []model.Partition) {
	for _, id := range partitions {
		s.mu.Lock()
		p := s.partitions[key{who.Group, id}]
		if p != nil {
			delete(p.members, who.Member)
		}
		s.mu.Unlock()
		if p == nil {
			continue
		}
		select {
		case <-p.loaded:
			if p.err == nil {
				_ = p.do(func(state *share.Partition) (bool, error) { return state.Leave(who.Member), nil })
			}
		default: // nothing is locked yet
		}
	}
}

// endReceivers takes receivers out of the members of a partition when their time is over. Their locks hold on.
func (s *Sharing) endReceivers(p *partition, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now.After(p.receiversUntil) {
		delete(p.members, receivers)
	}
}

// forgetUnused also voids the partition, since a fetch that has opened it may be under way and must lock nothing in it.
func (s *Sharing) forgetUnused(p *partition) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.partitions[p.key] == p && len(p.members) == 0 && p.voidIfIdle() {
		delete(s.partitions, p.key)
	}
}
