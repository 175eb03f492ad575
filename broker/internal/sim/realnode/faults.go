package realnode

import (
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/vfs"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// kind is one kind of fault.
type kind struct {
	name   string
	weight int // how often it is drawn
	// nodesMin is the smallest cluster in which it makes sense.
	nodesMin int
	// harms: it takes data that was durable.
	harms bool
	// off says why the kind is not drawn by default: a known defect that it would
	// meet again and again. Empty: it is on.
	off string
	// begin brings the fault about and returns how it ends; nil: it ends by itself.
	begin func(c *cluster, f fault) (end func())
}

// kinds lists every kind. Its order is part of what a seed means.
var kinds = []*kind{
	{name: "power", weight: 4, nodesMin: 1, begin: losePower},
	{name: "power-at-write", weight: 4, nodesMin: 1, begin: losePowerAtWrite},
	{name: "power-all", weight: 2, nodesMin: 2, begin: loseAllPower},
	{name: "kill", weight: 4, nodesMin: 1, begin: stopProcess(false)},
	{name: "stop", weight: 2, nodesMin: 1, begin: stopProcess(true)},
	{name: "one-way", weight: 4, nodesMin: 2, begin: cutOneWay},
	{name: "alone", weight: 3, nodesMin: 2, begin: cutOff},
	{name: "halves", weight: 2, nodesMin: 3, begin: cutInHalves},
	{name: "reset", weight: 2, nodesMin: 2, begin: resetConnections},
	{name: "slow-link", weight: 1, nodesMin: 2, begin: slowLink},
	{name: "disk-slow", weight: 2, nodesMin: 1, begin: harmDisk(func(t *trouble, by int) { t.slow += time.Duration(by) * 30 * time.Millisecond })},
	{name: "disk-full", weight: 2, nodesMin: 1, begin: harmDisk(func(t *trouble, by int) { t.full += by })},
	{name: "disk-hung", weight: 2, nodesMin: 1, begin: harmDisk(func(t *trouble, by int) { t.hung += by })},
	{name: "disk-fails", weight: 2, nodesMin: 3, begin: failDisk},
	{name: "flipped-byte", weight: 2, nodesMin: 3, harms: true, begin: flipByte},
	{name: "replace", weight: 2, nodesMin: 3, harms: true, begin: replaceMachine},
	{name: "disk-lost", weight: 2, nodesMin: 3, harms: true, begin: loseDisk},
	{name: "grow", weight: 2, nodesMin: 1, begin: growCluster},
	{name: "shrink", weight: 2, nodesMin: 4, begin: shrinkCluster},
	{name: "rebalance", weight: 1, nodesMin: 2, begin: rebalance},
	{name: "topics", weight: 1, nodesMin: 1, begin: passingTopic},
	{name: "topic-changes", weight: 2, nodesMin: 1, begin: changeTopic},
	{name: "join-token", weight: 2, nodesMin: 1, begin: joinByToken},
	{name: "lifecycle", weight: 5, nodesMin: 2, begin: wander},
	{name: "clock", weight: 3, nodesMin: 1, begin: setClock},
}

// strike carries the plan out and returns when every fault is over.
func (c *cluster) strike() {
	done := make(chan struct{}, len(c.plan.faults))
	began, last := time.Now(), time.Duration(0)
	for _, f := range c.plan.faults {
		last = max(last, f.at+f.length)
	}
	defer time.AfterFunc(last+operatorBound, func() {
		c.fail("live", "%v after the last fault: %s", operatorBound, c.operator.missing())
	}).Stop()
	for _, f := range c.plan.faults {
		c.work.Go(func() {
			defer func() { done <- struct{}{} }()
			_ = sleep.For(c.ctx, time.Until(began.Add(f.at)))
			if c.ctx.Err() != nil {
				return
			}
			c.sayf("fault %v", f)
			end := f.kind.begin(c, f)
			if end == nil {
				return
			}
			_ = sleep.For(c.ctx, f.length)
			c.sayf("fault #%d (%s) is over", f.number, f.kind.name)
			end()
		})
	}
	for range c.plan.faults {
		<-done
	}
	c.mu.Lock()
	c.counts.Faults = len(c.plan.faults)
	c.mu.Unlock()
}

func losePower(c *cluster, f fault) func() {
	m := c.machine(f.target)
	m.powerOff(f.seed)
	return m.on
}

func losePowerAtWrite(c *cluster, f fault) func() {
	m := c.machine(f.target)
	m.powerOffAtWrite(1+int(f.seed%300), f.seed)
	return m.on
}

// loseAllPower takes the power of the whole room at one moment.
func loseAllPower(c *cluster, f fault) func() {
	all := c.all()
	for i, m := range all {
		m.powerOff(f.seed + uint64(i))
	}
	return func() {
		for _, m := range all {
			m.on()
		}
	}
}

func stopProcess(orderly bool) func(*cluster, fault) func() {
	return func(c *cluster, f fault) func() {
		m := c.machine(f.target)
		m.off(orderly)
		return m.on
	}
}

// clockError is longer than every bound of a run, and short enough for a join token to stay good.
const clockError = 10 * time.Minute

// setClock restarts a node with a wall clock that is ahead or behind, and later with the right one. Within one process
// a jump could not be modelled: virtual time has no monotonic clock beside the wall clock.
func setClock(c *cluster, f fault) func() {
	m, by := c.machine(f.target), clockError
	if f.seed%2 == 0 {
		by = -by
	}
	jump := func(by time.Duration) {
		m.off(false)
		m.mu.Lock()
		m.clockAhead += by
		m.mu.Unlock()
		m.on()
	}
	jump(by)
	return func() { jump(-by) }
}

// cutLinks loses what is sent over each link until the returned function is called.
func (c *cluster) cutLinks(links [][2]*machine) func() {
	for _, l := range links {
		c.net.Cut(l[0].host, l[1].host)
	}
	return func() {
		for _, l := range links {
			c.net.Heal(l[0].host, l[1].host)
		}
	}
}

func cutOneWay(c *cluster, f fault) func() {
	if f.target == f.other {
		return nil
	}
	return c.cutLinks([][2]*machine{{c.machine(f.target), c.machine(f.other)}})
}

func cutOff(c *cluster, f fault) func() {
	alone := c.machine(f.target)
	var links [][2]*machine
	for _, m := range c.all() {
		if m != alone {
			links = append(links, [2]*machine{alone, m}, [2]*machine{m, alone})
		}
	}
	return c.cutLinks(links)
}

func cutInHalves(c *cluster, f fault) func() {
	var links [][2]*machine
	side := func(m *machine) bool { return f.seed>>m.number&1 == 1 }
	for _, a := range c.all() {
		for _, b := range c.all() {
			if side(a) != side(b) {
				links = append(links, [2]*machine{a, b})
			}
		}
	}
	return c.cutLinks(links)
}

func resetConnections(c *cluster, f fault) func() {
	c.net.Reset(c.machine(f.target).host, c.machine(f.other).host)
	c.net.Reset(c.machine(f.target).host, clientHost)
	return nil
}

func slowLink(c *cluster, f fault) func() {
	a, b := c.machine(f.target).host, c.machine(f.other).host
	by := time.Duration(f.seed % uint64(300*time.Millisecond))
	c.net.Slow(a, b, by)
	return func() { c.net.Slow(a, b, -by) }
}

// harmDisk makes a fault of a change to a disk's trouble that is made with 1 and taken
// back with -1.
func harmDisk(change func(t *trouble, by int)) func(*cluster, fault) func() {
	return func(c *cluster, f fault) func() {
		m := c.machine(f.target)
		m.harm(func(t *trouble) { change(t, 1) })
		return func() { m.harm(func(t *trouble) { change(t, -1) }) }
	}
}

// failDisk fails writes and syncs for a while. A log that met a failed sync is not used
// again before its node was started anew, which the operator does.
func failDisk(c *cluster, f fault) func() {
	m := c.machine(f.target)
	m.harm(func(t *trouble) { t.failing++ })
	return func() {
		m.harm(func(t *trouble) { t.failing-- })
		m.off(false)
		m.on()
	}
}

// flipByte kills or stops a node and damages one byte of one of its partitions' segments.
func flipByte(c *cluster, f fault) func() {
	m := c.machine(f.target)
	m.off(f.seed%2 == 0) // after an orderly stop no recovery reads the log, so the damage is met later
	m.mu.Lock()
	disk := m.disk
	m.mu.Unlock()
	if name := flip(disk, rand.New(rand.NewPCG(f.seed, 1))); name != "" {
		m.mu.Lock()
		m.flipped = name
		m.mu.Unlock()
		c.sayf("%v has a flipped byte in %s", m, name)
	}
	return m.on
}

// flip damages a byte of a segment that holds records, and names it.
func flip(disk vfs.FS, random *rand.Rand) string {
	var files []string
	logs := path.Join(dataDir, "logs")
	partitions, _ := disk.List(logs)
	for _, partition := range partitions {
		names, _ := disk.List(path.Join(logs, partition))
		for _, name := range names {
			if info, err := disk.Stat(path.Join(logs, partition, name)); err == nil && strings.HasSuffix(name, ".log") && info.Bytes > 1000 {
				files = append(files, path.Join(logs, partition, name))
			}
		}
	}
	if len(files) == 0 {
		return ""
	}
	name := files[random.IntN(len(files))]
	f, err := disk.Open(name)
	if err != nil {
		return ""
	}
	defer f.Close()
	content, err := vfs.ReadFile(disk, name, diskBytes)
	if err != nil {
		return ""
	}
	at := aim(content, random)
	if _, err := f.WriteAt([]byte{content[at] ^ 1<<random.IntN(8)}, int64(at)); err != nil {
		return ""
	}
	_ = f.Sync()
	return fmt.Sprintf("%s at byte %d", name, at)
}

// aim draws the byte of a segment to damage. Every second one is in the header of a batch: headers are a small part of
// the file, but they are what a broker acts on.
func aim(content []byte, random *rand.Rand) int {
	at := random.IntN(len(content))
	if random.IntN(2) == 0 {
		for begin := at; begin >= 0; begin-- {
			if _, err := record.Check(content[begin:]); err == nil {
				return begin + random.IntN(record.HeaderSize)
			}
		}
	}
	return at
}

func allKinds() []*kind {
	return slices.Concat(kinds, identityKinds, storeKinds, tierKinds, quorumKinds, []*kind{pauseKind})
}

func kindNamed(name string) *kind {
	found, _ := xslices.Find(allKinds(), func(k *kind) bool { return k.name == name })
	return found
}

// KnownKinds reports whether there is a kind of each name.
func KnownKinds(names []string) bool {
	return !slices.ContainsFunc(names, func(name string) bool { return kindNamed(name) == nil })
}

// DescribeKinds lists the kinds, and why some are not drawn by default.
func DescribeKinds() string {
	var b strings.Builder
	for _, k := range allKinds() {
		state := "on"
		if k.off != "" {
			state = "off: " + k.off
		}
		fmt.Fprintf(&b, "%-18s %s\n", k.name, state)
	}
	return b.String()
}
