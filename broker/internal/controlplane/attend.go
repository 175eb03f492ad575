package controlplane

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/traffic"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

const (
	// heartbeatTimeoutMin bounds one heartbeat from below.
	heartbeatTimeoutMin = 300 * time.Millisecond
	// heartbeatsCut is how many heartbeats in a row may end without an answer before the next get more time.
	heartbeatsCut = 2
	// registerPause is between attempts to register that the controller refused.
	registerPause = 200 * time.Millisecond
)

// heartbeat is a node's sign of life.
type heartbeat struct {
	Node     model.NodeID       `json:"node"`
	Epoch    model.NodeEpoch    `json:"epoch"`
	Revision model.Revision     `json:"revision"` // of its image; see toldRevision
	Applied  model.Index        `json:"applied"`
	Report   *membership.Report `json:"report,omitempty"` // absent: as before
	// Levels are given while the metadata has others: a controller of a release before wrote
	// the registration.
	Levels metadata.Levels `json:"levels,omitzero"`
	// Clock is the node's wall clock as it sends this.
	Clock time.Time `json:"clock,omitzero"`
}

// heartbeatAnswer acknowledges one.
type heartbeatAnswer struct {
	Revision model.Revision `json:"revision"` // of the controller's image
	// Wanted: the controller has no report of the node.
	Wanted bool `json:"report_wanted,omitempty"`
	// Unreached: the heartbeat came in, and the controller has not reached the node
	// for a lease, or the node takes in no metadata. It may have missed that others lead
	// its partitions. It is also set when no lease is granted for another reason.
	Unreached bool `json:"unreached,omitempty"`
	// Age is by how much the lease is shorter: the time since the controller last provably led, or since it last
	// reached the node. See lease.go.
	Age time.Duration `json:"age,omitempty"`
	// Lease is the length of the lease, if that is not the usual one. See latency.go.
	Lease time.Duration `json:"lease,omitempty"`
	// BrokersNeeded is where the next controller's sizing begins. It is 0 until this one has decided.
	BrokersNeeded int32 `json:"brokers_needed,omitempty"`
}

// lease is the length of the lease that the response grants, before Age is taken off.
func (a heartbeatAnswer) lease(t Timing) time.Duration { return max(a.Lease, t.Lease) }

var verbHeartbeat = verb[heartbeat, heartbeatAnswer]{
	name:         "heartbeat",
	repeatable:   always[heartbeat],
	check:        func(from model.NodeID, h *heartbeat) error { return checkOwn(from, h.Node) },
	needsNoProof: true,
	run: func(term *controllerTerm, ctx context.Context, h heartbeat) (heartbeatAnswer, error) {
		if n := term.plane.Image().Nodes[h.Node]; n != nil && n.Epoch < h.Epoch {
			// A successor may have given that epoch. The node would register again, and be refused as its own copy.
			if err := term.awaitProof(ctx); err != nil {
				return heartbeatAnswer{}, err
			}
		}
		age := term.proofAge()
		answer, err := term.hear(h)
		answer.BrokersNeeded = term.brokersNeeded.Load()
		if !plantUnprovenLease {
			// Nodes of earlier releases do not read Age, so they are told in their own words that nothing is left.
			answer.Age, answer.Unreached = max(answer.Age, age), answer.Unreached || age >= answer.lease(term.plane.timing)
		}
		if err == nil && term.quorum.DiskHangs() {
			// It stays the controller in its own eyes, while others elect the next one. Leases that it went on to give, also
			// to itself, would keep clients with leaders that have been replaced.
			err = errControllerHangs
		}
		return answer, err
	},
}

// errControllerHangs answers heartbeats that come to a controller which can decide nothing.
var errControllerHangs = refusal.New(refusal.NoController, "controller", "the disk of the controller does not finish a write", "wait for the next controller")

// attend registers the node and keeps its lease, until the end.
func (p *Plane) attend(ctx context.Context, clean bool) {
	for ctx.Err() == nil && p.ended.Load() == nil {
		if !p.register(ctx, clean) {
			return
		}
		// A registration again in this process lost nothing.
		clean = true
		p.beat(ctx)
	}
}

