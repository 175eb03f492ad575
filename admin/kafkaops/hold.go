package kafkaops

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/broker/planner"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// The journal has as many replicas as the user's best replicated topic, within these bounds and if there are so many
// brokers.
const journalReplicasMin, journalReplicasMax = 3, 5

// errAgain has insist repeat a step that was refused, since the refusal will be mended.
var errAgain = errors.New("the topic " + JournalTopic + " is deleted again and again")

// awaitLease refuses while another call drives an operation.
func (r *run) awaitLease(ctx context.Context) error {
	j := r.journal
	if err := j.load(ctx); err != nil {
		return err
	}
	if j.last.isHeld() {
		r.tell("looking whether " + j.last.Writer + " still runs")
	}
	isAlive, err := j.isAlive(ctx, lease)
	if isAlive {
		return refuse(adminv1.Refusal_PRECONDITION, reasonConflict, j.last.Writer+" is moving partitions",
			"follow it with `ister kafka status --wait`, or end it with `ister kafka cancel`")
	}
	return err
}

// Cancel ends the operation of any other call, as an interrupt of that call would. One that runs is asked to do so
// itself. It returns how the operation stood before.
func (c *Cluster) Cancel(ctx context.Context, tell func(line string)) (before Status, err error) {
	r := c.newRun(Goal{}, Options{Tell: tell})
	r.isCancelling = true
	j := r.journal
	if err := j.load(ctx); err != nil {
		return before, err
	}
	before = j.status(false)
	for isAlive := j.last.isHeld(); isAlive; {
		r.tell("waiting for " + j.last.Writer + " to stop")
		// Any other error is no obstacle: the call may have just deleted the journal.
		if err := j.ask(ctx, entry{Cancels: j.last.Writer}); client.IsReason(err, reasonDenied) {
			return before, err
		}
		if isAlive, err = j.isAlive(ctx, lease); err != nil {
			return before, err
		}
		if isAlive && j.last.State.IsJudging && !j.last.State.hasChanges() {
			return before, nil // It has put everything back, and only waits for its proof.
		}
	}
	v, err := c.kafka.look(ctx, []string{JournalTopic})
	if err != nil || !v.hasJournal() && j.last.Writer == "" {
		return before, err
	}
	if call := j.last.State.Call; call != nil { // It is for moves that cannot be cancelled.
		r.pace = pace{most: call.Throttle, rate: call.Throttle}
	}
	err = r.hold(ctx, v, func(context.Context) error { return nil })
	return before, cmp.Or(err, Blocked("the moves have ended", r.found))
}

// adopt takes over the state of the journal.
func (r *run) adopt() {
	r.state = r.journal.last.State
	r.state.IsJudging = false
	r.settings = r.state.Settings
	for _, m := range r.state.Batch {
		r.enter(m, r.state.TopicIDs[m.Topic]).isSent = true
	}
	if r.goal.Kind == "" {
		return
	}
	if r.state.Goal == nil {
		r.state.Done = 0
	}
	r.state.Goal, r.state.Call = &r.goal, newCall(r.goal, r.options)
	for _, s := range r.settings {
		if s.Name == cordonedDirs && r.goal.empties(s.Broker) {
			r.cordons = append(r.cordons, s.Broker)
		}
	}
}

// hold claims the journal, works, and cleans up however the work has ended.
func (r *run) hold(ctx context.Context, v *View, work func(context.Context) error) error {
	r.adopt()
	r.state.Emptied = slices.DeleteFunc(slices.Clone(r.state.Emptied), v.isUnregistered)
	// An interrupt waits for the claim, so that it finds either no journal or one that it can remove.
	lasting := context.WithoutCancel(ctx)
	err := insist(lasting, func() error {
		defer func() { v = nil }()
		return r.claim(lasting, v)
	})
	if err != nil {
		return err
	}

	working, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	stopHeartbeats := r.startHeartbeats(lasting, stop)
	workErr := work(working)
	stopped := context.Cause(working)
	if errors.Is(stopped, errSuperseded) || workErr != nil && client.AsRefusal(stopped) != nil {
		workErr = stopped
	}
	if err = workErr; !errors.Is(workErr, errSuperseded) {
		err = r.cleanUp(ctx)
	}
	if !errors.Is(err, errSuperseded) {
		err = cmp.Or(err, r.awaitVerdict(ctx))
	}
	stopHeartbeats()
	if errors.Is(err, errSuperseded) {
		return err
	}
	if err != nil {
		why := causeOf("", err)
		return refuse(adminv1.Refusal_UNAVAILABLE, "OUTCOME_UNKNOWN",
			"moves and throttles may be left: "+errors.Join(workErr, err).Error(),
			why.Remedy+"; then repeat the command, or run `ister kafka cancel`")
	}
	if ctx.Err() != nil && errors.Is(workErr, ctx.Err()) && !r.snapshot().hasChanges() {
		workErr = &wordedError{ctx.Err(), "stopped; the moves under way are cancelled, and the configs are put back"}
	}
	return cmp.Or(workErr, r.release(lasting))
}

