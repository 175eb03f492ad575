package controlplane

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/operation"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/broker/internal/quorum"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

const (
	probeTimeout = 500 * time.Millisecond
	// probeAfter is how many heartbeats may be missing before the node's process
	// is looked for.
	probeAfter = 3
	// lookEvery divides the heartbeat interval: how often contacts are judged.
	lookEvery = 2
	// hangsAfter is for how many leases a node may take in no metadata: as long as a
	// leader waits for its own disk, since a busy disk is not a hung one.
	hangsAfter = 2
)

// contact is what the controller knows of one node. The zero value is a node not
// heard of in this term.
type contact struct {
	since    time.Time // when this term first looked for it; until a lease later its silence means nothing
	heard    time.Time // latest heartbeat with the current epoch; monotonic
	followed time.Time // when a heartbeat last told of metadata that was newly applied in this term
	current  time.Time // since when its heartbeats have told of the same revision, while there was a later one
	called   time.Time // when a request of it last ended
	calls    int       // requests of it under way
	epoch    model.NodeEpoch
	revision model.Revision
	applied  model.Index
	report   membership.Report
	reported bool            // there is a report
	gone     bool            // its process was not found at its address after the latest heartbeat
	stopping model.NodeEpoch // the epoch whose process said that it stops
	levelled time.Time       // when its levels were last corrected
	// heldBytes is the sum of report.Bytes.
	heldBytes int64
	// isReportShared: a caller of copyContacts may be reading the maps of report.
	isReportShared bool
	// isBehind: its latest heartbeat told of less metadata than there was.
	isBehind bool
	// listenersJudged is the latest epoch of which it is known whether clients reach it.
	listenersJudged model.NodeEpoch
	// missedEntry is when it last failed to store a fresh entry in time.
	missedEntry time.Time
	// clockAhead is how far its clock is ahead of this one's; nil: it does not say.
	clockAhead *time.Duration
	lease      leaseLength
	// followers indexes report.Progress; nil until it is needed.
	followers map[operation.Copy]membership.Progress

	probed  time.Time
	probing bool
	changed bool // a fence or unfence is being decided

	// whole is the latest report that had every size. It serves while the node sends them all anew.
	whole membership.Report
}

func (term *controllerTerm) contact(node model.NodeID) *contact {
	c := term.contacts[node]
	if c == nil {
		c = &contact{since: time.Now()}
		term.contacts[node] = c
	}
	return c
}

// hear takes a heartbeat in, and answers it.
func (term *controllerTerm) hear(h heartbeat) (a heartbeatAnswer, err error) {
	im := term.plane.Image()
	n := im.Nodes[h.Node]
	switch {
	case n == nil && im.Tombstones[h.Node] != nil:
		return a, refusal.New(refusal.NodeRemoved, h.Node.String(), fmt.Sprintf("node %v was removed", h.Node), "join again as a new node")
	case n == nil:
		return a, refusal.New(refusal.NodeNotFound, h.Node.String(), fmt.Sprintf("node %v is not a member", h.Node), "")
	case n.Epoch != h.Epoch:
		return a, refusal.New(refusal.StaleNodeEpoch, h.Node.String(), fmt.Sprintf("node %v is at epoch %d, the heartbeat at %d", h.Node, n.Epoch, h.Epoch), "register again")
	}
	term.mu.Lock()
	now := time.Now()
	c := term.contact(h.Node)
	if h.Revision > max(c.revision, term.began) {
		c.followed = now // this controller wrote it, and nobody else could bring it there
	}
	c.noteRevision(h, im.Revision, now)
	var waited []model.NodeID // for this node to be heard, see othersOverdue
	if c.heard.IsZero() {
		for id, other := range term.contacts {
			if other.gone {
				waited = append(waited, id)
			}
		}
	}
	c.heard, c.epoch, c.revision, c.applied, c.gone = now, h.Epoch, h.Revision, h.Applied, false
	if !h.Clock.IsZero() {
		ahead := h.Clock.Round(0).Sub(term.plane.now().Round(0)) // of the wall clocks, which Round leaves
		c.clockAhead = &ahead
	}
	if h.Report != nil && h.Report.Partial && !c.reported {
		h.Report = nil // It builds on what another term was told. The response asks for a whole one.
	}
	if h.Report != nil {
		c.takeReport(*h.Report)
		c.followers = nil
		term.resizes.Add(uint64(len(h.Report.Bytes)))
	}
	// The node gets no lease while its fence is being decided. One that was decided since im is in the newest image.
	a = heartbeatAnswer{Revision: term.plane.Image().Revision, Wanted: !c.reported, Unreached: c.changed && !n.Fenced}
	lease, usual := term.leaseOf(n), term.plane.timing.Lease
	if lease > usual {
		a.Lease = lease
	}
	if h.Node != term.self {
		a.Age = term.muteFor(n, now)
		a.Unreached = a.Unreached || a.Age > lease || c.hangs(usual+term.slack(n))
	}
	unfence := n.Fenced && c.ready(n) && !c.changed
	term.mu.Unlock()
	if h.Report != nil {
		term.meters.note(h)
		term.reported.Fire()
	}
	if n.State == metadata.NodeJoining {
		term.joining.Fire()
	}
	if unfence {
		term.wake(h.Node)
	}
	for _, id := range waited {
		term.wake(id)
	}
	if h.Levels != (metadata.Levels{}) && h.Levels != n.Levels {
		term.correctLevels(h)
	}
	return a, nil
}

