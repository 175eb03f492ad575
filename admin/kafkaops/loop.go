package kafkaops

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// drive runs rounds until nothing is left to do: the moves of the window are over, or, in a call that ends, they are
// cancelled and the configs are put back. It returns the last round's facts and step.
func (r *run) drive(ctx context.Context) (f facts, s step, _ error) {
	for acted := time.Now(); ; {
		var hasFailed bool
		err := insist(ctx, func() (err error) {
			if hasFailed && r.isEnding() {
				err = r.claim(ctx, nil) // What has failed may be the journal.
			}
			if err == nil {
				f, s, err = r.round(ctx)
			}
			hasFailed = err != nil
			if r.isEnding() && r.journal.isLost.Load() {
				return errAgain
			}
			return err
		})
		hasFreedRoom := len(s.with(finish, drop, strand)) > 0 && r.window.hasWaiting()
		if err != nil || s.kind == doneStep && !r.window.hasWaiting() {
			return f, s, err
		}
		if s.kind != waitStep || hasFreedRoom {
			acted = time.Now()
		}
		if err := sleep.For(ctx, min(max(time.Since(acted)/10, pollFirst), pollLast)); err != nil {
			return f, s, err
		}
	}
}

// round gathers the facts, decides, and takes one step. It can be repeated after any error.
func (r *run) round(ctx context.Context) (facts, step, error) {
	for _, m := range r.window.admit() {
		r.enter(m, r.topicIDs[m.Topic])
	}
	r.keepPace(time.Now())
	f, err := r.gather(ctx)
	if err != nil {
		return f, step{}, err
	}
	s := decide(f, &r.memory)
	r.remember(f, s)
	if s.stop != nil {
		return f, s, s.stop
	}
	line := r.state.Progress
	if !r.isEnding() && r.total > 0 {
		r.tell(r.progress(f, s))
	}
	switch s.kind {
	case cancelStep:
		err = r.cancel(ctx, f.View, s.with(abandon))
	case configureStep:
		err = r.configure(ctx, f, s.changes)
	case startStep:
		err = r.start(ctx, f.View, s.with(start))
	case electStep:
		err = r.elect(ctx, s.with(elect))
	default:
		if r.state.Progress != line {
			err = r.save(ctx)
		}
	}
	return f, s, err
}

// enter puts a move into the window. The journal gets it just before the request that starts it.
func (r *run) enter(m Move, topicID string) *flight {
	now := time.Now()
	move := &flight{Move: m, topicID: topicID, wentOn: now, throttled: now}
	r.flights = append(r.flights, move)
	return move
}

// gather reads all that a decision relies on: the partitions in the window, the disks of their brokers, and every
// config that is or should be ours.
func (r *run) gather(ctx context.Context) (f facts, err error) {
	moves := xslices.Map(r.flights, func(move *flight) Move { return move.Move })
	topics := xslices.Map(r.settings, func(s setting) string { return s.Topic })
	f.View, err = r.kafka.lookAtMoves(ctx, moves, without(topics, []string{""}))
	if err != nil {
		return f, err
	}
	keys := xslices.Map(wantsOf(f.View, &r.memory, moves), func(w want) configKey { return w.configKey })
	for _, s := range r.settings {
		if s.isList() || r.isEnding() && !f.isDown(s.Broker) {
			keys = append(keys, s.configKey)
		}
	}
	f.configs, f.unread, err = r.kafka.configs(ctx, keys)
	f.now = time.Now()
	return f, err
}

// remember takes over what a round has established, whether or not its step succeeds.
func (r *run) remember(f facts, s step) {
	for key, w := range r.writes {
		if now, isKnown := f.value(key); isKnown && w.value != nil && key.covers(now, *w.value) {
			w.isSeen = true
			r.writes[key] = w
		}
	}
	r.flights = nil
	for _, ruled := range s.rulings {
		if ruled.action == finish || ruled.action == drop || ruled.action == yield {
			r.land(f, ruled)
			continue
		}
		r.flights = append(r.flights, ruled.flight)
		ruled.isStarted = ruled.isStarted || f.isMoving(ruled.Move)
		ruled.hasEnded = ruled.hasEnded || ruled.isStarted && !f.isMoving(ruled.Move)
		if ruled.goesOn {
			ruled.wentOn = f.now
		}
		if !ruled.isUnthrottled {
			ruled.throttled = f.now
		}
		if ruled.action == abandon || ruled.action == strand {
			r.needsWholeISR = r.needsWholeISR || ruled.cause.isWholeISR
			ruled.givenUp = cmp.Or(ruled.givenUp, ruled.cause)
		}
		if ruled.action == strand {
			r.window.release(ruled.PartitionID)
		}
		ruled.gain.observe(f, ruled.Move)
	}
}

