package controlplane

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/broker/internal/quorum"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// How a cluster goes on when a majority of its voters is lost for ever. A person asks for it. The survivor
// whose metadata log reaches farthest writes that metadata as the beginning of a new quorum, of which it is
// the only voter, and then names the new lineage in its identity file: that write is the step that counts.
// The other survivors hear of the lineage from it, go over, and become learners and voters as usual.

const (
	methodSurvivor  = "survivor"
	survivorTimeout = 2 * time.Second
	// successionTimeout bounds the wait for the new quorum to have its controller.
	successionTimeout = 15 * time.Second
)

// Survivor is a node that answers while the quorum is lost.
type Survivor struct {
	Node       model.NodeID `json:"node"`
	Reach      quorum.Reach `json:"reach"`                // of its metadata log
	Controller model.NodeID `json:"controller,omitempty"` // that it sees
	// OutOfQuorum is true of a node that does not vote, since its data directory is an older copy.
	OutOfQuorum bool `json:"out_of_quorum,omitempty"`
	// IsForked is true of a node whose metadata is known to differ from what the majority had.
	IsForked bool `json:"forked,omitempty"`
}

// Survey is who is left of a cluster.
type Survey struct {
	Survivors []Survivor // the one whose metadata reaches farthest first, but forked ones last
	Lost      []model.NodeID
	// Image is the metadata that this node holds, committed or not.
	Image *metadata.Image
}

// handleSurvivor tells another node how far the metadata here reaches.
func (p *Plane) handleSurvivor(context.Context, peer.Identity, json.RawMessage) (any, error) {
	return p.survivor()
}

func (p *Plane) survivor() (Survivor, error) {
	q := p.quorum.Load()
	if q == nil || p.store.get().State != StateMember {
		return Survivor{}, refusal.New(refusal.NodeNotReady, p.store.get().Node.String(), "this node has no metadata yet", "ask another one")
	}
	s := Survivor{Node: p.store.get().Node, Reach: q.Reach(), OutOfQuorum: p.outOfQuorum.Load()}
	s.IsForked = p.fork.isForked.Load()
	if !s.OutOfQuorum {
		s.Controller, _ = q.Leader()
	} else if slices.Equal(p.Voters(), []model.NodeID{s.Node}) {
		s.Reach = quorum.Reach{} // it elects itself without a connection, so its term says nothing
	}
	return s, nil
}

// Held is the metadata on this node's disk, whether committed or not.
func (p *Plane) Held() (*metadata.Image, error) {
	q := p.quorum.Load()
	if q == nil {
		return p.Image(), nil
	}
	held := newMachine(p.cfg.Levels, func(*Error) {})
	if err := q.Replay(held); err != nil {
		return nil, err
	}
	return held.current.Load(), nil
}

// Survey asks every node whether it is there. It is refused while the quorum works, or can work again
// without anybody's help.
func (p *Plane) Survey(ctx context.Context) (Survey, error) {
	self, err := p.survivor()
	if err != nil {
		return Survey{}, err
	}
	held, err := p.Held()
	if err != nil {
		return Survey{}, err
	}
	out := Survey{Image: held}
	if out.Image.Cluster == "" {
		return out, refusal.New(refusal.NodeNotReady, self.Node.String(), "this node has no metadata yet", "ask another one")
	}
	ctx, cancel := context.WithTimeout(ctx, survivorTimeout)
	defer cancel()
	type answer struct {
		node     model.NodeID
		survivor Survivor
		err      error
	}
	nodes := out.Image.SortedNodes()
	answers := make(chan answer, len(nodes))
	for _, n := range nodes {
		go func() { // ends with the context at the latest
			a := answer{node: n.ID}
			a.survivor, a.err = p.askSurvivor(ctx, n, out.Image)
			answers <- a
		}()
	}
	for range nodes {
		a := <-answers
		switch {
		case refusal.Is(a.err, refusal.ClusterRecovered):
			return out, refusal.New(refusal.ClusterRecovered, a.node.String(), fmt.Sprintf("the cluster was recovered a moment ago: node %v is going over", a.node), "wait until `cluster status` shows a controller")
		case a.err != nil:
			out.Lost = append(out.Lost, a.node)
		default:
			out.Survivors = append(out.Survivors, a.survivor)
		}
	}
	slices.Sort(out.Lost)
	slices.SortFunc(out.Survivors, func(a, b Survivor) int {
		switch {
		case a.IsForked && !b.IsForked:
			return 1
		case b.IsForked && !a.IsForked:
			return -1
		}
		if by := b.Reach.Compare(a.Reach); by != 0 {
			return by
		}
		return int(a.Node - b.Node)
	})
	if len(out.Survivors) > 0 && out.Survivors[0].IsForked {
		p.log.Warn("only nodes with forked metadata were left for a recovery", "node", out.Survivors[0].Node)
	}
	return out, p.judgeLoss(out)
}

// askSurvivor asks one node, which may be this node.
func (p *Plane) askSurvivor(ctx context.Context, n *metadata.Node, im *metadata.Image) (s Survivor, err error) {
	if n.ID == p.store.get().Node {
		return p.survivor()
	}
	to := peer.Target{Address: n.Endpoints.Raft, Node: n.ID, Incarnation: n.Incarnation}
	if e, ok := p.addresses.get(n.ID, im); ok {
		to.Address = e.address
	}
	err = p.peer.Query(ctx, to, methodSurvivor, nothing{}, &s)
	return s, err
}

