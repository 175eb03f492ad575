package realnode

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/node"
	"github.com/ister-mq/ister/broker/internal/operation"
	"github.com/ister-mq/ister/broker/internal/quorum/quorumtest"
	"github.com/ister-mq/ister/broker/internal/sim/simnet"
	"github.com/ister-mq/ister/broker/internal/vfs"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// Bounds of a run, in virtual time unless they say otherwise.
const (
	formBound = 30 * time.Second  // until the first nodes are ready
	healBound = 120 * time.Second // from the last fault until nothing is left to do
	// operatorBound is how long the operator may take for what he began, after the last fault.
	operatorBound = 2 * healBound
	// graveTime is how long the connections and timers of ended nodes take to go.
	graveTime = 5 * time.Minute

	retentionInterval = 2 * time.Second // and of compaction
	retiredGrace      = 5 * time.Second
	diskBytes         = 1 << 40
)

// Setup says what to simulate.
type Setup struct {
	Seed uint64
	// Long: faults that outlast every lease, and 1 to 7 nodes.
	Long bool
	// Kinds to draw from; nil: all that are on.
	Kinds []string
	// Keep names the faults to keep, by number; nil: all.
	Keep []int
	// Parts are what the clients do beside writing to one topic, see plan.go; nil: some, drawn. If it has only
	// namedParts, these run beside the drawn ones, unless "tier" is among them.
	Parts []string
	// WritesWithin is the bound of the invariant "available"; 0: availableBound.
	WritesWithin time.Duration
	// Schedule picks one of the orders in which the goroutines of a seed can run.
	Schedule int
	// Histories asks for an operator's history (package histories) in place of a plan of faults. Keep names its steps,
	// and Parts its features.
	Histories bool
	// Traced has the result hold the trace also when nothing failed.
	Traced bool
	// Trace gets each line at once; nil: only a failed result has them.
	Trace func(line string) `json:"-"`
}

// Violation is a broken invariant.
type Violation struct {
	Invariant string        `json:"invariant"`
	Detail    string        `json:"detail"`
	At        time.Duration `json:"at"` // virtual
}

// Error implements error.
func (v *Violation) Error() string { return fmt.Sprintf("%s at %v: %s", v.Invariant, v.At, v.Detail) }

// Result is what a run did.
type Result struct {
	Seed      uint64     `json:"seed"`
	Violation *Violation `json:"violation,omitempty"`
	Faults    []string   `json:"faults,omitempty"`
	Trace     []string   `json:"trace,omitempty"` // of a failed run
	Counts    Counts     `json:"counts"`
	// Traffic is a checksum of all that was sent over the network, and when.
	Traffic uint32 `json:"traffic"`
	// Covered names what an operator's history has exercised.
	Covered []string `json:"covered,omitempty"`
}

// Counts tell whether a run was worth something.
type Counts struct {
	Virtual  time.Duration `json:"virtual"`
	Faults   int           `json:"faults"`
	Acked    int           `json:"acked"`
	Unknown  int           `json:"unknown"` // sent, and refused or never answered
	Epochs   int           `json:"epochs"`
	Consumed int           `json:"consumed"`
	Commits  int           `json:"commits"` // of consumer groups
	// Pause is the longest time for which a partition took no write that it could have taken.
	Pause time.Duration `json:"pause"`
	// Transactions that ended in any way.
	Transactions int `json:"transactions"`
	Shared       int `json:"shared"` // records that were accepted in a share group
	// Named are the counts of the parts that run only when they are named, by what they count.
	Named map[string]int `json:"named,omitempty"`
}

// Add sums counts.
func (c *Counts) Add(d Counts) {
	c.Virtual += d.Virtual
	c.Faults += d.Faults
	c.Acked += d.Acked
	c.Unknown += d.Unknown
	c.Epochs += d.Epochs
	c.Consumed += d.Consumed
	c.Commits += d.Commits
	c.Pause = max(c.Pause, d.Pause)
	c.Transactions += d.Transactions
	c.Shared += d.Shared
	for what, n := range d.Named {
		c.addNamed(what, n)
	}
}

func (c *Counts) addNamed(what string, n int) {
	if c.Named == nil {
		c.Named = map[string]int{}
	}
	c.Named[what] += n
}

// count adds to a count of the run. what is a plural noun.
func (c *cluster) count(what string, n int) {
	c = cmp.Or(c.first, c)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.counts.addNamed(what, n)
}

// countAnswer counts a record whose producer has got its answer.
func (c *cluster) countAnswer(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		c.counts.Unknown++
	} else {
		c.counts.Acked++
	}
}

// String is one line.
func (c Counts) String() string {
	named := ""
	for _, what := range slices.Sorted(maps.Keys(c.Named)) {
		named += fmt.Sprintf(", %d %s", c.Named[what], what)
	}
	return fmt.Sprintf("%v virtual, %d faults, %d leader epochs, %d records acknowledged, %d of unknown outcome, "+
		"%d consumed, %d commits of groups, %d transactions, %d shared, at most %v without writes", c.Virtual.Round(time.Second), c.Faults, c.Epochs, c.Acked, c.Unknown,
		c.Consumed, c.Commits, c.Transactions, c.Shared, c.Pause.Round(10*time.Millisecond)) + named
}

