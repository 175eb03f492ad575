package controlplane

import (
	"maps"
	"slices"

	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/operation"
	"github.com/ister-mq/ister/broker/internal/placement"
)

// World is what the planner would look at now; sizes and disks are known on the
// controller only.
func (p *Plane) World() placement.World {
	if term := p.term.Load(); term != nil {
		return term.world()
	}
	return placement.World{Image: p.Image()}
}

func (term *controllerTerm) world() placement.World {
	w := term.worldWithoutSizes()
	term.addSizes(&w)
	return w
}

// worldWithoutSizes has the image, the disks and the unreachable nodes.
func (term *controllerTerm) worldWithoutSizes() placement.World {
	w := placement.World{Image: term.plane.Image(), Disk: map[model.NodeID]placement.Disk{}}
	w.IsSaturated = term.anyReports(isThrottling)
	w.Unreachable = map[model.NodeID]bool{}
	for id, n := range w.Image.Nodes {
		if n.IsUnreachable {
			w.Unreachable[id] = true
		}
	}
	term.mu.Lock()
	defer term.mu.Unlock()
	for node, c := range term.contacts {
		if d := c.report.Disk; c.report.Known {
			w.Disk[node] = placement.Disk{
				TotalBytes: d.TotalBytes, FreeBytes: d.FreeBytes, Known: d.Known, ReserveBytes: d.ReserveBytes,
				OtherBytes: max(0, d.TotalBytes-d.FreeBytes-c.heldAtReading()), RefusesWrites: d.Full,
			}
		}
	}
	return w
}

// addSizes takes in what was reported of every replica.
func (term *controllerTerm) addSizes(w *placement.World) {
	w.Bytes = make(map[model.Partition]int64, w.Image.PartitionCount())
	term.meters.addTo(w)
	w.Peaks = term.plane.peaks.highest(term.plane.now())
	contacts := term.copyContacts()
	for node, c := range contacts {
		if !c.report.Known {
			continue
		}
		for id, bytes := range c.report.Bytes {
			w.Bytes[id] = max(w.Bytes[id], bytes)
		}
		if w.Image.Tier.IsUsed() {
			addTails(w, node, c.report)
			w.Held[node] = c.heldBytes
		}
	}
	addRegrowth(w, contacts) // Only now does w.Bytes have the largest replica of each partition.
}

// copyContacts is for a pass over all reports. Heartbeats need term.mu, so such a pass under it would have live nodes
// fenced. The copies share the maps of the reports, which takeReport replaces before it writes.
func (term *controllerTerm) copyContacts() map[model.NodeID]*contact {
	term.mu.Lock()
	defer term.mu.Unlock()
	copies := make(map[model.NodeID]*contact, len(term.contacts))
	for node, c := range term.contacts {
		c.isReportShared = true
		copies[node] = &contact{report: c.report, heldBytes: c.heldBytes}
	}
	return copies
}

// addRegrowth sets placement.Disk.RegrowthBytes. A move can end before its target has read its free space again, or has
// even reported the replica. The next plan would then spend the same room twice.
func addRegrowth(w *placement.World, contacts map[model.NodeID]*contact) {
	lacks := map[model.NodeID]int64{}
	for id, largest := range w.Bytes {
		p := w.Image.Partition(id)
		if p == nil {
			continue
		}
		for _, node := range p.Replicas {
			// A plan counts a replica that is being added as a whole.
			if c := contacts[node]; c != nil && !model.HasNode(p.Adding, node) {
				lacks[node] += max(0, largest-c.report.Bytes[id])
			}
		}
	}
	for node, c := range contacts {
		if disk, isKnown := w.Disk[node]; isKnown {
			disk.RegrowthBytes = lacks[node] + max(0, c.heldBytes-c.heldAtReading())
			w.Disk[node] = disk
		}
	}
}

// heldAtReading is the size of the replicas that the node's free space accounts for.
func (c *contact) heldAtReading() int64 {
	if held := c.report.Disk.HeldBytes; held != nil {
		return *held
	}
	return c.heldBytes
}

