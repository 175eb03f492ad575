package realnode

import (
	"cmp"
	"fmt"
	"math/bits"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/ister-mq/ister/broker/internal/dataplane"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

const (
	watchInterval, longWatchInterval = 50 * time.Millisecond, 100 * time.Millisecond
	// availableBound is how long a partition may take no writes while enough of the
	// cluster can work.
	availableBound = 15 * time.Second
	// epochsBound is how many leader epochs a partition may have within epochsWindow.
	// More is leadership that goes round and round.
	epochsBound  = 60
	epochsWindow = 10 * time.Second
	// looksPerAudit spaces the audits of the data planes. What they find lasts until the replica changes again.
	looksPerAudit = 5
)

// watcher looks at the whole cluster again and again while it lives. Between two
// looks things may pass unseen; the clients' view has no such gaps.
type watcher struct {
	cluster *cluster
	leaders map[leaderKey]string // who led, by the metadata
	acting  map[leaderKey]acting // who behaved as leader
	pace    map[model.Partition]pace
	looked  map[*process]*metadata.Image // the latest image that was checked of each
	able    map[*stream]able
	// electing is the core, and since when it has had no controller.
	electing able
	// isOutdated says that the nodes which knew the latest leader epochs are lost, so that these are given out again.
	isOutdated atomic.Bool
}

type leaderKey struct {
	partition model.Partition
	epoch     model.LeaderEpoch
}

type acting struct {
	process       *process
	highWatermark model.Offset
}

type pace struct {
	since time.Time
	epoch model.LeaderEpoch
}

// able is since when the same machines could serve a partition.
type able struct {
	machines uint
	since    time.Time
}

func newWatcher(c *cluster) *watcher {
	return &watcher{
		cluster: c, leaders: map[leaderKey]string{}, acting: map[leaderKey]acting{},
		pace: map[model.Partition]pace{}, looked: map[*process]*metadata.Image{}, able: map[*stream]able{},
	}
}

func (w *watcher) run() {
	pause := watchInterval
	if w.cluster.setup.Long || w.cluster.tiering != nil {
		pause = longWatchInterval
	}
	for look := 0; w.cluster.ctx.Err() == nil; look++ {
		if w.isOutdated.Swap(false) {
			clear(w.leaders)
			clear(w.acting)
		}
		for _, m := range w.cluster.all() {
			m.mu.Lock()
			p := m.process
			m.mu.Unlock()
			if p == nil {
				continue
			}
			if n := m.running(); n != nil {
				if im := n.Image(); im != w.looked[p] {
					w.looked[p] = im
					w.checkImage(m, im)
				}
				if look%looksPerAudit == 0 {
					w.checkAudit(m, n.AuditReplicas())
				}
				replicas := n.Replicas()
				for _, r := range replicas {
					w.checkReplica(p, r)
				}
				if t := w.cluster.tiering; t != nil {
					t.heads.check(m, replicas)
				}
			}
		}
		w.checkAvailable()
		_ = sleep.For(w.cluster.ctx, pause)
	}
}

// checkAudit holds that a data plane which follows the changes alone is where a full pass would bring it.
func (w *watcher) checkAudit(m *machine, err error) {
	if err != nil {
		w.cluster.fail("no-change-missed", "on %v: %v", m, err)
	}
}

// checkImage holds what every node's metadata must agree on, however old it is.
func (w *watcher) checkImage(m *machine, im *metadata.Image) {
	for _, p := range im.SortedPartitions() {
		key := leaderKey{p.ID, p.LeaderEpoch}
		if p.Leader != model.NoNode {
			leader := p.Leader.String()
			if before, known := w.leaders[key]; known && before != leader {
				w.cluster.fail("one-leader-per-epoch", "%v in epoch %d is led by node %s, and by %s as %v has it", p.ID, p.LeaderEpoch, before, leader, m)
			}
			w.leaders[key] = leader
		}
		for _, n := range p.ISR {
			if !model.HasNode(p.Replicas, n) {
				w.cluster.fail("image-sane", "%v has node %v in its ISR %v and not among its replicas %v", p.ID, n, p.ISR, p.Replicas)
			}
		}
		w.checkPace(p)
	}
}

func (w *watcher) checkPace(p *metadata.Partition) {
	before, known := w.pace[p.ID]
	switch {
	case !known || time.Since(before.since) > epochsWindow:
		if p.LeaderEpoch >= before.epoch {
			w.pace[p.ID] = pace{time.Now(), p.LeaderEpoch}
		}
	case p.LeaderEpoch > before.epoch+epochsBound:
		w.cluster.fail("no-ping-pong", "%v went through %d leader epochs in %v", p.ID, p.LeaderEpoch-before.epoch, time.Since(before.since))
	}
}

// checkReplica holds leaders to their epoch.
func (w *watcher) checkReplica(p *process, r dataplane.ReplicaState) {
	if r.HighWatermark > r.LogEnd {
		w.cluster.fail("watermark-within-log", "%v on %v: high watermark %d, log end %d", r.Partition, p.machine, r.HighWatermark, r.LogEnd)
	}
	if !r.Leads {
		return
	}
	key := leaderKey{r.Partition, r.LeaderEpoch}
	before, known := w.acting[key]
	switch {
	case known && before.process != p:
		w.cluster.fail("one-leader-per-epoch", "%v in epoch %d is led by %v, and was by %v", r.Partition, r.LeaderEpoch, p.machine, before.process.machine)
	case known && r.HighWatermark < before.highWatermark:
		w.cluster.fail("watermark-monotone", "%v on %v: the high watermark went from %d to %d in epoch %d",
			r.Partition, p.machine, before.highWatermark, r.HighWatermark, r.LeaderEpoch)
	}
	w.acting[key] = acting{p, r.HighWatermark}
	if !known {
		w.cluster.mu.Lock()
		w.cluster.counts.Epochs++
		w.cluster.mu.Unlock()
	}
}

// checkAvailable holds the cluster to its promise during faults: while a majority of
// nodes can talk to each other and hold the data, writes go on within a bound. Without a
// majority they go on where the in-sync replicas of a partition can talk to each other.
func (w *watcher) checkAvailable() {
	c := w.cluster
	if c.load.stopped() {
		return // nobody writes any more
	}
	machines := c.all()
	core := w.core(machines)
	w.checkElects(core)
	im := c.image()
	bound := cmp.Or(c.setup.WritesWithin, availableBound)
	for _, s := range slices.Concat(c.load.streams, c.tiering.streams()) {
		now := able{machines: w.servants(im, s, machines, core)}
		if before := w.able[s]; before.machines == now.machines {
			now.since = before.since
		} else {
			now.since = time.Now()
		}
		w.able[s] = now
		s.mu.Lock()
		last := s.last
		s.mu.Unlock()
		if last.Before(now.since) {
			last = now.since
		}
		if now.machines == 0 {
			continue
		}
		c.mu.Lock()
		c.counts.Pause = max(c.counts.Pause, time.Since(last))
		c.mu.Unlock()
		if time.Since(last) > bound {
			c.fail("available", "%v took no write for %v while machines %s could serve it: %s",
				s, time.Since(last).Round(time.Millisecond), numbers(now.machines), describe(im, s))
		}
	}
}

// core is the largest set of machines that run with sound disks, can all talk to each
// other, and hold a majority of the metadata quorum. A bit for each; 0: there is none.
func (w *watcher) core(machines []*machine) uint {
	sound, ids := uint(0), make(map[model.NodeID]uint, len(machines))
	for i, m := range machines {
		if n := m.running(); n != nil && m.sound() {
			sound |= 1 << i
			id, _ := n.Self()
			ids[id] = 1 << i
		}
	}
	all := electorates(machines, ids)
	if len(all) == 0 {
		return 0
	}
	reach := make([]uint, len(machines)) // whom each can talk to, itself included
	for i, m := range machines {
		for j, other := range machines {
			if i == j || w.cluster.net.Connected(m.host, other.host) && w.cluster.net.Connected(other.host, m.host) {
				reach[i] |= 1 << j
			}
		}
	}
	best := uint(0)
	for set := uint(1); set < 1<<len(machines); set++ {
		if set&^sound != 0 || bits.OnesCount(set) <= bits.OnesCount(best) || slices.ContainsFunc(all, func(e electorate) bool { return bits.OnesCount(set&e.sound) < e.majority }) {
			continue
		}
		connected := true
		for rest := set; rest != 0 && connected; rest &= rest - 1 {
			connected = set&^reach[bits.TrailingZeros(rest)] == 0
		}
		if connected {
			best = set
		}
	}
	return best
}

// electorate is a set of voters: those that are sound, and how many of all are a majority.
type electorate struct {
	sound    uint
	majority int
}

// electorates are the sets of voters that the nodes know of. While voters change there are several, and a cluster can work
// only with a majority of each.
func electorates(machines []*machine, ids map[model.NodeID]uint) []electorate {
	var out []electorate
	for _, m := range machines {
		n := m.running()
		if n == nil {
			continue
		}
		voters := n.Voters()
		if len(voters) == 0 {
			continue
		}
		e := electorate{majority: len(voters)/2 + 1}
		for _, id := range voters {
			e.sound |= ids[id]
		}
		if !slices.Contains(out, e) {
			out = append(out, e)
		}
	}
	return out
}

// servants are the machines of the core that hold a copy of a stream's partition, or 0
// when they are too few to commit, or none of them is in sync.
func (w *watcher) servants(im *metadata.Image, s *stream, machines []*machine, core uint) uint {
	t := im.TopicByKafkaName(s.topic)
	if t == nil {
		return 0
	}
	p := t.Partitions[s.partition]
	if core == 0 {
		return w.together(im, p, machines)
	}
	holders, inSync := uint(0), false
	for i, m := range machines {
		n := m.running()
		if core>>i&1 == 0 || n == nil {
			continue
		}
		id, _ := n.Self()
		if model.HasNode(p.Replicas, id) {
			holders |= 1 << i
			// Where the damaged copy is the only one in sync that runs, it must not lead, or nobody can copy from it.
			// Nor may a log that recovery cut, or a restarted leader that gave way to a longer follower. It waits to be
			// compared with the other members, as long as one of them is away (decisions 6 and 18).
			impairment := p.Impairment(id)
			isCut := impairment != nil && impairment.State == metadata.CopyCut
			inDoubt := isCut && hasAbsentMember(im, p, m, machines, core)
			inSync = inSync || p.Member(id) && !m.wasDamaged(p.ID) && !inDoubt
		}
	}
	if !inSync || bits.OnesCount(holders) < im.MinISR(p) {
		return 0
	}
	return holders
}

// hasAbsentMember reports that a replica which may hold the newest records is on no machine of the core, and is fenced
// or out of reach for the machine with the cut replica.
func hasAbsentMember(im *metadata.Image, p *metadata.Partition, cut *machine, machines []*machine, core uint) bool {
	absent, net := slices.DeleteFunc(slices.Concat(p.ISR, p.Eligible), im.Unfenced), cut.cluster.net
	for i, m := range machines {
		n := m.running()
		if n == nil {
			continue
		}
		id, _ := n.Self()
		if core>>i&1 == 1 {
			absent = model.WithoutNode(absent, id)
		} else if isReached := net.Connected(cut.host, m.host) && net.Connected(m.host, cut.host); !isReached && p.Member(id) {
			return true
		}
	}
	return len(absent) > 0
}

// together are the machines of a partition's ISR, if all of them run, can talk to each other and have registered
// since their start; else 0. They need no controller to go on, unless the leader or the ISR is changing: one of them has
// not heard of the change, or the leader has proposed a replica, which then has to be there as well.
func (w *watcher) together(im *metadata.Image, p *metadata.Partition, machines []*machine) uint {
	present := map[model.NodeID]int{} // indexes of machines
	var needed []model.NodeID
	for i, m := range machines {
		n := m.running()
		if n == nil || !m.sound() {
			continue
		}
		id, epoch := n.Self()
		isRegistered := im.Unfenced(id) && im.Nodes[id].Epoch == epoch
		own := n.Image().Partition(p.ID)
		if !isRegistered || own == nil || own.PartitionEpoch != p.PartitionEpoch {
			continue
		}
		present[id] = i
		if id == p.Leader {
			needed = xslices.Filter(p.Replicas, func(r model.NodeID) bool { return p.Member(r) || n.MayBeInSync(p.ID, r) })
		}
	}
	isAbsent := func(id model.NodeID) bool { _, is := present[id]; return !is }
	if slices.ContainsFunc(needed, isAbsent) || p.InSync() < im.MinISR(p) {
		return 0
	}
	holders := uint(0)
	for _, from := range needed {
		for _, to := range needed {
			if from != to && !w.cluster.net.Connected(machines[present[from]].host, machines[present[to]].host) {
				return 0
			}
		}
		holders |= 1 << present[from]
	}
	return holders
}

func numbers(set uint) string {
	var out []string
	for ; set != 0; set &= set - 1 {
		out = append(out, fmt.Sprint(bits.TrailingZeros(set)+1))
	}
	return strings.Join(out, ", ")
}

func describe(im *metadata.Image, s *stream) string {
	t := im.TopicByKafkaName(s.topic)
	if t == nil {
		return "the topic is unknown"
	}
	p := t.Partitions[s.partition]
	return fmt.Sprintf("%v leader %v epoch %d replicas %v ISR %v", p.ID, p.Leader, p.LeaderEpoch, p.Replicas, p.ISR)
}