// cluster is one simulated cluster with its clients and its operator.
type cluster struct {
	setup  Setup
	plan   plan
	net    *simnet.Network
	trace  *trace
	random *rand.Rand // of the plan only

	// These are zero in the first cluster of a run, and set in its neighbours.
	first  *cluster
	name   string
	subnet int

	// ctx ends at the first violation and at the end of the run.
	ctx    context.Context
	cancel context.CancelFunc
	// processes are the runs of nodes, remains of lost ones included; work is
	// everything else that the run waits for.
	processes, work sync.WaitGroup

	mu        sync.Mutex // guards what follows; never held while anything waits
	machines  []*machine
	violation *Violation
	counts    Counts
	last      []func() // called when the run is over
	// neighbours are the other clusters of the run.
	neighbours []*cluster
	judges     map[string]*quorumtest.Judge // see judgeOf

	// atChange is called once, with the controller, just before that stores a configuration of the quorum.
	atChange atomic.Pointer[func(*machine)]

	operator *operator
	load     *load
	watcher  *watcher
	// store and tiering are nil without the part "tier".
	store   *remoteStore
	tiering *tiering
	// stage is set in the first cluster of a script's run.
	stage *Stage
	// hasPlantedFork is set before any machine starts. The members are then not held to having the same metadata.
	hasPlantedFork bool
}

// Run simulates one seed. It takes a test because bubbles of virtual time need one.
func Run(t *testing.T, setup Setup) Result {
	var r Result
	synctest.Test(t, func(*testing.T) { r = run(setup) })
	return r
}

func run(setup Setup) Result {
	c := &cluster{
		setup: setup, plan: draw(setup), net: simnet.New(setup.Seed), trace: &trace{begin: time.Now(), to: setup.Trace},
	}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.operator, c.watcher = newOperator(c), newWatcher(c)
	if c.plan.has(tierPart) {
		c.store = newRemoteStore(c)
	}
	for i := range c.plan.nodes {
		c.addMachine(i + 1)
	}
	c.live()
	return c.result()
}

// result ends the run.
func (c *cluster) result() Result {
	c.cancel()
	c.end()
	r := Result{Seed: c.setup.Seed, Violation: c.violation, Counts: c.counts, Traffic: c.net.Checksum()}
	r.Counts.Virtual = time.Since(c.trace.begin) - graveTime
	r.Faults = xslices.Map(c.plan.faults, fault.String)
	if c.violation != nil || c.setup.Traced {
		r.Trace = c.trace.all()
	}
	return r
}

// live is the life of the cluster, up to the first violation.
func (c *cluster) live() {
	for _, m := range c.all() {
		m.start()
	}
	if !c.until("form", formBound, c.allReady) || !c.operator.createTopics() {
		return
	}
	if c.store != nil {
		if c.tiering = newTiering(c); c.tiering == nil {
			return
		}
	}
	c.load = newLoad(c)
	defer c.load.close()
	c.load.begin()
	c.work.Go(c.watcher.run)
	c.strike()
	c.sayf("all faults are over")
	c.load.calm.Store(true)
	if c.until("settle", healBound, c.settled) && c.until("be healthy", healBound, c.operator.unhealthy()) && c.load.finish() {
		if len(c.plan.parts) > 1 || c.tiering == nil { // That part waits for retention by itself.
			_ = sleep.For(c.ctx, 2*retentionInterval) // what it has to take is gone then
		}
		c.load.judge()
		if stopped := c.judgeDisks(); stopped != nil && c.plan.hasFault(oldMetadataKind) {
			c.tiering.recoverCluster(stopped)
		}
	}
}

// end takes everything down, so that nothing is left in the bubble.
func (c *cluster) end() {
	c.work.Wait()
	clusters := append([]*cluster{c}, c.neighbours...)
	for _, one := range clusters {
		one.work.Wait()
		for _, m := range one.all() {
			m.harm(func(t *trouble) { *t = trouble{} })
			m.powerOff(1)
		}
		one.processes.Wait()
	}
	time.Sleep(graveTime)
	for _, one := range clusters {
		for _, f := range one.last {
			f()
		}
	}
}

// whenOver has something done when the run is over.
func (c *cluster) whenOver(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last = append(c.last, f)
}

// addMachine makes a computer that is off, with the next number for 0. Those of the first nodes know
// each other; later ones wait to be added, and the clients are told of them.
func (c *cluster) addMachine(number int) *machine {
	m := c.newMachine(number)
	if c.load != nil {
		c.load.tell()
	}
	return m
}

