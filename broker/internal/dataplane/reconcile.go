package dataplane

import (
	"slices"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/replica"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// reconciler makes the replicas of this node what the metadata says. It alone opens them, gives them roles and gives
// them up, and it visits only the partitions in which two images differ.
type reconciler struct {
	plane *Plane
	kick  chan struct{}
	calls chan func() // see do
	again replicaSet  // to be assigned again although their metadata is as it was
	// reportNews is Plane.ReportNews.
	reportNews chan struct{}

	// working is held for a whole step, and guards the fields below. Nobody waits for a step: an audit only tries it.
	working    sync.Mutex
	done       *metadata.Image                  // the newest that was carried out; nil before the first
	registered model.NodeEpoch                  // that the fetch sessions carry
	marks      map[model.Partition]model.Offset // high watermarks with which logs are opened
	renamed    []string                         // directories of deleted logs whose names are not synced yet

	mu      sync.Mutex                 // guards the fields below
	retired map[model.Partition]bool   // given up, image still lists this node as retiring
	undone  map[model.Partition]string // to be given up, but the directory could not be renamed; why
	deleted map[model.TopicID]bool     // deleted topics of which the image still expects data here
}

// newReconciler takes the high watermarks of the checkpoint, which may be nil.
func newReconciler(p *Plane, marks map[model.Partition]model.Offset) *reconciler {
	if marks == nil {
		marks = map[model.Partition]model.Offset{}
	}
	return &reconciler{
		plane: p, kick: make(chan struct{}, 1), calls: make(chan func()), marks: marks,
		reportNews: make(chan struct{}, 1),
		retired:    map[model.Partition]bool{}, undone: map[model.Partition]string{}, deleted: map[model.TopicID]bool{},
	}
}

// wake has the reconciler look at the newest image.
func (r *reconciler) wake() { sleep.Wake(r.kick) }

// revisit has replicas assigned again, since their own state has changed.
func (r *reconciler) revisit(locals ...*local) {
	r.again.add(locals...)
	r.wake()
}

// run carries images out, one at a time, always the newest: states matter here, not the steps between them.
func (r *reconciler) run() {
	audits := time.NewTicker(auditInterval)
	defer audits.Stop()
	for {
		select {
		case <-r.plane.ctx.Done():
			return
		case <-r.kick:
			r.step()
		case call := <-r.calls:
			call()
		case <-audits.C:
			if err := r.audit(); err != nil && r.plane.cfg.Logger != nil {
				r.plane.cfg.Logger.Error("replicas differed from the metadata", "error", err)
			}
		}
	}
}

func (r *reconciler) step() {
	r.working.Lock()
	defer r.working.Unlock()
	p := r.plane
	im := p.control.Image()
	if !p.current(im) {
		return
	}
	if self, _ := p.control.Self(); r.done != nil {
		r.retryUndone(im, self)
	}
	if im != r.done {
		r.reconcile(r.done, im)
		r.done = im
	}
	r.assignAgain(im)
	if _, epoch := p.control.Self(); epoch != r.registered {
		if r.registered != 0 {
			p.fetchers.reopen() // Their sessions carry the epoch of the registration before.
		}
		r.registered = epoch
	}
}

// insert makes an opened replica known to the rest of the plane.
func (r *reconciler) insert(l *local) {
	p := r.plane
	p.mu.Lock()
	p.locals[l.id] = l
	p.mu.Unlock()
	p.all.add(l)
	l.activate()
	r.forgetUndone(l.id)
}

// remove undoes insert. It returns the replica, or nil if there is none.
func (r *reconciler) remove(id model.Partition) *local {
	p := r.plane
	p.mu.Lock()
	l := p.locals[id]
	delete(p.locals, id)
	p.mu.Unlock()
	p.all.remove(l)
	r.forgetUndone(id)
	return l
}

func (r *reconciler) forgetUndone(id model.Partition) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.undone, id)
}

// reopenPause is the least time between two openings of a log. A fault that outlasts the opening would otherwise cause
// elections as fast as the controller can make them. Housekeeping asks again every second.
const reopenPause = 500 * time.Millisecond

// assignAgain looks again at replicas whose own state changed.
func (r *reconciler) assignAgain(im *metadata.Image) {
	items := r.again.take()
	if len(items) == 0 {
		return
	}
	self, _ := r.plane.control.Self()
	epochs := replica.EligibleEpochs(im)
	for _, l := range items {
		state := im.Partition(l.id)
		if state == nil || !model.HasNode(state.Replicas, self) || r.plane.local(l.id) != l {
			continue
		}
		if l.mayRecover() && time.Since(l.reopenedAt) >= reopenPause {
			r.reopen(im, l, self)
		}
		r.assign(im, state, epochs)
	}
}

// current reports whether an image may be acted on. While a node replays its log
// it passes through old images, in which a partition may be gone that it holds
// again today; so nothing is done before the image holds this start's own
// registration, which is younger than all of them. Nor is anything done below the
// lowest level that is served, where the node may yet go back to its old build.
func (p *Plane) current(im *metadata.Image) bool {
	self, epoch := p.control.Self()
	n := im.Nodes[self]
	return n != nil && im.IsServed() && (epoch != 0 && n.Epoch == epoch || plantReplayedImage)
}

