package realnode

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"path"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/controlplane"
	"github.com/ister-mq/ister/broker/internal/node"
	"github.com/ister-mq/ister/broker/internal/vfs"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// identityKinds are what operators do to addresses and data directories. They are drawn apart from the other kinds, so
// that those keep their place in the plan of each seed.
var identityKinds = []*kind{
	{name: "new-addresses", weight: 1, nodesMin: 1, begin: changeAddresses},
	{name: "clone", weight: 1, nodesMin: 1, begin: startClone},
	{name: "snapshot", weight: 2, nodesMin: 3, harms: true, begin: restoreSnapshot},
}

const (
	// identityOneIn: of so many seeds one has a fault of these kinds, unless kinds are named.
	identityOneIn = 4
	// cloneBound is how long a clone may run beside its original.
	cloneBound = 10 * time.Second
)

// drawIdentityFault adds one fault to a plan, if any. Harmed says that another one takes durable data.
func (p *plan) drawIdentityFault(s Setup, number int, within time.Duration, harmed bool) {
	var fit []*kind
	for _, k := range identityKinds {
		isWanted := s.Kinds == nil && s.Seed%identityOneIn == 2 || slices.Contains(s.Kinds, k.name)
		if isWanted && p.nodes >= k.nodesMin && (!k.harms || !harmed) {
			fit = append(fit, slices.Repeat([]*kind{k}, k.weight)...)
		}
	}
	if len(fit) == 0 || s.Keep != nil && !slices.Contains(s.Keep, number) {
		return
	}
	random := rand.New(rand.NewPCG(s.Seed, 0x1de7))
	p.faults = append(p.faults, fault{
		number: number, kind: fit[random.IntN(len(fit))], at: time.Duration(random.Int64N(int64(within) + 1)),
		length: time.Second + time.Duration(random.Int64N(int64(shortLength))),
		target: 1 + random.IntN(p.nodes), seed: random.Uint64(),
	})
}

// changeAddresses stops every node and starts all or some of them at other raft addresses, with new seed nodes.
func changeAddresses(c *cluster, f fault) func() {
	all := c.all()
	var moving []*machine
	for _, m := range all {
		if n := m.running(); n != nil && (f.seed%2 == 0 || f.seed>>m.number&1 == 1) {
			if _, epoch := n.Self(); epoch != 0 {
				moving = append(moving, m)
			}
		}
	}
	// A stop takes time. A machine that is added meanwhile has the old seed nodes, so it is stopped too.
	for stopped := 0; stopped < len(all); stopped++ {
		all[stopped].off(stopsInOrder(f))
		all = c.all()
	}
	var seeds []string
	for _, m := range all {
		m.mu.Lock()
		if slices.Contains(moving, m) {
			m.config.RaftAddr = m.host + ":7651"
		}
		if slices.Contains(moving, m) || m.number <= c.plan.nodes {
			seeds = append(seeds, m.config.RaftAddr)
		}
		m.mu.Unlock()
	}
	return func() {
		for _, m := range all {
			m.mu.Lock()
			m.config.SeedNodes = seeds
			m.mu.Unlock()
			m.on()
		}
	}
}

// stopsInOrder reports that changeAddresses stops the nodes, as opposed to killing them.
func stopsInOrder(f fault) bool { return f.seed>>16&1 == 1 }

// raftAddress is where the machine's next process listens for other nodes.
func (m *machine) raftAddress() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.config.RaftAddr
}

// startClone runs a node on a copy of the disk of one that serves, at other addresses. It must end by itself and never
// register. When the original stops first, the clone loses its power, since it would be a node that moved.
func startClone(c *cluster, f fault) func() {
	m := c.machine(f.target)
	original := m.running()
	m.mu.Lock()
	config, disk, process := m.config, m.disk.CrashClone(f.seed), m.process
	m.mu.Unlock()
	if original == nil || process == nil {
		return nil
	}
	if ready, _ := original.Ready(); !ready {
		return nil
	}
	host := fmt.Sprintf("10.0.9.%d", f.number)
	config.BrokerAddr, config.AdminAddr, config.RaftAddr = host+":6650", host+":50051", host+":7650"
	if f.seed%2 == 0 {
		config.Join, config.AutoJoin, config.SeedNodes = true, false, nil
	}
	network := c.net.PowerOn(host)
	defer network.PowerOff()
	clone, err := node.Start(config, node.Options{
		Version: "sim", Logger: slog.New(c.trace.handler("clone of " + m.String())), FS: disk, Listen: network.Listen,
		Dial: func(ctx context.Context, kind, address string) (net.Conn, error) {
			if m.running() != original {
				network.PowerOff()
			}
			return network.Dial(ctx, kind, address)
		},
		OpenStore: openRaftStores(disk), Timing: c.plan.timing, InternalPartitions: c.plan.internal,
		OpenRemote: c.opener(m.number, func() bool { return m.running() != original }),
	})
	if err != nil {
		c.sayf("the clone of %v does not start: %v", m, err)
		return nil
	}
	defer clone.Kill()
	ctx, cancel := context.WithTimeout(process.ctx, cloneBound)
	defer cancel()
	err = clone.Wait(ctx)
	network.PowerOff()
	var why *controlplane.Error
	isRefused := errors.As(err, &why)
	if _, epoch := clone.Self(); epoch != 0 || !isRefused && m.running() == original {
		c.fail("one-process", "the clone of %v has node epoch %d, and ended with: %v", m, epoch, err)
	}
	return nil
}

// restoreSnapshot takes a snapshot of a disk, while its node runs or is stopped, and puts it back later. In half of the
// runs all machines lose their power at that moment, so that the ISR still lists the node.
func restoreSnapshot(c *cluster, f fault) func() {
	m := c.machine(f.target)
	if !m.claim() {
		return nil
	}
	isStopped := f.seed&1 == 1
	if isStopped {
		m.off(true)
	}
	m.mu.Lock()
	snapshot := m.disk.CrashClone(f.seed)
	m.mu.Unlock()
	if isStopped {
		m.on()
	}
	return func() {
		dark := []*machine{m}
		if f.seed&2 == 2 {
			dark = append(dark, slices.DeleteFunc(c.all(), func(other *machine) bool { return other == m })...)
		}
		for _, one := range dark {
			one.powerOff(f.seed)
		}
		// By itself a restored node is found out by the others, so the operator marks it when they may be away.
		if len(c.plan.faults) > 1 {
			if err := vfs.WriteFile(snapshot, path.Join(dataDir, "restored"), nil, true); err != nil {
				c.fail("runs", "mark the snapshot: %v", err)
			}
		}
		m.mu.Lock()
		m.disk, m.behind = snapshot, true
		m.applyTrouble()
		m.mu.Unlock()
		c.sayf("%v has its snapshot back", m)
		for _, one := range dark {
			one.on()
			_ = sleep.For(c.ctx, time.Duration(f.seed>>8%3)*time.Second)
		}
		c.until("bring a restored node back", operatorBound, m.caughtUp)
		m.unclaim()
	}
}

// caughtUp says what a machine with a restored disk still lacks. It counts as sound once it lacks nothing.
func (m *machine) caughtUp() string {
	n := m.running()
	if n == nil {
		return fmt.Sprintf("%v does not run", m)
	}
	ready, waits := n.Ready()
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, err := m.disk.Stat(path.Join(dataDir, "restored")); !ready || err == nil {
		return fmt.Sprintf("%v has not caught up: %v", m, waits)
	}
	m.behind = false
	return ""
}
