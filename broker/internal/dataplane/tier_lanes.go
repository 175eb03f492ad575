package dataplane

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/ister-mq/ister/broker/internal/telemetry"
	"github.com/ister-mq/ister/broker/internal/tiering"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

const (
	// tierInterval is the time between two looks at what takes no request to find out.
	tierInterval = 250 * time.Millisecond
	// tierWorkersMax bounds the partitions for which a node does one kind of work on the store at a time. Uploads have
	// a bound of their own: each waits for three requests in a row and a commit.
	tierWorkersMax, uploadWorkersMax = 8, 64
	// actionsAtOnce bounds the actions of one partition's lane before others have their turn.
	actionsAtOnce = 4
	// replicasPerRound is how many replicas make the time between two full rounds longer by its least.
	replicasPerRound = 1000
)

// tierLoop asks the rules what each tiered replica and the node have to do, and starts that. It never waits for the
// store. Every round has the uploads of the leaders that have a backlog, and a full round has all lanes of all tiered
// replicas, since the rules also depend on the store and on its clock.
func (nt *Tiering) tierLoop() {
	workers := map[tiering.Lanes]chan struct{}{
		tiering.DropLane:      make(chan struct{}, tierWorkersMax),
		tiering.VouchLane:     make(chan struct{}, tierWorkersMax),
		tiering.RetentionLane: make(chan struct{}, tierWorkersMax),
		tiering.UploadLane:    make(chan struct{}, uploadWorkersMax),
	}
	var tiered replicaSet
	var isCleaning atomic.Bool
	tick, rested := nt.remote.Interval(tierInterval), 0
	ticksPerRound := int(nt.remote.Interval(2*tierInterval) / tick)
	for now := range sleep.Every(nt.ctx, tick) {
		locals := nt.host.changed(&nt.uploads)
		for _, l := range locals {
			if l.settings.Load().tiering != nil && nt.host.local(l.id) == l {
				tiered.add(l)
			} else {
				tiered.remove(l)
			}
		}
		round := tierRound{lanes: tiering.UploadLane, workers: workers}
		rested++
		if rested >= ticksPerRound*(1+tiered.len()/replicasPerRound) {
			round.lanes, rested = tiering.AllLanes, 0
			locals = nt.countVisits(tiered.list())
		}
		for _, l := range locals {
			isElected := l.leads.Load() || l.tier.isBehind.Load()
			if l.settings.Load().tiering != nil && (isElected || round.isFull()) && nt.ctx.Err() == nil {
				l.startLanes(&round)
			}
		}
		nt.endRound(&round, now)
		if isCleaning.CompareAndSwap(false, true) {
			nt.host.start(func() {
				defer isCleaning.Store(false)
				nt.cleanUp()
			})
		}
	}
}

// tierRound is one look at the tiered replicas.
type tierRound struct {
	lanes   tiering.Lanes
	workers map[tiering.Lanes]chan struct{} // a semaphore for each lane

	// idle are the leaders that have no upload under way. The sums are over all leaders, in a full round.
	idle                      []*tiering.Replica
	pendingBytes, storedBytes int64
	damaged                   int
	// dueBytes is the backlog of all replicas that await their upload, and ledDueBytes that of the leaders among them.
	dueBytes, ledDueBytes int64
}

func (r *tierRound) isFull() bool { return r.lanes == tiering.AllLanes }

// startLanes gives a goroutine to each lane of a replica that has something to do, and has none.
func (l *local) startLanes(round *tierRound) {
	l.mu.Lock()
	f := l.tierFacts()
	if f == nil {
		l.mu.Unlock()
		return
	}
	lanes := round.lanes &^ l.tier.busy
	if f.IsChanging {
		lanes &^= tiering.RollLane
	}
	var rollErr error
	for _, action := range l.nextActions(f, lanes) {
		if roll, isRoll := action.(tiering.Roll); isRoll {
			// Only the log knows whether its active segment is due, and it mostly is not. So this needs no goroutine.
			if rollErr == nil {
				rollErr = l.rollExpired(retentionOf(roll.Bound.Ms), roll.Bound.Bytes)
			}
			continue
		}
		lane, workers := action.Lane(), round.workers[action.Lane()]
		l.tier.busy |= lane
		l.plane.start(func() { l.runLane(lane, workers) })
	}
	if f.Role == tiering.Leads {
		round.addLeader(l, f)
	}
	if round.isFull() && l.settings.Load().awaitsUpload() {
		due := l.pendingBytes()
		round.dueBytes += due
		if f.Role == tiering.Leads {
			round.ledDueBytes += due
		}
	}
	if f.Role == tiering.Leads && (l.tier.busy != 0 || l.tier.holdsFollower || l.pendingBytes() > 0) {
		l.plane.tier.uploads.keep(l)
	}
	if round.isFull() {
		l.plane.feeds.report.keep(l) // Its backlog follows the head, and whether it is the last copy follows the store.
	}
	l.releaseFollowers()
	l.mu.Unlock()
	_ = l.appendError(rollErr)
}