// register gets this process its node epoch. False: never again.
func (p *Plane) register(ctx context.Context, clean bool) bool {
	for {
		id := p.store.get()
		changed := p.controllers.C()
		epoch, err := p.registerOnce(ctx, id, clean)
		if err == nil && p.hasForked(ctx) {
			return false
		}
		if err == nil {
			p.identify(epoch)
			p.lastEpoch.Store(int64(epoch))
			p.beside(func() {
				if p.until(ctx, func(im *metadata.Image) bool { return im.Revision >= model.Revision(epoch) }) {
					p.noteRegistering(false)
					p.askForLevel(ctx)
				}
			})
			p.waits.Store(nil)
			p.log.Info("node was registered", "node", id.Node, "revision", model.Revision(epoch))
			return true
		}
		if ctx.Err() != nil || p.ended.Load() != nil {
			return false
		}
		if e := p.registerEnds(id, err); e != nil {
			p.end(e)
			return false
		}
		if errors.Is(err, errOutOfQuorum) || errors.Is(err, errNoController) {
			if p.waitController(ctx, changed) {
				continue
			}
			return false
		}
		if why := err.Error(); p.waits.Swap(&why) == nil || !refusal.Is(err, refusal.NoController) {
			p.log.Warn("node was not registered yet", "node", id.Node, "reason", err)
		}
		if sleep.For(ctx, registerPause) != nil {
			return false
		}
	}
}

// registerOnce makes one attempt.
func (p *Plane) registerOnce(ctx context.Context, id identity, clean bool) (model.NodeEpoch, error) {
	if err := p.askController(ctx); err != nil {
		return 0, err
	}
	p.entry <- struct{}{}
	isOut := p.outOfQuorum.Load() || p.ended.Load() != nil
	if !isOut {
		p.lastEpoch.Store(0) // from here on a later registration may be this process's own
	}
	<-p.entry
	if isOut {
		return 0, errOutOfQuorum
	}
	p.noteRegistering(true)
	result, err := p.Propose(ctx, &metadata.RegisterNode{
		ID: id.Node, Cluster: id.Cluster, Incarnation: id.Incarnation,
		Endpoints: p.cfg.Endpoints, Rack: p.cfg.Rack, Version: p.cfg.Version,
		Clean:       clean && (!p.restored.Load() || p.epoch.Load() != 0),
		ReplicasMax: p.cfg.ReplicasMax, Levels: p.cfg.Levels,
	})
	if err != nil {
		return 0, err
	}
	return result.(*metadata.NodeResult).Epoch, nil
}

// registerEnds turns refusals that no retry helps into the end of the node.
func (p *Plane) registerEnds(id identity, err error) *Error {
	r := refusal.As(err)
	if r == nil || unsent(err) { // Another node may have the address that this one knows of the controller.
		return nil
	}
	switch r.Reason {
	case refusal.NodeRemoved:
		if werr := p.store.update(func(i *identity) { i.State = StateRemoved }); werr != nil {
			p.log.Error("removal could not be written to the identity file", "node", id.Node, "reason", werr)
		}
		return removedError(id.Node, id.Cluster)
	case refusal.LevelUnreadable:
		return unreadableError(r)
	case refusal.WrongIncarnation:
		return &Error{Code: CodeWrongIdentity, ExitStatus: ExitWrongIdentity, Message: r.Message, Advice: r.Advice, Err: r}
	case refusal.WrongCluster:
		return &Error{Code: CodeWrongCluster, ExitStatus: ExitWrongIdentity, Message: r.Message, Advice: r.Advice, Err: r}
	}
	return nil
}

// beat sends heartbeats until the controller wants another registration.
func (p *Plane) beat(ctx context.Context) {
	tick := time.NewTicker(p.timing.Heartbeat)
	defer tick.Stop()
	told := &p.told
	told.forget()
	var patience patience
	pace := newReportPace()
	var gathering time.Duration // of the latest report
	gather := func() membership.Report {
		began := time.Now()
		defer func() { gathering = time.Since(began) }()
		return p.reportWithTraffic()
	}
	changed := p.controllers.C()
	for ctx.Err() == nil && p.ended.Load() == nil {
		select {
		case <-changed:
			changed = p.controllers.C()
			told.forget()
			pace = newReportPace()
		default:
		}
		var again <-chan time.Time
		h := heartbeat{Node: p.store.get().Node, Epoch: model.NodeEpoch(p.epoch.Load()), Clock: p.now()}
		h.Revision = toldRevision(p.Image(), h.Epoch)
		if !p.stepped.Load() {
			if q := p.quorum.Load(); q != nil {
				h.Applied = q.Status().Applied
			}
			if n := p.Image().Nodes[h.Node]; n != nil && n.Epoch == h.Epoch && n.Levels != p.cfg.Levels {
				h.Levels = p.cfg.Levels
			}
			began := time.Now()
			if !began.Before(pace.restUntil) {
				told.limit = pace.replicasMax
				every := max(p.reportEvery(), min(gatherRest*gathering, p.timing.Report))
				if told.isAwaited {
					every = min(every, awaitedRest*gathering)
				}
				h.Report = told.next(began, every, p.timing.Report, gather)
			}
			bound, sent := patience.bound(p.timing), time.Now()
			answer, err := p.beatOnce(ctx, h, bound)
			patience.learn(time.Since(sent), bound, err)
			if h.Report != nil {
				pace.learn(h.Report, began, time.Now(), p.timing.Heartbeat, err)
			}
			switch {
			case err == nil && answer.Wanted:
				told.forget()
			case err == nil && h.Report != nil:
				told.took(*h.Report, time.Now())
			case refusal.Is(err, refusal.StaleNodeEpoch):
				p.dropLease()
				p.log.Info("node registers again", "node", h.Node, "reason", err)
				return
			case err != nil:
				if h.Report != nil {
					told.missed()
				}
				if refusal.Is(err, refusal.NotController) {
					told.forget()
					again = time.After(askPause) // Raft names its leader before that one has begun its term.
				}
			}
		}
		p.awaitCue(ctx, h, cues{
			tick: tick.C, again: again, controller: changed,
			newsFrom: later(told.looked.Add(awaitedRest*gathering), pace.restUntil),
		})
	}
}

