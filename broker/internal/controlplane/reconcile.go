package controlplane

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/operation"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/broker/internal/quorum"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

const (
	// reconcileEvery is the pace of healing and of unfinished membership changes.
	reconcileEvery = 500 * time.Millisecond
	// membershipStepTimeout bounds one membership step of the reconcile loop.
	membershipStepTimeout = 5 * time.Second
	// healAgain is after how long healing is tried again though the metadata is as it was.
	healAgain = 10 * time.Second
)

// reconcile drives what goes on by itself: operations, copies given up, healing,
// leaders with full disks, preferred leaders and membership changes that were cut
// short.
func (term *controllerTerm) reconcile(ctx context.Context) {
	tick := time.NewTicker(term.plane.timing.Tick)
	defer tick.Stop()
	var reconciled time.Time
	var healed look
	var back preference
	u := &upkeep{
		index:       operation.NewIndex(term.plane.Image()),
		standstills: operation.Standstills{Lease: term.plane.timing.Lease, LogEnd: term.followerLogEnd},
	}
	for {
		changed, reported := term.plane.machine.changed.C(), term.reported.C()
		term.retire(ctx)
		term.step(ctx, &u.stepper)
		term.relieve(ctx, u)
		if time.Since(reconciled) >= reconcileEvery {
			term.completeMemberships(ctx)
			term.forgetDeparted(term.plane.Image())
			healed = term.heal(ctx, u.index, healed)
			term.slow.note(term.plane.Image(), term.lagReports())
			term.unblock(ctx, u)
			term.prefer(ctx, u, &back)
			reconciled = time.Now()
		}
		if !term.await(ctx, changed, reported, tick.C) {
			return
		}
	}
}

