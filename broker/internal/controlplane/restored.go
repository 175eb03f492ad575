package controlplane

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/broker/internal/quorum"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// A data directory that was restored from a volume snapshot has forgotten votes, raft entries and records that the node
// had acknowledged. A node serves only once its own raft log holds its registration, so a later registration that
// another node knows proves that the directory is an older copy. A person can also say so. Such a node keeps out of
// raft until its vote cannot elect a controller that lacks committed entries, and its replicas are compared with the
// others before they lead (dataplane/restored.go).

// diskState is what the raft store held when this process started, committed or not.
type diskState struct {
	nodes    map[model.NodeID]*metadata.Node
	revision model.Revision
	access   *access.State // nil: the store could not be read
	reach    quorum.Reach
}

// readDiskState is called while the node keeps out of raft, so that nothing has been added to the store.
func (p *Plane) readDiskState(q *quorum.Quorum) {
	disk := &diskState{reach: q.Reach()}
	held := newMachine(p.cfg.Levels, func(*Error) {})
	if err := q.Replay(held); err != nil {
		p.log.Warn("metadata on the disk could not be read", "reason", err)
	} else {
		im := held.current.Load()
		disk.nodes, disk.revision = maps.Clone(im.Nodes), im.Revision
		disk.access = im.Access
	}
	id := p.store.get()
	if n := disk.nodes[id.Node]; n != nil && !id.Registering {
		p.lastEpoch.Store(int64(n.Epoch))
	}
	p.atStart.Store(disk)
}

// NewestAccess has the users and ACLs of the image, or those that the disk held at the start while they are newer.
func (p *Plane) NewestAccess() *access.State {
	im := p.Image()
	if disk := p.atStart.Load(); disk != nil && disk.revision > im.Revision {
		return disk.access
	}
	return im.Access
}

// compareWithOwnStart looks for a registration of this node that neither this process nor its data directory knows.
func (p *Plane) compareWithOwnStart(other introduction) {
	p.entry <- struct{}{}
	defer func() { <-p.entry }()
	node, epoch := p.Self()
	known, last := other.Nodes[node], model.NodeEpoch(p.lastEpoch.Load())
	// An entry that was never committed can stay in a log, but not in one that reaches farther than this node's.
	isLogged := known.Logged > last && other.Reach.Compare(p.atStart.Load().reach) > 0
	switch {
	case last == 0:
	case epoch != 0 && known.Epoch > last:
		p.end(supersededError(node, known.Address))
	case epoch == 0 && (known.Epoch > last || isLogged) && !p.restored.Swap(true):
		p.outOfQuorum.Store(true)
		p.log.Warn("data directory is an older copy, and the node catches up before it votes or leads", "node", node,
			"reason", fmt.Sprintf("it ends at node epoch %d, node %v knows %d", last, other.From.Node, known.Logged))
		if p.cfg.OnRestored == nil {
			return
		}
		if err := p.cfg.OnRestored(); err != nil {
			p.log.Error("that the data directory is an older copy could not be written", "node", node, "reason", err)
		}
	}
}

// awaitWitnesses says what a restored node waits for before it takes part in raft; "" when it may.
func (p *Plane) awaitWitnesses(answers map[model.NodeID]introduction) string {
	q := p.quorum.Load()
	self, isKnown := p.introduction()
	if !isKnown {
		return "the members of its quorum cannot be read"
	}
	// The controller may fail before this node has caught up, and be the only other one with a committed entry.
	least := controllerReach(self, answers)
	stands := false
	if least == (quorum.Reach{}) {
		var why string
		if least, why = judgeWitnesses(self, answers); why != "" {
			return "its data directory is an older copy, and " + why
		}
		stands = self.Reach.Compare(least) >= 0
	}
	q.ElectOnlyFrom(least)
	q.Abstain(!stands)
	if !stands {
		p.beside(func() {
			p.until(p.lifetime, func(im *metadata.Image) bool {
				return p.epoch.Load() != 0 || im.Revision > self.Revision
			})
			q.Abstain(false)
		})
	}
	return ""
}

func (i introduction) isFromController() bool { return i.Controller == i.From.Node && i.InQuorum }

// controllerReach is how far the logs of a controller and its followers go; zero if there is none. Its own word is not
// enough, since it may have been replaced without knowing. So most of its voters must name it, none of them restored.
// One of those then holds each entry that this node had helped to commit.
func controllerReach(self introduction, answers witnesses) quorum.Reach {
	for node, claim := range answers {
		voters := claim.Voters
		if len(voters) == 0 { // An older release does not name the members.
			voters = self.Voters
		}
		following := xslices.Filter(voters, func(id model.NodeID) bool {
			return answers[id].Controller == node && !answers[id].Restored
		})
		if claim.isFromController() && 2*len(following) > len(voters) {
			return answers.longest(following).Reach
		}
	}
	return quorum.Reach{}
}

// askController has the controller confirm the last registration of this node, before a new one hides it. A controller
// of an older release cannot.
func (p *Plane) askController(ctx context.Context) error {
	if p.lastEpoch.Load() == 0 {
		return nil
	}
	if p.Governs() {
		self, _ := p.introduction()
		p.compareWithOwnStart(self)
		return nil
	}
	to, ok := p.controllerTarget()
	if !ok {
		if to, ok = p.inquire(ctx); !ok {
			return errNoController
		}
	}
	ctx, cancel := context.WithTimeout(ctx, introduceTimeout)
	defer cancel()
	ctx, done := p.whileController(ctx, to.Node, func() bool { return true })
	defer done()
	other, err := p.introduceTo(ctx, to)
	switch {
	case err != nil && errors.Is(ctx.Err(), context.Canceled):
		return errNoController // There is another one, which is asked at once.
	case peer.UnknownMethod(err):
		return nil
	case err == nil && other.Controller != other.From.Node:
		return errNoController
	}
	return err
}

// noteRegistering writes down whether a registration may be committed that the raft log here does not hold yet. Without
// it a crash at that moment would look like a restored directory. That is only slower, so a full disk stops nothing.
func (p *Plane) noteRegistering(is bool) {
	if p.store.get().Registering == is {
		return
	}
	if err := p.store.update(func(i *identity) { i.Registering = is }); err != nil {
		p.log.Debug("identity file could not be written", "reason", err)
	}
}
