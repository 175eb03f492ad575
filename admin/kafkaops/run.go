package kafkaops

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/internal/runfile"
)

// The defaults of Options, and the bound that keeps an entry of the journal well below the size of a record.
const (
	BatchMax        = 200
	DefaultBatch    = BatchMax
	DefaultWindow   = 5
	DefaultThrottle = 50 << 20
)

const (
	// A round begins after a tenth of the time since the last step, within these bounds.
	pollFirst = 50 * time.Millisecond
	pollLast  = time.Second
	// grace is how long a target may be down, a broker's metadata may lag, and a removal may have blockers that go
	// away by themselves.
	grace = 30 * time.Second
	// patience is how long requests may fail in a row. It outlasts the loss of a broker, and of the controller.
	patience = time.Minute
	// plansMax bounds how often one call plans, since the cluster may keep changing.
	plansMax = 10
)

// Options of a Run. Zero fields take the default.
type Options struct {
	// Batch is how many partitions are copied at a time in the whole cluster.
	Batch int
	// Window is how many partitions one broker sends at a time, and how many it receives.
	Window int
	// Throttle is the most bytes per second that a broker sends or receives for the copies.
	Throttle int64
	// PlacementRevision, unless it is 0, is that of the plan that the caller has seen.
	PlacementRevision uint64
	// Begin is given the plan before anything is moved, and may take its time. An error ends the run.
	Begin func(ctx context.Context, plan *Plan, isResumed bool) error
	// Prover, unless it is nil, proves the moves. It is not started if there are none, and no earlier proof is
	// to be continued.
	Prover Prover
	// ProofPrefix is that of the topics which the proof makes. The next call sees to them if this one is killed.
	ProofPrefix string
	// ProofGap is that proof's --gap. It is only written down.
	ProofGap time.Duration
	// Suffers reports whether clients suffer now. The copies then slow down.
	Suffers func() bool
	// Tell gets a line whenever there is something new to say.
	Tell func(line string)
}

func (o Options) withDefaults() Options {
	o.Batch = cmp.Or(o.Batch, DefaultBatch)
	o.Window = cmp.Or(o.Window, DefaultWindow)
	o.Throttle = cmp.Or(o.Throttle, DefaultThrottle)
	return o
}

// Result is a plan, and what became of it.
type Result struct {
	Goal Goal  `json:"goal"`
	Plan *Plan `json:"plan"`
	// Resumed says that an earlier call had begun the operation. Moved counts the partitions of all its calls.
	Resumed bool `json:"resumed"`
	Moved   int  `json:"moved"`
	// Balance is measured afterwards. It is nil for a plan alone, and after an error.
	Balance *Balance `json:"balance"`
	// Removal is nil unless a decommission has been planned, or has moved everything that it can.
	*Removal
	// Findings are about the run, such as configs that could not be put back.
	Findings []Finding `json:"findings"`
	// Proofs has a finding for the proof of each call that bears on the goal. Its verdict is that of the operation.
	Proofs runfile.Findings `json:"-"`
}

// CheckRevision refuses a new operation whose plan has another placement revision than the one seen, unless that is 0.
func (r *Result) CheckRevision(seen uint64) error {
	if seen == 0 || seen == r.Plan.PlacementRevision || r.Resumed {
		return nil
	}
	return refuse(adminv1.Refusal_STALE, "STALE_REVISION",
		fmt.Sprintf("the placement has changed since the plan: got revision %d, and it is %d", seen,
			r.Plan.PlacementRevision),
		"look at the plan again")
}

// run is one call of Run or Cancel that holds the journal.
type run struct {
	cluster *Cluster
	kafka   *wire
	journal *journal
	goal    Goal
	options Options

	// The next save writes state, with the moves and the settings of memory. Their slices are replaced, never changed.
	state state
	memory
	window *window
	// topicIDs are those of the look from which the moves in window were planned.
	topicIDs map[string]string
	pace     pace
	// total counts all moves that are known, for progress.
	total int
	// isStale says that the plan no longer covers what is left to do, and isReached that nothing is left.
	isStale, isReached bool
	// emptied are the brokers that leave, and had no replica when the goal was reached.
	emptied []int32
	// failed has the causes of moves that would fail again, by moveName.
	failed map[string]Finding
	// lostTargets are brokers whose moves were given up since they were down.
	lostTargets []int32
	// leftOut are those of them that were down at the latest plan.
	leftOut []int32
	// reverted are the moves that this call has cancelled.
	reverted map[partitionID]Move
	// factors has the replication factor of each partition whose move has ended.
	factors map[partitionID]factor
	// isClaimed says that this call has written the journal.
	isClaimed bool
	// isCancelling says that this is a call of Cancel.
	isCancelling bool
	// isProving says that the Prover was started, and isWatched that it got its baseline. proof is its outcome.
	isProving, isWatched bool
	proof                *Proof
	found                findings
}

