package controlplane

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/broker/internal/quorum"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// A link can lose packets in one direction only. Raft does not notice when nothing
// reaches its leader: the leader's own messages are answered on the connections that
// it opened. Such a controller gets no heartbeat, and would fence every other node
// although nothing is wrong with them. So it tells three cases apart:
//
//   - A node is silent in both directions: it is dead or cut off, and is fenced.
//   - One direction is lost: the node cannot work under this controller, and is
//     fenced as long as the controller has both directions with most nodes. Otherwise
//     the fault is the controller's own, and nobody is fenced for it.
//   - The controller is not reached by a majority of the voters: it fences itself, so
//     that others lead its partitions, hands the controller role to one of them, and does not
//     stand again until a majority reaches it.

const (
	methodReach = "reach"

	// reachTimeout bounds one voter's attempt to connect to this node.
	reachTimeout = 300 * time.Millisecond
	// standAgainEvery is the pace at which a node that abstains asks whether it is
	// reached again.
	standAgainEvery = 500 * time.Millisecond
	// leaderlessMax is how long others have to take the controller role that a node gave up.
	leaderlessMax = 3 * time.Second
	// transferPause is between two attempts to hand the controller role over: time for an
	// election, and to hear of its outcome.
	transferPause = 500 * time.Millisecond
)

// link is how long each direction between the controller and a node has been quiet, beyond what a slow link explains.
type link struct {
	silent time.Duration // since the node's latest heartbeat
	mute   time.Duration // since the node last answered a message of raft, or applied an entry
}

// links is what the controller knows of its links to all nodes.
type links struct {
	unfenced int // nodes that are not fenced, this one included
	whole    int // of them, those with both directions, this one included
	voters   int
	heard    int // voters that have reached this node lately, this one included
}

// deaf reports that a majority of the voters does not reach the controller.
func (l links) deaf() bool { return 2*l.heard <= l.voters }

// faultOf says why a node is to be fenced for its silence; empty: it is not.
func (l links) faultOf(n link, lease time.Duration) string {
	switch {
	case n.silent > lease && n.mute > lease:
		return fmt.Sprintf("no heartbeat for %v", n.silent.Round(time.Millisecond))
	case 2*l.whole <= l.unfenced:
		return "" // most links are broken: the fault is here
	case n.silent > lease:
		return fmt.Sprintf("no heartbeat for %v, though it answers", n.silent.Round(time.Millisecond))
	case n.mute > lease:
		return fmt.Sprintf("it has not been reached for %v, though it sends heartbeats", n.mute.Round(time.Millisecond))
	}
	return ""
}

// linkTo measures the link to a node. o.mu is held.
func (term *controllerTerm) linkTo(n *metadata.Node, now time.Time) link {
	c := term.contact(n.ID)
	// Before the first sign of life silence runs from the first look.
	slack := term.slack(n)
	return link{
		silent: term.awake.Between(later(c.since, c.heard), now) - slack,
		mute:   term.muteFor(n, now) - slack,
	}
}

// muteFor is how long this controller has not reached a node. term.mu is held.
func (term *controllerTerm) muteFor(n *metadata.Node, now time.Time) time.Duration {
	c := term.contact(n.ID)
	return term.awake.Between(later(c.since, term.reached(n, c)), now)
}

// reached is when this controller last provably reached a node; zero: never.
func (term *controllerTerm) reached(n *metadata.Node, c *contact) time.Time {
	return later(c.followed, term.answered(quorum.Member{Node: n.ID, Incarnation: n.Incarnation}))
}

