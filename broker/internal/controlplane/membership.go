package controlplane

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/broker/internal/quorum"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// How a node is removed. The mark "leaving" is the point of no return: from
// there on the reconcile loop finishes what a crash cut short.
//
//	judge · mark leaving · hand the controller role over when it is the node's · voter to
//	learner · out of the quorum · tombstone · tell the node, which writes it to
//	its disk and stops serving

const (
	methodRemoved = "removed"

	tellTimeout     = time.Second
	changeAttempts  = 5
	transferTimeout = 3 * time.Second
)

type nodeRequest struct {
	Node model.NodeID `json:"node"`
}

type removeRequest struct {
	Node    model.NodeID             `json:"node"`
	Options membership.RemoveOptions `json:"options"`
	// isStoreJudged: the caller has checked the remote store.
	isStoreJudged bool
}

type nothing struct{}

var verbPromote = verb[nodeRequest, nothing]{
	name:       "promote-node",
	repeatable: always[nodeRequest],
	run: func(term *controllerTerm, ctx context.Context, r nodeRequest) (nothing, error) {
		return nothing{}, term.promote(ctx, r.Node)
	},
}

var verbDemote = verb[nodeRequest, nothing]{
	name:       "demote-node",
	repeatable: always[nodeRequest],
	run: func(term *controllerTerm, ctx context.Context, r nodeRequest) (nothing, error) {
		return nothing{}, term.demote(ctx, r.Node)
	},
}

var verbRemove = verb[removeRequest, nothing]{
	name:       "remove-node",
	repeatable: always[removeRequest],
	run: func(term *controllerTerm, ctx context.Context, r removeRequest) (nothing, error) {
		return nothing{}, term.remove(ctx, r)
	},
}

var verbTransfer = verb[membership.Transfer, nodeRequest]{
	name: "transfer-leadership",
	// Repeated, it would move the controller role once more.
	repeatable: func(r *membership.Transfer) bool { return r.To != model.NoNode },
	run: func(term *controllerTerm, ctx context.Context, r membership.Transfer) (nodeRequest, error) {
		if r.From != model.NoNode && r.From != term.self && r.To != term.self {
			return nodeRequest{}, refusal.New(refusal.StaleRevision, "controller", fmt.Sprintf("node %d is not the controller any more: node %d is", r.From, term.self), "look again who is")
		}
		to, err := term.transfer(ctx, r.To)
		return nodeRequest{Node: to}, err
	},
}

// PromoteNode makes a learner a voter: when it answers the controller and is
// caught up, no other change is pending, and the live voters are a quorum of the
// grown set. Repeating it is fine.
func (p *Plane) PromoteNode(ctx context.Context, node model.NodeID) error {
	_, err := ask(p, ctx, verbPromote, nodeRequest{Node: node})
	return err
}

// DemoteNode makes a voter a learner, by the rules of a removal.
func (p *Plane) DemoteNode(ctx context.Context, node model.NodeID) error {
	_, err := ask(p, ctx, verbDemote, nodeRequest{Node: node})
	return err
}

// RemoveNode takes an empty node out of the quorum and the cluster for ever, from
// any node, also when it is the controller. Every blocker is named. Repeating it
// finishes a removal that was cut short; removing a removed node succeeds.
func (p *Plane) RemoveNode(ctx context.Context, node model.NodeID, opts membership.RemoveOptions) error {
	_, err := ask(p, ctx, verbRemove, removeRequest{Node: node, Options: opts})
	if refusal.Is(err, refusal.NodeRemoved) && node == p.store.get().Node {
		return nil // the next controller removed this node, and knows it no longer
	}
	return err
}

