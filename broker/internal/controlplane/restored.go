package controlplane

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/broker/internal/quorum"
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
	members, err := q.Members()
	if err != nil {
		return err.Error()
	}
	self, _ := p.introduction()
	why, stands := judgeWitnesses(self, members, answers)
	if why != "" {
		return "its data directory is an older copy, and " + why
	}
	// The controller may fail before this node has caught up, and be the only other one with a committed entry.
	q.ElectOnlyFrom(controllerReach(answers))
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

// controllerReach is how far the log of the controller goes; zero if none has answered.
func controllerReach(answers map[model.NodeID]introduction) (reach quorum.Reach) {
	for _, other := range answers {
		if other.isFromController() && other.Reach.Compare(reach) > 0 {
			reach = other.Reach
		}
	}
	return reach
}

// judgeWitnesses decides whether a restored node may vote, and whether it may stand for election. It may vote once a
// controller was elected without it. Where the other voters are too few for that, all of them must be there, and a
// restored node stands only when none of them has a longer log.
func judgeWitnesses(
	self introduction, m quorum.Members, answers map[model.NodeID]introduction,
) (why string, stands bool) {
	for _, other := range answers {
		if other.isFromController() {
			return "", false
		}
	}
	var missing []string
	sound, newest := 0, self.Revision
	stands = true
	for _, voter := range m.All {
		other, answered := answers[voter.Node]
		switch {
		case !voter.Voter || voter.Node == self.From.Node:
		case !answered:
			missing = append(missing, voter.Node.String())
		default:
			if !other.Restored {
				sound++
			}
			newest = max(newest, other.Revision)
			stands = stands && other.Reach.Compare(self.Reach) <= 0
		}
	}
	switch {
	case 2*sound > m.Voters():
		return "it waits for the other voters to elect a controller", false
	case len(missing) > 0:
		return fmt.Sprintf("it waits for a controller, or for node %s, which may hold what it has forgotten; "+
			"if that is lost for ever, see `ister admin cluster recover --unsafe --dry-run`",
			strings.Join(missing, " and ")), false
	}
	for _, other := range answers {
		if other.Revision > newest {
			return fmt.Sprintf("node %v has newer metadata than every voter: restore that node from the same "+
				"moment too, or see `ister admin cluster recover --unsafe --dry-run`", other.From.Node), false
		}
	}
	return "", stands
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