// land takes a move out of the window.
func (r *run) land(f facts, ruled ruling) {
	r.window.release(ruled.PartitionID)
	delete(r.reverted, ruled.PartitionID)
	if ruled.isStarted && !f.isAnotherTopic(ruled.Topic, ruled.topicID) {
		r.factors[ruled.PartitionID] = factor{len(ruled.To), f.TopicIDs[ruled.Topic], f.now}
	}
	if ruled.action == finish {
		if !isTransient(ruled.Topic) {
			r.state.Done++
		}
		p := find(f.Partitions, ruled.PartitionID)
		if p.Leader != ruled.To[0] && slices.Contains(p.ISR, ruled.To[0]) && !r.isEnding() {
			r.found.add(SeverityWarning, reasonUnknown, "partition "+ruled.String(),
				fmt.Sprintf("Kafka has not made broker %d its leader", ruled.To[0]), "see the controller's log")
		}
		return
	}
	r.isStale = true
	if ruled.givenUp != nil {
		r.reverted[ruled.PartitionID] = ruled.Move
	}
	if ruled.cause != nil && ruled.cause.isLasting {
		r.failed[moveName(ruled.Move)] = ruled.cause.Finding
	}
	if !r.isEnding() {
		r.lostTargets = append(r.lostTargets, xslices.Filter(adding(ruled.Move), f.isDown)...)
	}
}

// moveName is the same for moves that would fail for the same cause.
func moveName(m Move) string {
	return fmt.Sprint(m.PartitionID, slices.Sorted(slices.Values(adding(m))))
}

func (r *run) start(ctx context.Context, v *View, rulings []ruling) error {
	dirs := map[int32]map[partitionID]string{}
	replicas := map[partitionID][]int32{}
	for _, ruled := range rulings {
		replicas[ruled.PartitionID], ruled.dirs = ruled.To, ruled.chosen
		for id, path := range ruled.chosen {
			// For a log that is there, as one of a cancelled move may be, the request would begin a copy between disks.
			if len(v.Dirs[id]) == 1 || v.dirOf(id, ruled.PartitionID) >= 0 {
				continue
			}
			if dirs[id] == nil {
				dirs[id] = map[partitionID]string{}
			}
			dirs[id][ruled.PartitionID] = path
		}
	}
	for _, id := range slices.Sorted(maps.Keys(dirs)) {
		// If a broker refuses, the next round judges the directory that it has chosen by itself.
		if err := r.kafka.preferDirs(ctx, id, dirs[id]); isTransientError(err) {
			return err
		}
	}
	// The journal announces the moves first. Those that the request then leaves out are not ours.
	unsent := xslices.Filter(rulings, func(ruled ruling) bool { return !ruled.isSent })
	for _, ruled := range unsent {
		ruled.isSent = true
	}
	answers, err := r.reassign(ctx, v, replicas)
	for _, ruled := range unsent {
		_, ruled.isSent = replicas[ruled.PartitionID]
	}
	for _, ruled := range rulings {
		refusal, isAnswered := answers[ruled.PartitionID]
		ruled.refusal = refusal
		if isAnswered && refusal == nil {
			ruled.isStarted, ruled.wentOn = true, time.Now()
		}
	}
	return err
}

func (r *run) cancel(ctx context.Context, v *View, rulings []ruling) error {
	replicas := map[partitionID][]int32{}
	for _, ruled := range rulings {
		replicas[ruled.PartitionID] = nil
	}
	answers, err := r.reassign(ctx, v, replicas)
	for _, ruled := range rulings {
		refusal, isAnswered := answers[ruled.PartitionID]
		ruled.cancelRefusal = refusal
		ruled.hasEnded = isAnswered && refusal == nil
	}
	return err
}

// reassign leaves out the partitions whose reassignment is no longer as in v. Kafka has no conditional request, so this
// is read last: another tool's move is overwritten only if it begins between these two requests. Afterwards replicas has
// only the partitions that may have been sent.
func (r *run) reassign(ctx context.Context, v *View, replicas map[partitionID][]int32) (map[partitionID]error, error) {
	now := &View{Moving: map[partitionID][]int32{}}
	err := r.save(ctx)
	if err == nil {
		err = r.kafka.readMoves(ctx, now)
	}
	if err != nil {
		clear(replicas)
		return nil, err
	}
	maps.DeleteFunc(replicas, func(id partitionID, _ []int32) bool { return !isSameSet(now.Moving[id], v.Moving[id]) })
	if len(replicas) == 0 {
		return nil, nil
	}
	return r.kafka.reassign(ctx, replicas)
}

func (r *run) elect(ctx context.Context, rulings []ruling) error {
	if err := r.save(ctx); err != nil {
		return err
	}
	return r.kafka.elect(ctx, xslices.Map(rulings, func(ruled ruling) partitionID { return ruled.PartitionID }))
}

// warn tells of something at once, and again in the result.
func (r *run) warn(code, object, message, remedy string) {
	r.found.add(SeverityWarning, code, object, message, remedy)
	r.tell(object + ": " + message)
}