// TransferLeadership makes a voter the controller and returns it.
func (p *Plane) TransferLeadership(ctx context.Context, t membership.Transfer) (model.NodeID, error) {
	before, _ := p.Controller()
	r, err := ask(p, ctx, verbTransfer, t)
	if err != nil {
		return model.NoNode, err
	}
	p.awaitController(ctx, func(c model.NodeID) bool { return c == r.Node })
	// The old controller has stepped down, but the election may have gone to another voter.
	elected, isKnown := p.Controller()
	switch {
	case isKnown && elected == r.Node:
		return r.Node, nil
	case !isKnown || ctx.Err() != nil:
		return model.NoNode, refusal.New(refusal.OutcomeUnknown, r.Node,
			"the controller has stepped down, and its successor is not known yet", "see `cluster status`")
	case t.To == model.NoNode && elected != before:
		return elected, nil
	}
	return model.NoNode, refusal.New(refusal.NodeNotReady, r.Node,
		fmt.Sprintf("node %v did not become the controller: node %v was elected", r.Node, elected), "retry")
}

// awaitController waits until a fitting controller is seen, or a moment.
func (p *Plane) awaitController(ctx context.Context, fits func(model.NodeID) bool) {
	ctx, cancel := p.withCommitTimeout(ctx, followTimeout)
	defer cancel()
	for {
		changed := p.controllers.C()
		if c, ok := p.Controller(); ok && fits(c) || !p.waitController(ctx, changed) {
			return
		}
	}
}

// awaitLiveness waits until this term can say of every member whether it is alive,
// which takes one heartbeat, or for a silent one a lease. It also waits for the commit of a membership change.
func (term *controllerTerm) awaitLiveness(ctx context.Context) {
	for {
		if _, err := term.committedMembers(ctx); err != nil {
			return
		}
		v, err := term.view()
		if err != nil {
			return
		}
		isUnknown := func(m membership.MemberView) bool { return !m.Known }
		known := !slices.ContainsFunc(slices.Concat(v.Voters, v.Learners), isUnknown)
		select {
		case <-term.done:
			return
		default:
		}
		if known || sleep.For(ctx, term.plane.timing.Heartbeat/lookEvery) != nil {
			return
		}
	}
}

// committedMembers waits until the latest membership change is committed. Until then a successor may drop it.
func (term *controllerTerm) committedMembers(ctx context.Context) (quorum.Members, error) {
	ctx, cancel := term.plane.withCommitTimeout(ctx, commitTimeout)
	defer cancel()
	for {
		m, err := term.members()
		if err != nil || !m.Pending {
			return m, err
		}
		if sleep.For(ctx, askPause) != nil || term.plane.term.Load() != term {
			return m, refusal.New(refusal.OutcomeUnknown, "quorum", "a membership change is not committed yet",
				"check that a majority of the voters is up, and repeat the request")
		}
	}
}

// allow refuses a change of one member that something stands in the way of.
func (term *controllerTerm) allow(im *metadata.Image, q membership.Question) error {
	v, err := term.view()
	if err != nil {
		return err
	}
	return membership.Allow(membership.Standing(im, v), q)
}

// view is the quorum as the safety rules want it.
func (term *controllerTerm) view() (membership.QuorumView, error) {
	m, err := term.members()
	if err != nil {
		return membership.QuorumView{}, err
	}
	v := membership.QuorumView{Controller: term.self, Pending: m.Pending}
	at, now := term.quorum.Status(), time.Now()
	storing := term.quorum.Storing()
	for _, one := range m.All {
		var e membership.MemberView
		e.Node = one.Node
		e.Known, e.Alive, e.LastContact, e.AppliedLag = term.judgeMember(one.Node, at, now)
		if e.Alive && storing != nil { // A controller that has just stepped down cannot tell.
			term.judgeStoring(&e, storing[one.Node])
		}
		if one.Voter {
			v.Voters = append(v.Voters, e)
		} else {
			v.Learners = append(v.Learners, e)
		}
	}
	return v, nil
}

// change makes one membership change, fenced on the members that decide saw; it
// looks again when they changed meanwhile. A nil act is: nothing to do.
func (term *controllerTerm) change(ctx context.Context, decide func(quorum.Members) (act func() error, err error)) error {
	for range changeAttempts {
		m, err := term.committedMembers(ctx)
		if err != nil {
			return err
		}
		act, err := decide(m)
		if err != nil || act == nil {
			return err
		}
		if ctx.Err() != nil { // The checks may have been cut short.
			return errNotInTime()
		}
		if err = act(); !errors.Is(err, quorum.ErrConfigurationChanged) {
			return term.changeError(err)
		}
	}
	return refusal.New(refusal.MembershipPending, "quorum", "the members changed again and again meanwhile", "retry")
}

