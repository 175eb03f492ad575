package realnode

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// pauseKind stops a whole process, as SIGSTOP or a frozen virtual machine does. It is drawn apart from the other kinds,
// so that those keep their place in the plan of each seed.
var pauseKind = &kind{name: "pause", weight: 1, nodesMin: 1, begin: pauseProcess}

const (
	// pauseOneIn: of so many seeds one has a pause, unless kinds are named.
	pauseOneIn = 3
	// pauseNumber is its number in a plan, above those of all other faults.
	pauseNumber = 20
	// pauseMax is long enough for a new controller to fence the paused one, and for clients to write elsewhere.
	pauseMax = 10 * time.Second
)

// drawPause adds one pause to a plan, if any.
func (p *plan) drawPause(s Setup, from, to time.Duration) {
	isWanted := s.Kinds == nil && s.Seed%pauseOneIn == 1 || slices.Contains(s.Kinds, pauseKind.name)
	if !isWanted || s.Keep != nil && !slices.Contains(s.Keep, pauseNumber) {
		return
	}
	random := rand.New(rand.NewPCG(s.Seed, 0x9a05e))
	p.faults = append(p.faults, fault{
		number: pauseNumber, kind: pauseKind, at: from + time.Duration(random.Int64N(int64(to-from)+1)),
		length: time.Duration(random.Int64N(int64(pauseMax))), target: 1 + random.IntN(p.nodes), seed: random.Uint64(),
	})
}

// pauseProcess pauses its target, or every second time the controller.
func pauseProcess(c *cluster, f fault) func() {
	c.targetOrController(f).pauseFor(f.length)
	return nil
}

// pauseFor stops the machine's process, and returns when it runs again. Its kernel still accepts connections and bytes.
// Only a worker can do that (seeded.Pause); elsewhere the process just counts as unsound.
func (m *machine) pauseFor(d time.Duration) {
	m.mu.Lock()
	p := m.process
	m.mu.Unlock()
	if p == nil {
		return
	}
	m.cluster.sayf("%v is paused", m)
	p.pause.For(d)
	_ = sleep.For(m.cluster.ctx, d)
	m.cluster.sayf("%v goes on", m)
}
