package realnode

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/ister-mq/ister/broker/internal/controlplane"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/node"
	"github.com/ister-mq/ister/broker/internal/sim/seeded"
	"github.com/ister-mq/ister/broker/internal/sim/simnet"
	"github.com/ister-mq/ister/broker/internal/vfs"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

const (
	dataDir = "/data"
	// restartPause is how long a program that ended by itself waits to be started
	// again, as an init system does.
	restartPause = time.Second
	// Some seeds have a journal so small that its two files keep taking turns.
	tinyJournalOneIn = 3
	tinyJournalBytes = 24 << 10
)

// machine is one computer with one disk, on which one node is kept running.
type machine struct {
	cluster *cluster
	number  int // from 1; its name in plans and traces
	host    string
	config  node.Config

	// mu guards what follows. Nothing waits while it is held.
	mu sync.Mutex
	// offs counts the faults that keep it off now, so that they may overlap.
	offs    int
	disk    *vfs.Memory
	process *process // nil while it is off
	gone    bool     // no longer expected to serve: its node was removed, or will be
	lost    bool     // never started again
	claimed bool     // the operator replaces or removes its node, once in a run
	refusal error    // why the node does not want to run again
	flipped string   // where a byte was flipped on its disk, beginning with the file's path
	behind  bool     // its disk was restored from a snapshot, and has not caught up
	trouble trouble
	// processes are all that were ever started. One that is stopping is no longer m.process.
	processes []*process
	// image is the newest metadata that noteImage has seen.
	image *metadata.Image
	// clockAhead is how wrong the wall clock of its next process is.
	clockAhead time.Duration
	// syncTime is how long a sync takes on its disk when nothing is wrong with it.
	syncTime time.Duration
	// raftCallsLeft, when positive, counts the writes and syncs of raft's files up to the one that fails.
	raftCallsLeft int
	// failCall, unless nil, is asked before each call on the disk, with mu held. The call fails with what it returns.
	failCall func(op vfs.Op, name string) error
}

// trouble is what is wrong with a disk now. The zero value is a sound disk.
type trouble struct {
	full    int           // faults that fill it
	room    int64         // the bytes that they leave free
	failing int           // faults that fail its writes and syncs
	hung    int           // faults that let no sync return
	slow    time.Duration // added to each sync
	// slowRaft is added to each sync of raft's files.
	slowRaft time.Duration
	// hungLog is the directory of a log in which only the syncs of segments return; "": there is none.
	hungLog string
}

func (t trouble) any() bool { return t != trouble{} }

// hangs reports that the sync of a file does not return.
func (t trouble) hangs(name string) bool {
	return t.hung > 0 || path.Dir(name) == t.hungLog && path.Ext(name) != ".log"
}

// process is one run of the program, with what it was started with: a process that
// is still there after a power cut reaches neither the new disk nor the network.
type process struct {
	machine *machine
	net     *simnet.Machine
	drive   *vfs.Faulty
	ahead   time.Duration   // of its wall clock
	ctx     context.Context // ends when the process must
	end     context.CancelFunc
	orderly bool          // how it ends; set before end is called
	ended   chan struct{} // closed when nothing of it is left
	pause   seeded.Pause

	// Guarded by machine.mu.
	node *node.Node // nil until it has started
	// writesLeft, when positive, is after how many writes the power goes.
	writesLeft int
	cutSeed    uint64
	isDark     bool // its machine has lost its power
	// writesAfterSnapshot becomes writesLeft when raft next stores a snapshot.
	writesAfterSnapshot int
}

// on takes back one off, and starts the machine when nothing else keeps it off.
func (m *machine) on() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.offs--; m.offs > 0 || m.lost {
		return
	}
	if m.process != nil { // it was to lose its power at a write that never came
		m.process.writesLeft = 0
		m.process.writesAfterSnapshot = 0
		return
	}
	m.refusal = nil
	p := &process{machine: m, net: m.cluster.net.PowerOn(m.host), drive: vfs.NewFaulty(m.disk), ended: make(chan struct{})}
	p.ctx, p.end = context.WithCancel(context.Background())
	p.ahead = m.clockAhead
	p.drive.Delay(p.beforeIO)
	p.drive.Fail(p.failIO)
	m.process = p
	m.processes = append(m.processes, p)
	m.cluster.processes.Go(p.run)
}

// start turns a new machine on.
func (m *machine) start() {
	m.mu.Lock()
	m.offs = 1
	m.mu.Unlock()
	m.on()
}