// correctLevels has the metadata say which levels a node reads, beside its heartbeat.
func (term *controllerTerm) correctLevels(h heartbeat) {
	term.mu.Lock()
	c := term.contact(h.Node)
	recent := time.Since(c.levelled) < term.plane.timing.Lease
	if !recent {
		c.levelled = time.Now()
	}
	term.mu.Unlock()
	if recent {
		return
	}
	cmd := &metadata.ReportLevels{ID: h.Node, Epoch: h.Epoch, Levels: h.Levels}
	select {
	case term.queue <- &request{cmd: cmd, reply: make(chan outcome, 1)}: // nobody waits for the answer
	default: // a later heartbeat tries again
	}
}

// noteRevision keeps c.current. It comes before the heartbeat's epoch and revision are stored.
func (c *contact) noteRevision(h heartbeat, latest model.Revision, now time.Time) {
	wasBehind := c.isBehind
	c.isBehind = h.Revision < latest
	// The pause before a late heartbeat does not count: what the node lacks may have been written just now.
	isStuck := wasBehind && c.isBehind && h.Revision <= c.revision && h.Epoch == c.epoch
	if !isStuck {
		c.current = now
	}
}

// hangs reports a node that sends heartbeats and takes in no metadata. Its disk does not finish what raft asked for, so
// that it does not know of partitions that it was given to lead since, and cannot report itself for them.
func (c *contact) hangs(lease time.Duration) bool { return c.heard.Sub(c.current) > hangsAfter*lease }

// ready reports a node that may be unfenced: its present process has applied
// its own registration.
func (c *contact) ready(n *metadata.Node) bool {
	return n.Epoch != 0 && c.epoch == n.Epoch && c.stopping != n.Epoch && c.revision >= model.Revision(n.Epoch) && !c.gone
}

// suspect has a node's process looked for at once: a connection of it ended.
func (term *controllerTerm) suspect(node model.NodeID) {
	term.mu.Lock()
	term.contact(node).probed = time.Time{}
	term.mu.Unlock()
	term.wake(node)
}

// wake makes the watch look at a node now. When many wait, its next round does.
func (term *controllerTerm) wake(node model.NodeID) {
	select {
	case term.suspects <- node:
	default:
	}
}

// watch fences and unfences nodes during the term.
func (term *controllerTerm) watch(ctx context.Context) {
	term.survey(time.Now())
	for _, n := range term.plane.Image().SortedNodes() {
		// A node that died with the last controller is found now, not by its lease.
		term.probe(ctx, n)
	}
	tick := time.NewTicker(term.plane.timing.Heartbeat / lookEvery)
	defer tick.Stop()
	for {
		select {
		case node := <-term.suspects:
			if n := term.plane.Image().Nodes[node]; n != nil {
				term.mu.Lock()
				suspected := term.contact(node).probed.IsZero()
				term.mu.Unlock()
				if suspected {
					term.probe(ctx, n)
				}
				term.look(ctx, n)
			}
		case <-tick.C:
			term.survey(time.Now())
			term.isrs.endWindow(term.plane.log, time.Now())
			term.handOverIfDeaf(ctx)
			term.handOverIfOthersReachMore(ctx)
			for _, n := range term.plane.Image().SortedNodes() {
				term.adjustLease(ctx, n)
				term.look(ctx, n)
			}
		case <-ctx.Done():
			return
		}
	}
}

