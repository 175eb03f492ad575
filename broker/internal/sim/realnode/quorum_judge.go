package realnode

import (
	"errors"
	"math/rand/v2"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ister-mq/ister/broker/internal/quorum"
	"github.com/ister-mq/ister/broker/internal/quorum/quorumtest"
)

// drawSnapshots lets two of three seeds take snapshots of raft's log so often that a short absence needs one.
func drawSnapshots(seed uint64) quorum.SnapshotPolicy {
	random := rand.New(rand.NewPCG(seed, 0x54a9))
	if random.IntN(3) == 0 {
		return quorum.SnapshotPolicy{}
	}
	return quorum.SnapshotPolicy{
		Interval:  250 * time.Millisecond << random.IntN(3),
		Threshold: 2 << random.IntN(4),
		Trailing:  1 << random.IntN(5),
	}
}

// adjustQuorum puts a member before the judge of its cluster.
func (p *process) adjustQuorum(cfg *quorum.Config) {
	c := p.machine.cluster
	if c.hasPlantedFork {
		return
	}
	cfg.Snapshots = drawSnapshots(c.setup.Seed)
	cfg.Witness = witness{c.judgeOf(cfg.Dir).Witness("node " + cfg.Self.Node.String()), p}
	endNode := cfg.OnBroken
	cfg.OnBroken = func(err error) {
		if errors.Is(err, errGap) { // The restart that follows would hide it.
			c.fail("log-contiguous", "%v: %v", p.machine, err)
		}
		endNode(err)
	}
}

// judgeOf returns the judge of the quorum in a directory. `cluster recover` begins another quorum in a new one.
func (c *cluster) judgeOf(dir string) *quorumtest.Judge {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.judges == nil {
		c.judges = map[string]*quorumtest.Judge{}
	}
	if c.judges[dir] == nil {
		c.judges[dir] = quorumtest.NewJudge(func(rule, detail string) { c.fail(rule, "%s", detail) })
	}
	return c.judges[dir]
}

// SnapshotJudges goes with a snapshot of all disks. Call restore when the disks are put back: later terms and indexes
// are then used again, while the entries on those disks keep their writers. All machines must be off both times.
func (c Cluster) SnapshotJudges() (restore func()) {
	c.cluster.mu.Lock()
	defer c.cluster.mu.Unlock()
	saved := map[string]*quorumtest.Judge{}
	for dir, judge := range c.cluster.judges {
		saved[dir] = judge.Clone()
	}
	return func() {
		c.cluster.mu.Lock()
		defer c.cluster.mu.Unlock()
		c.cluster.judges = saved
	}
}

// witness leaves out what a process does after its power is cut. A sole voter still commits then, to a disk that nobody
// reads again.
type witness struct {
	*quorumtest.Witness
	process *process
}

// Storing implements quorum.Witness.
func (w witness) Storing(entries []*raft.Log, inForce raft.Configuration) {
	if !w.process.hasPower() {
		return
	}
	w.Witness.Storing(entries, inForce)
	m := w.process.machine
	isChange := len(entries) == 1 && entries[0].Type == raft.LogConfiguration
	if n := m.running(); isChange && n != nil && n.Governs() {
		if strike := m.cluster.atChange.Swap(nil); strike != nil {
			(*strike)(m)
		}
	}
}

// Applied implements quorum.Witness.
func (w witness) Applied(entries []*raft.Log, encodeState func() ([]byte, error)) {
	if w.process.hasPower() {
		w.Witness.Applied(entries, encodeState)
	}
}

// Restored implements quorum.Witness.
func (w witness) Restored() {
	w.process.machine.cluster.count("raft snapshots restored", 1)
	w.Witness.Restored()
}

func (p *process) hasPower() bool {
	p.machine.mu.Lock()
	defer p.machine.mu.Unlock()
	return !p.isDark
}

// electionBound is how long a majority of sound voters that reach each other may be without a controller.
const electionBound = 20 * time.Second

// checkElects holds that the core of the cluster gets a controller.
func (w *watcher) checkElects(core uint) {
	if core == 0 || core != w.electing.machines || w.cluster.controller() != nil {
		w.electing = able{machines: core, since: time.Now()}
	}
	if time.Since(w.electing.since) > electionBound {
		w.cluster.fail("majority-elects", "machines %s have had no controller for %v", numbers(core), electionBound)
	}
}

// controller is a machine whose node believes that it is the controller, or nil.
func (c *cluster) controller() *machine {
	for _, m := range c.all() {
		if n := m.running(); n != nil && n.Governs() {
			return m
		}
	}
	return nil
}
