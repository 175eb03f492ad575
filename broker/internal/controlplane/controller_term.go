package controlplane

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/operation"
	"github.com/ister-mq/ister/broker/internal/quorum"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/sizing"
	"github.com/ister-mq/ister/internal/leaf/awake"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

const (
	// barrierTimeout bounds how long a new controller waits to have applied what
	// was committed before it.
	barrierTimeout = 5 * time.Second
	queueSize      = 1024
)

// controllerTerm is one term of this node as the controller. Its goroutines end when
// raft's leadership does.
type controllerTerm struct {
	plane  *Plane
	quorum *quorum.Quorum
	self   model.NodeID
	number model.Term     // raft's
	began  model.Revision // of the metadata when the term began
	// answered is when a member last answered a message of raft; see quorum.Answered.
	answered func(quorum.Member) time.Time

	queue chan *request
	done  <-chan struct{} // closed when the term ends

	suspects  chan model.NodeID // nodes to probe at once
	reported  sleep.Signal      // a report came
	joining   sleep.Signal      // more is known of a node that is joining
	resizes   atomic.Uint64     // counts the sizes of replicas that reports have named
	isrs      isrLog
	meters    meters
	slow      slowWatch
	dryRun    shownTraffic
	pressured pressureCache
	overdue   atomic.Int32 // operation.Observations.Overdue
	hasStop   atomic.Bool  // a node has stepped down since the last look at preferred leaders
	// hasAddedByHand says that the latest node came without a join token. Whoever added it may add more.
	hasAddedByHand atomic.Bool
	// wish and brokersNeeded are the latest decision on the cluster's size.
	wish          atomic.Pointer[sizing.Wish]
	brokersNeeded atomic.Int32
	// awake measures the silence of nodes. While this process stood still, it could not have heard them.
	awake awake.Clock

	mu       sync.Mutex // guards the fields below
	contacts map[model.NodeID]*contact
	copying  map[operation.Copy]operation.Copying // how the replicas being added go on
	waiting  []waitingNode                        // nodes that say that they wait to be added; see waiting.go
	links    links                                // as last surveyed
	// resigning: the other voters are being asked whether they reach this node.
	resigning bool
	// compared is when the links of the other voters were last compared with those of
	// this node.
	compared time.Time
	// batches are the moves that people have been shown; see stages.go.
	batches map[string]*membership.ShownBatch

	// changing is held over a membership change, so that calls and the reconcile loop do
	// not work on the same one.
	changing chan struct{}

	wait sync.WaitGroup
}

// govern begins a term whenever raft makes this node its leader.
func (p *Plane) govern(ctx context.Context) {
	for {
		changed := p.leadingChanged.C()
		p.mu.Lock()
		leading := p.leading
		var term context.Context
		if leading {
			term, p.endTerm = context.WithCancel(ctx)
		}
		p.mu.Unlock()
		if leading {
			if err := p.hold(term); err != nil && ctx.Err() == nil {
				p.log.Warn("node could not become the controller", "reason", err)
				if sleep.For(ctx, askPause) == nil {
					continue // still the leader, as far as known
				}
			}
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// hold is one term from its beginning to its end.
func (p *Plane) hold(ctx context.Context) error {
	q := p.quorum.Load()
	number := q.Status().Term // read first, so that the barrier is of this term or of a later one
	bctx, cancel := p.withCommitTimeout(ctx, barrierTimeout)
	defer cancel()
	if err := q.Barrier(bctx); err != nil {
		if ctx.Err() != nil {
			return nil // lost again before it began
		}
		return err
	}
	if e := p.machine.failure.Load(); e != nil {
		return e // the image is not what the log says
	}
	p.yieldWhileForked(ctx, q)
	if ctx.Err() != nil {
		return nil
	}
	term := &controllerTerm{
		plane: p, quorum: q, self: p.store.get().Node, began: p.Image().Revision, answered: q.Answered,
		queue: make(chan *request, queueSize), done: ctx.Done(),
		suspects: make(chan model.NodeID, 64), contacts: make(map[model.NodeID]*contact),
		changing: make(chan struct{}, 1), number: number,
	}
	term.wait.Go(func() { term.awake.Run(ctx) })
	term.wait.Go(func() { term.decide(ctx) })
	if err := term.formCluster(ctx); err != nil {
		p.mu.Lock()
		p.endTerm()
		p.mu.Unlock()
		term.wait.Wait()
		term.drain()
		return err
	}
	p.term.Store(term)
	p.controllers.Fire()
	p.log.Info("node became the controller", "node", term.self, "revision", p.Image().Revision)
	term.wait.Go(func() { term.watch(ctx) })
	term.wait.Go(func() { term.propagate(ctx) })
	term.wait.Go(func() { term.raiseLevel(ctx) })
	term.whenServed(ctx, term.reconcile)
	term.whenServed(ctx, term.pursue)
	term.whenServed(ctx, term.balance)
	term.whenServed(ctx, term.notePeaks)
	term.whenServed(ctx, term.size)
	term.whenServed(ctx, term.rebuild)
	term.whenServed(ctx, term.watchListeners)
	<-ctx.Done()
	p.term.Store(nil)
	p.controllers.Fire()
	term.wait.Wait()
	term.drain()
	term.isrs.endWindow(p.log, time.Now().Add(isrLogWindow))
	p.log.Info("node stopped being the controller", "node", term.self)
	return nil
}

// formCluster writes the first image when there is none.
func (term *controllerTerm) formCluster(ctx context.Context) error {
	if term.plane.Image().Cluster != "" {
		return nil
	}
	id := term.plane.store.get()
	if len(id.Forming) == 0 {
		return errors.New("the metadata log is empty and this node does not know its first members")
	}
	ctx, cancel := term.plane.withCommitTimeout(ctx, barrierTimeout)
	defer cancel()
	out := term.submit(ctx, &metadata.FormCluster{Cluster: id.Cluster, Nodes: id.Forming, Level: term.firstLevel(id.Forming), Voters: term.plane.cfg.Voters, Security: term.plane.security()})
	if out.err != nil {
		return fmt.Errorf("form the cluster: %w", out.err)
	}
	return nil
}

// firstLevel is the format level of a new cluster.
func (term *controllerTerm) firstLevel(nodes []metadata.NewNode) metadata.Level {
	common := max(metadata.CommonLevel(nodes), metadata.LevelLowestServed)
	if wanted := term.plane.cfg.FormLevel; wanted != 0 {
		return min(wanted, common)
	}
	return common
}

// drain refuses what still waits when the term ends.
func (term *controllerTerm) drain() {
	for {
		select {
		case r := <-term.queue:
			r.reply <- outcome{err: term.plane.notController()}
		default:
			return
		}
	}
}

// claim takes the right to change the membership.
func (term *controllerTerm) claim(ctx context.Context) error {
	select {
	case term.changing <- struct{}{}:
		return nil
	default:
	}
	select {
	case term.changing <- struct{}{}:
		return nil
	case <-ctx.Done():
	case <-term.done:
	}
	return refusal.New(refusal.MembershipPending, "quorum", "another membership change is under way", "wait for it and repeat")
}

func (term *controllerTerm) release() { <-term.changing }

// members is the quorum's present configuration.
func (term *controllerTerm) members() (quorum.Members, error) {
	m, err := term.quorum.Members()
	if err != nil {
		return m, fmt.Errorf("read the members of the quorum: %w", err)
	}
	return m, nil
}
