package controlplane

import (
	"context"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// A cluster below metadata.LevelLowestServed is raised to that level by the nodes of this build. Until then:
//
//   - Such a node registers and takes part in raft. It stays fenced (see toldRevision), and opens no log.
//   - It neither sends nor decides a command that the raise does not need (Image.CheckServed).
//   - As the controller it hands its role to a live voter of an older build, so that the older builds go on serving.
//
// The raise is one record of the metadata log, so a crash leaves it done or not begun. No file is rewritten for it.

// toldRevision is the revision for a heartbeat. A controller of any release unfences a node that has applied its own
// registration. So the node admits that only once it can serve.
func toldRevision(im *metadata.Image, epoch model.NodeEpoch) model.Revision {
	if im.IsServed() {
		return im.Revision
	}
	return min(im.Revision, model.Revision(epoch)-1)
}

// askForLevel proposes the raise once every member reads the level. It is for controllers that do not raise it by
// themselves. It returns when the cluster is served.
func (p *Plane) askForLevel(ctx context.Context) {
	logged := ""
	for im := p.Image(); !im.IsServed() && p.ended.Load() == nil; im = p.Image() {
		if why := im.NotServed().Error(); why != logged {
			logged = why
			p.log.Warn("node waits for the format level", "node", p.store.get().Node, "reason", why)
		}
		if len(im.LevelBlockers(metadata.LevelLowestServed)) == 0 {
			if _, err := p.Propose(ctx, &metadata.RaiseLevel{To: metadata.LevelLowestServed}); err != nil {
				p.log.Debug("format level was not raised yet", "reason", err)
			}
		}
		if sleep.For(ctx, registerPause) != nil {
			return
		}
	}
}

// raiseLevel is the controller's part. It returns when the cluster is served, or the term has ended.
func (term *controllerTerm) raiseLevel(ctx context.Context) {
	for !term.plane.Image().IsServed() {
		if err := term.raiseOrHandOver(ctx); err != nil {
			term.plane.log.Debug("format level was not raised yet", "reason", err)
		}
		if sleep.For(ctx, registerPause) != nil {
			return
		}
	}
}

// raiseOrHandOver makes one attempt. Members that are down do not hold the raise back, since a cluster that does not
// serve could never remove them. If such a member returns with its old build, it stops at the record of the raise.
func (term *controllerTerm) raiseOrHandOver(ctx context.Context) error {
	im := term.plane.Image()
	raise := &metadata.RaiseLevel{To: metadata.LevelLowestServed, Down: map[model.NodeID]model.NodeEpoch{}}
	if self := im.Nodes[term.self]; self == nil || !self.Levels.Read(raise.To) {
		return im.NotServed() // This node has yet to register with its present build.
	}
	voters := term.plane.Voters()
	olderVoters := 0
	for _, n := range im.LevelBlockers(raise.To) {
		isKnown, isAlive, _, _ := term.judgeMember(n.ID, term.quorum.Status(), time.Now())
		isVoter := slices.Contains(voters, n.ID)
		if isVoter && isAlive {
			return term.plane.handOver(ctx, term.quorum, n.ID)
		}
		if isVoter {
			olderVoters++
		}
		// A process that starts sends no heartbeats yet, so silence alone does not show that the member is down.
		if n.Fenced && isKnown && !isAlive && !term.answersProbe(ctx, n) {
			raise.Down[n.ID] = n.Epoch
		}
	}
	// The quorum has to outlive the raise, even if an older voter that seems to be down has helped to elect this node.
	if 2*olderVoters >= len(voters) {
		return im.NotServed()
	}
	out := term.submit(ctx, raise)
	if out.isWritten && out.err == nil {
		term.plane.log.Info("format level was raised", "revision", out.revision)
	}
	return out.err
}

// answersProbe reports whether a process of the node listens at its address.
func (term *controllerTerm) answersProbe(ctx context.Context, n *metadata.Node) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	by, err := term.plane.peer.Probe(ctx, peer.Target{Address: n.Endpoints.Raft})
	return err == nil && by.Incarnation == n.Incarnation
}

// whenServed runs a loop of the controller from the moment at which the cluster is served.
func (term *controllerTerm) whenServed(ctx context.Context, loop func(context.Context)) {
	term.wait.Go(func() {
		if term.plane.until(ctx, (*metadata.Image).IsServed) {
			loop(ctx)
		}
	})
}
