package histories

import (
	"path"
	"slices"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/health"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

func init() {
	steps = append(steps,
		&step{"damage-replicas", damage, 10, false, nil, damageReplicas},
		&step{"damage-broker", damage, 3, false, nil, damageBroker},
		&step{"damage-identity", damage, 1, false, []string{"brokers replace"}, damageIdentity},
		&step{"damage-last-replica", damage, 2, false, nil, damageLastReplica},
	)
}

// The kinds of files, as patterns. Those that come more than once are drawn more often.
var (
	// recordFiles are in the directory of a log and hold its records. The empty pattern is the directory itself.
	recordFiles = []string{"*.log", "*.log", "*.log", "*.log", "*.log", "*.log", ""}
	logFiles    = append([]string{"*.index", "*.producers", "checkpoint", "*.clean", "*"}, recordFiles...)
	// hintFiles are in the data directory, and no record depends on them. brokerFiles hold records of all replicas.
	hintFiles   = []string{"high-watermarks", "clock", "clean", "opened"}
	brokerFiles = []string{"journal/*", "journal/*", "logs", "logs/*"}
	// identityFiles make a broker the member that it is. Raft's own files are simulated, so they go only as a whole.
	identityFiles = []string{"identity", "raft"}
)

// damagedReplica is a replica whose files were damaged. Its broker may not know, since nobody need read them.
type damagedReplica struct {
	machine   *machine
	partition model.Partition
	// isLast says that at some time since, no other replica was whole. Until then the damage must cost nothing.
	isLast bool
	// mayLackProducers says that its producer snapshots may be among the damaged files.
	mayLackProducers bool
}

// isWhole reports that a replica has every committed record, by the metadata and by what was done to its files.
func (s *site) isWhole(p *metadata.Partition, id model.NodeID) bool {
	m := s.machineOf(id)
	impairment := p.Impairment(id)
	isSuspect := impairment != nil && impairment.State.Suspect()
	isDamaged := slices.ContainsFunc(s.damages, func(d *damagedReplica) bool {
		return d.machine == m && d.partition == p.ID
	})
	return m != nil && p.Member(id) && !isSuspect && !isDamaged
}

// canSpare reports that a partition has a whole replica on a working machine other than m.
func (s *site) canSpare(p *metadata.Partition, m *machine) bool {
	return slices.ContainsFunc(p.ISR, func(id model.NodeID) bool {
		other := s.machineOf(id)
		return other != m && s.isWhole(p, id) && !other.isOut && !other.isFull
	})
}

// partitionsOn are those of which a machine has a replica, internal ones included.
func (s *site) partitionsOn(m *machine) []*metadata.Partition {
	return xslices.Filter(s.Image().SortedPartitions(), func(p *metadata.Partition) bool {
		return model.HasNode(p.Replicas, m.id)
	})
}

// canSpareAll is canSpare for all replicas of a machine.
func (s *site) canSpareAll(m *machine) bool {
	return !slices.ContainsFunc(s.partitionsOn(m), func(p *metadata.Partition) bool { return !s.canSpare(p, m) })
}

func logDir(m *machine, id model.Partition) string {
	return path.Join(m.Config().DataDir, "logs", id.String())
}

// damageFiles draws among the patterns until one matches something in a directory, and returns that one.
func (h *history) damageFiles(s *site, m *machine, dir string, patterns []string) string {
	for len(patterns) > 0 {
		pattern := pick(h, patterns)
		done, err := vandal{m.Disk(), h.dice}.damage(path.Join(dir, pattern))
		if err != nil {
			h.failf(s, "runs", "damage %s of %v: %v", pattern, m, err)
		}
		if done != "" {
			h.stage.Sayf("operator: damage on %v: %s", m, done)
			h.stage.Count("damages", 1)
			return pattern
		}
		patterns = xslices.Filter(patterns, func(other string) bool { return other != pattern })
	}
	return ""
}

// damageSomehow damages files of a broker that runs or has crashed. The broker comes back at once or stays out, and the
// steps that follow meet the damage.
func (h *history) damageSomehow(s *site, m *machine, replicas []*metadata.Partition, doDamage func()) {
	for _, p := range replicas {
		s.damages = append(s.damages, &damagedReplica{machine: m, partition: p.ID})
		if t := s.topic(p.ID.Topic); t != nil {
			t.touched[damage] = true
		}
	}
	if h.oneIn(3) {
		doDamage()
		h.sleep(h.upTo(3 * time.Second))
		return
	}
	staysOut := s.keepsQuorum(m) && h.oneIn(4)
	h.crash(s, m)
	doDamage()
	if staysOut {
		h.waitFenced(s)
		return
	}
	s.endLastOutage()
	h.waitReady(s)
	if h.oneIn(2) {
		h.letLead(s, m)
	}
}

// damageReplicas damages one replica of a broker, or all, each in its own way. It leaves out those whose partition has
// no other whole one.
func damageReplicas(h *history, s *site) bool {
	m, isInternalToo := pick(h, s.up()), h.oneIn(4)
	spare := func() []*metadata.Partition {
		return xslices.Filter(s.partitionsOn(m), func(p *metadata.Partition) bool {
			return s.canSpare(p, m) && (isInternalToo || s.topic(p.ID.Topic) != nil)
		})
	}
	if len(spare()) == 0 {
		return false
	}
	if s.store != nil && h.oneIn(2) {
		h.troubleStore(s) // The uploads fall behind, so that only replicas have the next segments.
		h.sleep(time.Second + h.upTo(4*time.Second))
	}
	if t := pick(h, s.topics); t != nil {
		h.fill(s, t, h.dice.IntN(8), 0)
	}
	replicas := spare()
	if len(replicas) > 0 && h.oneIn(3) {
		replicas = []*metadata.Partition{pick(h, replicas)}
	}
	h.damageSomehow(s, m, replicas, func() {
		for _, p := range replicas {
			pattern := h.damageFiles(s, m, logDir(m, p.ID), logFiles)
			for _, d := range s.damages {
				if d.machine == m && d.partition == p.ID && (pattern == "*.producers" || pattern == "*") {
					d.mayLackProducers = true
				}
			}
		}
	})
	return true
}

// damageBroker damages files that all replicas of a broker share.
func damageBroker(h *history, s *site) bool {
	m := pick(h, s.up())
	if m.id == model.NoNode {
		return false
	}
	patterns, replicas := hintFiles, []*metadata.Partition(nil)
	if s.canSpareAll(m) && !h.oneIn(3) {
		patterns, replicas = brokerFiles, s.partitionsOn(m)
	}
	h.damageSomehow(s, m, replicas, func() { h.damageFiles(s, m, m.Config().DataDir, patterns) })
	return true
}

// damageIdentity damages what makes a broker a member. If it then refuses to serve, it is replaced as the manual says.
func damageIdentity(h *history, s *site) bool {
	h.settle(s)
	m := pick(h, s.machines)
	if m.id == model.NoNode || !s.keepsQuorum(m) || !s.canSpareAll(m) {
		return false
	}
	s.touch(damage)
	h.stop(s, m, true)
	h.damageFiles(s, m, m.Config().DataDir, identityFiles)
	h.endOutages(s)
	if h.within(fenceBound, func() string { return lacking(m.isReady()) }) != "" {
		s.retire(m)
		successor := h.startJoiner(s, m.Config().Rack)
		h.must(s, line("brokers replace %d --with %s --wait", m.id, successor.Config().AdminAddr)...)
	}
	return true
}

// damageLastReplica damages the records of a partition that has one replica. They may go, but not while health is
// green. The broker stops in order, since after a crash a log that is cut at its end looks like a torn write.
func damageLastReplica(h *history, s *site) bool {
	h.settle(s)
	p := pick(h, xslices.Filter(s.partitions(), func(p partition) bool {
		return len(p.followers()) == 0 && p.leader() != nil && isWritable(p.topic) && len(h.followers(p.topic)) == 0
	}))
	if p.topic == nil {
		return false
	}
	p.topic.touched[damage] = true
	m := p.leader()
	h.hushed(func() {
		h.stop(s, m, true)
		h.damageFiles(s, m, logDir(m, p.id()), recordFiles)
		endOutages(h, s)
		s.damages = append(s.damages, &damagedReplica{machine: m, partition: p.id(), isLast: true})
		h.checkLossIsReported(p)
		h.settle(s)
	})
	return true
}

// checkLossIsReported fails if health stays green while a partition lacks required records or cannot be read. Once
// health has warned, the model lets the records go.
func (h *history) checkLossIsReported(p partition) {
	s, isReported := p.site, false
	if loss := h.within(noticeBound, func() string {
		loss := h.findLoss(p)
		if isReported = loss != "" && h.health(s).Status != health.Healthy; loss == "" || isReported {
			return ""
		}
		h.sleep(retryPause)
		return loss
	}); loss != "" {
		h.failf(s, "health-warns", "the cluster is healthy, but for %v %v %s", noticeBound, p, loss)
	}
	if isReported {
		h.stage.Count("losses that health warned of", 1)
		h.lose(s, p.topic.name.String(), int(p.index), 0)
	}
}

// findLoss reads a partition, and says what it lacks. Of a compacted one it notices only a lost start or end.
func (h *history) findLoss(p partition) string {
	c, err := h.readAll(p)
	if err != nil {
		return "cannot be read: " + err.Error()
	}
	h.reconcile(p.site) // Retention has had time to work.
	l, isRead := p.log(), map[*entry]bool{}
	if c.end < l.end {
		return "has lost its end"
	}
	for _, r := range c.committed {
		isRead[h.entryOf(r)] = true
	}
	for _, e := range l.ever {
		if l.claims[e] == required && !isRead[e] && (!p.topic.wasCompacted || e.offset < c.start) {
			return "lacks " + e.String()
		}
	}
	return ""
}

// noteLastReplicas finds the damaged replicas that other faults or commands have left without a whole one beside them.
func (h *history) noteLastReplicas(s *site) {
	im := s.Image()
	for _, d := range s.damages {
		p := im.Partition(d.partition)
		if d.isLast || p == nil {
			continue
		}
		isSound := func(id model.NodeID) bool { return s.machineOf(id) != d.machine && p.Member(id) }
		d.isLast = !slices.ContainsFunc(p.Replicas, isSound)
		if !d.isLast {
			continue
		}
		h.stage.Sayf("model: the damaged replica of %s on %v is its last", im.PartitionName(p.ID), d.machine)
		if t := s.topic(p.ID.Topic); t != nil && d.mayLackProducers {
			t.logs[p.ID.Index].producers = nil // Retries are recognized only while some member has the snapshots.
		}
	}
}

// checkRecoveryIsNeeded fails if `topics recover` applies to a partition whose damage has left a whole replica.
func (h *history) checkRecoveryIsNeeded(s *site, name string, index int32) {
	im := s.Image()
	for _, d := range s.damages {
		t := im.Topics.Get(d.partition.Topic)
		if t == nil || t.Name.String() != name || d.partition.Index != index || d.isLast {
			continue
		}
		p := im.Partition(d.partition)
		if slices.ContainsFunc(p.Replicas, func(id model.NodeID) bool { return s.isWhole(p, id) }) {
			h.failf(s, "damage-repaired", "%s needs `topics recover` after damage on %v, although a replica is whole",
				im.PartitionName(p.ID), d.machine)
		}
	}
}

// repairDamages ends the damages of a healthy site. Damaged replicas first get their turn to lead, since a follower's
// damage would stay hidden. Then `verify` reads them all, after which their brokers have to repair them.
func (h *history) repairDamages(s *site) {
	h.noteLastReplicas(s)
	var machines []*machine
	for _, d := range s.damages {
		if slices.Contains(s.machines, d.machine) && !slices.Contains(machines, d.machine) {
			machines = append(machines, d.machine)
		}
	}
	for _, m := range machines {
		if h.oneIn(2) {
			h.restart(s, m) // Open files hide what has become of their names.
			h.within(patience, s.unsettled)
		}
		h.letLead(s, m)
	}
	h.verifyReplicas(s)
}

// letLead hands the topics in which a machine has damage over to it for a while.
func (h *history) letLead(s *site, m *machine) {
	for _, t := range s.topics {
		isDamaged := func(d *damagedReplica) bool { return d.machine == m && d.partition.Topic == t.id }
		if slices.ContainsFunc(s.damages, isDamaged) && !h.oneIn(4) {
			h.admin(s, line("topics move %v --to %d --replicas --wait", t.name, m.id)...) // It may be refused.
			h.fill(s, t, 1, 0)
		}
	}
	h.sleep(h.upTo(sweepTime))
}

// verifyReplicas runs `verify` until the replicas agree. Its verdict is that of a run after health's advice was
// followed, which may itself take longer than the bound.
func (h *history) verifyReplicas(s *site) {
	if h.findDifference(s) == "" {
		return
	}
	if problem := h.within(readBound, func() string {
		h.sleep(time.Second)
		h.restoreHealth(s)
		return h.findDifference(s)
	}); problem != "" {
		h.failf(s, "damage-repaired", "%v after `verify` has read the damaged replicas, it says: %s", readBound, problem)
	}
}

// findDifference is what `verify` says, unless that is only about partitions whose last replica is damaged.
func (h *history) findDifference(s *site) string {
	o := h.typeOnce(s, "verify", "--output", "json")
	if o.isDone() {
		return ""
	}
	var result adminv1.VerifyReplicasResponse
	if !o.decode(&result) || len(result.GetMetadata().GetDiffering()) > 0 {
		return oneLine(o.stdout + o.stderr)
	}
	for _, check := range result.GetPartitions() {
		isBeyondRepair := slices.ContainsFunc(s.damages, func(d *damagedReplica) bool {
			t := s.Image().Topics.Get(d.partition.Topic)
			return d.isLast && t != nil && t.Name.String() == check.GetTopic() && d.partition.Index == check.GetPartition()
		})
		if len(check.GetProblems()) > 0 && !isBeyondRepair {
			return oneLine(check.String())
		}
	}
	return ""
}