// run keeps the node running until the process must end.
func (p *process) run() {
	defer close(p.ended)
	p.pause.Join()
	for p.ctx.Err() == nil {
		err := p.runOnce()
		if err == nil {
			return
		}
		p.machine.cluster.sayf("%v ended by itself: %v", p.machine, err)
		var last *controlplane.Error
		if errors.As(err, &last) && (last.ExitStatus == controlplane.ExitRemoved || last.ExitStatus == controlplane.ExitWrongIdentity) {
			p.machine.mu.Lock()
			p.machine.refusal = err
			p.machine.mu.Unlock()
			return
		}
		_ = sleep.For(p.ctx, restartPause)
	}
}

// runOnce returns why the node ended by itself, or nil when the process had to.
func (p *process) runOnce() error {
	if !p.isCurrent() {
		return nil
	}
	options := node.Options{
		Version: "sim", Logger: slog.New(forkAlarms{p.machine.cluster.trace.handler(p.machine.String()), p}),
		FS: p.drive, Listen: p.net.Listen, Dial: p.net.Dial, ClockAhead: p.ahead,
		OpenStore: openRaftStores(p.drive), CompactionInterval: retentionInterval,
		RetentionInterval: p.machine.cluster.plan.retentionInterval, ChunkBytes: p.machine.cluster.plan.chunkBytes,
		// In every other run, the few partitions of a simulation have their tails uploaded early.
		TailBytes:  p.machine.cluster.plan.chunkBytes / 4 * int(p.machine.cluster.setup.Seed%2),
		OpenRemote: p.openRemote,
		Timing:     p.machine.cluster.plan.timing, InternalPartitions: p.machine.cluster.plan.internal,
	}
	options = node.WithAdjustedQuorum(p.adjustQuorum, options)
	if p.machine.cluster.setup.Seed%tinyJournalOneIn == 0 {
		options = node.WithJournalBytes(tinyJournalBytes, options)
	}
	n, err := node.Start(p.machine.config, node.WithMoveLimits(p.machine.cluster.plan.moveLimits, options))
	if err != nil {
		return fmt.Errorf("start: %w", err)
	}
	p.setNode(n)
	defer p.setNode(nil)
	err = n.Wait(p.ctx)
	if err == nil && p.orderly {
		if stopped := n.Stop(); stopped != nil {
			p.machine.cluster.sayf("%v stopped: %v", p.machine, stopped)
		}
		return nil
	}
	n.Kill()
	return err
}

// isCutOff reports that nothing which the process does reaches anybody.
func (p *process) isCutOff() bool {
	p.machine.mu.Lock()
	defer p.machine.mu.Unlock()
	return p.machine.process != p && !p.orderly
}

// isCurrent is false once the process must end.
func (p *process) isCurrent() bool {
	p.machine.mu.Lock()
	defer p.machine.mu.Unlock()
	return p.machine.process == p
}

func (p *process) setNode(n *node.Node) {
	p.machine.mu.Lock()
	defer p.machine.mu.Unlock()
	p.noteImage()
	p.node = n
}

// noteImage keeps the node's metadata, with machine.mu held. What a process applies after a power cut does
// not count: a sole voter still commits then, to a disk that nobody reads again.
func (p *process) noteImage() {
	if p.node == nil || p.isDark {
		return
	}
	if im := p.node.Image(); im.Revision > p.machine.image.Revision {
		p.machine.image = im
	}
}

// newestImage is the newest committed metadata that any process of the machine has had.
func (m *machine) newestImage() *metadata.Image {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, p := range m.processes {
		p.noteImage()
	}
	return m.image
}

// off ends the process, in order or as kill -9 does, and returns when it is gone.
func (m *machine) off(orderly bool) {
	m.mu.Lock()
	m.offs++
	p := m.process
	m.process = nil
	if p != nil {
		p.orderly = orderly
	}
	m.mu.Unlock()
	if p != nil {
		p.end()
		<-p.ended
	}
}

// powerOff takes the power: the disk is left with what was synced and some of the
// rest, and the others hear nothing. What is left of the process ends by itself.
func (m *machine) powerOff(seed uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.offs++
	m.cut(seed)
}

// cut is powerOff with mu held.
func (m *machine) cut(seed uint64) {
	p := m.process
	if p == nil {
		return
	}
	p.noteImage()
	p.isDark = true
	m.process = nil
	m.disk = m.disk.CrashClone(seed)
	m.applyTrouble()
	p.net.PowerOff()
	p.end()
}