// patience is how long a heartbeat may take. It is short, so that a node soon turns to the next controller when one is
// gone. On a link that is only slow no heartbeat would ever arrive in that time, since each attempt connects anew; so it
// grows while none is answered.
type patience struct {
	cut int // heartbeats in a row that took too long
}

func (p patience) bound(t Timing) time.Duration {
	bound := max(3*t.Heartbeat, heartbeatTimeoutMin)
	for range min(p.cut-heartbeatsCut, 8) {
		bound = min(2*bound, t.Lease)
	}
	return bound
}

// learn takes how long a heartbeat took that was given so much time. An answer that was nearly too late changes nothing.
func (p *patience) learn(took, bound time.Duration, err error) {
	switch {
	case err != nil && took >= bound:
		p.cut++
	case err == nil && took < heartbeatTimeoutMin/2:
		p.cut = 0
	}
}

// beatOnce sends one heartbeat. The lease runs from the moment it was sent, and
// so ends before the controller's, which runs from its arrival.
func (p *Plane) beatOnce(ctx context.Context, h heartbeat, bound time.Duration) (heartbeatAnswer, error) {
	ctx, cancel := context.WithTimeout(ctx, bound+commitTrips*p.quorumRoundTrip()) // No disk is on its path.
	defer cancel()
	sent := time.Since(p.born)
	answer, err := askOnce(p, ctx, verbHeartbeat, h)
	if err != nil {
		return answer, err
	}
	if answer.BrokersNeeded > 0 {
		p.brokersNeeded.Store(answer.BrokersNeeded)
	}
	if plantLateLease {
		sent = time.Since(p.born)
	}
	if !answer.Unreached && !p.stepped.Load() && p.ended.Load() == nil {
		p.takeGrants(grant{revision: answer.Revision, end: sent + answer.lease(p.timing) - answer.Age})
	}
	return answer, nil
}

// told is what the controller was last told. The zero value: nothing.
type told struct {
	report  membership.Report // as the controller has it by now
	at      time.Time         // when it was taken
	looked  time.Time         // when there was last a look for news
	changed int               // how many replicas had changed by that look, or were behind
	limit   int               // on the replicas of the next report; 0: reportReplicasMax
	// isInDoubt: the controller may have a later report than that.
	isInDoubt bool
	// isAwaited says that Config.ReportNews has had something since the latest look.
	isAwaited bool

	// The data plane reports each change once, so these outlive a controller and a registration.
	sizes   replicaNews[int64]
	tails   replicaNews[placement.Tail]
	samples traffic.Outbox
}

const (
	// reportRefresh bounds the age of a report that has no news.
	reportRefresh = 5 * time.Second
	// reportReplicasMax bounds the replicas that one report names. What does not fit
	// comes with the next.
	reportReplicasMax = 5_000
	// manyReplicas: a node with so many changing replicas looks for news at the ordinary pace also while operations
	// live. On a node that holds so many, a replica's size is news only when it has changed much.
	manyReplicas = 2_000
	muchBytes    = 1 << 20
)

// next is the report to send now, or nil: it is not yet time to look, or there is
// no news. With thousands of replicas a report is the most that an idle node says.
func (t *told) next(now time.Time, every, usual time.Duration, report func() membership.Report) *membership.Report {
	if t.changed >= manyReplicas {
		every = max(every, usual)
	}
	if now.Sub(t.looked) < every {
		return nil
	}
	t.looked = now
	t.isAwaited = false
	r := report()
	t.changed = len(r.Bytes) + len(r.Progress)
	r.Bytes = t.news(r)
	r.Tails = t.tailNews(r)
	// A plan would take a missing size for zero, so the report counts only once the controller has every size.
	r.Known = r.Known && (t.report.Known || t.sizes.isCoveredBy(t.report.Bytes, r.Bytes))
	r.Partial = !t.at.IsZero()
	r.Progress = cutProgress(r.Progress, t.replicasMax())
	r.Retired = r.Retired[:min(len(r.Retired), t.replicasMax())]
	if max(len(r.Bytes), r.Traffic.Len()) == t.replicasMax() {
		t.looked = time.Time{} // The rest need not wait.
	}
	hasNews := len(r.Bytes)+len(r.Tails)+r.Traffic.Len() > 0 || !t.report.Same(r)
	if !hasNews && !t.isInDoubt && now.Sub(t.at) < reportRefresh {
		return nil
	}
	return &r
}