// changeError gives a raft failure the caller's words.
func (term *controllerTerm) changeError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, quorum.ErrNotController):
		return term.plane.notController()
	case errors.Is(err, quorum.ErrOutcomeUnknown):
		return refusal.New(refusal.OutcomeUnknown, "quorum", err.Error(), "repeat the request")
	}
	return err
}

// promote runs the gates first, and then, fenced on the members, the rules of the quorum.
func (term *controllerTerm) promote(ctx context.Context, node model.NodeID) error {
	if err := term.claim(ctx); err != nil {
		return err
	}
	defer term.release()
	term.awaitLiveness(ctx)
	m, err := term.committedMembers(ctx)
	if err != nil {
		return err
	}
	if member, ok := m.Get(node); ok && !member.Voter {
		if err := term.passGates(ctx, node); err != nil {
			return err
		}
		if err := term.probeStoring(ctx, membership.ChangePromote.Of(node)); err != nil {
			return err
		}
	}
	err = term.change(ctx, func(m quorum.Members) (func() error, error) {
		if err := term.allow(term.plane.Image(), membership.ChangePromote.Of(node)); err != nil {
			return nil, err
		}
		member, ok := m.Get(node)
		if !ok || member.Voter {
			return nil, nil
		}
		return func() error { return term.quorum.AddVoter(ctx, member, m.Index) }, nil
	})
	if err == nil {
		term.plane.log.Info("node was promoted to voter", "node", node)
	}
	return err
}

func (term *controllerTerm) demote(ctx context.Context, node model.NodeID) error {
	if err := term.claim(ctx); err != nil {
		return err
	}
	defer term.release()
	term.awaitLiveness(ctx)
	m, err := term.committedMembers(ctx)
	if err != nil {
		return err
	}
	if one, ok := m.Get(node); ok && !one.Voter {
		return nil
	}
	if err := term.allow(term.plane.Image(), membership.ChangeDemote.Of(node)); err != nil {
		return err
	}
	if node == term.self {
		return term.yield(ctx)
	}
	return term.demoteVoter(ctx, node)
}

func (term *controllerTerm) demoteVoter(ctx context.Context, node model.NodeID) error {
	return term.change(ctx, func(m quorum.Members) (func() error, error) {
		member, ok := m.Get(node)
		if !ok || !member.Voter {
			return nil, nil
		}
		left := votersBeside(m, node)
		if err := term.confirmMajority(ctx, left); err != nil {
			return nil, err
		}
		if len(left) < 3 {
			term.plane.log.Warn("quorum is reduced to fewer than three voters", "node", node, "voters", len(left))
		}
		return func() error { return term.quorum.DemoteVoter(ctx, member, m.Index) }, nil
	})
}

// yield hands the controller role over and refuses with NOT_CONTROLLER, so that the
// request goes on at the next controller.
func (term *controllerTerm) yield(ctx context.Context) error {
	if err := term.plane.handOver(ctx, term.quorum, model.NoNode); err != nil {
		return err
	}
	return term.plane.notController()
}

func (term *controllerTerm) remove(ctx context.Context, r removeRequest) error {
	p := term.plane
	im := p.Image()
	if im.Nodes[r.Node] == nil && im.Tombstones[r.Node] != nil {
		return nil
	}
	if !r.isStoreJudged {
		if blockers := p.CheckStores(ctx, r.Node)[r.Node].Blockers(r.Node); len(blockers) > 0 {
			return refusal.Blocked(r.Node, "", blockers)
		}
	}
	if err := term.claim(ctx); err != nil {
		return err
	}
	defer term.release()
	term.awaitLiveness(ctx)
	n, err := term.beginRemoval(ctx, r)
	for range planAttempts - 1 {
		if r.Options.PlacementRevision != 0 || !refusal.Is(err, refusal.StaleRevision) {
			break
		}
		n, err = term.beginRemoval(ctx, r)
	}
	switch {
	case err != nil || n == nil:
		return err
	case r.Node == term.self:
		return term.yield(ctx)
	}
	return term.finishRemoval(ctx, n, r.Options.Reason)
}