// powerOffAtWrite takes the power in the middle of things: at the nth write or sync
// from now.
func (m *machine) powerOffAtWrite(n int, seed uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.offs++
	if m.process != nil {
		m.process.writesLeft, m.process.cutSeed = n, seed
	}
}

// beforeIO is what a call waits for on this disk.
func (p *process) beforeIO(op vfs.Op, name string) {
	if op != vfs.OpWrite && op != vfs.OpSync && op != vfs.OpSyncDir && op != vfs.OpRename {
		return
	}
	m := p.machine
	m.mu.Lock()
	p.noticeSnapshot(op, name)
	if p.writesLeft > 0 {
		if p.writesLeft--; p.writesLeft == 0 && m.process == p {
			m.cluster.sayf("%v loses power at a %s", m, op)
			m.cut(p.cutSeed)
		}
	}
	t := m.trouble
	t.slow += m.syncTime
	m.mu.Unlock()
	if op != vfs.OpSync && op != vfs.OpSyncDir {
		return // the page cache takes the rest at once
	}
	if isRaftFile(name) {
		t.slow += t.slowRaft
	}
	if t.slow > 0 {
		_ = sleep.For(p.ctx, t.slow)
	}
	for t.hangs(name) && p.ctx.Err() == nil {
		_ = sleep.For(p.ctx, 50*time.Millisecond)
		m.mu.Lock()
		t = m.trouble
		m.mu.Unlock()
	}
}

func (p *process) failIO(op vfs.Op, name string) error {
	m := p.machine
	m.mu.Lock()
	defer m.mu.Unlock()
	isWrite := op == vfs.OpWrite || op == vfs.OpSync
	if isWrite && m.process == p && (m.trouble.failing > 0 || m.isFailingRaftCall(name)) {
		return syscall.EIO
	}
	if m.failCall != nil {
		return m.failCall(op, name)
	}
	return nil
}

// harm changes what is wrong with the disk.
func (m *machine) harm(change func(*trouble)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change(&m.trouble)
	m.applyTrouble()
}

// applyTrouble tells the disk whether it is full; m.mu is held.
func (m *machine) applyTrouble() {
	free := int64(diskBytes)
	if m.trouble.full > 0 {
		free = m.trouble.room
	}
	m.disk.SetFree(free)
}

// running returns the node while it runs, else nil.
func (m *machine) running() *node.Node {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.process == nil {
		return nil
	}
	return m.process.node
}

// sound reports that the machine runs and its disk works.
func (m *machine) sound() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.process != nil && m.process.node != nil && !m.trouble.any() && m.refusal == nil && !m.behind &&
		!m.process.pause.IsOn()
}

// String names the machine in traces.
func (m *machine) String() string {
	if m.cluster.name != "" {
		return fmt.Sprintf("%s machine %d", m.cluster.name, m.number)
	}
	return fmt.Sprintf("machine %d", m.number)
}

// claim takes the machine for a change of its membership. Most can be made only once in a run.
func (m *machine) claim() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.claimed || m.gone {
		return false
	}
	m.claimed = true
	return true
}

// unclaim lets others change the membership of a machine whose node is as it was before.
func (m *machine) unclaim() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.claimed = false
}

// loseDisk puts an empty disk into a machine that is off, for a node that joins anew
// under the same addresses.
func (m *machine) loseDisk() {
	// A process that another fault is still stopping would answer the operator as the old node.
	m.mu.Lock()
	stopping := xslices.Filter(m.processes, func(p *process) bool { return p != m.process && !p.isDark })
	m.mu.Unlock()
	for _, p := range stopping {
		<-p.ended
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.disk = vfs.NewMemory()
	m.applyTrouble()
	m.config.Join, m.config.SeedNodes = true, nil
}

// loseForGood keeps a machine off until the end.
func (m *machine) loseForGood() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.gone, m.lost = true, true
}

// refused reports whether a node that returned was told that it is removed, or is off.
func (m *machine) refused() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.refusal != nil || m.process == nil {
		return ""
	}
	return fmt.Sprintf("%v runs", m)
}

// becomeRemoved notes that the machine is no longer expected to serve.
func (m *machine) becomeRemoved() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.gone = true
}

// wasDamaged reports that a byte was flipped in the machine's replica of a partition.
func (m *machine) wasDamaged(id model.Partition) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return strings.HasPrefix(m.flipped, path.Join(dataDir, "logs", id.String())+"/")
}

func (m *machine) isRemoved() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.gone
}