func (t *told) replicasMax() int { return cmp.Or(t.limit, reportReplicasMax) }

// news are the sizes that the controller does not have, once those of a report are taken in.
func (t *told) news(r membership.Report) map[model.Partition]int64 {
	t.sizes.note(r.Bytes, r.Partial, -1)
	replicas := len(t.sizes.latest)
	return t.sizes.since(t.report.Bytes, -1, t.replicasMax(), func(known, size int64) bool {
		return isNews(known, size, replicas)
	})
}

// tailNews is the same for the tails of tiered replicas.
func (t *told) tailNews(r membership.Report) map[model.Partition]placement.Tail {
	gone, replicas := placement.Tail{Bytes: -1}, len(t.sizes.latest)
	t.tails.note(r.Tails, r.Partial, gone)
	return t.tails.since(t.report.Tails, gone, t.replicasMax(), func(known, tail placement.Tail) bool {
		return known.LocalStart != tail.LocalStart || known.CopiesAll != tail.CopiesAll || isNews(known.Bytes, tail.Bytes, replicas)
	})
}

// isNews reports whether a change of size is worth telling, on a node with so many replicas.
func isNews(known, size int64, replicas int) bool {
	change := max(size-known, known-size)
	return change > 0 && (replicas < manyReplicas || change > max(muchBytes, known/8))
}

// took notes that the controller has a report.
func (t *told) took(r membership.Report, now time.Time) {
	t.report, t.at = t.report.Merge(r), now
	t.isInDoubt = false
	t.sizes.confirm(r.Bytes)
	t.tails.confirm(r.Tails)
	t.samples.Acknowledge()
}

// missed notes that the controller may or may not have the latest report. Only that one is repeated: a controller that
// is too busy to answer in time must not get the sizes of all replicas for it.
func (t *told) missed() { t.isInDoubt = true }

// forget has the next heartbeat carry a report.
func (t *told) forget() {
	*t = told{sizes: t.sizes, tails: t.tails, samples: t.samples}
	t.sizes.isAllUnsure, t.tails.isAllUnsure = true, true
}

// reportEvery is the wanted pace of reports: each heartbeat while operations live.
func (p *Plane) reportEvery() time.Duration {
	if len(p.Image().LiveOperations()) > 0 || p.retiring() {
		return 0
	}
	return p.timing.Report
}

// retiring reports whether this node has copies to give up.
func (p *Plane) retiring() bool { return p.Image().NodeLoad(p.store.get().Node).Retiring > 0 }

func (p *Plane) report() membership.Report {
	if p.cfg.Report == nil {
		return membership.Report{}
	}
	r := p.cfg.Report()
	p.backlog.note(r, p.Image().Tier, time.Now())
	return r
}

// StepDown prepares an orderly stop: the node sends no more heartbeats and asks
// to be fenced, so that other nodes lead its partitions before it stops. Its
// lease stays good until then. The error says that the controller could not be
// told; stopping is safe all the same, only slower for clients.
func (p *Plane) StepDown(ctx context.Context) error {
	p.stepped.Store(true)
	node, epoch := p.Self()
	if epoch == 0 {
		return nil
	}
	_, err := ask(p, ctx, verbStepDown, stepDown{Node: node, Epoch: epoch})
	return err
}

// stepDown says that a process of a node is about to end.
type stepDown struct {
	Node  model.NodeID    `json:"node"`
	Epoch model.NodeEpoch `json:"epoch"`
}

var verbStepDown = verb[stepDown, nothing]{
	name:       "step-down",
	repeatable: always[stepDown],
	check:      func(from model.NodeID, r *stepDown) error { return checkOwn(from, r.Node) },
	run: func(term *controllerTerm, ctx context.Context, r stepDown) (nothing, error) {
		// Noted first: a heartbeat on its way must not unfence the node again.
		term.mu.Lock()
		term.contact(r.Node).stopping = r.Epoch
		term.mu.Unlock()
		err := term.submit(ctx, &metadata.FenceNode{ID: r.Node, Epoch: r.Epoch, Reason: "the node stops"}).err
		// After the fence, or the node itself could get leaderships back.
		term.hasStop.Store(true)
		if err == nil && !term.propagated(ctx, r.Node) { // or it would stop while it leads
			err = refusal.New(refusal.OutcomeUnknown, r.Node, "the node is fenced, and may still lead", "retry")
		}
		return nothing{}, err
	},
}