// addTails takes in what a node reported of its tiered replicas.
func addTails(w *placement.World, node model.NodeID, r membership.Report) {
	if w.Tails == nil {
		w.Tails, w.Held = make(map[model.Partition]placement.Tail, len(r.Tails)), map[model.NodeID]int64{}
	}
	for id := range r.Tails {
		addTail(w, id, node, &r)
	}
}

// addTail takes in the tail of one replica, if it has one. The leader's report counts; another's stands in for it.
func addTail(w *placement.World, id model.Partition, node model.NodeID, r *membership.Report) {
	tail, isTiered := r.Tails[id]
	p := w.Image.Partition(id)
	if !isTiered || p == nil || !model.HasNode(p.ISR, node) {
		return
	}
	if _, isKnown := w.Tails[id]; !isKnown || p.Leader == node {
		tail.LocalBytes = r.Bytes[id]
		w.Tails[id] = tail
	}
}

// ObserveMoves gives the part of World and of Observations that concerns some moves: the sizes of their partitions, and
// the progress of their new replicas.
func (p *Plane) ObserveMoves(moves []*metadata.Move) (placement.World, operation.Observations) {
	if term := p.term.Load(); term != nil {
		return term.observeMoves(moves)
	}
	return p.World(), p.Observations()
}

func (term *controllerTerm) observeMoves(moves []*metadata.Move) (placement.World, operation.Observations) {
	obs := term.stepObservations()
	obs.Progress = map[model.Partition]map[model.NodeID]operation.ReplicaProgress{}
	w := placement.World{
		Image: term.plane.Image(),
		Bytes: make(map[model.Partition]int64, len(moves)),
		Tails: map[model.Partition]placement.Tail{},
	}
	for some := range slices.Chunk(moves, movesPerLock) {
		term.addMoves(&w, &obs, some)
	}
	return w, obs
}

// movesPerLock bounds how long heartbeats wait for somebody who lists moves.
const movesPerLock = 200

func (term *controllerTerm) addMoves(w *placement.World, obs *operation.Observations, moves []*metadata.Move) {
	term.mu.Lock()
	defer term.mu.Unlock()
	for _, m := range moves {
		p := w.Image.Partition(m.Partition)
		if p == nil {
			continue
		}
		// Just after a switch, only the nodes that the partition has left may have reported its whole size.
		for _, node := range slices.Concat(p.Replicas, p.Retiring) {
			if c := term.contacts[node]; c != nil && c.report.Known {
				w.Bytes[p.ID] = max(w.Bytes[p.ID], c.report.Bytes[p.ID])
				addTail(w, p.ID, node, &c.report)
			}
		}
		if m.State == metadata.MoveAdding {
			obs.Progress[p.ID] = map[model.NodeID]operation.ReplicaProgress{}
			for _, node := range m.To {
				obs.Progress[p.ID][node] = term.followerProgress(p, node)
			}
		}
	}
}

// Observations are the latest reports; complete on the controller only.
func (p *Plane) Observations() operation.Observations {
	if term := p.term.Load(); term != nil {
		return term.observations()
	}
	return operation.Observations{Now: p.now(), Limits: p.cfg.Limits}
}

// observations adds the progress of every reported replica to stepObservations.
func (term *controllerTerm) observations() operation.Observations {
	obs := term.stepObservations()
	obs.Progress = map[model.Partition]map[model.NodeID]operation.ReplicaProgress{}
	contacts := term.copyContacts()
	for _, c := range contacts {
		for _, one := range c.report.Progress {
			if obs.Progress[one.Partition] == nil {
				obs.Progress[one.Partition] = map[model.NodeID]operation.ReplicaProgress{}
			}
			obs.Progress[one.Partition][one.Node] = replicaProgress(one, contacts)
		}
	}
	return obs
}

