package kafkaops

import (
	"fmt"
	"slices"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/broker/planner"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

const (
	// lossesMax is how often a call sets configs again that somebody has taken away, before it stops. Each loss lets
	// the copies run at full speed for up to one round.
	lossesMax = 3
	// unthrottledMax is how long a copy may be seen without its throttle, although that is set again and again.
	unthrottledMax = 10 * time.Second

	reasonOffline   = "PARTITIONS_OFFLINE"
	reasonPlacement = "NO_PLACEMENT"
)

// facts is what one round has learnt of the cluster.
type facts struct {
	*View
	now time.Time
	// configs has the values that are set on each resource itself. A resource that has not told is absent, and unread
	// says why.
	configs map[resource]map[string]string
	unread  map[resource]error
}

// memory is what earlier rounds have established, and what the call wants.
type memory struct {
	flights  []*flight
	settings []setting
	// writes has the last value that this call has sent for each config, and restored the settings that it has put back.
	writes   map[configKey]write
	restored map[configKey]setting
	// refused has Kafka's refusals to set a config, and unrestorable its refusals to put one back.
	refused, unrestorable map[configKey]error
	// losses counts the rounds that have found a config of ours taken away.
	losses int
	// rate is the throttle in bytes per second, and cordons are the brokers that are to be cordoned.
	rate    int64
	cordons []int32
	// racks are those of the brokers that were up when the plan was made.
	racks map[int32]string
	// needsWholeISR says that Kafka has been seen not to end a move while a replica that stays is offline.
	needsWholeISR bool
	// endingSince is zero until the call begins to cancel its moves and to put the configs back.
	endingSince time.Time
}

func (m *memory) isEnding() bool { return !m.endingSince.IsZero() }

// flight is one move in the window.
type flight struct {
	Move
	// topicID is "" for a move from the journal of a release that wrote none.
	topicID string
	// isSent says that this call or an earlier one may have asked for the move. isStarted says that the controller has
	// had it, and hasEnded that it no longer does.
	isSent, isStarted, hasEnded bool
	// wentOn is when nothing was last seen in its way, and throttled when its throttle was last not seen missing.
	wentOn, throttled time.Time
	// dirs has the log directory that was chosen on each target.
	dirs map[int32]string
	// refusal is Kafka's last answer to the start, and cancelRefusal that to the cancellation.
	refusal, cancelRefusal error
	// givenUp is why the move is being cancelled.
	givenUp *cause
	gain    gain
}

// cause is why a move is not made.
type cause struct {
	Finding
	// isLasting says that the same move would fail again, whereas a plan can see the other causes for itself.
	isLasting bool
	// isWholeISR marks the cause of offlineStayer.
	isWholeISR bool
}

func passingCause(code, object, message, remedy string) *cause {
	return &cause{Finding: Finding{Code: code, Severity: SeverityError, Object: object, Message: message, Remedy: remedy}}
}

func lastingCause(code, object, message, remedy string) *cause {
	c := passingCause(code, object, message, remedy)
	c.isLasting = true
	return c
}

// causeOf is the lasting cause for an error of a request.
func causeOf(object string, err error) *cause {
	r := client.AsRefusal(Worded(err))
	if r == nil {
		return lastingCause(reasonUnknown, object, err.Error(), "repeat the command")
	}
	return lastingCause(r.Reason, object, r.Message, r.Advice)
}

var (
	causeChanged = passingCause("STALE_REVISION", "cluster", "it has changed since the plan", "repeat the command")
	causeEnding  = passingCause("OPERATION_CANCELLED", "cluster", "the call has ended", "repeat the command")
)

// action is what a move needs next.
type action int

const (
	await   action = iota
	start          // reassign the partition
	elect          // its replicas are as wanted, and the first is to lead
	finish         // it is done
	drop           // it is not under way, and will not be made
	abandon        // it is under way, and is to be cancelled
	strand         // it is to be cancelled, but that would harm or is refused; it keeps its throttle
	yield          // somebody else has begun, cancelled or replaced it
)

// ruling is the decision about one move.
type ruling struct {
	*flight
	action action
	// cause goes with drop, abandon and strand. With await it is what the move waits for in vain, if anything.
	cause *cause
	// goesOn says that nothing is in the move's way, and isUnthrottled that it copies without its throttle.
	goesOn, isUnthrottled bool
	// chosen are the log directories for a start.
	chosen map[int32]string
}

// kind says which requests a step sends.
type kind int

const (
	waitStep kind = iota
	cancelStep
	configureStep
	startStep
	electStep
	doneStep // nothing is left to do
)

// step is the decision of one round. Of all that rulings and changes ask for, only what kind names is sent. The next
// round decides about the rest, on new facts.
type step struct {
	kind    kind
	rulings []ruling
	changes []change
	// stop ends the call instead.
	stop error
}

func (s step) with(actions ...action) []ruling {
	return xslices.Filter(s.rulings, func(r ruling) bool { return slices.Contains(actions, r.action) })
}

func movesOf(rulings []ruling) []Move {
	return xslices.Map(rulings, func(r ruling) Move { return r.Move })
}

// decide is a function of its arguments alone, and changes neither.
func decide(f facts, m *memory) step {
	var s step
	disks := newLedger(f.View, m.flights)
	for _, move := range m.flights {
		s.rulings = append(s.rulings, rule(f, m, disks, move))
	}
	var isWaitingForConfigs bool
	s.changes, isWaitingForConfigs = reconcile(f, m, movesOf(s.with(await, start, abandon, strand)))
	if !m.isEnding() {
		s.stop = reasonToStop(f, m, s)
	}
	isUrgent := func(c change) bool { return c.isLoss || c.Name == cordonedDirs && !c.isRestore }
	isUnthrottled := func(r ruling) bool { return r.isUnthrottled }
	// What harms now comes first. A start comes before other configs, so that the links stay busy.
	switch {
	case len(s.with(abandon)) > 0:
		s.kind = cancelStep
	case slices.ContainsFunc(s.changes, isUrgent), len(s.changes) > 0 && slices.ContainsFunc(s.rulings, isUnthrottled):
		s.kind = configureStep
	case len(s.with(start)) > 0:
		s.kind = startStep
	case len(s.changes) > 0:
		s.kind = configureStep
	case len(s.with(elect)) > 0:
		s.kind = electStep
	case len(s.with(await)) == 0 && !isWaitingForConfigs:
		s.kind = doneStep
	}
	return s
}

// reasonToStop finds another tool at work.
func reasonToStop(f facts, m *memory, s step) error {
	var others findings
	others.foreign(f.View, movesOf(s.with(await, abandon, strand)))
	if len(others) > 0 {
		return Blocked("stopped", others)
	}
	if yielded := movesOf(s.with(yield)); len(yielded) > 0 {
		return refuse(adminv1.Refusal_PRECONDITION, reasonConflict,
			"stopped: another tool has cancelled or replaced the move of "+some(xslices.Map(yielded, Move.String)),
			"find out which one, and repeat the command when it is done")
	}
	const advice = "pause what manages these configs, such as a topic operator, and repeat the command"
	if lost, isLost := xslices.Find(s.changes, func(c change) bool { return c.isLoss }); isLost && m.losses >= lossesMax {
		return refuse(adminv1.Refusal_PRECONDITION, reasonConflict,
			fmt.Sprintf("stopped: somebody has taken throttles or cordons away %d times, last %s", m.losses+1, lost), advice)
	}
	for _, r := range s.with(await) {
		if r.isUnthrottled && f.now.Sub(r.throttled) >= unthrottledMax {
			return refuse(adminv1.Refusal_PRECONDITION, reasonConflict,
				"stopped: the throttle of "+r.String()+" is taken away as soon as it is set", advice)
		}
	}
	return nil
}

// rule decides about one move. A broker's metadata may lag, so a state that fits no stage of it counts only after
// grace.
func rule(f facts, m *memory, disks *ledger, move *flight) ruling {
	r := ruling{flight: move}
	p := find(f.Partitions, move.PartitionID)
	if f.isAnotherTopic(move.Topic, move.topicID) {
		p = nil
	}
	isLate := f.now.Sub(move.wentOn) >= grace
	isMoving := f.isMoving(move.Move)
	// The metadata lists the replicas from before and after a move together until it has learnt of the move's end.
	added := adding(move.Move)
	showsBoth := p != nil && len(added) > 0 && isSameSet(p.Replicas, slices.Concat(move.From, added))
	switch {
	case p == nil && isMoving && move.isStarted && !isLate:
		r.action = await // The controller has the topic, so this broker lags.
	case p == nil:
		r.action, r.cause = drop, causeChanged
	case isMoving && (!move.isSent || move.hasEnded):
		r.action = yield // Another tool has chosen the same target.
	case isMoving:
		return ruleUnderWay(f, m, disks, move, p)
	case slices.Equal(p.Replicas, move.To):
		r.action = finish
		if p.Leader != move.To[0] && slices.Contains(p.ISR, move.To[0]) && !isLate && !m.isEnding() {
			r.action = elect
		}
	case move.givenUp != nil:
		r.action, r.cause = drop, move.givenUp
	case m.isEnding():
		r.action, r.cause = drop, causeEnding
	case move.isStarted && isLate:
		r.action = yield
	case move.isStarted, showsBoth && !isLate:
		r.action = await
	default:
		return ruleWaiting(f, m, disks, move, p)
	}
	return r
}

// ruleUnderWay decides about a move that the controller has.
func ruleUnderWay(f facts, m *memory, disks *ledger, move *flight, p *planner.Partition) ruling {
	throttle := inspectThrottle(f, m, move.Move)
	obstacle := obstacleOf(f.View, move.Move, p)
	if isCopied := len(without(adding(move.Move), p.ISR)) == 0; isCopied && obstacle == nil {
		obstacle = offlineStayer(f.View, move.Move, p)
	}
	r := ruling{flight: move, action: abandon, isUnthrottled: throttle.isMissing}
	switch {
	case move.givenUp != nil:
		r.cause = move.givenUp
	case m.isEnding():
		r.cause = causeEnding
	case disks.overfull[move.PartitionID] != nil:
		r.cause = disks.overfull[move.PartitionID]
	case throttle.refused != nil:
		r.cause = throttle.refused
	case obstacle != nil && f.now.Sub(move.wentOn) >= grace:
		r.cause = obstacle
	default:
		r.action, r.cause, r.goesOn = await, obstacle, obstacle == nil
		return r
	}
	if harm := harmOfCancelling(move, p); harm != nil {
		r.action, r.cause = strand, harm
	}
	return r
}

// obstacleOf is what keeps a copy from going on, if it is a broker or a disk that has failed.
func obstacleOf(v *View, m Move, p *planner.Partition) *cause {
	for _, id := range adding(m) {
		if v.isDown(id) {
			return passingCause(reasonUnreachable, brokerResource(id).String(), "it is down", "start it, and repeat the command")
		}
		failed, hasFailed := xslices.Find(v.Dirs[id], func(d LogDir) bool { return d.IsFailed })
		if hasFailed && v.dirOf(id, m.PartitionID) < 0 && slices.Contains(p.Replicas, id) {
			return lastingCause(reasonUnknown, brokerResource(id).String(), failedDir(failed), replaceDisk)
		}
	}
	if p.Leader < 0 {
		return passingCause(reasonOffline, "partition "+m.String(), "it has no leader to copy from",
			"start one of the brokers "+some(xslices.Map(m.From, number))+", and repeat the command")
	}
	return nil
}

// offlineStayer names a broker that keeps its replica in a move, and cannot bring it in sync. Older releases of Kafka
// end no such move. No request tells whether the controller is one of them, so a call learns it from its first move.
func offlineStayer(v *View, m Move, p *planner.Partition) *cause {
	for _, id := range without(m.To, slices.Concat(adding(m), p.ISR)) {
		hasFailed := slices.ContainsFunc(v.Dirs[id], func(d LogDir) bool { return d.IsFailed })
		// One that is out of sync and does not tell of its disks may have lost one.
		isOffline := v.isDown(id) || v.Dirs[id] == nil || hasFailed && v.dirOf(id, m.PartitionID) < 0
		if len(adding(m)) > 0 && isOffline {
			c := lastingCause(reasonNotInSync, brokerResource(id).String(),
				"its replicas are offline or it does not answer, and this Kafka ends no move of a partition that keeps one of them",
				"bring it back, or decommission it too, and repeat the command")
			c.isWholeISR = true
			return c
		}
	}
	return nil
}

// harmOfCancelling is nil if the former replicas can do without the new ones. If none of them is in sync, Kafka either
// refuses or holds an unclean election, which loses records.
func harmOfCancelling(move *flight, p *planner.Partition) *cause {
	object := "partition " + move.String()
	if move.cancelRefusal != nil {
		return causeOf(object, move.cancelRefusal)
	}
	staying := len(without(p.ISR, adding(move.Move)))
	if staying > 0 && staying >= min(len(p.ISR), p.MinISR) {
		return nil
	}
	return lastingCause(reasonOffline, object,
		"its move cannot be cancelled while too few of its former replicas are in sync, so it keeps its throttle",
		"start the brokers "+some(xslices.Map(without(move.From, p.ISR), number))+", and then run `ister kafka cancel`")
}

// ruleWaiting decides about a move that has not started. All that its plan has relied on is checked again.
func ruleWaiting(f facts, m *memory, disks *ledger, move *flight, p *planner.Partition) ruling {
	r := ruling{flight: move, action: drop}
	hasChangedRack := func(id int32) bool {
		b, _ := f.Broker(id)
		planned, wasUp := m.racks[id]
		return wasUp && !b.Down && b.Rack != planned
	}
	if !slices.Equal(p.Replicas, move.From) || f.isBarred(move.Move) || slices.ContainsFunc(move.To, hasChangedRack) {
		r.cause = causeChanged
		return r
	}
	if r.cause = obstacleOf(f.View, move.Move, p); r.cause != nil {
		return r
	}
	if stayer := offlineStayer(f.View, move.Move, p); stayer != nil && m.needsWholeISR {
		r.cause = stayer
		return r
	}
	isLate := f.now.Sub(move.wentOn) >= grace
	if move.refusal != nil && (isLate || client.AsRefusal(move.refusal) != nil) {
		r.cause = causeOf("partition "+move.String(), move.refusal)
		return r
	}
	throttle := inspectThrottle(f, m, move.Move)
	if throttle.refused != nil {
		r.cause = throttle.refused
		return r
	}
	if r.cause = unknownOf(f.View, move.Move, p); r.cause == nil {
		var isCrowded bool
		r.chosen, isCrowded, r.cause = disks.reserve(move.Move, p.Bytes)
		if r.cause != nil {
			return r
		}
		if isCrowded {
			r.action, r.goesOn = await, true
			return r
		}
		r.cause = throttle.pending
	}
	switch {
	case r.cause == nil:
		r.action = start
	case !isLate:
		r.action = await
	}
	return r
}

// unknownOf is what a copy has to know before it starts, and does not.
func unknownOf(v *View, m Move, p *planner.Partition) *cause {
	for _, id := range adding(m) {
		if v.Dirs[id] == nil {
			return v.silenceOf(id)
		}
	}
	hasLog := func(id int32) bool { return v.dirOf(id, m.PartitionID) >= 0 }
	if len(adding(m)) > 0 && !slices.ContainsFunc(p.ISR, hasLog) {
		c := v.silenceOf(p.Leader)
		c.Message = "the size of " + m.String() + " is unknown, since " + c.Message
		return c
	}
	return nil
}