// look judges one node by its contact.
func (term *controllerTerm) look(ctx context.Context, n *metadata.Node) {
	if n.Epoch == 0 {
		return // never registered, so fenced and without a lease
	}
	now := time.Now()
	lease := term.plane.timing.Lease
	term.mu.Lock()
	c, to := term.contact(n.ID), term.linkTo(n, now)
	var cmd metadata.Command
	var recheck func() error
	switch {
	case c.changed || n.ID == term.self && !n.Fenced:
		// Being decided; or this node itself, whose word is its being here.
	case !n.Fenced && term.hasExited(n):
		if to.silent > 2*lease || !term.othersOverdue(n.ID, now) {
			cmd = &metadata.FenceNode{ID: n.ID, Epoch: n.Epoch, Reason: "its process is gone"}
		}
	case !n.Fenced && c.gone && to.silent > lease: // It may answer raft from a new address, and need another node's.
		cmd = &metadata.FenceNode{ID: n.ID, Epoch: n.Epoch, Reason: "it is not at its address, and its lease is over"}
	case !n.Fenced:
		if fault := term.links.faultOf(to, lease); fault != "" {
			cmd = &metadata.FenceNode{ID: n.ID, Epoch: n.Epoch, Reason: fault}
			recheck = func() error { return term.spare(n) }
		}
	case c.ready(n) && to.silent < lease/2 && term.reaches(n, c, now):
		cmd = &metadata.UnfenceNode{ID: n.ID, Epoch: n.Epoch}
	}
	c.changed = c.changed || cmd != nil
	probe := !n.Fenced && n.ID != term.self && to.silent > probeAfter*term.plane.timing.Heartbeat && now.Sub(c.probed) > term.plane.timing.Heartbeat
	term.mu.Unlock()
	if cmd != nil {
		term.wait.Go(func() { term.enact(ctx, n.ID, cmd, recheck) })
	}
	if probe {
		term.probe(ctx, n)
	}
}

var errHeardAgain = errors.New("the node is no longer silent")

// spare refuses the fence of a node whose silence has ended meanwhile. The fence of a large node keeps all members
// busy, so on a slow machine one fence would otherwise lead to the next.
func (term *controllerTerm) spare(n *metadata.Node) error {
	term.mu.Lock()
	defer term.mu.Unlock()
	if term.links.faultOf(term.linkTo(n, time.Now()), term.plane.timing.Lease) == "" {
		return errHeardAgain
	}
	return nil
}

// othersOverdue reports whether heartbeats are missing of an unfenced node beside this one, and it is not known why.
// That one is to be heard or fenced first: it may have died earlier, as the leader of partitions. Their followers then
// hold all that is committed, and one that was taken out of the ISR meanwhile could not be elected. term.mu is held.
func (term *controllerTerm) othersOverdue(node model.NodeID, now time.Time) bool {
	for _, n := range term.plane.Image().Nodes {
		if n.ID == node || n.ID == term.self || n.Fenced {
			continue
		}
		if c := term.contact(n.ID); !term.hasExited(n) && now.Sub(c.heard) > probeAfter*term.plane.timing.Heartbeat {
			return true
		}
	}
	return false
}

// enact has a fence or unfence decided, beside the watch.
func (term *controllerTerm) enact(ctx context.Context, node model.NodeID, cmd metadata.Command, recheck func() error) {
	ctx, cancel := term.plane.withCommitTimeout(ctx, commitTimeout)
	defer cancel()
	// The node must get no lease while its fence may still be committed.
	r := &request{cmd: cmd, recheck: recheck, awaitsFate: true}
	out := term.submitRequest(ctx, r)
	isTaken := !r.withdraw() // At the end of the term it may still be queued.
	isLeftToSuccessor := isTaken && refusal.Is(out.err, refusal.OutcomeUnknown)
	term.mu.Lock()
	term.contact(node).changed = isLeftToSuccessor
	term.mu.Unlock()
	if out.err != nil {
		term.plane.log.Debug("node liveness was not recorded", "node", node, "reason", out.err)
		return
	}
	switch c := cmd.(type) {
	case *metadata.FenceNode:
		term.plane.log.Warn("node was fenced", "node", node, "reason", c.Reason, "revision", out.revision)
	case *metadata.UnfenceNode:
		term.plane.log.Info("node was unfenced", "node", node, "revision", out.revision)
	}
}

