package realnode

import (
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/vfs"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// quorumKinds aim at the metadata quorum. They are drawn apart from the other kinds, so that those keep their place in
// the plan of each seed.
var quorumKinds = []*kind{
	{name: "raft-write-fails", weight: 1, nodesMin: 1, begin: failRaftWrite},
	{name: "power-in-snapshot", weight: 1, nodesMin: 1, begin: losePowerInSnapshot},
	{name: "rejected", weight: 1, nodesMin: 2, begin: rejectConnections},
	{name: "in-change", weight: 3, nodesMin: 3, begin: interruptChange},
}

const (
	// quorumFaultOneIn is the share of seeds with such a fault, unless kinds are named.
	quorumFaultOneIn  = 2
	quorumFaultNumber = pauseNumber + 1
	// entrySpread is the time in which an entry reaches the members that the controller still reaches.
	entrySpread = 100 * time.Millisecond
	// successorWait is the longest that a controller stays down. The watcher misses a successor before that.
	successorWait = electionBound + 2*shortLength
)

// drawQuorumFault adds one fault to a plan, if any.
func (p *plan) drawQuorumFault(s Setup, from, to time.Duration) {
	random := rand.New(rand.NewPCG(s.Seed, 0x9404))
	isWanted := random.IntN(quorumFaultOneIn) == 0 || s.Kinds != nil
	isKept := s.Keep == nil || slices.Contains(s.Keep, quorumFaultNumber)
	k := drawKind(random, quorumKinds, s.Kinds, p.nodes, false)
	if !isWanted || !isKept || k == nil {
		return
	}
	p.faults = append(p.faults, fault{
		number: quorumFaultNumber, kind: k, at: from + time.Duration(random.Int64N(int64(to-from)+1)),
		length: time.Duration(random.Int64N(int64(2 * shortLength))),
		target: 1 + random.IntN(p.nodes), seed: random.Uint64(),
	})
}

// targetOrController is a fault's target, or every second time the controller.
func (c *cluster) targetOrController(f fault) *machine {
	if m := c.controller(); m != nil && f.seed%2 == 0 {
		return m
	}
	return c.machine(f.target)
}

// failRaftWrite fails one write or sync of raft's log or snapshots, while the operator changes the metadata.
func failRaftWrite(c *cluster, f fault) func() {
	m := c.targetOrController(f)
	m.failRaftCall(1 + int(f.seed>>1%8))
	deleteTopic := passingTopic(c, f)
	return func() {
		deleteTopic()
		m.failRaftCall(0)
	}
}

// failRaftCall fails the nth write or sync of raft's files from now; 0 takes that back.
func (m *machine) failRaftCall(n int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.raftCallsLeft = n
}

func isRaftFile(name string) bool { return strings.HasPrefix(name, path.Join(dataDir, "raft")) }

// isFailingRaftCall counts a write or a sync, with m.mu held.
func (m *machine) isFailingRaftCall(name string) bool {
	if m.raftCallsLeft == 0 || !isRaftFile(name) {
		return false
	}
	m.raftCallsLeft--
	return m.raftCallsLeft == 0
}

// losePowerInSnapshot lets a node miss entries, and cuts its power around the moment at which it stores a snapshot.
func losePowerInSnapshot(c *cluster, f fault) func() {
	m := c.machine(f.target)
	m.off(false)
	c.work.Go(func() { passingTopic(c, f)() }) // It may have to wait for this node's vote.
	_ = sleep.For(c.ctx, f.length)
	m.on()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.offs++
	if p := m.process; p != nil {
		p.writesAfterSnapshot = 1 + int(f.seed%8)
		p.cutSeed = f.seed
	}
	return m.on
}

// noticeSnapshot begins the countdown of losePowerInSnapshot, with machine.mu held.
func (p *process) noticeSnapshot(op vfs.Op, name string) {
	if p.writesAfterSnapshot > 0 && op == vfs.OpRename && strings.HasPrefix(path.Base(name), snapshotPrefix) {
		p.writesLeft = p.writesAfterSnapshot
		p.writesAfterSnapshot = 0
	}
}

// rejectConnections puts a firewall that rejects between a node and the others. The node runs, and clients reach it.
func rejectConnections(c *cluster, f fault) func() {
	m := c.targetOrController(f)
	isBothWays := f.seed>>1%3 > 0
	var ends []func()
	for _, other := range c.all() {
		if other == m {
			continue
		}
		ends = append(ends, c.net.Reject(other.host, m.host))
		if isBothWays {
			ends = append(ends, c.net.Reject(m.host, other.host))
		}
	}
	return func() {
		for _, end := range ends {
			end()
		}
	}
}

// interruptChange demotes a voter and promotes it again. A cluster of three may grow first, so that four voters become
// three. The controller fails in the middle of one of these changes.
func interruptChange(c *cluster, f fault) func() {
	m, o, random := c.machine(f.target), c.operator, rand.New(rand.NewPCG(f.seed, 5))
	id := o.nodeID(m)
	if id == model.NoNode || !m.claim() {
		return nil
	}
	struck := []string{"addition", "demotion", "demotion", "promotion"}[random.IntN(4)]
	run := func(change string, work func()) {
		if change == struck {
			defer c.strikeAtChange(m, random)()
		}
		work()
	}
	if struck == "addition" || c.plan.nodes == nodesKept && random.IntN(3) > 0 {
		o.join()
		run("addition", func() { o.add(c.start()) })
	}
	mayLeave := o.leave()
	if o.mayDemote(mayLeave) {
		run("demotion", func() { o.try(demote, id) })
	}
	run("promotion", func() { o.restore(m, id, mayLeave) })
	return nil
}

// strikeAtChange lets the controller fail when it next stores a configuration. Either that write fails, or the entry
// reaches only some members before the controller dies. The returned function waits until that is over.
func (c *cluster) strikeAtChange(subject *machine, random *rand.Rand) (wait func()) {
	failingCall := random.IntN(8) // 1 is the write and 2 its sync.
	reached := []uint64{1 << subject.number, random.Uint64()}[random.IntN(2)]
	over := make(chan struct{})
	strike := func(controller *machine) {
		c.count("membership changes interrupted", 1)
		if failingCall == 1 || failingCall == 2 {
			controller.failRaftCall(failingCall)
			close(over)
			return
		}
		var links [][2]*machine
		for _, m := range c.all() {
			if m != controller && reached>>m.number&1 == 0 {
				c.sayf("the membership change of %v does not reach %v", controller, m)
				links = append(links, [2]*machine{controller, m})
			}
		}
		// This runs on raft's main loop, so the links are cut before the entry is sent.
		heal := c.cutLinks(links)
		go func() {
			defer close(over)
			_ = sleep.For(c.ctx, entrySpread)
			controller.powerOff(reached)
			c.awaitSuccessor()
			heal()
			controller.on()
		}()
	}
	c.atChange.Store(&strike)
	return func() {
		if hasStruck := c.atChange.Swap(nil) == nil; hasStruck {
			<-over
		}
	}
}

// awaitSuccessor waits for a controller, within successorWait.
func (c *cluster) awaitSuccessor() {
	end := time.Now().Add(successorWait)
	for c.controller() == nil && time.Now().Before(end) && c.ctx.Err() == nil {
		_ = sleep.For(c.ctx, callPause)
	}
}