// startHeartbeats keeps the lease, and stops the work if the journal says so. The result ends the heartbeats.
func (r *run) startHeartbeats(ctx context.Context, stop context.CancelCauseFunc) func() {
	beating, end := context.WithCancel(ctx)
	var beats sync.WaitGroup
	beats.Go(func() {
		for range sleep.Every(beating, heartbeatEvery) {
			// A write is not cut short, so that it cannot land after the journal has been released.
			switch err := r.journal.heartbeat(ctx); {
			case errors.Is(err, errSuperseded):
				stop(err)
				return
			case errors.Is(err, errJournalLost):
				stop(err)
			case r.journal.isCancelled.Load():
				stop(errCancelled)
			}
		}
	})
	return func() {
		end()
		beats.Wait()
	}
}

// claim makes sure that there is a journal which takes writes, and writes it. v may be nil.
func (r *run) claim(ctx context.Context, v *View) (err error) {
	if v == nil {
		if v, err = r.kafka.look(ctx, []string{JournalTopic}); err != nil {
			return err
		}
	}
	// Creating a topic needs an ACL even if it exists. One that was read, and is unseen now, is left to the write: either
	// this broker lags, or the call that had it has ended.
	isNeeded := r.journal.isLost.Load() || !r.isClaimed && r.journal.end == 0
	if p := find(v.Partitions, partitionID{Topic: JournalTopic}); p != nil {
		r.fitMinISR(ctx, p)
	} else if isNeeded {
		if err := r.kafka.createJournal(ctx, journalBrokers(v, r.goal)); err != nil {
			return err
		}
	}
	r.journal.isLost.Store(false)
	err = r.save(ctx)
	r.isClaimed = r.isClaimed || err == nil
	if errors.Is(err, errJournalLost) {
		return errAgain
	}
	return err
}

// journalMinISR lets a journal of so many replicas lose a minority of them.
func journalMinISR(replicas int) int { return (replicas + 1) / 2 }

// fitMinISR keeps the journal writable when most of its brokers are down. That is when a repair or a cancel is needed
// most. A later claim raises the config again.
func (r *run) fitMinISR(ctx context.Context, journal *planner.Partition) {
	key := configKey{resource{Topic: JournalTopic}, minISR}
	wanted := strconv.Itoa(max(1, min(journalMinISR(len(journal.Replicas)), len(journal.ISR))))
	configs, _, _ := r.kafka.configs(ctx, []configKey{key})
	if own, isKnown := configs[key.resource]; isKnown && own[minISR] != wanted {
		_ = r.kafka.configure(ctx, key.resource, map[string]*string{minISR: &wanted}) // The write shows what is wrong.
	}
}

// journalBrokers chooses live brokers that stay, from as many racks as there are, and with sound disks first.
func journalBrokers(v *View, goal Goal) (ids []int32) {
	count := journalReplicasMin
	for _, p := range v.Partitions {
		count = max(count, min(len(p.Replicas), journalReplicasMax))
	}
	open := xslices.Filter(v.Brokers, func(b planner.Broker) bool { return !v.isClosed(b.ID) })
	if staying := xslices.Filter(open, func(b planner.Broker) bool { return !goal.empties(b.ID) }); len(staying) > 0 {
		open = staying
	}
	inRack := map[string]int{}
	cost := func(b planner.Broker) int {
		isSound := v.stored[b.ID] != nil && slices.ContainsFunc(v.Dirs[b.ID], func(d LogDir) bool { return d.room() > 0 })
		cost := 2 * inRack[b.Rack]
		if b.Rack == "" { // It may be in any rack, so it comes after one broker of each that is named.
			cost++
		}
		if !isSound {
			cost += 4 * journalReplicasMax
		}
		return cost
	}
	for len(ids) < count && len(open) > 0 {
		best := slices.MinFunc(open, func(a, b planner.Broker) int { return cmp.Compare(cost(a), cost(b)) })
		ids = append(ids, best.ID)
		inRack[best.Rack]++
		open = slices.DeleteFunc(open, func(b planner.Broker) bool { return b.ID == best.ID })
	}
	return ids
}

// cleanUp cancels the moves that are under way, and then puts back what it can. An end of ctx only shortens waits.
func (r *run) cleanUp(ctx context.Context) error {
	lasting := context.WithoutCancel(ctx)
	r.endingSince, r.window = time.Now(), newWindow(nil, nil, r.options)
	f, last, err := r.drive(lasting)
	if err != nil {
		return err
	}
	r.reportLeftovers(f, last)
	if err := insist(lasting, func() error { return r.reorder(lasting) }); err != nil {
		r.found.add(SeverityWarning, reasonUnknown, "cluster",
			"the cancelled moves may have changed preferred leaders: "+err.Error(), "run `ister kafka rebalance`")
	}
	if err := insist(lasting, func() error { return r.endEarlierProof(ctx) }); err != nil {
		r.found.add(SeverityWarning, reasonUnknown, "topics "+r.state.Proof+"*",
			"the proof of an earlier call may have left them: "+err.Error(), "delete them")
	}
	r.state.Goal = nil
	if len(r.flights) == 0 {
		r.state.Call = nil
	}
	return nil
}

