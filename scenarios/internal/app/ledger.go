package app

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/scenarios/internal/effect"
	"github.com/ister-mq/ister/scenarios/internal/intercept"
)

// A partition may have windowMin inputs outstanding, and as many more as the program finished in the last windowSpan.
// So a slow program has little to catch up on after a fault.
//
// A copy that finishes nothing may be waiting for a full batch, so its windows grow by one each windowGrowEvery. What
// a window gains before its first progress it keeps. Later it gains only after windowIdle, which is longer than a
// rebalance, and only until the next progress.
const (
	windowMin       = 6
	windowSpan      = time.Second
	windowGrowEvery = 250 * time.Millisecond
	windowIdle      = 5 * time.Second
)

// ledger is all that is known of a program's work. Its lock is taken last, also under the proxy's.
type ledger struct {
	// partitions are those of the input topics. Inputs that are handed over have one, without a topic.
	partitions map[intercept.Partition]*partition
	tables     []string
	isCompared bool // outputs name no inputs, so deliveries are the program's progress

	mu         sync.Mutex
	evidence   effect.Evidence
	index      map[string]int // of an input, by id
	has        map[slot]int   // distinct outputs
	parts      map[part]bool
	open       map[int]bool         // inputs that lack outputs, and were or may still be acknowledged
	writtenOff map[int]bool         // open inputs that no wait but the last is for
	poison     []int                // inputs that the program cannot process, oldest first
	known      int                  // outputs that name an input
	progressAt map[string]time.Time // when a copy last finished an input
	// foreign reports an id that no input has and that is not the program's fault, since it is older than the run.
	foreign  func(id string) bool
	optional optional

	observed
}

// slot is where one input has its effects.
type slot struct{ input, target int }

type part struct {
	slot
	name string
}

// partition is the progress on one partition of an input topic. The ledger's lock guards it.
type partition struct {
	at            intercept.Partition
	queue         []int       // inputs that may have outputs, and that the program has not passed; oldest first
	finished      []time.Time // when inputs left the queue, within windowSpan
	window, extra int
	fastest       int    // the most inputs that it has finished within windowSpan
	owner         string // the copy that it was last delivered to; "" before the first delivery
	grownAt       time.Time
	movedAt       time.Time // when an input last left the queue
	last          int64     // offset after the last acknowledged input
	reached       int64     // offset after the last input that has an output
}

// newLedger is for topics with so many partitions.
func newLedger(counts map[string]int) *ledger {
	l := &ledger{
		partitions: map[intercept.Partition]*partition{}, index: map[string]int{}, has: map[slot]int{},
		parts: map[part]bool{}, open: map[int]bool{}, writtenOff: map[int]bool{}, progressAt: map[string]time.Time{},
		foreign: func(string) bool { return false }, observed: newObserved(),
		optional: optional{records: map[int]*kgo.Record{}, resent: map[int]bool{}},
	}
	for topic, count := range counts {
		for index := range int32(count) {
			at := intercept.Partition{Topic: topic, Index: index}
			l.partitions[at] = &partition{at: at, window: windowMin}
		}
	}
	return l
}

func (l *ledger) partitionOf(in *effect.Input) *partition {
	return l.partitions[intercept.Partition{Topic: in.Topic, Index: in.Partition}]
}

// hasRoom reports whether a partition's window allows another input.
func (l *ledger) hasRoom(at intercept.Partition) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	p, now := l.advance(l.partitions[at]), time.Now()
	for len(p.finished) > 0 && now.Sub(p.finished[0]) > windowSpan {
		p.finished = p.finished[1:]
	}
	p.fastest = max(p.fastest, len(p.finished))
	if len(p.queue) < p.window+p.extra+len(p.finished) {
		return true
	}
	stillSince := cmp.Or(p.movedAt, l.evidence.Inputs[p.queue[0]].At)
	switch idle, grown := now.Sub(l.progressAt[p.owner]), now.Sub(p.grownAt); {
	case grown < windowGrowEvery:
	case p.movedAt.IsZero() && idle > windowSpan:
		p.window, p.grownAt = p.window+1, now
	case idle > windowIdle:
		p.widen(now)
	case !l.tellsProgress() && min(grown, now.Sub(stillSince)) > windowSpan:
		// It may have dropped the whole window, which only the output of one more input can show.
		p.widen(now)
	}
	return false
}

// widen makes room for one more input. A program that has stopped at full speed has a queue far beyond its window, and
// to grow past that one by one would take longer than a stall timeout. A slow program's queue earns it no such room.
func (p *partition) widen(now time.Time) {
	beyond := len(p.queue) - p.window - len(p.finished)
	p.extra = max(p.extra, min(beyond, p.fastest)) + 1
	p.grownAt = now
}

