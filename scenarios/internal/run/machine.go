package run

import (
	"context"
	"fmt"
	"runtime"
	"sync"
	"time"

	"github.com/shirou/gopsutil/v4/cpu"
	psprocess "github.com/shirou/gopsutil/v4/process"

	"github.com/ister-mq/ister/internal/leaf/platform"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/setups"
)

// What makes a second a busy one: other programs took CPU time that this run could have
// used, and next to none was left. What the brokers and the runner take themselves does
// not count, since a broker that spins has to fail.
const (
	machineEvery   = time.Second
	busyOthers     = 0.25 // of the machine's CPU time, by other programs
	busyLeft       = 0.10 // of it, by nobody
	busySecondsMin = 2
)

// cpuTime is what a machine has spent up to a moment, in seconds of one CPU.
type cpuTime struct {
	at           time.Time
	total, idle  float64
	ours         float64 // the runner and all that it started
	oursAreKnown bool
	awake        awake
	brokers      int // that run
}

// spell is the time between two looks.
type spell struct {
	end           time.Time
	others, left  float64       // shares of the machine's CPU time
	lost          time.Duration // to the run, which may have starved
	cpus, brokers int
}

// spellOf compares two looks; false: nothing can be said.
func spellOf(before, after cpuTime) (spell, bool) {
	total := after.total - before.total
	if total <= 0 || !before.oursAreKnown || !after.oursAreKnown {
		return spell{}, false
	}
	left := after.idle - before.idle
	// Processes that ended are counted when they were waited for, which can be later.
	ours := max(0, after.ours-before.ours)
	others := max(0, total-left-ours)
	return spell{
		end: after.at, others: others / total, left: left / total, lost: lostBetween(before, after),
		cpus: runtime.NumCPU(), brokers: after.brokers,
	}, true
}

func (s spell) busy() bool { return s.others >= busyOthers && s.left <= busyLeft }

// machine watches whether other programs leave a run the CPU time that it needs. A bound on
// time that was missed meanwhile says nothing about the brokers.
type machine struct {
	look    func() cpuTime
	isAmple bool // see Options.HasAmpleBounds
	cancel  context.CancelFunc
	done    chan struct{}

	mu     sync.Mutex
	spells []spell                 // guarded by mu: the busy ones
	full   []spell                 // guarded by mu: those in which the brokers lacked CPUs, whoever had them
	over   error                   // guarded by mu: why the runner takes too much itself
	end    context.CancelCauseFunc // guarded by mu: ends the steps; nil before them
}

func startMachine(isAmple bool, look func() cpuTime) *machine {
	ctx, cancel := context.WithCancel(context.Background())
	m := &machine{look: look, isAmple: isAmple, cancel: cancel, done: make(chan struct{})}
	go m.run(ctx)
	return m
}

func (m *machine) run(ctx context.Context) {
	defer close(m.done)
	before, bound := m.look(), memoryBound()
	for range sleep.Every(ctx, machineEvery) {
		if err := overMemory(bound); err != nil {
			m.exceeded(err)
		}
		after := m.look()
		if s, known := spellOf(before, after); known {
			m.add(s)
		}
		before = after
	}
}

func (m *machine) add(s spell) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if s.busy() {
		m.spells = append(m.spells, s)
	}
	if s.full() {
		m.full = append(m.full, s)
	}
}

// ends tells how the steps are ended when the runner takes too much.
func (m *machine) ends(end context.CancelCauseFunc) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.end = end
}

// exceeded ends the steps.
func (m *machine) exceeded(err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.over = err
	if m.end != nil {
		m.end(err)
	}
}

// stop ends the watching and waits for that.
func (m *machine) stop() {
	m.cancel()
	<-m.done
}

// busySince says why bounds on time prove nothing since a moment; "" when they do.
func (m *machine) busySince(began time.Time) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.over != nil {
		return m.over.Error()
	}
	count, others, lost := 0, 0.0, time.Duration(0)
	for _, s := range m.spells {
		if s.end.After(began) {
			count++
			others += s.others
			lost += s.lost
		}
	}
	if count < busySecondsMin || m.isAmple && leavesEnough(time.Since(began), lost) {
		return ""
	}
	return fmt.Sprintf("the machine was busy for %d s: other programs took %.0f %% of its CPU time, and nothing was left", count, 100*others/float64(count))
}

// cpuTimeOf looks at this machine, at the runner and at the brokers that run. Where the
// process of one is not known, neither is what the run takes.
func cpuTimeOf(brokers []setups.Broker) cpuTime {
	now := cpuTime{at: time.Now()}
	times, err := cpu.Times(false)
	if err != nil || len(times) == 0 {
		return now
	}
	all := times[0]
	now.idle = all.Idle + all.Iowait
	now.total = now.idle + all.User + all.Nice + all.System + all.Irq + all.Softirq + all.Steal
	runner, err := platform.CPUTime()
	now.ours, now.oursAreKnown = runner.Seconds(), err == nil
	for _, b := range brokers {
		if !b.Running {
			continue
		}
		used, known := cpuSecondsOf(b.PID)
		now.ours += used
		now.brokers++
		now.oursAreKnown = now.oursAreKnown && known
	}
	return now
}

// cpuSecondsOf is what a process has used.
func cpuSecondsOf(pid int) (float64, bool) {
	if pid == 0 {
		return 0, false
	}
	used, err := (&psprocess.Process{Pid: int32(pid)}).Times()
	if err != nil {
		return 0, false
	}
	return used.User + used.System, true
}
