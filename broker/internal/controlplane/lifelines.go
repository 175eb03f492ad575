package controlplane

import (
	"context"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// A node is fenced before its lease is over only if its process has exited. A refused port does not prove that, since a
// firewall refuses too. The proof is that the process's lifeline was closed as well (decision 37). Every node holds
// lifelines, because the next controller needs the proof for the one that has just died.

// The pauses between attempts to open a lifeline.
const (
	lifelinePauseMin = 20 * time.Millisecond
	lifelinePauseMax = time.Second
)

// registration names one process of a node.
type registration struct {
	node  model.NodeID
	epoch model.NodeEpoch
}

// holdLifelines keeps a lifeline to the registered process of every other node.
func (p *Plane) holdLifelines(ctx context.Context) {
	self := p.store.get().Node
	held := map[registration]context.CancelFunc{}
	var holders sync.WaitGroup
	defer holders.Wait()
	for {
		changed := p.machine.changed.C()
		im := p.Image()
		for r, release := range held {
			if n := im.Nodes[r.node]; n == nil || n.Epoch != r.epoch {
				release()
				delete(held, r)
			}
		}
		for _, n := range im.Nodes {
			r := registration{n.ID, n.Epoch}
			if n.ID == self || n.Epoch == 0 || held[r] != nil {
				continue
			}
			holding, release := context.WithCancel(ctx)
			held[r] = release
			holders.Go(func() { p.holdLifeline(holding, n) })
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// holdLifeline connects only after the registration, so it never reaches an earlier process of the node.
func (p *Plane) holdLifeline(ctx context.Context, n *metadata.Node) {
	r := registration{n.ID, n.Epoch}
	defer p.closedLifelines.Delete(r)
	for failures := 0; ; failures++ {
		line, err := p.peer.OpenLifeline(ctx, peer.Target{Address: n.Endpoints.Raft, Incarnation: n.Incarnation})
		if err == nil {
			failures = 0
			p.closedLifelines.Delete(r)
			if line.Wait(ctx) {
				p.closedLifelines.Store(r, nothing{})
				p.suspect(n.ID)
			}
		}
		if sleep.For(ctx, sleep.Backoff(failures, lifelinePauseMin, lifelinePauseMax)) != nil {
			return
		}
	}
}

// suspect has a node's process looked for, if this node is the controller.
func (p *Plane) suspect(node model.NodeID) {
	if term := p.term.Load(); term != nil {
		term.suspect(node)
	}
}

// hasExited reports that the registered process of a node has provably ended, and its lease with it. term.mu is held.
func (term *controllerTerm) hasExited(n *metadata.Node) bool {
	if !term.contact(n.ID).gone {
		return false
	}
	_, wasClosed := term.plane.closedLifelines.Load(registration{n.ID, n.Epoch})
	return wasClosed
}