// stepObservations is what a step needs. It costs the nodes and the moves that copy.
func (term *controllerTerm) stepObservations() operation.Observations {
	obs := operation.Observations{
		Now:       term.plane.now(),
		Limits:    term.plane.cfg.Limits,
		Throttles: map[model.NodeID]operation.Throttle{},
		Overdue:   model.NodeID(term.overdue.Load()),
		Slow:      term.slow.nodes(),
		ToCopy:    term.bytesToCopy,
		Written:   term.writeRates(),
		Sizes:     term.world,
	}
	giving := map[model.NodeID]bool{}
	term.mu.Lock()
	defer term.mu.Unlock()
	for node, c := range term.contacts {
		if c.report.Known {
			obs.Throttles[node] = operation.Throttle{MostBytes: c.report.MoveBytesMax, GivenBytes: c.report.MoveBytes, Load: c.report.Load}
			giving[node] = c.report.MoveBytes > 0
		}
	}
	term.copying = operation.TrackCopies(term.copying, term.plane.Image(), term.followerProgress, giving, obs.Now)
	obs.Copying = term.copying
	return obs
}

// writeRates is Observations.Written. It costs nothing unless a move asks.
func (term *controllerTerm) writeRates() func(model.Partition) int64 {
	var w placement.World
	return func(id model.Partition) int64 {
		if w.Image == nil {
			w.Image = term.plane.Image()
			term.meters.addTo(&w)
		}
		return w.Traffic[id].Written
	}
}

// followerProgress is what the leader of a partition last reported of a follower. term.mu is held.
func (term *controllerTerm) followerProgress(p *metadata.Partition, follower model.NodeID) operation.ReplicaProgress {
	leader := term.contacts[p.Leader]
	if leader == nil {
		return operation.ReplicaProgress{}
	}
	if leader.followers == nil {
		leader.followers = make(map[operation.Copy]membership.Progress, len(leader.report.Progress))
		for _, one := range leader.report.Progress {
			leader.followers[operation.Copy{Partition: one.Partition, Node: one.Node}] = one
		}
	}
	return replicaProgress(leader.followers[operation.Copy{Partition: p.ID, Node: follower}], term.contacts)
}

// replicaProgress adds the size that the replica's own node reported.
func replicaProgress(one membership.Progress, contacts map[model.NodeID]*contact) operation.ReplicaProgress {
	out := operation.ReplicaProgress{LogEnd: one.LogEnd, LeaderLogEnd: one.LeaderLogEnd, InSync: one.InSync}
	if holder := contacts[one.Node]; holder != nil {
		out.Bytes = holder.report.Bytes[one.Partition]
	}
	return out
}

// bytesToCopy is Observations.ToCopy, by the report of the partition's leader.
func (term *controllerTerm) bytesToCopy(p *metadata.Partition) (bytes int64, isKnown bool) {
	term.mu.Lock()
	defer term.mu.Unlock()
	leader := term.contacts[p.Leader]
	if leader == nil || !leader.whole.Known {
		return 0, false
	}
	if tail, isTiered := leader.whole.Tails[p.ID]; isTiered && !tail.CopiesAll {
		return tail.Bytes, true
	}
	bytes, isKnown = leader.whole.Bytes[p.ID]
	return bytes, isKnown
}

// takeReport merges a node's report into what is known of it, under term.mu.
func (c *contact) takeReport(r membership.Report) {
	if c.isReportShared && len(r.Bytes)+len(r.Tails) > 0 {
		c.report.Bytes = maps.Clone(c.report.Bytes)
		c.report.Tails = maps.Clone(c.report.Tails)
		c.isReportShared = false
	}
	before := c.report.Bytes // Merge changes this map, so the sum comes first.
	if !r.Partial || before == nil {
		before, c.heldBytes = nil, 0
	}
	for id, bytes := range r.Bytes {
		c.heldBytes += max(0, bytes) - before[id]
	}
	c.report, c.reported = c.report.Merge(r), true
	if c.report.Known {
		c.whole = c.report
	}
}
