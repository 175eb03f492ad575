package membership

import (
	"fmt"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
	"github.com/ister-mq/ister/broker/internal/refusal"
	steps "github.com/ister-mq/ister/internal/leaf/advice"
	"github.com/ister-mq/ister/internal/leaf/plural"
)

// A node is scaled in by stages, each a command of a person:
//
//	start: cordoned, takes nothing new · drain: draining, leads nothing · advance: a few replicas move
//	away, again and again · remove: leaves for ever
//
// Until the last, cancel makes it active again. The stage is the node's state in the metadata, so a
// restart or another controller changes nothing.

// ScaleIn is how far a node is, and what keeps it from being removed.
type ScaleIn struct {
	Node    model.NodeID       `json:"node"`
	State   metadata.NodeState `json:"state"` // "" once removed
	Removed bool               `json:"removed,omitempty"`
	// Revision is the placement revision that this was judged by: the fence of the removal.
	Revision    model.Revision `json:"revision"`
	Certificate Certificate    `json:"certificate"`
	// OnDisk is how many replicas the node itself says it has; nil: it is not known.
	OnDisk *int `json:"on_disk,omitempty"`
	// SafeToRemove: health, revision, inventory, operations and drain evidence are fresh and agree.
	SafeToRemove bool              `json:"safe_to_remove"`
	Blockers     []refusal.Finding `json:"blockers"`
	// Clients are its open connections; nil: not known. They are named in Warnings once it is safe to remove.
	Clients  *Clients          `json:"clients,omitempty"`
	Warnings []refusal.Finding `json:"warnings,omitempty"`
	// Next is the command to run now; "" when there is nothing to do but to wait.
	Next string `json:"next,omitempty"`
	// Operation is the batch of moves under way; 0: none.
	Operation model.OperationID `json:"operation,omitempty"`
	// Batch is what the next advance would move, and More how many moves are left after it.
	Batch placement.Plan `json:"batch"`
	More  int            `json:"more,omitempty"`
}

// ScaleInKey is the key of the batches of a scale-in.
func ScaleInKey(node model.NodeID) string { return fmt.Sprintf("scale-in node=%d", node) }

// JudgeScaleIn looks at one node, and plans its next batch of at most so many moves. Blockers whose code
// is to be skipped do not count, but the removal itself still keeps the rules of ChangeRemove.
func JudgeScaleIn(e Evidence, node model.NodeID, maxMoves int, skip ...refusal.Reason) ScaleIn {
	im := e.Image
	out := ScaleIn{Node: node, Revision: im.PlacementRevision, Certificate: CertificateOf(im, node)}
	n := im.Nodes[node]
	if n == nil {
		out.Removed, out.SafeToRemove = im.Tombstones[node] != nil, im.Tombstones[node] != nil
		out.Warnings = SmallQuorum(e)
		return out
	}
	out.State = n.State
	if o := batchOf(im, ScaleInKey(node)); o != nil {
		out.Operation = o.ID
	}
	l := &list{}
	l.stage(n)
	l.target(e, n, &out)
	if out.Certificate.Replicas > 0 {
		l.nextBatch(e.World, node, maxMoves, &out)
	}
	l.remove(e, node, advice{text: fmt.Sprintf("run `cluster scale-in advance --node-id %d` until nothing is left", node)})
	l.others(e, node)
	l.replication(e, placement.SeverityError, node)
	out.Blockers = Skip(distinct(l.findings), skip).Errors()
	out.SafeToRemove = len(out.Blockers) == 0
	if out.Clients = e.Clients; out.SafeToRemove {
		out.Warnings = e.Clients.Warning(node)
	}
	out.Warnings = append(out.Warnings, QuorumWarnings(e, ChangeScaleIn, node)...)
	out.Next = nextOfScaleIn(n, out)
	return out
}

// stage blocks the removal of a node that still takes replicas.
func (l *list) stage(n *metadata.Node) {
	if n.State == metadata.NodeActive {
		l.block(refusal.NodeNotDrained, refusal.OfNode(n.ID), fmt.Sprintf("node %d is active and takes new replicas", n.ID), fmt.Sprintf("run `cluster scale-in start --node-id %d`", n.ID))
	}
}