// propagate goes on with changes of nodes that concern more partitions than fit one
// entry of the metadata log, also with those that an earlier controller began.
func (term *controllerTerm) propagate(ctx context.Context) {
	for ctx.Err() == nil {
		changed := term.plane.machine.changed.C()
		if len(term.plane.Image().Propagating()) == 0 {
			select {
			case <-changed:
			case <-ctx.Done():
			}
			continue
		}
		if out := term.submit(ctx, &metadata.Propagate{}); out.err != nil {
			term.plane.log.Debug("partitions were not told of a change of their nodes yet", "reason", out.err)
			_ = sleep.For(ctx, askPause)
		}
	}
}

// propagated waits until a node's partitions know of its latest change. It is false if ctx ends first.
func (term *controllerTerm) propagated(ctx context.Context, node model.NodeID) bool {
	return term.plane.until(ctx, func(im *metadata.Image) bool {
		n := im.Nodes[node]
		return n == nil || n.Propagation == metadata.Propagated
	})
}

// everywhere waits until each node that is not fenced has told that it has a revision. One that does not get there has lost
// its lease by the end of the wait. The error says that ctx has ended before either.
func (term *controllerTerm) everywhere(ctx context.Context, r model.Revision) error {
	for end := time.Now().Add(term.plane.longestLease()); term.lacks(r) && time.Now().Before(end); {
		if sleep.For(ctx, term.plane.timing.Heartbeat/5) != nil {
			return refusal.New(refusal.OutcomeUnknown, "",
				"the change is committed, but the time was over before every broker had it",
				"repeat the request with a longer timeout")
		}
	}
	return nil
}

// lacks reports whether a node that is not fenced may not have a revision yet.
func (term *controllerTerm) lacks(r model.Revision) bool {
	term.mu.Lock()
	defer term.mu.Unlock()
	for id, n := range term.plane.Image().Nodes {
		if c := term.contact(id); id != term.self && !n.Fenced && c.revision < r {
			return true
		}
	}
	return false
}

// probe looks for a node's process, beside the watch and once at a time. A refused connection, or an answer by somebody
// else at its address, is half of the proof that hasExited needs. Silence proves nothing, and is left to the lease.
func (term *controllerTerm) probe(ctx context.Context, n *metadata.Node) {
	if n.ID == term.self {
		return
	}
	term.mu.Lock()
	c := term.contact(n.ID)
	busy := c.probing
	c.probing, c.probed = true, time.Now()
	term.mu.Unlock()
	if busy {
		return
	}
	term.wait.Go(func() {
		started := time.Now()
		ctx, cancel := context.WithTimeout(ctx, probeTimeout)
		defer cancel()
		by, err := term.plane.peer.Probe(ctx, peer.Target{Address: n.Endpoints.Raft})
		gone := peer.Gone(err) || err == nil && by.Incarnation != "" && by.Incarnation != n.Incarnation
		term.mu.Lock()
		c := term.contact(n.ID)
		c.probing = false
		if gone && c.heard.Before(started) {
			c.gone = true
		}
		term.mu.Unlock()
		if gone {
			term.wake(n.ID)
		}
	})
}

// health is what the controller can say about a member; nil is unknown.
func (term *controllerTerm) health(node model.NodeID, at quorum.Status) (lag *uint64, alive *bool) {
	known, live, _, behind := term.judgeMember(node, at, time.Now())
	if !known {
		return nil, nil
	}
	if live {
		lag = &behind
	}
	return lag, &live
}

// judgeMember tells whether a node answers the controller. Not known: it has not
// been heard of yet, and it is too early to call it silent.
func (term *controllerTerm) judgeMember(node model.NodeID, at quorum.Status, now time.Time) (known, alive bool, silent time.Duration, lag uint64) {
	if node == term.self {
		return true, true, 0, 0
	}
	term.mu.Lock()
	defer term.mu.Unlock()
	c, limit := term.contact(node), term.plane.timing.Lease
	if n := term.plane.Image().Nodes[node]; n != nil {
		limit += term.slack(n)
	}
	if !c.heard.IsZero() {
		silent = term.awake.Between(c.heard, now)
		if at.Commit > c.applied {
			lag = uint64(at.Commit - c.applied)
		}
		return true, !c.gone && silent <= limit, silent, lag
	}
	silent = term.awake.Between(c.since, now)
	return c.gone || silent > limit, false, silent, 0
}