type factor struct {
	replicas int
	topicID  string
	ended    time.Time
}

func (c *Cluster) newRun(goal Goal, options Options) *run {
	options = options.withDefaults()
	host, _ := os.Hostname() // It is only for people.
	writer := fmt.Sprintf("process %d on %s (%s)", os.Getpid(), host, rand.Text()[:8])
	return &run{
		cluster: c, kafka: c.kafka, journal: &journal{kafka: c.kafka, writer: writer, turn: make(chan struct{}, 1)},
		goal: goal, options: options, pace: pace{most: options.Throttle, rate: options.Throttle},
		memory: memory{
			writes: map[configKey]write{}, restored: map[configKey]setting{},
			refused: map[configKey]error{}, unrestorable: map[configKey]error{},
		},
		window: newWindow(nil, nil, options), found: findings{},
		failed: map[string]Finding{}, reverted: map[partitionID]Move{}, factors: map[partitionID]factor{},
	}
}

// Run plans and moves until the goal is reached, going on from where an interrupted call has stopped. However it ends,
// also with ctx, it cancels the moves that are under way and puts the configs back. Only the cordon of a broker that it
// has emptied stays. The result is nil if there was no plan.
func (c *Cluster) Run(ctx context.Context, goal Goal, options Options) (*Result, error) {
	r := c.newRun(goal, options)
	if err := r.awaitLease(ctx); err != nil {
		return nil, err
	}
	v, err := c.lookToPlan(ctx, goal)
	if err != nil {
		return nil, err
	}
	before := r.journal.last
	plan, err := makePlan(v, goal, before.State)
	if err != nil {
		return nil, err
	}
	plan.annotate(v, options)
	result := &Result{Goal: goal, Plan: plan, Resumed: before.State.Goal != nil, Findings: []Finding{}}
	if err := result.CheckRevision(options.PlacementRevision); err != nil {
		return result, err
	}
	// An interrupted operation is taken up in any case: it has throttles to put back.
	if err := Blocked("nothing was changed", plan.Findings); err != nil && !result.Resumed {
		return result, err
	}
	if before.Writer != "" || v.hasJournal() || len(plan.Moves)+len(plan.transient)+len(v.toKeepEmpty(goal)) > 0 {
		err = r.hold(ctx, v, func(ctx context.Context) error { return r.pursue(ctx, v, plan, result.Resumed) })
	}
	if err == nil {
		err = r.conclude(ctx, result)
	}
	err = r.withVerdict(ctx, err)
	result.Moved, result.Findings, result.Proofs = r.state.Done, r.found, r.proofFindings()
	return result, err
}

// save writes the state. It precedes every change of the cluster, both to record it and to see that no other call has
// taken over.
func (r *run) save(ctx context.Context) error { return r.journal.save(ctx, r.snapshot(), false) }

func (r *run) snapshot() state {
	s := r.state
	s.Settings, s.Batch, s.TopicIDs = r.settings, nil, map[string]string{}
	for _, move := range r.flights {
		if move.isSent {
			s.Batch = append(s.Batch, move.Move)
			s.TopicIDs[move.Topic] = move.topicID
		}
	}
	return s
}

func (r *run) tell(line string) {
	if line != r.state.Progress && r.options.Tell != nil {
		r.options.Tell(line)
	}
	r.state.Progress = line
}

// isTransientError reports an error whose request may be repeated. Its outcome is unknown.
func isTransientError(err error) bool { return err != nil && client.AsRefusal(err) == nil }

// insist repeats a step until it succeeds, is refused, or has failed for too long.
func insist(ctx context.Context, step func() error) error {
	for began := time.Now(); ; {
		err := step()
		if !isTransientError(err) || time.Since(began) >= patience {
			return err
		}
		if ended := sleep.For(ctx, pollLast); ended != nil {
			return ended
		}
	}
}