// addLeader notes what the end of the round needs of a replica that leads. Under mu.
func (r *tierRound) addLeader(l *local, f *tierFacts) {
	if l.tier.busy&tiering.UploadLane == 0 {
		l.withRules(func(rules *tiering.Replica) { r.idle = append(r.idle, rules) })
	}
	if !r.isFull() {
		return
	}
	r.pendingBytes += l.pendingBytes()
	if f.Head != nil {
		r.storedBytes += f.Head.Bytes
	}
	if l.ledDamage(f) != nil {
		r.damaged++
	}
}

func (nt *Tiering) endRound(round *tierRound, now time.Time) {
	nt.mu.Lock()
	nt.rules.CutTails(round.idle, now)
	nt.mu.Unlock()
	if s := nt.remote.Opened(); s != nil {
		nt.metrics.RemoteCache.Set(float64(s.Tidy(now)))
	}
	if round.isFull() {
		nt.onFullRound(round, now)
		nt.metrics.RemotePending.Set(float64(round.pendingBytes))
		nt.metrics.RemoteStored.Set(float64(round.storedBytes))
		nt.metrics.RemoteDamaged.Set(float64(round.damaged))
	}
}

// nextActions asks the rules. The facts may be nil. Under mu.
func (l *local) nextActions(f *tierFacts, lanes tiering.Lanes) (actions []tiering.Action) {
	if f != nil {
		l.withRules(func(r *tiering.Replica) { actions = r.Next(&f.Facts, lanes, time.Now()) })
	}
	return actions
}

// runLane waits for its turn, and then carries out the actions of one lane until it has none, or one fails.
func (l *local) runLane(lane tiering.Lanes, workers chan struct{}) {
	workers <- struct{}{}
	defer func() {
		<-workers
		l.mu.Lock()
		defer l.mu.Unlock()
		l.tier.busy &^= lane
	}()
	for range actionsAtOnce {
		// The wait may have been long, so the rules are asked again.
		l.mu.Lock()
		f := l.tierFacts()
		actions := l.nextActions(f, lane)
		l.mu.Unlock()
		if len(actions) == 0 || l.plane.ctx.Err() != nil {
			return
		}
		out := l.carryOut(f, actions[0])
		l.withRules(func(r *tiering.Replica) { r.Done(actions[0], out, time.Now()) })
		if out.Err != nil {
			if lane == tiering.UploadLane && l.plane.ctx.Err() == nil {
				l.plane.log(telemetry.UploadFailed{Partition: l.id, Err: out.Err})
			}
			return
		}
	}
}

// carryOut does an action that the rules have given for some facts. It is called without mu.
func (l *local) carryOut(f *tierFacts, action tiering.Action) (out tiering.Outcome) {
	switch a := action.(type) {
	case tiering.Drop:
		out.Err = l.dropLocal(nil)
	case tiering.Vouch:
		out.Err = l.vouchAndDrop(f.store, a)
	case tiering.Repair:
		l.repair(l.plane.ctx, f.store, a.Place)
	case tiering.Expire:
		out = l.expire(f, a)
	case tiering.Raise:
		out.Err = l.raiseHead(l.plane.ctx, a.Writer, a.To)
	case tiering.Find:
		out.Err = l.findHead(f, a)
	case tiering.CatchUp:
		out.Err = l.catchUp(f.store, a)
	case tiering.Upload:
		out = l.upload(f, a)
	case tiering.Rebuild:
		out = l.rebuild(f, a)
	case tiering.Sweep:
		out = l.sweep(f.store, a)
	case tiering.Yield:
		out.Err = l.yield(a.To)
	default:
		panic(fmt.Sprintf("tiering has given the unknown action %T", action))
	}
	return out
}
