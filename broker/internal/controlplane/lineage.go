package controlplane

import (
	"fmt"
	"path/filepath"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/broker/internal/refusal"
)

// A cluster whose quorum was lost for ever is recovered from one survivor, which begins a new lineage (see
// succession.go). Nodes of different lineages refuse each other in the handshake, so that voters of the
// old quorum that come back cannot elect anybody together with nodes of the new one. A node that is refused
// by a later lineage goes over to it, unless it was given up for lost: then it is told that it was removed.

// quorumDir has the state of the quorum. Each lineage has its own, so that going over is one
// write of the identity file, and the state from before stays as it was.
func (p *Plane) quorumDir(l model.Lineage) string {
	return filepath.Join(p.cfg.DataDir, raftDirName, string(l))
}

// judgeLineage refuses a caller that follows other metadata.
func (p *Plane) judgeLineage(from peer.Identity) *refusal.Refusal {
	own := p.store.get().Lineage
	if from.Lineage == own {
		return nil
	}
	if from.Lineage.After(own) {
		p.lookForLineage(from.Node)
	}
	return refusal.New(refusal.ClusterRecovered, from.Node.String(),
		fmt.Sprintf("the cluster was recovered: node %v follows its metadata of lineage %q, this node %q", from.Node, from.Lineage, own),
		"wait a moment; a node that was not given up for lost goes over by itself")
}

// lookForLineage asks a node at the address that is known for it whether it follows later metadata. What a
// caller says of itself is no proof.
func (p *Plane) lookForLineage(node model.NodeID) {
	to, ok := p.target(node)
	if !ok {
		return
	}
	p.beside(func() {
		// The handshake tells; see refused.
		_, _ = p.peer.Probe(p.lifetime, to)
	})
}

// comeAlong goes over to a later lineage. What this node knows of the earlier one is not needed any
// more: the controller sends it the metadata. Its partitions are served meanwhile.
func (p *Plane) comeAlong(to model.Lineage) {
	p.beside(func() {
		p.opening <- struct{}{}
		defer func() { <-p.opening }()
		if id := p.store.get(); !to.After(id.Lineage) || id.State != StateMember {
			return
		}
		if err := p.replaceQuorum(to, nil); err != nil {
			p.log.Error("node could not follow the recovered cluster", "reason", err)
			return
		}
		p.log.Info("node follows the recovered cluster", "node", p.store.get().Node, "lineage", string(to))
	})
}

// beside runs f in a goroutine that Close waits for.
func (p *Plane) beside(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.closed {
		p.wait.Go(f)
	}
}

// replaceQuorum closes the quorum's member here and opens one of another lineage. Prepare, which may be
// nil, makes the state that it begins with; when it fails, the node stays where it was. The caller holds
// p.opening.
func (p *Plane) replaceQuorum(to model.Lineage, prepare func() error) error {
	if old := p.quorum.Load(); old != nil {
		if err := old.Close(); err != nil {
			p.log.Warn("quorum was not closed in order", "reason", err)
		}
		p.onLeader(false)
	}
	var failed error
	if prepare != nil {
		failed = prepare()
	}
	if failed == nil {
		failed = p.store.update(func(i *identity) {
			// Nothing is lost with an empty directory before the node has followed the new metadata.
			i.Lineage, i.Followed = to, prepare != nil
		})
	}
	p.identify(model.NodeEpoch(p.epoch.Load()))
	if p.quorum.Load() == nil {
		return failed // not opened yet; enter comes
	}
	q, e := p.openQuorum(p.store.get())
	if e != nil {
		p.end(e)
		return e
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return q.Close()
	}
	p.quorum.Store(q)
	p.controllers.Fire()
	return failed
}