// target blocks on what the node itself says: that it is there, knows the placement, and holds nothing.
func (l *list) target(e Evidence, n *metadata.Node, out *ScaleIn) {
	r, ok := e.heard(n.ID)
	object := refusal.OfNode(n.ID)
	dead := []steps.Step{
		steps.Say("wait for it"),
		steps.Run("if it is lost for ever, %s asks it nothing", "cluster", "decommission", n.ID.String()).
			If("it is lost for ever"),
	}
	switch {
	case n.Epoch == 0:
		return // it never ran as a member
	case !ok:
		l.findings.Advise(refusal.SeverityError, refusal.UnknownHealth, object, e.silence(n.ID), dead...)
	case r.Revision < e.Image.PlacementRevision:
		l.block(refusal.NodeNotCaughtUp, object, fmt.Sprintf("node %d knows the metadata up to revision %d, and the placement changed at %d", n.ID, r.Revision, e.Image.PlacementRevision), "wait until it has caught up")
	case !r.Storage:
		l.findings.Advise(refusal.SeverityError, refusal.UnknownHealth, object,
			fmt.Sprintf("node %d cannot tell what it has on its disk", n.ID), dead...)
	default:
		out.OnDisk = &r.Replicas
		if c := out.Certificate; r.Replicas > 0 && c.Replicas == 0 && c.Retiring == 0 {
			l.block(refusal.NodeHoldsReplicas, object, fmt.Sprintf("node %d still has %s on its disk that the metadata does not list", n.ID, plural.Count(r.Replicas, "replica")), "wait until it has deleted them").Count = r.Replicas
		}
	}
}

func nextOfScaleIn(n *metadata.Node, s ScaleIn) string {
	command := func(step string) string { return fmt.Sprintf("cluster scale-in %s --node-id %d", step, n.ID) }
	c := s.Certificate
	switch {
	case n.State == metadata.NodeLeaving || n.Goal == metadata.GoalLeave:
		return "" // the controller goes on by itself
	case s.SafeToRemove:
		return command("remove") + fmt.Sprintf(" --revision %d", s.Revision)
	case n.State == metadata.NodeActive || n.Goal == metadata.GoalStay && c.Moves == 0:
		return command("start")
	case s.Operation != 0 || c.Moves > 0:
		return ""
	case n.State == metadata.NodeCordoned && c.Leaders > 0:
		return command("drain")
	case !s.Batch.Empty():
		return command("advance")
	}
	return ""
}

// nextBatch plans the next moves away from a node, and blocks on replicas that have no other home.
func (l *list) nextBatch(w placement.World, node model.NodeID, maxMoves int, out *ScaleIn) {
	plan, err := placement.Unload(w, node)
	if err != nil {
		return // only for a node that is not there
	}
	out.Batch, out.More = placement.Part(w, plan, maxMoves, func(m *metadata.Move) bool { return m.ReplicasChange() })
	for _, f := range plan.Findings {
		if f.Severity != placement.SeverityInfo && f.Code != refusal.OperationConflict && f.Code != refusal.UnknownHealth && f.Code != refusal.DiskFull {
			f.Severity = placement.SeverityError // what stays blocks a removal
			l.findings = append(l.findings, f)
		}
	}
}

