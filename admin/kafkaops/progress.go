package kafkaops

import (
	"fmt"
	"slices"
	"time"

	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// gain is how one copy gets on.
type gain struct {
	// left is the bytes that the targets lack, and copied those that they have.
	left, copied int64
	// leftLeast is the least that was left, as first seen at gained, when they had copiedThen. gained is zero until the
	// copy is seen under way.
	leftLeast, copiedThen int64
	gained                time.Time
	// size is the partition's at the last look. grown is what producers have added since began; retention takes nothing
	// from it.
	size, grown int64
	began       time.Time
	// leader sends what is written to so many followers, the targets among them.
	leader    int32
	followers int
}

func (g *gain) observe(f facts, m Move) {
	p := find(f.Partitions, m.PartitionID)
	if p == nil {
		return
	}
	if g.began.IsZero() {
		g.began = f.now
	}
	if g.size > 0 { // A size that is unknown is 0 too.
		g.grown += max(0, p.Bytes-g.size)
	}
	g.size, g.leader, g.followers = p.Bytes, p.Leader, len(m.From)-1+len(adding(m))
	g.left, g.copied = 0, 0
	for _, id := range adding(m) {
		copied := f.copied(id, m.PartitionID)
		g.left += max(0, p.Bytes-copied)
		g.copied += copied
	}
	if f.isMoving(m) && (g.gained.IsZero() || g.left < g.leftLeast) {
		g.leftLeast, g.copiedThen, g.gained = g.left, g.copied, f.now
	}
}

func (g *gain) isStalled(now time.Time) bool {
	return !g.gained.IsZero() && now.Sub(g.gained) >= stallAfter
}

// speed is the bytes per second that have arrived since the copy last gained.
func (g *gain) speed(now time.Time) float64 {
	return float64(g.copied-g.copiedThen) / now.Sub(g.gained).Seconds()
}

// busiestWrites is the most bytes per second that producers make one broker send or receive for the partitions that are
// copied. Kafka counts them towards the throttle.
func busiestWrites(flights []*flight, now time.Time) (most int64) {
	sent, received := map[int32]int64{}, map[int32]int64{}
	for _, move := range flights {
		g := move.gain
		if g.grown == 0 || len(adding(move.Move)) == 0 {
			continue
		}
		written := int64(float64(g.grown) / max(now.Sub(g.began), slowEvery).Seconds())
		sent[g.leader] += written * int64(g.followers)
		most = max(most, sent[g.leader])
		for _, id := range adding(move.Move) {
			received[id] += written
			most = max(most, received[id])
		}
	}
	return most
}

// keepPace sets the rate by what the operator asks for, and by how the clients and the copies fare.
func (r *run) keepPace(now time.Time) {
	if asked := r.journal.askedRate.Load(); asked > 0 && asked != r.pace.most {
		r.pace = pace{most: asked, rate: asked, changed: now}
	}
	isStalled := slices.ContainsFunc(r.flights, func(move *flight) bool { return move.gain.isStalled(now) })
	r.pace.least = writesFactor * busiestWrites(r.flights, now)
	r.pace.observe(now, !r.isEnding() && r.options.Suffers != nil && r.options.Suffers(), isStalled)
	r.rate = r.pace.rate
}

// progress is the line that tells how the moves stand.
func (r *run) progress(f facts, s step) string {
	waiting := s.with(await, start)
	left := r.window.waitingBytes()
	for _, ruled := range waiting {
		left += ruled.gain.left
	}
	line := fmt.Sprintf("%d of %d moves done", r.state.Done, r.total)
	if left > 0 {
		line += fmt.Sprintf("; %s left, at up to %s/s", size(left), size(r.rate))
	}
	isHeldUp := func(ruled ruling) bool { return ruled.cause != nil && f.now.Sub(ruled.wentOn) >= lagMax }
	if held, isHeld := xslices.Find(waiting, isHeldUp); isHeld {
		return line + "; waiting for " + held.cause.Object + ": " + held.cause.Message
	}
	hasStalled := func(ruled ruling) bool { return ruled.gain.isStalled(f.now) }
	if stalled, isStalled := xslices.Find(waiting, hasStalled); isStalled {
		return line + "; " + diagnoseStall(f, &r.memory, stalled.flight)
	}
	if lowered, isLowered := loweredRate(f, &r.memory, movesOf(waiting)); isLowered {
		return line + "; " + lowered
	}
	if r.pace.rate < r.pace.most {
		line += "; slowed down, since the proof's traffic has suffered"
	}
	return line
}

// loweredRate names a rate of the moves that somebody has set below ours.
func loweredRate(f facts, m *memory, moves []Move) (string, bool) {
	for _, w := range wantsOf(f.View, m, moves) {
		now, _ := f.value(w.configKey)
		if s, isOurs := m.setting(w.configKey); isOurs && s.isLowered(now, w.value) {
			return fmt.Sprintf("somebody has lowered %s to %s, which stays", w.configKey, *now), true
		}
	}
	return "", false
}

// diagnoseStall says why a copy has gained nothing for stallAfter, although its brokers are up.
func diagnoseStall(f facts, m *memory, move *flight) string {
	targets := adding(move.Move)
	brokers := "broker " + some(xslices.Map(targets, number))
	if id, isSilent := xslices.Find(targets, func(id int32) bool { return f.Dirs[id] == nil }); isSilent {
		return fmt.Sprintf("the copy of %s cannot be followed: broker %d: %s", move.Move, id, f.silenceOf(id).Message)
	}
	if p := find(f.Partitions, move.PartitionID); p != nil && len(without(targets, p.ISR)) == 0 {
		if behind := without(move.To, p.ISR); len(behind) > 0 {
			return fmt.Sprintf("%s is copied, and Kafka ends its move once broker %s is in sync too",
				move.Move, some(xslices.Map(behind, number)))
		}
	}
	if move.gain.left == 0 {
		return fmt.Sprintf("%s has all of %s, but has not joined its ISR: see the logs of its leader and of the controller",
			brokers, move.Move)
	}
	if lowered, isLowered := loweredRate(f, m, []Move{move.Move}); isLowered {
		return fmt.Sprintf("the copy of %s does not gain: %s", move.Move, lowered)
	}
	// The copies that share a broker with this one share its throttle.
	sharing := xslices.Count(m.flights, func(other *flight) bool {
		isShared := len(without(other.To, move.To)) < len(other.To) || len(without(other.From, move.From)) < len(other.From)
		return isShared && f.isMoving(other.Move)
	})
	share := float64(m.rate) / float64(max(1, sharing))
	// Kafka sends a whole fetch, of a MiB by default, and then pauses until the average is below the throttle again.
	isOneFetchEnough := share*stallAfter.Seconds() < 2<<20
	speed := move.gain.speed(f.now)
	switch {
	case speed >= share/2, isOneFetchEnough, busiestWrites(m.flights, f.now) >= m.rate:
		return fmt.Sprintf("the copy of %s does not gain at this throttle: raise it with `ister kafka throttle`", move.Move)
	case move.gain.copied == move.gain.copiedThen:
		return fmt.Sprintf("%s fetches nothing of %s: see its log, and whether it reaches the partition's leader",
			brokers, move.Move)
	}
	return fmt.Sprintf("the copy of %s does not gain, and is far below the throttle: "+
		"look at the disks, the network and num.replica.fetchers of %s", move.Move, brokers)
}
