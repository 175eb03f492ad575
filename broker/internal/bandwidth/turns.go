package bandwidth

import (
	"math"
	"time"
)

const (
	// TurnMin and turnMax bound the bytes of one turn. A turn has at least one batch.
	TurnMin, turnMax = 8 << 10, 64 << 20
	// A round may take turnBases times as long as one of the least turn, and turnSlack more.
	turnBases, turnSlack = 3, 10 * time.Millisecond
	// A flow that waits for its turns needs no large ones, and each is a burst that clients queue behind. They shrink
	// until it waits for one part in waitFraction of a round, and waitSlack.
	waitFraction, waitSlack = 10, 2 * time.Millisecond
	// That also slows their growth. So it is half a round once promptRun turns in a row have not waited.
	promptRun = 5
	// turnLongest bounds a turn by the allowance of so much time.
	turnLongest = time.Second

	// Unused allowance is saved for savedMax, which makes up for late timers.
	savedMax = 10 * time.Millisecond
	// A flow that waits looks again within these times, since the allowance changes.
	recheckMin, recheckMax = 2 * time.Millisecond, 100 * time.Millisecond
)

// turns is a token bucket whose counts only grow. A flow goes on when all has been earned that was spent up to its
// previous turn. So flows take turns, without a queue that one of them could block.
type turns struct {
	earned, spent float64
	settledAt     time.Time
}

// Flow is background work with one response under way at a time: a follower's session, a consumer's connection or an
// upload. The zero value has had no turn.
type Flow struct {
	ticket float64
	// The latest turn: when it was, how large it was allowed to be, and how large it was.
	sentAt     time.Time
	size, sent int
	granted    int // by the latest call of Turn
	prompt     int // turns in a row for which it has not waited
	// round is the time from the latest turn until the flow asked again, and base the same where no bytes queue.
	round, base time.Duration
	isAway      bool
}

func (b *Budget) settle(now time.Time) {
	t, d := &b.turns, &b.sent
	seconds := now.Sub(t.settledAt).Seconds()
	t.settledAt = now
	if d.limit == 0 || !b.HasWriters(now) {
		t.earned = t.spent
		return
	}
	t.earned = min(t.earned+d.allowance()*seconds, t.spent+d.allowance()*savedMax.Seconds())
}

// Turn is how many bytes a flow may send now. If that is 0, it asks again after wait.
func (b *Budget) Turn(now time.Time, f *Flow) (bytes int, wait time.Duration) {
	b.settle(now)
	f.noteReturn(now)
	if f.ticket == 0 {
		f.ticket = b.turns.spent // A new flow waits for those that were there.
	}
	d := &b.sent
	if missing := f.ticket - b.turns.earned; missing > 0 {
		d.heldAt = now
		seconds := missing / d.allowance()
		return 0, min(max(time.Duration(seconds*float64(time.Second)), recheckMin), recheckMax)
	}
	f.granted = f.nextSize(now, d.slack())
	if !b.HasWriters(now) {
		return math.MaxInt32, 0
	}
	// Where the queues of clients make each round long, small turns would not reach the floor.
	isUnspent := b.turns.earned > b.turns.spent && d.rates[Background] < d.floor()
	if isUnspent && max(d.queue, d.waits.pressure) > 1 {
		bytes = int(2 * d.floor() * min(f.round, turnLongest).Seconds())
	}
	if most := max(TurnMin, d.allowance()*turnLongest.Seconds()); d.limit > 0 && float64(f.granted) > most {
		d.heldAt = now
		f.granted = int(most)
	}
	return max(bytes, f.granted), 0
}

// Took ends a turn in which a flow has sent so many bytes of background work.
func (b *Budget) Took(now time.Time, f *Flow, bytes int) {
	if bytes == 0 {
		return
	}
	b.sent.open.bytes[Background] += float64(bytes)
	b.turns.spent += float64(bytes)
	b.settle(now) // What was sent without a limit is no debt.
	prompt := f.prompt + 1
	if waited := now.Sub(f.sentAt) - f.round; waited > waitSlack {
		prompt = 0
	}
	*f = Flow{ticket: b.turns.spent, sentAt: now, size: f.granted, sent: bytes, prompt: prompt, base: f.base, isAway: true}
}

// noteReturn measures the base. A flow whose rounds have become longer shrinks to the least turn, and measures anew.
func (f *Flow) noteReturn(now time.Time) {
	if !f.isAway {
		return
	}
	f.round = now.Sub(f.sentAt)
	if f.size <= TurnMin || f.round < f.base {
		f.base = f.round
	}
	f.isAway = false
}

// nextSize is what the flow's latest rate carries in turnBases and turnSlack. So turns grow where latency takes the
// time, and stay small where bandwidth does, even before the broker knows a limit.
//
// The slack of a light load adds to that time. On busy processors one quick round sets a base that the others miss
// whatever their size, and turns would shrink to a single batch.
func (f *Flow) nextSize(now time.Time, slack time.Duration) int {
	cycle := max(now.Sub(f.sentAt), time.Microsecond)
	wait := f.round / 2
	if f.prompt < promptRun {
		wait = min(wait, f.round/waitFraction+slack)
	}
	wanted := min(turnBases*f.base+turnSlack+slack, f.round+wait+waitSlack)
	factor := min(2, float64(wanted)/float64(cycle))
	from := min(f.size, 2*f.sent) // Whole batches may fill only half of a turn.
	return min(max(int(factor*float64(from)), TurnMin), turnMax)
}