// await blocks until there may be something to do. Without live operations the
// tick does not count, except for unfinished memberships.
func (term *controllerTerm) await(ctx context.Context, changed, reported <-chan struct{}, tick <-chan time.Time) bool {
	select {
	case <-changed:
	case <-reported:
	case <-tick:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// step proposes the next commands of the operations under way.
func (term *controllerTerm) step(ctx context.Context, stepper *operation.Stepper) {
	im := term.plane.Image()
	if len(im.LiveOperations()) == 0 {
		*stepper = operation.Stepper{} // It would keep an old image alive.
		return
	}
	// One command at a time, so that a fence or an ISR change waits behind a few hundred moves at most.
	for _, cmd := range operation.Combine(stepper.Step(im, term.stepObservations())) {
		term.proposeAll(ctx, []metadata.Command{cmd})
	}
}

// proposeAll has commands decided together; a refused one is left to the next
// step.
func (term *controllerTerm) proposeAll(ctx context.Context, commands []metadata.Command) {
	ctx, cancel := term.plane.withCommitTimeout(ctx, commitTimeout)
	defer cancel()
	var wait sync.WaitGroup
	for chunk := range slices.Chunk(commands, commandsPerEntry) {
		for _, cmd := range chunk {
			// One goroutine each, at most commandsPerEntry: the decider takes them
			// as one entry. Order does not matter: each holds by itself.
			wait.Go(func() {
				if out := term.submit(ctx, cmd); out.err != nil {
					term.plane.log.Debug("operation step was not taken", "reason", out.err)
				}
			})
		}
		wait.Wait()
	}
}

// retire records the copies that nodes report to have given up.
func (term *controllerTerm) retire(ctx context.Context) {
	im := term.plane.Image()
	var commands []metadata.Command
	term.mu.Lock()
	for node, c := range term.contacts {
		n := im.Nodes[node]
		if n == nil || n.Epoch != c.epoch {
			continue
		}
		var gone []model.Partition
		for _, id := range c.report.Retired {
			if p := im.Partition(id); p != nil && model.HasNode(p.Retiring, node) && !model.HasNode(p.Replicas, node) {
				gone = append(gone, id)
			}
		}
		for chunk := range slices.Chunk(gone, metadata.PropagateMax) {
			commands = append(commands, &metadata.ReplicaRetired{Node: node, Epoch: c.epoch, Partitions: chunk})
		}
	}
	term.mu.Unlock()
	if len(commands) > 0 {
		term.proposeAll(ctx, commands)
	}
}

// look is when the controller last looked for something to heal, and at what.
type look struct {
	revision model.Revision
	at       time.Time
}

// heal starts raising topics below their wanted replicas when the cluster can
// hold more. Tried once per image with another set
// of homes, and every healAgain, since a disk that has room again changes no metadata.
func (term *controllerTerm) heal(ctx context.Context, index *operation.Index, looked look) look {
	im := term.plane.Image()
	index.Follow(im)
	// Moves change the image all the time, and a plan costs a pass over all partitions.
	hasNews := im.Revision != looked.revision && len(im.LiveOperations()) == 0
	if !hasNews && time.Since(looked.at) < healAgain || !index.MayHeal() {
		return looked
	}
	plan, err := placement.Heal(term.world())
	if err == nil && !plan.Empty() {
		r := operation.Request{Kind: metadata.OpHeal, Actor: operation.System}
		r.FreeKey = operation.FreeKey(im, r.Key())
		out, err := term.start(ctx, r)
		if err != nil {
			term.plane.log.Debug("healing was not started", "reason", err)
		} else if out.Operation != nil {
			term.plane.log.Info("healing was started", "operation", out.Operation.ID)
		}
	}
	return look{im.Revision, time.Now()}
}

// disks is what the nodes' latest reports say of their disks. A report of another
// life of the node says nothing.
func (term *controllerTerm) disks() operation.Disks {
	im := term.plane.Image()
	disks := operation.Disks{}
	term.mu.Lock()
	defer term.mu.Unlock()
	for node, c := range term.contacts {
		n := im.Nodes[node]
		switch {
		case n == nil || n.Epoch != c.epoch || !c.report.Known:
		case c.hangs(term.plane.timing.Lease + term.slack(n)): // also a full one, which may get an eligible successor then
			disks[node] = operation.DiskHangs
		case c.report.Disk.Full:
			disks[node] = operation.DiskIsFull
		default:
			disks[node] = operation.DiskHasRoom
		}
	}
	return disks
}

// relieve hands away what is led by nodes whose disk is full or hangs, and by nodes that are draining.
func (term *controllerTerm) relieve(ctx context.Context, u *upkeep) {
	elections := u.reliefElections(term.plane.Image(), term.disks())
	if len(elections) == 0 {
		return
	}
	elections = elections[:min(len(elections), metadata.PropagateMax)] // the next round takes the next
	term.plane.log.Info("leadership is handed away from full or hung disks and draining nodes", "partitions", len(elections))
	term.proposeAll(ctx, []metadata.Command{&metadata.ElectLeaders{Elections: elections}})
}

// completeMemberships completes memberships that are in one of metadata and quorum only, or
// marked to end.
func (term *controllerTerm) completeMemberships(ctx context.Context) {
	ctx, cancel := term.plane.withCommitTimeout(ctx, membershipStepTimeout)
	defer cancel()
	select {
	case term.changing <- struct{}{}:
	default:
		return // a verb is at it
	}
	defer term.release()
	m, err := term.members()
	if err != nil || m.Pending {
		return
	}
	if err := term.completeOneMembership(ctx, term.plane.Image(), m); err != nil && ctx.Err() == nil {
		term.plane.log.Debug("membership was not completed yet", "reason", err)
	}
}

// completeOneMembership takes the first step that is due; the next round takes the next.
func (term *controllerTerm) completeOneMembership(ctx context.Context, im *metadata.Image, m quorum.Members) error {
	for _, one := range m.All {
		if im.Nodes[one.Node] != nil || im.Tombstones[one.Node] == nil {
			continue
		}
		// The tombstone came first; finish the quorum's part.
		if err := term.demoteVoter(ctx, one.Node); err != nil {
			return err
		}
		return term.change(ctx, func(m quorum.Members) (func() error, error) {
			member, ok := m.Get(one.Node)
			if !ok {
				return nil, nil
			}
			return func() error { return term.quorum.Remove(ctx, member, m.Index) }, nil
		})
	}
	for _, n := range im.SortedNodes() {
		_, member := m.Get(n.ID)
		switch {
		case n.State == metadata.NodeLeaving:
			if err := term.resumeRemoval(ctx, n); err != nil {
				return err
			}
		case n.Lost: // never let in again; it is being decommissioned
		case n.Epoch == 0 && !term.heardOf(n.ID):
			// Added and not yet registered: it may not know its place.
			if err := term.admit(ctx, n); err != nil {
				term.plane.log.Debug("node was not told its place yet", "node", n.ID, "reason", err)
				continue
			}
			if !member {
				return term.makeLearner(ctx, n)
			}
		case !member:
			return term.makeLearner(ctx, n)
		}
	}
	return nil
}

func (term *controllerTerm) heardOf(node model.NodeID) bool {
	term.mu.Lock()
	defer term.mu.Unlock()
	return !term.contact(node).heard.IsZero()
}

// resumeRemoval goes on with a removal by the same rules.
func (term *controllerTerm) resumeRemoval(ctx context.Context, n *metadata.Node) error {
	if err := term.allow(term.plane.Image(), membership.ChangeRemove.Of(n.ID)); err != nil {
		return err
	}
	if n.ID == term.self {
		err := term.yield(ctx)
		if refusal.Is(err, refusal.NotController) {
			return nil
		}
		return err
	}
	return term.finishRemoval(ctx, n, "")
}
