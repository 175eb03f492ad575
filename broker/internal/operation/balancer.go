package operation

import (
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/internal/leaf/room"
)

// BalancingRound is the usual time between two calls of Balancer.Round.
const BalancingRound = 30 * time.Second

const (
	// restRounds are left out after an operation or an outage. By then preferred leaders are back, and the old copies
	// are gone from the disks.
	restRounds = 3
	// quickRounds in a row must find an imbalance before leaders leave a hot broker, or data a nearly full disk.
	quickRounds = 2
	// A broker is hot if a plan takes hotPercent off the highest outgoing traffic. Noise can feign less for a minute.
	hotPercent = 25
	// slowRounds in a row must find it before any other move. They outlast a burst of a minute by themselves, so they
	// also apply while the lasting traffic has too short a history to leave one out.
	slowRounds = 5
	// pinTime is how long the balancer leaves a partition alone once it has moved it.
	pinTime = 5 * time.Minute
	// After an even round, one is left out for each partitionsPerRest, up to restRounds: a large plan takes a while.
	partitionsPerRest = 5_000
)

// Load is what a round of the balancer looks at.
type Load struct {
	// World has the recent traffic.
	World placement.World
	// Lasting is the traffic without bursts. IsYoung says that it has too short a history to be sure of that.
	Lasting map[model.Partition]placement.Traffic
	IsYoung bool
}

// Balancer decides when a cluster with balancing on begins a rebalance. The zero value is ready for use.
type Balancer struct {
	events events // as of the previous round
	rests  int    // rounds that are yet to be left out
	uneven int    // rounds in a row that found an imbalance
	// movesLeft did not fit the first plan for the latest imbalance. Later plans do not raise it, so it runs out.
	movesLeft int
}

// events differ once an operation has begun or ended, or a node has started.
type events struct {
	operation model.OperationID
	live      int
	epoch     model.NodeEpoch
}

// Round returns the plan to start now, which is mostly empty. IsEven says that it has looked and found no imbalance.
// It calls gather only if it plans.
func (b *Balancer) Round(im *metadata.Image, now time.Time, gather func() Load) (_ placement.Plan, isEven bool) {
	b.noteEvents(im)
	switch {
	case b.rests > 0:
		b.rests--
		return placement.Plan{}, false
	case !im.Balancing.Open(now):
		b.uneven, b.movesLeft = 0, 0
		return placement.Plan{}, false
	case BalancingWaits(im, now) != "": // The count stands: the followers of a hot broker drop out now and then.
		return placement.Plan{}, false
	}
	load := gather()
	if len(load.World.Unmeasured) > 0 {
		return placement.Plan{}, false
	}
	load.World.Foreign.Fixed = justMoved(im, now)
	if b.movesLeft > 0 {
		return b.goOn(load), false
	}
	plan := load.plan()
	if plan.Empty() {
		b.uneven = 0
		b.rests = min(im.PartitionCount()/partitionsPerRest, restRounds)
		return plan, len(load.World.Foreign.Fixed) == 0
	}
	b.uneven++
	if b.uneven < load.roundsBefore(plan) {
		return placement.Plan{}, false
	}
	b.movesLeft = plan.MovesLeft
	return plan, false
}

// goOn plans the next part of a plan that was cut. A new plan would stop at the edge of its thresholds, where noise
// begins another.
func (b *Balancer) goOn(load Load) placement.Plan {
	options := placement.Options{MaxMoves: min(b.movesLeft, BalancingMoves), IsUnasked: true, GoesOn: true}
	plan := startable(load.lastingWorld(), options)
	b.movesLeft = min(b.movesLeft-len(plan.Moves), plan.MovesLeft)
	return plan
}

// noteEvents begins a rest if the cluster is disturbed, or was so since the previous round.
func (b *Balancer) noteEvents(im *metadata.Image) {
	latest, isDisturbed := events{operation: im.NextOperation, live: len(im.LiveOperations())}, false
	for _, n := range im.Nodes {
		latest.epoch = max(latest.epoch, n.Epoch)
		isDisturbed = isDisturbed || n.Fenced
	}
	isFirstRound := b.events == events{}
	if isDisturbed || !isFirstRound && latest != b.events {
		b.rests = restRounds
		b.uneven = 0
	}
	b.events = latest
}

func (l Load) isIdle() bool { return len(l.Lasting)+len(l.World.Traffic) == 0 }

func (l Load) lastingWorld() placement.World {
	w := l.World
	w.Traffic = l.Lasting
	return w
}

// plan is made for the lasting traffic. It is empty if the recent traffic shows that the imbalance is over.
func (l Load) plan() placement.Plan {
	options := placement.Options{MaxMoves: BalancingMoves, IsUnasked: true}
	plan := startable(l.lastingWorld(), options)
	if !plan.Empty() && !l.isIdle() && startable(l.World, options).Empty() {
		return placement.Plan{}
	}
	return plan
}

// startable plans a rebalance. The plan is empty if it cannot be started.
func startable(w placement.World, options placement.Options) placement.Plan {
	plan, err := placement.Rebalance(w, options)
	if err != nil || plan.Has(placement.SeverityError) {
		return placement.Plan{}
	}
	return plan
}

// roundsBefore is how many rounds in a row must find an imbalance before this plan is started.
func (l Load) roundsBefore(plan placement.Plan) int {
	switch {
	case hasDisplacedLeaders(l.World.Image, plan):
		return slowRounds
	case l.isIdle(): // Counts and sizes have no noise.
		return 1
	case makesRoom(plan), relievesFullDisk(l.World, plan), relievesByLeaders(plan) && !l.IsYoung:
		return quickRounds
	}
	return slowRounds
}

// hasDisplacedLeaders reports a plan for partitions that are about to go back to their preferred leaders.
func hasDisplacedLeaders(im *metadata.Image, plan placement.Plan) bool {
	return slices.ContainsFunc(plan.Moves, func(m *metadata.Move) bool { return isDisplaced(im.Partition(m.Partition)) })
}

// relievesByLeaders reports a plan that relieves a hot broker and copies nothing.
func relievesByLeaders(plan placement.Plan) bool {
	peak := func(b placement.Balance) (out int64) {
		for _, n := range b.Nodes {
			out = max(out, n.Out)
		}
		return out
	}
	return plan.ReplicaMoves == 0 && 100*peak(plan.After) < (100-hotPercent)*peak(plan.Before)
}

func makesRoom(plan placement.Plan) bool {
	isForRoom := func(m *metadata.Move) bool { return plan.Goals[m.Partition] == placement.GoalRoom }
	return slices.ContainsFunc(plan.Moves, isForRoom)
}

func relievesFullDisk(w placement.World, plan placement.Plan) bool {
	return slices.ContainsFunc(plan.After.Nodes, func(after placement.NodeBalance) bool {
		d := w.Disk[after.Node]
		return d.Reaches(room.Tight) && after.Disk.Room().Free > d.Room().Free
	})
}

// justMoved are the partitions of the balancer's latest operations. The metadata has them for any controller.
func justMoved(im *metadata.Image, now time.Time) map[model.Partition]bool {
	out := map[model.Partition]bool{}
	for _, o := range im.Operations {
		isRecent := !o.State.Done() || since(o.EndedAt, now) < pinTime
		if o.Actor == System && purposeOf(o) == RebalanceKey(BalancingMoves) && isRecent {
			for m := range o.Moves.All() {
				out[m.Partition] = true
			}
		}
	}
	return out
}