// advance takes the inputs that the program has passed off a partition's queue. It needs mu.
func (l *ledger) advance(p *partition) *partition {
	passed := max(p.reached, l.committedOf(p.at))
	for len(p.queue) > 0 {
		if in := &l.evidence.Inputs[p.queue[0]]; in.Offset < 0 || in.Offset >= passed && !l.acknowledged[in.Position] {
			break
		}
		p.queue, p.finished, p.movedAt = p.queue[1:], append(p.finished, time.Now()), time.Now()
		p.extra, l.progressAt[p.owner] = 0, time.Now()
	}
	return p
}

// pass takes the inputs that a copy has skipped off their queues. They stay owed, but must leave room for the later
// ones, whose commit shows that they are lost.
func (l *ledger) pass(skipped []intercept.Span) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range skipped {
		if p := l.partitions[s.Partition]; p != nil {
			p.reached = max(p.reached, s.To)
		}
	}
}

// send notes an input before it is written, so that its output can never come first. It returns the input's index.
func (l *ledger) send(in input, outcome effect.Outcome) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	i := len(l.evidence.Inputs)
	l.evidence.Inputs = append(l.evidence.Inputs, effect.Input{
		Position: effect.Position{Topic: in.record.Topic, Partition: in.record.Partition, Offset: -1},
		ID:       in.id, Key: string(in.record.Key), At: time.Now(), Outcome: outcome, Want: in.want, Value: in.text,
	})
	if l.index[in.id] = i; in.isPoison {
		l.poison = append(l.poison, i)
	}
	if in.isPoison && in.want.Min == 0 {
		l.evidence.Inputs[i].Waiver = effect.Poison
	}
	if p := l.partitions[in.partition()]; outcome != effect.Aborted && in.want.Max != 0 {
		p.queue = append(p.queue, i)
		if in.want.Min > 0 {
			l.open[i] = true
		} else if !in.isPoison && !l.isCompared && l.evidence.HandedBy == "" {
			l.optional.records[i] = in.record
		}
	}
	return i
}

// sent notes the result of a write. After an error the input may or may not be in the log.
func (l *ledger) sent(i int, offset int64, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	in := &l.evidence.Inputs[i]
	p := l.partitionOf(in)
	if err != nil {
		l.release(i)
		return
	}
	if in.Offset = offset; in.Outcome == effect.Unknown {
		in.Outcome, p.last = effect.Acknowledged, max(p.last, offset+1)
	}
	if l.has[slot{i, 0}] > 0 {
		p.reached = max(p.reached, offset+1)
	}
}

// release stops waiting for an input. It needs mu.
func (l *ledger) release(i int) {
	p := l.partitionOf(&l.evidence.Inputs[i])
	p.queue = slices.DeleteFunc(p.queue, func(queued int) bool { return queued == i })
	delete(l.open, i)
}

// waive lets an input go without an output. It needs mu.
func (l *ledger) waive(i int, why effect.Waiver) {
	in := &l.evidence.Inputs[i]
	in.Want.Min, in.Waiver = 0, why
	l.release(i)
	delete(l.optional.records, i)
}

func (l *ledger) knows(id string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, known := l.index[id]
	return known
}

// awaits reports an input that lacks outputs, or that is in a dead-letter topic already.
func (l *ledger) awaits(id string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	i, known := l.index[id]
	return known && (l.open[i] || l.has[slot{i, effect.DeadLetter}] > 0)
}

// add notes more outputs.
func (l *ledger) add(outputs []effect.Output) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.addLocked(outputs)
}

// replace notes all outputs of a target anew.
func (l *ledger) replace(target int, outputs []effect.Output) {
	l.mu.Lock()
	defer l.mu.Unlock()
	others := slices.DeleteFunc(slices.Clone(l.evidence.Outputs), func(o effect.Output) bool { return o.Target == target })
	l.evidence.Outputs, l.known = nil, 0
	clear(l.has)
	clear(l.parts)
	l.addLocked(append(others, outputs...))
}

func (l *ledger) addLocked(outputs []effect.Output) {
	for _, out := range outputs {
		i, known := l.index[out.ID]
		if !known {
			if !l.foreign(out.ID) {
				l.evidence.Outputs = append(l.evidence.Outputs, out)
			}
			continue
		}
		if _, isResent := l.optional.resent[i]; isResent {
			l.optional.resent[i] = true
			continue
		}
		delete(l.optional.records, i)
		out.Text = ""
		l.evidence.Outputs = append(l.evidence.Outputs, out)
		l.known++
		at := slot{i, out.Target}
		if out.Part != "" {
			if l.parts[part{at, out.Part}] {
				continue
			}
			l.parts[part{at, out.Part}] = true
		}
		l.has[at]++
		if l.isComplete(i) {
			delete(l.open, i)
		}
		in := &l.evidence.Inputs[i]
		p := l.partitionOf(in)
		p.reached = max(p.reached, in.Offset+1)
	}
}