// hasSteppedDown asks the node that this node takes for the controller. It is true only if that node answers, and knows
// of no controller.
func (p *Plane) hasSteppedDown(ctx context.Context, controller model.NodeID) bool {
	ctx, cancel := context.WithTimeout(ctx, survivorTimeout)
	defer cancel()
	im := p.Image()
	if im.Nodes[controller] == nil {
		return false
	}
	s, err := p.askSurvivor(ctx, im.Nodes[controller], im)
	return err == nil && s.Controller == model.NoNode
}

// judgeLoss refuses to give a quorum up that is there, or that comes back by itself.
func (p *Plane) judgeLoss(s Survey) error {
	alive := func(id model.NodeID) bool {
		return slices.ContainsFunc(s.Survivors, func(one Survivor) bool { return one.Node == id && !one.OutOfQuorum })
	}
	for _, one := range s.Survivors {
		// Only the controller's own word counts. A follower names it until a timeout after it has stepped down.
		if one.Controller == one.Node && alive(one.Node) {
			return refusal.New(refusal.QuorumAlive, "quorum", fmt.Sprintf("the cluster has a controller: node %v", one.Controller),
				"nothing has to be recovered; brokers that are lost are removed with `cluster decommission`")
		}
	}
	members, err := p.quorum.Load().Members()
	if err != nil {
		return fmt.Errorf("read the members of the quorum: %w", err)
	}
	var there []string
	for _, m := range members.All {
		if m.Voter && alive(m.Node) {
			there = append(there, m.Node.String())
		}
	}
	if len(there) > members.Voters()/2 {
		return refusal.New(refusal.QuorumAlive, "quorum",
			fmt.Sprintf("%d of %d voters answer (nodes %s), which is a majority: they elect a controller by themselves", len(there), members.Voters(), strings.Join(there, ", ")),
			"wait a moment; if there is still no controller, read the logs of these nodes")
	}
	return nil
}

// Recover begins a new quorum with the metadata of this node. The nodes that r calls lost are never let in
// again. It returns when this node is the controller.
func (p *Plane) Recover(ctx context.Context, r metadata.Recovery) error {
	select {
	case p.opening <- struct{}{}:
	case <-ctx.Done():
		return refusal.New(refusal.MembershipPending, "quorum", "the quorum is being opened", "repeat it")
	}
	err := p.succeed(ctx, r)
	<-p.opening
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, successionTimeout)
	defer cancel()
	for {
		changed := p.controllers.C()
		if p.term.Load() != nil {
			return nil
		}
		if !p.waitController(ctx, changed) {
			return refusal.New(refusal.OutcomeUnknown, "quorum", "the new quorum was begun, and has no controller yet", "wait until `cluster status` shows one")
		}
	}
}

// succeed makes this node the only voter of a new quorum.
func (p *Plane) succeed(ctx context.Context, r metadata.Recovery) error {
	id, q := p.store.get(), p.quorum.Load()
	if q == nil || id.State != StateMember {
		return refusal.New(refusal.NodeNotReady, id.Node.String(), "this node has no metadata yet", "ask another one")
	}
	if leader, ok := q.Leader(); ok && !slices.Contains(r.Lost, leader) && !p.hasSteppedDown(ctx, leader) {
		return refusal.New(refusal.QuorumAlive, "quorum", fmt.Sprintf("the cluster has a controller again: node %v", leader), "look at `cluster status`")
	}
	r.Lineage = id.Lineage.Next(uuid.New())
	heir := &heir{machine: newMachine(p.cfg.Levels, func(*Error) {}), recovery: r}
	isPrepared := false
	err := p.replaceQuorum(r.Lineage, func() error {
		err := quorum.Succeed(quorum.Succession{
			From: p.quorumDir(id.Lineage), To: p.quorumDir(r.Lineage), OpenStore: p.cfg.OpenStore, Logger: p.log, Machine: heir,
			Self: quorum.Member{Node: id.Node, Incarnation: id.Incarnation, Address: p.cfg.Endpoints.Raft},
		})
		isPrepared = err == nil
		return err
	})
	if isBegun := p.store.get().Lineage == r.Lineage; isBegun && err != nil {
		return refusal.New(refusal.OutcomeUnknown, "quorum",
			fmt.Sprintf("the new quorum was begun, and node %v has ended: %v", id.Node, err),
			"its next start completes the recovery")
	}
	// A write that failed at its last step has left the new lineage in the identity file, for the next start to follow.
	if err != nil && isPrepared && p.store.update(func(*identity) {}) != nil {
		return refusal.New(refusal.OutcomeUnknown, "quorum",
			fmt.Sprintf("node %v cannot write its identity, so its next start may complete the recovery: %v", id.Node, err),
			"make its disk writable, and repeat the recovery")
	}
	if err != nil {
		return errors.Join(errors.New("the cluster was not recovered, and nothing was changed"), err)
	}
	p.log.Warn("cluster was recovered without the majority of its voters", "node", id.Node, "lineage", string(r.Lineage), "lost", fmt.Sprint(r.Lost))
	return nil
}

// heir reads the old quorum's metadata and gives what the new one begins with.
type heir struct {
	*machine
	recovery metadata.Recovery
}

// Snapshot implements quorum.Machine.
func (h *heir) Snapshot() func() ([]byte, error) {
	return func() ([]byte, error) {
		if e := h.failure.Load(); e != nil {
			return nil, e
		}
		im, err := h.current.Load().Recover(h.recovery)
		if err != nil {
			return nil, err
		}
		return im.Encode()
	}
}
