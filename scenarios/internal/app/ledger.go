package app

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ister-mq/ister/scenarios/internal/effect"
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
	topic string // of the inputs

	mu         sync.Mutex
	evidence   effect.Evidence
	index      map[string]int // of an input, by id
	has        []int          // distinct outputs, by input
	parts      map[[2]string]bool
	open       map[int]bool // inputs that lack outputs, and were or may still be acknowledged
	partitions []partition
	known      int                  // outputs that name an input
	progressAt map[string]time.Time // when a copy last finished an input
	// foreign reports an id that no input has and that is not the program's fault, since it is older than the run.
	foreign func(id string) bool

	observed
}

// partition is the progress on one partition of the input topic.
type partition struct {
	queue         []int       // inputs that may have outputs, and that the program has not passed; oldest first
	finished      []time.Time // when inputs left the queue, within windowSpan
	window, extra int
	owner         string // the copy that it was last delivered to; "" before the first delivery
	grownAt       time.Time
	moved         bool  // an input has left the queue
	last          int64 // offset after the last acknowledged input
	reached       int64 // offset after the last input that has an output
}

func newLedger(topic string, partitions int) *ledger {
	l := &ledger{
		topic: topic, index: map[string]int{}, parts: map[[2]string]bool{}, open: map[int]bool{},
		progressAt: map[string]time.Time{},
		partitions: make([]partition, partitions), foreign: func(string) bool { return false }, observed: newObserved(),
	}
	for i := range l.partitions {
		l.partitions[i].window = windowMin
	}
	return l
}

// hasRoom reports whether a partition's window allows another input.
func (l *ledger) hasRoom(index int32) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	p, now := l.advance(index), time.Now()
	for len(p.finished) > 0 && now.Sub(p.finished[0]) > windowSpan {
		p.finished = p.finished[1:]
	}
	if len(p.queue) < p.window+p.extra+len(p.finished) {
		return true
	}
	switch idle := now.Sub(l.progressAt[p.owner]); {
	case now.Sub(p.grownAt) < windowGrowEvery:
	case !p.moved && idle > windowSpan:
		p.window, p.grownAt = p.window+1, now
	case idle > windowIdle:
		p.extra, p.grownAt = p.extra+1, now
	}
	return false
}

// advance takes the inputs that the program has passed off a partition's queue. It needs mu.
func (l *ledger) advance(index int32) *partition {
	p := &l.partitions[index]
	passed := max(p.reached, l.committedOf(index))
	for len(p.queue) > 0 {
		if in := l.evidence.Inputs[p.queue[0]]; in.Offset < 0 || in.Offset >= passed {
			break
		}
		p.queue, p.finished, p.moved = p.queue[1:], append(p.finished, time.Now()), true
		p.extra, l.progressAt[p.owner] = 0, time.Now()
	}
	return p
}

// send notes an input before it is written, so that its output can never come first. It returns the input's index.
func (l *ledger) send(in input, outcome effect.Outcome) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	i := len(l.evidence.Inputs)
	l.evidence.Inputs = append(l.evidence.Inputs, effect.Input{
		Position: effect.Position{Topic: l.topic, Partition: in.record.Partition, Offset: -1},
		ID:       in.id, Key: string(in.record.Key), At: time.Now(), Outcome: outcome, Want: in.want,
	})
	l.index[in.id], l.has = i, append(l.has, 0)
	if p := &l.partitions[in.record.Partition]; outcome != effect.Aborted && in.want.Max != 0 {
		p.queue = append(p.queue, i)
		if in.want.Min > 0 {
			l.open[i] = true
		}
	}
	return i
}

// sent notes the result of a write. After an error the input may or may not be in the log.
func (l *ledger) sent(i int, offset int64, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	in := &l.evidence.Inputs[i]
	p := &l.partitions[in.Partition]
	if err != nil {
		l.release(i)
		return
	}
	if in.Offset = offset; in.Outcome == effect.Unknown {
		in.Outcome, p.last = effect.Acknowledged, max(p.last, offset+1)
	}
	if l.has[i] > 0 {
		p.reached = max(p.reached, offset+1)
	}
}

// release stops waiting for an input. It needs mu.
func (l *ledger) release(i int) {
	p := &l.partitions[l.evidence.Inputs[i].Partition]
	p.queue = slices.DeleteFunc(p.queue, func(queued int) bool { return queued == i })
	delete(l.open, i)
}

// add notes more outputs.
func (l *ledger) add(outputs []effect.Output) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.addLocked(outputs)
}

// replace notes all outputs anew.
func (l *ledger) replace(outputs []effect.Output) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.evidence.Outputs, l.known = nil, 0
	clear(l.has)
	clear(l.parts)
	l.addLocked(outputs)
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
		out.Text = ""
		l.evidence.Outputs = append(l.evidence.Outputs, out)
		l.known++
		if out.Part != "" {
			if l.parts[[2]string{out.ID, out.Part}] {
				continue
			}
			l.parts[[2]string{out.ID, out.Part}] = true
		}
		in := &l.evidence.Inputs[i]
		if l.has[i]++; l.has[i] >= in.Want.Min {
			delete(l.open, i)
		}
		p := &l.partitions[in.Partition]
		p.reached = max(p.reached, in.Offset+1)
	}
}

// debt is what the program still owes.
type debt struct {
	waiting int // inputs that it has not finished
	overdue int // inputs that it has moved past, and that lack outputs
}

// debtBefore is the debt on the first n inputs.
func (l *ledger) debtBefore(n int) debt {
	l.mu.Lock()
	defer l.mu.Unlock()
	d := debt{waiting: max(0, n-len(l.evidence.Inputs))}
	commits := len(l.committed) > 0
	for i := range l.open {
		in := &l.evidence.Inputs[i]
		passed := l.committedOf(in.Partition)
		if !commits {
			passed = l.partitions[in.Partition].reached - 1
		}
		switch {
		case i >= n:
		case in.Offset >= 0 && in.Offset < passed:
			d.overdue++
		default:
			d.waiting++
		}
	}
	// Only a commit or a later output shows that an input is done whose output is optional.
	for index := range int32(len(l.partitions)) {
		for _, i := range l.advance(index).queue {
			if commits && i < n && l.evidence.Inputs[i].Want.Min == 0 {
				d.waiting++
			}
		}
	}
	return d
}

// tally is a summary of the ledger.
type tally struct {
	inputs, outputs, known int
	stranger               *effect.Output // the first output, if none names an input
	// Partitions with inputs on which the program has committed nothing, and not everything.
	neverCommitted, notAllCommitted int
}

func (l *ledger) tally() tally {
	l.mu.Lock()
	defer l.mu.Unlock()
	t := tally{inputs: len(l.evidence.Inputs), outputs: len(l.evidence.Outputs), known: l.known}
	if t.known == 0 && t.outputs > 0 {
		t.stranger = new(l.evidence.Outputs[0])
	}
	for index, p := range l.partitions {
		if committed := l.committedOf(int32(index)); committed < p.last {
			t.notAllCommitted++
			if committed == 0 {
				t.neverCommitted++
			}
		}
	}
	return t
}

// oldestOpen is the partition of the oldest input that lacks outputs, or -1.
func (l *ledger) oldestOpen() int32 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.open) == 0 {
		return -1
	}
	return l.evidence.Inputs[slices.Min(slices.Collect(maps.Keys(l.open)))].Partition
}