// beginRemoval judges whether a node may go, and has it leave if nothing that counts changed since it was
// judged: it may have been taken back meanwhile. No node: its removal is complete.
func (term *controllerTerm) beginRemoval(ctx context.Context, r removeRequest) (*metadata.Node, error) {
	im := term.plane.Image()
	n := im.Nodes[r.Node]
	if n == nil && im.Tombstones[r.Node] != nil {
		return nil, nil // the reconcile loop finished it while this waited for its turn
	}
	resumed := n != nil && n.State == metadata.NodeLeaving
	if !resumed {
		if err := im.CheckPlacement(r.Options.PlacementRevision); err != nil {
			return nil, err
		}
	}
	if err := term.allow(im, membership.ChangeRemove.Of(r.Node)); err != nil {
		return nil, err
	}
	if resumed {
		return n, nil
	}
	m, err := term.members()
	if member, _ := m.Get(r.Node); member.Voter { // The mark cannot be taken back.
		err = term.confirmMajority(ctx, votersBeside(m, r.Node))
	}
	if err != nil {
		return nil, err
	}
	return n, term.submit(ctx, &metadata.SetNodeState{
		ID: r.Node, State: metadata.NodeLeaving, PlacementRevision: im.PlacementRevision, Reason: r.Options.Reason,
	}).err
}

// finishRemoval does what is left to do for a leaving node.
func (term *controllerTerm) finishRemoval(ctx context.Context, n *metadata.Node, reason string) error {
	term.awaitClients(ctx, n.ID)
	if err := term.demoteVoter(ctx, n.ID); err != nil {
		return err
	}
	err := term.change(ctx, func(m quorum.Members) (func() error, error) {
		member, ok := m.Get(n.ID)
		switch {
		case !ok:
			return nil, nil
		case member.Voter: // confirmed above; somebody promoted it since
			return nil, refusal.New(refusal.MembershipPending, n.ID, fmt.Sprintf("node %v became a voter again", n.ID), "repeat the removal")
		}
		return func() error { return term.quorum.Remove(ctx, member, m.Index) }, nil
	})
	if err != nil {
		return err
	}
	reason = cmp.Or(reason, n.Reason)
	for unfinished := true; unfinished; {
		out := term.submit(ctx, &metadata.RemoveNode{ID: n.ID, Reason: reason})
		if out.err != nil {
			return out.err
		}
		_, unfinished = out.result.(*metadata.RemoveResult)
	}
	term.plane.log.Info("node was removed", "node", n.ID, "reason", reason)
	term.tellRemoved(ctx, n)
	return nil
}

// tellRemoved tells a node that it was removed. It may be down; it hears it from
// any other node when it comes back.
func (term *controllerTerm) tellRemoved(ctx context.Context, n *metadata.Node) {
	ctx, cancel := context.WithTimeout(ctx, tellTimeout)
	defer cancel()
	err := term.plane.peer.Call(ctx, peer.Target{Address: n.Endpoints.Raft, Node: n.ID, Incarnation: n.Incarnation}, methodRemoved,
		admission{Cluster: term.plane.Image().Cluster, Node: n.ID, Incarnation: n.Incarnation}, nil)
	if err != nil {
		term.plane.log.Debug("removed node was not told", "node", n.ID, "reason", err)
	}
}