// isComplete needs mu.
func (l *ledger) isComplete(i int) bool {
	for target := range max(1, len(l.evidence.Targets)) {
		if l.has[slot{i, target}] < l.evidence.Inputs[i].Want.Min {
			return l.has[slot{i, effect.DeadLetter}] > 0
		}
	}
	return true
}

// debt is what the program still owes.
type debt struct {
	waiting int // inputs that it has not finished
	overdue int // inputs that it has moved past, and that lack outputs
}

// tellsProgress reports that the program tells Kafka which inputs it is done with. It needs mu.
func (l *ledger) tellsProgress() bool { return len(l.committed) > 0 || l.evidence.Shared }

// isPast reports that the program will not be delivered an input again. It needs mu.
func (l *ledger) isPast(in *effect.Input) bool {
	p := l.partitionOf(in)
	switch {
	case in.Offset < 0:
		return false
	case l.evidence.Shared:
		return l.acknowledged[in.Position]
	case l.tellsProgress():
		return in.Offset < l.committedOf(p.at)
	}
	return in.Offset < p.reached-1
}

// debtBefore is the debt on the first n inputs.
func (l *ledger) debtBefore(n int) debt {
	l.mu.Lock()
	defer l.mu.Unlock()
	d := debt{waiting: max(0, n-len(l.evidence.Inputs))}
	for i := range l.open {
		switch {
		case i >= n || l.writtenOff[i]:
		case l.isPast(&l.evidence.Inputs[i]):
			d.overdue++
		default:
			d.waiting++
		}
	}
	// Only a commit or a later output shows that an input is done whose output is optional.
	for _, p := range l.partitions {
		for _, i := range l.advance(p).queue {
			if (l.tellsProgress() || l.isCompared) && i < n && l.evidence.Inputs[i].Want.Min == 0 {
				d.waiting++
			}
		}
	}
	return d
}

// writeOff ends the waits for the overdue among the first n inputs.
func (l *ledger) writeOff(n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range l.open {
		if i < n && l.isPast(&l.evidence.Inputs[i]) {
			l.writtenOff[i] = true
		}
	}
}

// owesOutputs reports whether an input that is still waited for lacks outputs.
func (l *ledger) owesOutputs() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.ContainsFunc(slices.Collect(maps.Keys(l.open)), func(i int) bool { return !l.writtenOff[i] })
}

// lacking returns the ids of the inputs that lack outputs.
func (l *ledger) lacking() map[string]bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	ids := map[string]bool{}
	for i := range l.open {
		ids[l.evidence.Inputs[i].ID] = true
	}
	return ids
}

// tally is a summary of the ledger.
type tally struct {
	inputs, outputs, known int
	stranger               *effect.Output // the first output, if none names an input
	// Partitions with inputs on which the program has committed nothing, and not everything.
	neverCommitted, notAllCommitted int
	isShared                        bool
}

func (l *ledger) tally() tally {
	l.mu.Lock()
	defer l.mu.Unlock()
	e := &l.evidence
	t := tally{inputs: len(e.Inputs), outputs: len(e.Outputs) + len(e.Results), known: l.known, isShared: e.Shared}
	if t.known == 0 && len(e.Outputs) > 0 {
		t.stranger = new(e.Outputs[0])
	}
	for _, p := range l.partitions {
		if committed := l.committedOf(p.at); committed < p.last && !e.Shared && e.HandedBy == "" {
			t.notAllCommitted++
			if committed == 0 {
				t.neverCommitted++
			}
		}
	}
	return t
}

// awaitedPoison is the value of the oldest poison that the program has not got past, or "". Inputs before it may be
// older, if they came in the batch at which the program fails.
func (l *ledger) awaitedPoison() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, i := range l.poison {
		for _, p := range l.partitions {
			if slices.Contains(p.queue, i) {
				return l.evidence.Inputs[i].Value
			}
		}
	}
	return ""
}

// oldestOpen is the oldest input that is waited for, or nil.
func (l *ledger) oldestOpen() *effect.Input {
	l.mu.Lock()
	defer l.mu.Unlock()
	waited := slices.DeleteFunc(slices.Collect(maps.Keys(l.open)), func(i int) bool { return l.writtenOff[i] })
	for _, p := range l.partitions {
		waited = append(waited, p.queue[:min(1, len(p.queue))]...)
	}
	if len(waited) == 0 {
		return nil
	}
	return new(l.evidence.Inputs[slices.Min(waited)])
}