func (c *cluster) newMachine(number int) *machine {
	c.mu.Lock()
	defer c.mu.Unlock()
	if number == 0 {
		number = len(c.machines) + 1
	}
	host := c.hostOf(number)
	m := &machine{cluster: c, number: number, host: host, disk: vfs.NewMemory(), config: node.Config{
		Insecure: true, DataDir: dataDir, BrokerAddr: host + ":6650", AdminAddr: host + ":50051", RaftAddr: host + ":7650", RetiredGrace: c.plan.retiredGrace,
	}}
	m.image = metadata.Empty()
	if number <= c.plan.nodes {
		if c.store != nil {
			m.config.RemoteStore = remoteLocation // Later ones learn it from the metadata.
		}
		if c.plan.nodes > 1 {
			for i := range c.plan.nodes {
				m.config.SeedNodes = append(m.config.SeedNodes, c.hostOf(i+1)+":7650")
			}
		}
	} else {
		m.config.Join = true
	}
	c.machines = append(c.machines, m)
	return m
}

// clientHost is the machine of all clients and of the operator.
const clientHost = "10.0.1.1"

func (c *cluster) all() []*machine {
	c.mu.Lock()
	defer c.mu.Unlock()
	return append([]*machine(nil), c.machines...)
}

// brokerAddrs are where the clients find the brokers.
func (c *cluster) brokerAddrs() []string {
	return xslices.Map(c.all(), func(m *machine) string { return m.config.BrokerAddr })
}

// machine by its number.
func (c *cluster) machine(number int) *machine {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.machines[number-1]
}

// fail notes the first violation and ends the run.
func (c *cluster) fail(invariant, format string, args ...any) {
	if c.first != nil {
		if c.ctx.Err() == nil {
			c.sayState()
		}
		c.first.fail(invariant, format, args...)
		return
	}
	c.mu.Lock()
	isFirst := c.violation == nil
	if isFirst {
		c.violation = &Violation{Invariant: invariant, Detail: fmt.Sprintf(format, args...), At: time.Since(c.trace.begin)}
		c.trace.add("VIOLATION " + c.violation.Error())
	}
	c.mu.Unlock()
	if isFirst {
		c.sayState()
	}
	c.cancel()
}

func (c *cluster) sayf(format string, args ...any) { c.trace.add(fmt.Sprintf(format, args...)) }

// until polls for a condition, which says what is missing, and fails the invariant
// "live" when the bound passes.
func (c *cluster) until(what string, bound time.Duration, missing func() string) bool {
	last := ""
	for end := time.Now().Add(bound); c.ctx.Err() == nil; _ = sleep.For(c.ctx, 20*time.Millisecond) {
		if last = missing(); last == "" {
			return true
		}
		if time.Now().After(end) {
			c.fail("live", "%s: not within %v: %s", what, bound, last)
		}
	}
	return false
}

// allReady names a machine that should serve and does not.
func (c *cluster) allReady() string {
	for _, m := range c.all() {
		m.mu.Lock()
		gone, refusal, p := m.gone, m.refusal, m.process
		m.mu.Unlock()
		n := m.running()
		switch {
		case gone:
			continue
		case refusal != nil:
			return fmt.Sprintf("%v refuses to run: %v", m, refusal)
		case p == nil || n == nil:
			return fmt.Sprintf("%v does not run", m)
		}
		if ready, waits := n.Ready(); !ready {
			return fmt.Sprintf("%v is not ready: %v", m, waits)
		}
	}
	return ""
}

// image is the newest metadata that a running node has.
func (c *cluster) image() *metadata.Image {
	var newest *metadata.Image
	for _, m := range c.all() {
		if n := m.running(); n != nil {
			if im := n.Image(); newest == nil || im.Revision > newest.Revision {
				newest = im
			}
		}
	}
	if newest == nil {
		return metadata.Empty()
	}
	return newest
}

// settled names what is still to be done by the cluster itself.
func (c *cluster) settled() string {
	if missing := c.allReady(); missing != "" {
		return missing
	}
	return cmp.Or(unfinished(c.image()), c.operator.missing())
}

// unfinished names an operation, a node or a partition that is not as it will be.
func unfinished(im *metadata.Image) string {
	if live := im.LiveOperations(); len(live) > 0 {
		return fmt.Sprintf("operation %v (%s) is %s: %s", live[0].ID, live[0].Kind, live[0].State, live[0].Reason)
	}
	for _, n := range im.SortedNodes() {
		if operation.IsShareDue(im, n) {
			return fmt.Sprintf("node %v is owed a share", n.ID)
		}
		if n.Goal != "" {
			return fmt.Sprintf("node %v is %v, and its goal is to %v", n.ID, n.State, n.Goal)
		}
	}
	for _, p := range im.SortedPartitions() {
		want := model.NodeID(0)
		for _, r := range p.Replicas {
			if !model.HasNode(p.ISR, r) {
				want = r
			}
		}
		if p.Leader == model.NoNode || want != 0 || len(p.Target)+len(p.Adding)+len(p.Removing)+len(p.Retiring) > 0 {
			return fmt.Sprintf("partition %v: leader %v, replicas %v, ISR %v, target %v, retiring %v",
				p.ID, p.Leader, p.Replicas, p.ISR, p.Target, p.Retiring)
		}
	}
	return ""
}

// retry is until for a call that has to succeed.
func (c *cluster) retry(what string, bound time.Duration, try func() error) bool {
	return c.until(what, bound, func() string {
		if err := try(); err != nil {
			return err.Error()
		}
		return ""
	})
}