// pursue carries out the moves that an earlier call has left under way, and then plans, until a plan is empty.
func (r *run) pursue(ctx context.Context, v *View, shown *Plan, isResumed bool) error {
	// Of an earlier call's moves, those that have not started are planned anew.
	r.flights = slices.DeleteFunc(r.flights, func(move *flight) bool {
		p := find(v.Partitions, move.PartitionID)
		return p != nil && slices.Equal(p.Replicas, move.From) && !v.isMoving(move.Move)
	})
	r.total = r.state.Done + len(r.flights) + len(shown.Moves)
	if err := r.begin(ctx, shown, isResumed); err != nil {
		return err
	}
	isShownFresh := !isResumed && len(r.flights) == 0
	if _, _, err := r.drive(ctx); err != nil {
		return err
	}
	for round := range plansMax {
		again, now, err := r.plan(ctx)
		if err != nil {
			return err
		}
		// The plan that was shown is the one that runs, as far as its moves still fit. Only the transient topics are
		// planned anew, since the proof may have made some.
		moves, basis := again.Moves, now
		if round == 0 && isShownFresh {
			moves, basis = shown.Moves, v
		}
		queue := slices.Concat(again.transient, moves)
		if round == 0 {
			queue = slices.Concat(again.ofProof, queue)
		}
		queue, causes := r.withoutFailed(queue)
		r.total = r.state.Done + len(moves)
		isTruncated := slices.ContainsFunc(again.Findings, func(f Finding) bool { return f.Code == "PLAN_TRUNCATED" })
		// Replicas may land on a broker while it is emptied, so a decommission ends only with an empty plan.
		r.isStale = r.goal.Kind == Decommission && (len(queue) > 0 || round == 0) ||
			r.goal.MovesMax == 0 && isTruncated && len(queue) > 0
		r.schedule(basis, now, queue)
		if _, _, err := r.drive(ctx); err != nil {
			return err
		}
		if r.isStale {
			continue
		}
		if len(causes) > 0 {
			return Blocked("not every move could be made", causes)
		}
		r.isReached = true
		// One that keeps a partition without a leader is expected back, and then needs its configs.
		r.emptied = xslices.Filter(r.goal.Brokers, func(id int32) bool { return r.goal.empties(id) && now.isEmpty(id) })
		r.forget(func(s setting) bool { return s.Name == cordonedDirs && slices.Contains(r.emptied, s.Broker) })
		r.rememberEmptied(v, now)
		return nil
	}
	return refuse(adminv1.Refusal_STALE, "STALE_REVISION",
		fmt.Sprintf("there are still moves to make after %d plans", plansMax), "repeat the command")
}

// begin shows the plan, and starts the proof.
func (r *run) begin(ctx context.Context, plan *Plan, isResumed bool) error {
	err := insist(ctx, func() error {
		if err := r.endEarlierProof(ctx); err != nil || r.options.ProofPrefix == "" {
			return err
		}
		r.state.Proof = r.options.ProofPrefix
		return r.save(ctx)
	})
	if err = cmp.Or(err, ctx.Err()); err == nil && r.options.Begin != nil {
		err = r.options.Begin(ctx, plan, isResumed)
	}
	if err != nil {
		return err
	}
	since := r.continueParts()
	if r.options.Prover == nil || len(plan.Moves) == 0 && !isResumed && since == "" {
		return nil
	}
	return r.startProof(ctx, since)
}