// reconcile brings the replicas of this node from one image to another.
func (r *reconciler) reconcile(old, im *metadata.Image) {
	p := r.plane
	self, _ := p.control.Self()
	change := im.ChangedSince(old)
	if old == nil {
		if err := p.quarantineUnknown(im, self); err != nil && p.cfg.Logger != nil {
			p.cfg.Logger.Error("log directories not read", "error", err)
		}
		p.opened.prepare(im, self)
	}
	partitions := change.Partitions
	if nodes := reregistered(old, im, change.Nodes); len(nodes) > 0 {
		partitions = r.withLed(partitions, nodes)
	}
	p.activity.visits.Add(int64(len(partitions)))
	p.tier.follow(im)
	r.configure(im, self, change.Configured)
	p.followLagMax(im, self)
	p.quotas.Store(p.quotas.Load().next(im, self, change))
	// Producers wait for the roles of open replicas. So these come before all that waits for the disk.
	missing, gone := r.changeRoles(old, im, self, partitions)
	p.news.Fire()
	r.openNew(im, self, missing)
	if p.ctx.Err() != nil {
		r.discardAll(im, self, gone) // Nobody else would close their logs.
		return                       // The next start opens the rest.
	}
	epochs := replica.EligibleEpochs(im)
	for _, id := range missing {
		r.assign(im, im.Partition(id), epochs)
	}
	r.discardAll(im, self, gone)
	if len(change.Nodes) > 0 {
		p.fetchers.stopRemoved(im)
	}
	r.noteDeleted(im, self, change.Deleted) // after their replicas are discarded
	p.image.Store(im)
	p.news.Fire()
	p.metrics.NodeRevision.Set(float64(im.Revision))
	if old == nil {
		p.measureForFirstReport()
	}
	if !p.ready.Swap(true) {
		sleep.Wake(r.reportNews)
	}
	if old == nil && p.forkNoted.len() > 0 {
		p.start(p.forkNotesLoop)
	}
}

// changeRoles assigns or withdraws the replicas of some partitions. It returns those that have to be opened first, and
// those that are left to be discarded.
func (r *reconciler) changeRoles(
	old, im *metadata.Image, self model.NodeID, partitions []model.Partition,
) (missing []model.Partition, gone []withdrawn) {
	epochs := replica.EligibleEpochs(im)
	for _, id := range partitions {
		state := im.Partition(id)
		isPlaced := state != nil && model.HasNode(state.Replicas, self)
		isRetiring := state != nil && model.HasNode(state.Retiring, self)
		isOpen := r.plane.local(id) != nil
		switch {
		case isPlaced && !isOpen:
			r.setRetired(id, false)
			missing = append(missing, id)
		case isPlaced:
			r.setRetired(id, false)
			r.assign(im, state, epochs)
		case old != nil && !isOpen && !isRetiring:
			// Only the first image can find a directory that is neither open nor left to retryUndone.
			r.setRetired(id, false)
		case state == nil:
			gone = append(gone, r.withdraw(id, "topic deleted"))
		default:
			w := r.withdraw(id, "moved away")
			// A move lists the node as retiring. Otherwise the partition began again while this node was cut off.
			w.isKept = state.LossEpoch > 0 && !isRetiring
			gone = append(gone, w)
		}
	}
	return missing, gone
}

// configure gives the replicas of topics whose settings changed the new ones.
func (r *reconciler) configure(im *metadata.Image, self model.NodeID, topics []model.TopicID) {
	for _, id := range topics {
		s := settingsOf(im.Topics.Get(id).On(self))
		for _, state := range im.Topics.Get(id).Partitions {
			if l := r.plane.local(state.ID); l != nil {
				l.configure(s)
				if l.tier.isBehind.Load() { // It may have nothing to wait for any more.
					r.again.add(l)
				}
			}
		}
	}
}

// reregistered picks the changed nodes that hold replicas, and have another epoch or fence than before. Those decide
// who may enter an ISR. A leader hears of any other node with the assignment that makes it a replica.
func reregistered(old, im *metadata.Image, changed []model.NodeID) []model.NodeID {
	if old == nil {
		return nil // every partition is new anyway
	}
	return xslices.Filter(changed, func(id model.NodeID) bool {
		was, n := old.Nodes[id], im.Nodes[id]
		differs := was == nil || n == nil || was.Epoch != n.Epoch || was.Fenced != n.Fenced
		return differs && im.NodeLoad(id).Replicas > 0
	})
}

// withLed adds the partitions led here that have a replica on one of some nodes to a list, once each.
func (r *reconciler) withLed(ids []model.Partition, nodes []model.NodeID) []model.Partition {
	seen := make(map[model.Partition]bool, len(ids))
	for _, id := range ids {
		seen[id] = true
	}
	isAmong := func(id model.NodeID) bool { return model.HasNode(nodes, id) }
	for _, l := range r.plane.snapshot() {
		// Only the reconciler writes assigned, so it needs no lock to read it.
		if l.leads.Load() && !seen[l.id] && slices.ContainsFunc(l.assigned.Replicas, isAmong) {
			ids = append(ids, l.id)
		}
	}
	return ids
}