// reaches reports whether a node may be unfenced as far as the way to it goes. Here a
// short time without a proof does not do. o.mu is held.
func (term *controllerTerm) reaches(n *metadata.Node, c *contact, now time.Time) bool {
	if n.ID == term.self {
		return !term.links.deaf()
	}
	return now.Sub(term.reached(n, c)) < term.plane.timing.Lease/2+term.slack(n)
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// survey measures all links.
func (term *controllerTerm) survey(now time.Time) {
	im := term.plane.Image()
	members, err := term.members()
	if err != nil {
		return
	}
	recent := term.plane.timing.Lease / 2
	term.mu.Lock()
	defer term.mu.Unlock()
	l := links{}
	for _, n := range im.Nodes {
		if n.Fenced && n.ID != term.self {
			continue
		}
		l.unfenced++
		if to := term.linkTo(n, now); n.ID == term.self || to.silent <= recent && to.mute <= recent {
			l.whole++
		}
	}
	for _, m := range members.All {
		if !m.Voter {
			continue
		}
		l.voters++
		c := term.contact(m.Node)
		quiet := term.awake.Between(later(c.since, later(c.heard, c.called)), now)
		if n := im.Nodes[m.Node]; n != nil {
			quiet -= term.slack(n)
		}
		if m.Node == term.self || c.calls > 0 || quiet <= recent {
			l.heard++
		}
	}
	term.links = l
}

// called notes that a request of a node came in; the function it returns, that the
// request ended.
func (term *controllerTerm) called(node model.NodeID) func() {
	term.mu.Lock()
	defer term.mu.Unlock()
	term.contact(node).calls++
	return func() {
		term.mu.Lock()
		defer term.mu.Unlock()
		c := term.contact(node)
		c.calls--
		c.called = time.Now()
	}
}

// unreached refuses a leader's change of its ISR when the controller does not reach
// that leader, or is not reached itself. Its followers may not reach it either; if it
// removed them from the ISR before it is fenced, nobody could take over from it.
func (term *controllerTerm) unreached(cmd metadata.Command) error {
	c, ok := cmd.(*metadata.AlterISR)
	if !ok {
		return nil
	}
	now := time.Now()
	term.mu.Lock()
	defer term.mu.Unlock()
	n := term.plane.Image().Nodes[c.Leader]
	cut := n != nil && n.ID != term.self && term.linkTo(n, now).mute > term.plane.timing.Lease/3
	if !cut && !(c.Leader == term.self && term.links.deaf()) {
		return nil
	}
	return refusal.New(refusal.NodeUnreachable, c.Leader.String(),
		fmt.Sprintf("node %v sends requests and cannot be reached, so its followers may be well", c.Leader), "check the network; the request is repeated by itself")
}

// handOverIfDeaf gives the controller role away when the other voters confirm that they do not
// reach this node, or do not answer.
func (term *controllerTerm) handOverIfDeaf(ctx context.Context) {
	term.mu.Lock()
	deaf, busy := term.links.deaf(), term.resigning
	term.resigning = term.resigning || deaf
	term.mu.Unlock()
	if !deaf || busy {
		return
	}
	term.wait.Go(func() {
		defer func() {
			term.mu.Lock()
			term.resigning = false
			term.mu.Unlock()
		}()
		reached, answering, voters := term.plane.askReached(ctx)
		now := time.Now()
		term.mu.Lock()
		for _, node := range reached {
			term.contact(node).called = now // slow, not cut off
		}
		term.mu.Unlock()
		if 2*(len(reached)+1) > voters || ctx.Err() != nil {
			return
		}
		term.plane.log.Warn("controller is not reached by a majority of the voters and hands the controller role over", "node", term.self)
		term.plane.abstain()
		if 2*len(answering) > voters {
			term.fenceSelf(ctx)
		}
		for _, to := range answering {
			// The next controller cannot tell this node that it leads. Whoever is asked to
			// lead does so, whatever the term: a second one must not be asked in error.
			if term.quorum.Verify(ctx) != nil || term.quorum.Transfer(ctx, to) == nil {
				return
			}
			_ = sleep.For(ctx, transferPause)
		}
	})
}

// fenceSelf has others lead this node's partitions, whose followers do not reach it
// either. The next controller would find out a lease later. Only for a majority that
// can do without this node.
func (term *controllerTerm) fenceSelf(ctx context.Context) {
	n := term.plane.Image().Nodes[term.self]
	if n == nil || n.Fenced {
		return
	}
	ctx, cancel := term.plane.withCommitTimeout(ctx, term.plane.timing.Lease)
	defer cancel()
	r := &request{cmd: &metadata.FenceNode{ID: n.ID, Epoch: n.Epoch, Reason: "the other nodes do not reach it"}}
	if out := term.submitRequest(ctx, r); out.err != nil {
		r.withdraw() // By its turn, the others may reach this node again.
		term.plane.log.Debug("controller did not fence itself", "node", term.self, "reason", out.err)
		return
	}
	term.propagated(ctx, term.self)
}

// abstain keeps this node from standing for the controller role until a majority of the voters
// reaches it, or nobody else takes the role: on a machine that is too busy for the question, every voter
// finds itself unreached.
func (p *Plane) abstain() {
	q := p.quorum.Load()
	if q.Abstaining() {
		return
	}
	q.Abstain(true)
	p.wait.Go(func() {
		led := time.Now() // when there was a controller last
		for sleep.For(p.lifetime, standAgainEvery) == nil {
			reached, _, voters := p.askReached(p.lifetime)
			if _, known := q.Leader(); known {
				led = time.Now()
			}
			if reason := standsAgain(len(reached), voters, time.Since(led)); reason != "" {
				q.Abstain(false)
				p.log.Info("node may become the controller again", "node", p.store.get().Node, "reason", reason)
				return
			}
		}
	})
}

// standsAgain says why a node that abstained may stand for the controller role: reached by so many of the
// other voters, and after so long without a controller. Empty: it may not.
func standsAgain(reached, voters int, leaderless time.Duration) string {
	switch {
	case 2*(reached+1) > voters:
		return "a majority of the voters reaches it"
	case leaderless >= leaderlessMax:
		return fmt.Sprintf("there has been no controller for %v", leaderless.Round(time.Millisecond))
	}
	return ""
}

// askReached asks the other voters whether they reach this node. Answering are those
// that answered, the next higher id first, so that nodes which hand over to each other
// come by everybody.
func (p *Plane) askReached(ctx context.Context) (reached, answering []model.NodeID, voters int) {
	members, err := p.quorum.Load().Members()
	if err != nil {
		return nil, nil, 0
	}
	ctx, cancel := context.WithTimeout(ctx, 2*reachTimeout)
	defer cancel()
	type answer struct{ answered, reached bool }
	self := p.store.get().Node
	var higher, lower []model.NodeID
	answers := map[model.NodeID]chan answer{}
	for _, m := range members.All {
		switch {
		case !m.Voter:
			continue
		case m.Node > self:
			higher = append(higher, m.Node)
		case m.Node < self:
			lower = append(lower, m.Node)
		}
		voters++
		to, ok := p.target(m.Node)
		if m.Node == self || !ok {
			continue
		}
		result := make(chan answer, 1)
		answers[m.Node] = result
		go func() { // ends with the context at the latest
			err := p.peer.Call(ctx, to, methodReach, nothing{}, nil)
			result <- answer{answered: err == nil || refusal.As(err) != nil, reached: err == nil}
		}()
	}
	for _, node := range append(higher, lower...) {
		if answers[node] == nil {
			continue
		}
		a := <-answers[node]
		if a.reached {
			reached = append(reached, node)
		}
		if a.answered {
			answering = append(answering, node)
		}
	}
	return reached, answering, voters
}

// handleReach tells the caller whether this node can connect to it.
func (p *Plane) handleReach(ctx context.Context, from peer.Identity, _ json.RawMessage) (any, error) {
	to, ok := p.target(from.Node)
	if !ok {
		return nil, refusal.New(refusal.NodeNotFound, from.Node.String(), fmt.Sprintf("node %v is not known here", from.Node), "retry")
	}
	ctx, cancel := context.WithTimeout(ctx, reachTimeout)
	defer cancel()
	if _, err := p.peer.Probe(ctx, to); err != nil {
		return nil, refusal.New(refusal.NodeUnreachable, from.Node.String(), fmt.Sprintf("node %v cannot be reached at %s: %v", from.Node, to.Address, err), "check the network between the nodes")
	}
	return nothing{}, nil
}