// plan plans what is left of the goal.
func (r *run) plan(ctx context.Context) (plan *Plan, v *View, err error) {
	err = insist(ctx, func() (err error) {
		if v, err = r.cluster.lookToPlan(ctx, r.goal); err != nil {
			return err
		}
		if err := r.checkCaughtUp(v); err != nil {
			return err
		}
		plan, err = makePlan(v, r.goal, r.snapshot())
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	r.leftOut = xslices.Filter(r.lostTargets, v.isDown)
	if !slices.ContainsFunc(plan.Findings, isError) {
		return plan, v, nil
	}
	// What has made a move fail is most likely why the plan has no way now.
	causes := xslices.Map(slices.Sorted(maps.Keys(r.failed)), func(name string) Finding { return r.failed[name] })
	return nil, nil, Blocked("stopped", slices.Concat(slices.Compact(causes), plan.Findings))
}

// withoutFailed leaves out the moves that have failed for a lasting cause, so that the others can go on.
func (r *run) withoutFailed(moves []Move) (queue []Move, causes []Finding) {
	for _, m := range moves {
		isStranded := slices.ContainsFunc(r.flights, func(move *flight) bool { return move.PartitionID == m.PartitionID })
		why, hasFailed := r.failed[moveName(m)]
		switch {
		case hasFailed && !slices.Contains(causes, why):
			causes = append(causes, why)
		case !hasFailed && !isStranded:
			queue = append(queue, m)
		}
	}
	return queue, causes
}

// schedule queues moves, and notes what their plan has relied on. basis is the look from which it was made.
func (r *run) schedule(basis, now *View, queue []Move) {
	r.window = newWindow(now.Partitions, queue, r.options)
	r.topicIDs, r.racks = map[string]string{}, map[int32]string{}
	for _, m := range queue {
		r.topicIDs[m.Topic] = cmp.Or(basis.TopicIDs[m.Topic], now.TopicIDs[m.Topic])
	}
	r.topicIDs[JournalTopic] = now.TopicIDs[JournalTopic]
	for _, b := range basis.Brokers {
		if !b.Down {
			r.racks[b.ID] = b.Rack
		}
	}
	r.cordons = append(r.cordons, without(now.toCordon(r.goal), r.cordons)...)
}

// checkCaughtUp fails while the metadata still shows one of our moves under way. A plan would take the replicas from
// before and after the move together for the partition's own, and raise its replication factor.
func (r *run) checkCaughtUp(v *View) error {
	for id, f := range r.factors {
		p := find(v.Partitions, id)
		// Later than that, it is somebody else who has raised the replication factor.
		mayLag := p != nil && time.Since(f.ended) < grace && !v.isAnotherTopic(id.Topic, f.topicID)
		if mayLag && len(p.Replicas) > f.replicas && v.Moving[id] == nil {
			return fmt.Errorf("%w: it has %d replicas of %s, and the move has left %d", errLagging, len(p.Replicas), id,
				f.replicas)
		}
	}
	return nil
}

func (r *run) lookAfterMoves(ctx context.Context) (*View, error) {
	v, err := r.kafka.look(ctx, nil)
	if err != nil {
		return nil, err
	}
	return v, r.checkCaughtUp(v)
}

// conclude measures the outcome, and judges a removal.
func (r *run) conclude(ctx context.Context, result *Result) error {
	if r.goal.Kind == Decommission {
		var err error
		if result.Removal, err = r.awaitRemoval(ctx); err != nil {
			return err
		}
		r.forgetUnregistered(ctx, result.Unregistered)
	}
	var v *View
	err := insist(ctx, func() (err error) {
		v, err = r.lookAfterMoves(ctx)
		return err
	})
	if err != nil {
		return err
	}
	result.Balance = new(v.Balance())
	if err := r.earlierVerdict(); err != nil {
		return err
	}
	if result.Removal != nil && !result.SafeToRemove {
		return Blocked("the moves have ended, but the removal is not safe", result.Blockers)
	}
	isLeftOut := func(id int32) bool { return v.isDown(id) || slices.Contains(r.leftOut, id) }
	if id, isLost := xslices.Find(r.lostTargets, isLeftOut); isLost && r.goal.Kind != Decommission {
		return refuse(adminv1.Refusal_UNAVAILABLE, reasonUnreachable,
			fmt.Sprintf("broker %d went down, and the moves to it were cancelled", id),
			"start it, and repeat the command")
	}
	return Blocked("the moves have ended", r.found)
}

// awaitRemoval gives blockers time to go, as the logs of deleted replicas do.
func (r *run) awaitRemoval(ctx context.Context) (removal *Removal, _ error) {
	for began := time.Now(); ; {
		err := insist(ctx, func() (err error) {
			removal, err = r.cluster.Remove(ctx, r.goal.Brokers...)
			return err
		})
		if err != nil || removal.SafeToRemove || len(r.state.Unproven) > 0 || time.Since(began) >= grace {
			return removal, err
		}
		r.tell("waiting: " + removal.Blockers[0].Object + ": " + removal.Blockers[0].Message)
		if err := sleep.For(ctx, min(max(time.Since(began)/2, pollFirst), pollLast)); err != nil {
			return removal, err
		}
	}
}