// StepOut decides a step of a scale-in.
func StepOut(e Evidence, now ScaleIn, r StageRequest, shown *ShownBatch) (StageAction, error) {
	n, object := e.Image.Nodes[r.Node], refusal.OfNode(r.Node)
	conflict := func(message, remedy string) (StageAction, error) {
		return StageAction{}, refusal.New(refusal.NodeStateConflict, object, message, remedy)
	}
	setState := func(to metadata.NodeState) metadata.Command {
		return &metadata.SetNodeState{ID: r.Node, State: to, Reason: r.Reason}
	}
	switch {
	case n == nil && !now.Removed:
		return StageAction{}, refusal.New(refusal.NodeNotFound, object, fmt.Sprintf("node %d is not a member", r.Node), "see `cluster members`")
	case r.Step == StepLook || now.Removed && r.Step == StepRemove:
		return StageAction{}, nil
	case now.Removed:
		return StageAction{}, refusal.New(refusal.NodeRemoved, object, fmt.Sprintf("node %d was removed already", r.Node), "start a new one with an empty data directory and --join")
	case n.State == metadata.NodeLeaving && r.Step == StepRemove:
		return StageAction{Remove: true}, nil // finishes what was begun
	case n.State == metadata.NodeLeaving:
		return conflict(fmt.Sprintf("node %d is empty and is leaving", r.Node), "let the removal finish; then join as a new node")
	case n.Goal == metadata.GoalLeave:
		return conflict(fmt.Sprintf("node %d is being decommissioned, which needs no further command", r.Node), fmt.Sprintf("to take it back, run `cluster decommission %d --cancel`", r.Node))
	}
	onTheWay := n.Remains(metadata.NodeCordoned) || n.Remains(metadata.NodeDraining) || n.Remains(metadata.NodeDrained)
	switch r.Step {
	case StepStart:
		if onTheWay {
			return StageAction{}, nil
		}
		check, err := Judge(e, Question{Change: ChangeDecommission, Nodes: []model.NodeID{r.Node}, Skip: r.Skip})
		if err != nil {
			return StageAction{}, err
		}
		if blockers := check.Blockers(); len(blockers) > 0 {
			return StageAction{}, refusal.Blocked(object, fmt.Sprintf("scale node %d in", r.Node), blockers)
		}
		return StageAction{Commands: []metadata.Command{setState(metadata.NodeCordoned)}}, nil
	case StepDrain:
		if n.Remains(metadata.NodeDrained) || n.Remains(metadata.NodeDraining) {
			return StageAction{}, nil
		}
		return StageAction{Commands: []metadata.Command{setState(metadata.NodeDraining)}}, nil
	case StepAdvance:
		switch {
		case !onTheWay:
			return conflict(fmt.Sprintf("node %d is %s", r.Node, n.State), fmt.Sprintf("run `cluster scale-in start --node-id %d` first", r.Node))
		case now.Operation != 0 || e.Image.LiveUnload(r.Node) != nil: // a request that is sent again attaches
			return StageAction{}, nil
		}
		return r.batch(ScaleInKey(r.Node), now.Batch, shown, "cluster scale-in plan")
	case StepCancel:
		return r.stay(e.Image, n, now, setState), nil
	case StepRemove:
		return r.remove(now)
	}
	return StageAction{}, r.unknown("look, start, drain, advance, cancel or remove")
}

// stay ends what moves replicas away from a node, and makes it active again.
func (r StageRequest) stay(im *metadata.Image, n *metadata.Node, now ScaleIn, setState func(metadata.NodeState) metadata.Command) StageAction {
	var a StageAction
	if now.Operation != 0 {
		a.Commands = append(a.Commands, r.cancel(now.Operation))
	}
	switch unload := im.LiveUnload(n.ID); {
	case unload != nil:
		a.Commands = append(a.Commands, r.cancel(unload.ID)) // its end makes the node active
	case n.State != metadata.NodeActive && n.State != metadata.NodeJoining:
		a.Commands = append(a.Commands, setState(metadata.NodeActive))
	}
	return a
}

// remove takes a node out when the caller has seen the present state, and nothing stands in the way.
func (r StageRequest) remove(now ScaleIn) (StageAction, error) {
	status := fmt.Sprintf("run `cluster scale-in status --node-id %d`, and give the revision that it shows", r.Node)
	switch {
	case len(now.Blockers) > 0:
		return StageAction{}, refusal.Blocked(refusal.OfNode(r.Node), fmt.Sprintf("remove node %d", r.Node), now.Blockers)
	case r.Revision == 0:
		return StageAction{}, refusal.New(refusal.InvalidArgument, "revision", "a removal needs the revision of the status that you have seen", status)
	case r.Revision != now.Revision:
		return StageAction{}, refusal.New(refusal.StaleRevision, refusal.OfNode(r.Node), fmt.Sprintf("the placement has changed since revision %d (now %d)", r.Revision, now.Revision), status)
	}
	return StageAction{Remove: true}, nil
}