// reportLeftovers names the moves and the settings that stay in the journal for a later call.
func (r *run) reportLeftovers(f facts, last step) {
	for _, ruled := range last.with(strand) {
		r.found = append(r.found, ruled.cause.Finding)
	}
	// A broker that somebody has unregistered will not come back for its configs.
	r.forget(func(s setting) bool {
		isGone := !s.isList() && f.isUnregistered(s.Broker)
		if isGone {
			r.found.add(SeverityWarning, reasonUnreachable, s.resource.String(), "it keeps our "+s.Name+", since it is gone",
				"if a broker gets this id again, run `"+s.command(s.Former)+"`")
		}
		return isGone
	})
	var reported []resource
	for _, s := range r.settings {
		_, isRead := f.configs[s.resource]
		refusal := r.unrestorable[s.configKey]
		if isRead && refusal == nil || slices.Contains(reported, s.resource) {
			continue // It is a throttle of a stranded move.
		}
		why := f.causeOfUnread(s.resource)
		if refusal != nil {
			why = causeOf(s.resource.String(), refusal)
		}
		isEmptied := slices.Contains(r.emptied, s.Broker) || slices.Contains(r.state.Emptied, s.Broker)
		if !s.isList() && isEmptied && f.isDown(s.Broker) { // It is to leave, so it holds up no call.
			why.Severity, why.Remedy = SeverityWarning, "if it comes back instead of leaving, run `ister kafka cancel`"
		}
		left := xslices.Filter(r.settings, func(other setting) bool { return other.resource == s.resource })
		why.Message += ", so these are not put back yet: " + some(xslices.Map(left, func(s setting) string { return s.Name }))
		r.found, reported = append(r.found, why.Finding), append(reported, s.resource)
	}
}

// reorder gives reverted partitions their former preferred leader: Kafka leaves their replicas in the order of the
// move. It comes after our cordons are lifted, since no assignment may name a cordoned broker.
func (r *run) reorder(ctx context.Context) error {
	if len(r.reverted) == 0 {
		return nil
	}
	v, err := r.lookAfterMoves(ctx)
	if err != nil {
		return err
	}
	staysCordoned := func(id int32) bool {
		_, isLifted := r.restored[configKey{brokerResource(id), cordonedDirs}]
		return v.isCordoned(id) && !isLifted
	}
	replicas := map[partitionID][]int32{}
	for id, m := range r.reverted {
		p := find(v.Partitions, id)
		isAsLeft := p != nil && v.Moving[id] == nil && isSameSet(p.Replicas, m.From) &&
			!v.isAnotherTopic(id.Topic, r.factors[id].topicID)
		if isAsLeft && !slices.Equal(p.Replicas, m.From) && !slices.ContainsFunc(m.From, staysCordoned) {
			replicas[id] = m.From
		}
	}
	if len(replicas) == 0 {
		return nil
	}
	answers, err := r.reassign(ctx, v, replicas)
	for _, id := range slices.SortedFunc(maps.Keys(answers), comparePartitions) {
		err = cmp.Or(err, answers[id])
	}
	return err
}

// amend writes the state of a call that moves nothing, and releases the journal. An interrupt waits for both.
func (r *run) amend(ctx context.Context) error {
	lasting := context.WithoutCancel(ctx)
	if err := insist(lasting, func() error { return r.claim(lasting, nil) }); err != nil {
		return err
	}
	return r.release(lasting)
}

// release removes the journal, unless a later call needs something of it.
func (r *run) release(ctx context.Context) error {
	s := r.snapshot()
	if r.isCancelling || r.journal.isCancelled.Load() {
		s.Passed, r.state.Passed = nil, nil // Somebody has given the operation up, so no proof is to go on.
	}
	if s.Goal == nil && !s.hasChanges() && len(s.Unproven) == 0 && s.Passed == nil && len(s.Emptied) == 0 {
		// The lease is kept through the deletion, so that nobody claims a journal that is about to vanish.
		err := insist(ctx, func() error { return r.save(ctx) })
		if errors.Is(err, errJournalLost) {
			return nil
		} else if err != nil {
			return err
		}
		err = insist(ctx, func() error { return r.kafka.deleteTopic(ctx, JournalTopic) })
		refusal := client.AsRefusal(err)
		if refusal == nil {
			return err
		}
		r.found.add(SeverityWarning, refusal.Reason, "topic "+JournalTopic,
			"it stays, and does no harm: "+refusal.Message, "")
	}
	return insist(ctx, func() error { return r.journal.save(ctx, s, true) })
}