// handleRemoved hears that this node was removed. That ends it for ever, so it does not take
// the caller's word: it asks the nodes that it knows.
func (p *Plane) handleRemoved(ctx context.Context, from peer.Identity, a admission) (any, error) {
	id := p.store.get()
	if id.Cluster == "" || from.Cluster != id.Cluster || a.Cluster != id.Cluster || a.Node != id.Node || a.Incarnation != id.Incarnation {
		return nil, refusal.New(refusal.WrongIncarnation, id.Node.String(), fmt.Sprintf("this is node %v of cluster %s", id.Node, id.Cluster), "")
	}
	var removed *Error
	if _, err := p.askKnownNodes(ctx, id); !errors.As(err, &removed) || removed.Code != CodeNodeRemoved {
		return nil, refusal.New(refusal.NodeStateConflict, id.Node.String(), "none of the nodes that this one knows has heard of its removal", "remove it with `cluster remove-node`")
	}
	p.end(removed)
	return nil, nil
}

func (term *controllerTerm) transfer(ctx context.Context, to model.NodeID) (model.NodeID, error) {
	if to == term.self {
		return to, nil
	}
	term.awaitLiveness(ctx)
	m, err := term.members()
	if err != nil {
		return model.NoNode, err
	}
	if to == model.NoNode {
		if to = term.successor(m); to == model.NoNode {
			return to, refusal.New(refusal.LastVoter, term.self, "no other voter is alive", "promote another node, or bring one back")
		}
	}
	switch one, ok := m.Get(to); {
	case !ok:
		return model.NoNode, refusal.New(refusal.NodeNotFound, to, fmt.Sprintf("node %v is not a member of the quorum", to), "see `cluster members`")
	case !one.Voter:
		return model.NoNode, refusal.New(refusal.NodeNotVoter, to, fmt.Sprintf("node %v is a learner", to), "run `cluster promote-node` first")
	}
	if _, alive := term.health(to, term.quorum.Status()); alive == nil || !*alive {
		return model.NoNode, refusal.New(refusal.NodeUnreachable, to, fmt.Sprintf("node %v does not answer the controller", to), "choose another")
	}
	return to, term.plane.handOver(ctx, term.quorum, to)
}

// successor is the live voter that is least behind, the lowest id among equals.
func (term *controllerTerm) successor(m quorum.Members) model.NodeID {
	best, bestLag := model.NoNode, uint64(0)
	at, im := term.quorum.Status(), term.plane.Image()
	storing := term.quorum.Storing()
	for _, one := range m.All {
		if !one.Voter || one.Node == term.self || !storing[one.Node] {
			continue
		}
		if n := im.Nodes[one.Node]; n == nil || n.State == metadata.NodeLeaving {
			continue
		}
		lag, alive := term.health(one.Node, at)
		if alive == nil || !*alive || lag == nil {
			continue
		}
		if best == model.NoNode || *lag < bestLag {
			best, bestLag = one.Node, *lag
		}
	}
	return best
}

// handOver makes another voter the raft leader and waits until it is seen to be.
// NoNode: the best successor.
func (p *Plane) handOver(ctx context.Context, q *quorum.Quorum, to model.NodeID) error {
	self := p.store.get().Node
	if to == model.NoNode {
		term := p.term.Load()
		if term == nil {
			return p.notController()
		}
		m, err := term.members()
		if err != nil {
			return err
		}
		if to = term.successor(m); to == model.NoNode {
			return refusal.New(refusal.LastVoter, self, "no other live voter can become the controller", "promote another node, or bring one back")
		}
	}
	ctx, cancel := p.withCommitTimeout(ctx, transferTimeout)
	defer cancel()
	// Raft gives a transfer one election timeout, which a busy machine can miss;
	// it then leads on.
	for {
		err := q.Transfer(ctx, to)
		// Verify also fails when the time is over, which says nothing about who leads.
		if err == nil || !q.Leading() || q.Verify(ctx) != nil && ctx.Err() == nil {
			break
		}
		if sleep.For(ctx, askPause) != nil {
			return refusal.New(refusal.NodeNotReady, to, fmt.Sprintf("node %v did not become the controller: %v", to, err), "retry")
		}
	}
	p.awaitController(ctx, func(c model.NodeID) bool { return c != self })
	return nil
}
