package controlplane

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/quorum"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/advice"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// A node has forked if, at some raft index, its image differs from the one that a majority of the voters have. It then
// goes back to where a starting node is: without registration, lease or open replicas. It still votes and stores
// entries. Once it has the majority's metadata (heal.go), it registers again. See decision 109.

const (
	// compareEvery is the time between comparisons. There are none while nothing is applied and the last one agreed.
	compareEvery = 2 * time.Second
	// firstCompareTimeout bounds how long the comparison delays a start.
	firstCompareTimeout = 500 * time.Millisecond
)

// The log lines of a node that finds a difference. A simulation without a planted fork fails on them.
const (
	LogForked   = "metadata differed from that of the majority, and the node stopped serving"
	LogDisputed = "metadata differed between nodes, and none had a majority"
)

// forkState is what the comparisons of this process have found.
type forkState struct {
	isForked  atomic.Bool
	found     sleep.Signal                         // fires when isForked is set
	obstacle  atomic.Pointer[string]               // why the latest attempt to heal failed
	dispute   atomic.Pointer[membership.Agreement] // stays until there is a majority
	hasHealed atomic.Bool
	agreedAt  atomic.Pointer[time.Time]
}

// ForkStatus is what this node knows of its metadata's agreement with the others.
type ForkStatus struct {
	IsForked   bool
	IsDisputed bool
	HasHealed  bool // since the start
}

// ForkStatus does not wait.
func (p *Plane) ForkStatus() ForkStatus {
	return ForkStatus{
		IsForked:   p.fork.isForked.Load(),
		IsDisputed: p.fork.dispute.Load() != nil,
		HasHealed:  p.fork.hasHealed.Load(),
	}
}

// AgreedAt is the latest time at which this node is known to have had the majority's metadata, or the zero time.
func (p *Plane) AgreedAt() time.Time {
	if at := p.fork.agreedAt.Load(); at != nil {
		return *at
	}
	return time.Time{}
}

// attendUnlessForked runs attend for as long as the metadata is not known to have forked, and heals it in between.
func (p *Plane) attendUnlessForked(ctx context.Context) {
	for isClean := p.cfg.Clean; ctx.Err() == nil && p.ended.Load() == nil; isClean = false {
		if !p.fork.isForked.Load() {
			attending, stop := context.WithCancel(ctx)
			var attendance sync.WaitGroup
			attendance.Go(func() { p.attend(attending, isClean) })
			peaks := &peakExchange{plane: p}
			attendance.Go(func() { peaks.run(attending) })
			p.compareUntilForked(ctx)
			stop()
			attendance.Wait() // A response on its way could otherwise bring the lease or the epoch back.
		}
		if ctx.Err() == nil {
			p.unregister()
			p.heal(ctx)
		}
	}
}

func (p *Plane) compareUntilForked(ctx context.Context) {
	tick := time.NewTicker(compareEvery)
	defer tick.Stop()
	var agreed model.Index
	for found := p.fork.found.C(); !p.fork.isForked.Load(); {
		select {
		case <-tick.C:
		case <-found:
			return
		case <-ctx.Done():
			return
		}
		now := time.Now() // before the index is read, so that it covers all that was applied by then
		index := p.appliedIndex()
		if index != agreed && p.judgeOwnMetadata(ctx, index) {
			agreed = index
		}
		if index == agreed && index > 0 {
			p.fork.agreedAt.Store(&now)
		}
	}
}

// judgeOwnMetadata compares once, and notes a fork or a dispute. It reports whether this node has what a majority has.
func (p *Plane) judgeOwnMetadata(ctx context.Context, index model.Index) (isAgreed bool) {
	if index == 0 {
		return false
	}
	self := p.store.get().Node
	a := p.compareWithVoters(ctx, index)
	if a.IsDisputed() && p.fork.dispute.Swap(&a) == nil {
		p.log.Error(LogDisputed, "node", self, "reason", a.Dispute(refusal.OfNode(self))[0].Message)
	}
	own, hasOwn := a.Digests[self]
	majority, hasMajority := a.Majority()
	if !hasOwn || !hasMajority {
		return false
	}
	p.fork.dispute.Store(nil)
	if own != majority && !p.fork.isForked.Swap(true) {
		agreeing, _ := a.Sides()
		p.log.Error(LogForked, "node", self,
			"reason", fmt.Sprintf("at index %d its digest is %v, and nodes %v have %v", index, own, agreeing, majority))
		p.fork.found.Fire()
	}
	return own == majority
}

// hasForked is asked before a node begins to serve or to govern. If it is not registered yet, it compares first. It
// does not insist on a result: while most voters run an earlier release, there is none.
func (p *Plane) hasForked(ctx context.Context) bool {
	if p.epoch.Load() == 0 && !p.fork.isForked.Load() {
		ctx, cancel := context.WithTimeout(ctx, firstCompareTimeout+p.quorumRoundTrip())
		defer cancel()
		p.judgeOwnMetadata(ctx, p.digests.latest().from)
	}
	return p.fork.isForked.Load()
}

// unregister ends this node's lease, its node epoch and its term as the controller. The controller fences it for its
// silence, or when it registers again.
func (p *Plane) unregister() {
	p.dropLease()
	p.entry <- struct{}{}
	p.lastEpoch.Store(0)
	p.identify(0)
	<-p.entry

	p.mu.Lock()
	if p.endTerm != nil {
		p.endTerm()
	}
	p.mu.Unlock()
	p.leadingChanged.Fire() // If raft still has it lead, govern comes to yieldWhileForked.
}

// yieldWhileForked offers raft's leadership to the other voters in turn. It returns when the leadership has ended,
// which ends ctx, or when this node may be the controller.
func (p *Plane) yieldWhileForked(ctx context.Context, q *quorum.Quorum) {
	for attempt := 0; ctx.Err() == nil && p.hasForked(ctx); attempt++ {
		if others := model.WithoutNode(p.Voters(), p.store.get().Node); len(others) > 0 {
			if err := p.handOver(ctx, q, others[attempt%len(others)]); err != nil {
				p.log.Debug("controller role was not handed over by a forked node", "reason", err)
			}
		}
		_ = sleep.For(ctx, askPause)
	}
}

// waitsForHealing is why a forked node is not ready.
func (p *Plane) waitsForHealing() []string {
	waits := []string{"its metadata has forked, and it waits for that of the majority"}
	if why := p.fork.obstacle.Load(); why != nil {
		waits = append(waits, *why)
	}
	return waits
}

// ForkFindings reports a dispute, and a fork that is over. Health reads a present fork from the metrics, since it asks
// no fenced broker for findings.
func (p *Plane) ForkFindings() (found refusal.Findings) {
	self := p.store.get().Node
	if a := p.fork.dispute.Load(); a != nil {
		found = a.Dispute(refusal.OfNode(self))
		found[0].Message = fmt.Sprintf("broker %d finds that %s", self, found[0].Message)
	}
	if p.fork.hasHealed.Load() {
		found.Advise(refusal.SeverityInfo, "METADATA_HEALED", refusal.OfNode(self),
			fmt.Sprintf("the metadata of broker %d had forked, and it has taken that of the majority", self),
			advice.Say("changes that only it had are undone, so make those again that you miss"))
	}
	return found
}
