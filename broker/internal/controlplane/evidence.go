package controlplane

import (
	"context"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/bandwidth"
	"github.com/ister-mq/ister/broker/internal/clientload"
	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// Before the members of the cluster change, the controller gathers what is known of the nodes, and the
// decisions in package membership judge it. What nodes say comes with their heartbeats, so a frozen node
// costs no more than the wait for word that does not come.

const (
	// evidenceWait bounds how long a decision waits for word from the nodes. What has not come by then is
	// unknown.
	evidenceWait = 2 * time.Second
	// gatesWait bounds how long a node has to pass its gates when it is promoted or activated.
	gatesWait = 2 * time.Second
)

// evidence is what is known now. Word from before the question was asked does not count as an answer. It is
// polled, so it leaves out the sizes of replicas.
func (term *controllerTerm) evidence(asked time.Time) (membership.Evidence, error) {
	v, err := term.view()
	if err != nil {
		return membership.Evidence{}, err
	}
	e := membership.Evidence{World: term.worldWithoutSizes(), Quorum: v, Nodes: map[model.NodeID]membership.NodeReport{}}
	now := time.Now()
	term.mu.Lock()
	defer term.mu.Unlock()
	for id, c := range term.contacts {
		if n := e.Image.Nodes[id]; n == nil || c.heard.IsZero() || c.epoch != n.Epoch {
			continue
		}
		e.Nodes[id] = membership.NodeReport{
			Age: now.Sub(c.heard), Answered: c.heard.After(asked), Revision: c.revision, ClockAhead: c.clockAhead,
			Storage: c.reported && c.report.Known, Disk: e.Disk[id], Full: c.report.Disk.Full, Replicas: len(c.report.Bytes),
			IsDamaged: c.report.IsDamaged,
		}
	}
	return e, nil
}

// gather waits, for a bounded time, until every node has said that it knows the latest placement.
// Once the term has ended nodes report elsewhere, and the request goes to the next controller. One that has acted
// already must not be sent again, and gets the evidence that there is.
func (term *controllerTerm) gather(ctx context.Context, hasActed bool) (membership.Evidence, error) {
	for began := time.Now(); ; {
		if !hasActed && term.plane.term.Load() != term {
			return membership.Evidence{}, term.plane.notController()
		}
		e, err := term.evidence(began)
		isSettled := err == nil && e.Complete() && !e.Quorum.Pending
		if err != nil || isSettled || time.Since(began) > evidenceWait || sleep.For(ctx, term.plane.timing.Heartbeat/lookEvery) != nil {
			if err == nil {
				term.addSizes(&e.World)
			}
			return e, err
		}
	}
}

// reachedFrom asks every voter whether it reaches a node. One that does not answer is left out.
func (term *controllerTerm) reachedFrom(ctx context.Context, node model.NodeID) map[model.NodeID]bool {
	m, err := term.members()
	if err != nil {
		return nil
	}
	type answer struct {
		from    model.NodeID
		known   bool
		reaches bool
	}
	answers, asked := make(chan answer, len(m.All)), 0
	for _, one := range m.All {
		if !one.Voter || one.Node == node {
			continue
		}
		asked++
		go func() { // ends with its time-out at the latest
			nodes, err := term.askReachable(ctx, one.Node, reachableNodes{Nodes: []model.NodeID{node}}, 2*reachTimeout)
			answers <- answer{one.Node, err == nil, slices.Contains(nodes, node)}
		}()
	}
	out := map[model.NodeID]bool{}
	for range asked {
		if a := <-answers; a.known {
			out[a.from] = a.reaches
		}
	}
	return out
}

// check answers what stands in the way of a change.
func (term *controllerTerm) check(ctx context.Context, q membership.Question) (membership.Check, error) {
	if err := term.probeStoring(ctx, q); err != nil {
		return membership.Check{}, err
	}
	e, err := term.gather(ctx, false)
	if err != nil {
		return membership.Check{}, err
	}
	if q.Change == membership.ChangeJoin && len(q.Nodes) == 1 {
		e.ReachedFrom = term.reachedFrom(ctx, q.Nodes[0])
	}
	if q.Change == membership.ChangeScaleIn || q.Change == membership.ChangeDecommission {
		e.Stores = term.plane.CheckStores(ctx, q.Nodes...)
	}
	if q.Change == membership.ChangeScaleIn && len(q.Nodes) == 1 && e.Nodes[q.Nodes[0]].Answered {
		e.Clients = term.clientsOf(ctx, q.Nodes[0])
	}
	return membership.Judge(e, q)
}

var verbCheck = verb[membership.Question, membership.Check]{
	name:       "check-change",
	repeatable: always[membership.Question],
	run:        (*controllerTerm).check,
}

// Check tells what stands in the way of a change of members, by the code that the change runs.
func (p *Plane) Check(ctx context.Context, q membership.Question) (membership.Check, error) {
	if q.Change.IsPreflight() {
		return ask(p, ctx, verbCheck, q)
	}
	// Only the controller answers. The admin API sends its request on.
	term := p.term.Load()
	if term == nil {
		return membership.Check{}, p.notController()
	}
	if err := term.probeStoring(ctx, q); err != nil {
		return membership.Check{}, err
	}
	v, err := term.view()
	if err != nil {
		return membership.Check{}, err
	}
	e := membership.Standing(p.Image(), v)
	if q.Change == membership.ChangeRemove && len(q.Nodes) == 1 {
		e.Clients, e.Stores = term.clientsOf(ctx, q.Nodes[0]), p.CheckStores(ctx, q.Nodes...)
	}
	return membership.Judge(e, q)
}

// Standing is what is known without asking the nodes. Only the controller knows the quorum; without it nothing is safe.
func (p *Plane) Standing() membership.Evidence {
	term := p.term.Load()
	if term == nil {
		return membership.Standing(p.Image(), membership.QuorumView{})
	}
	v, _ := term.view()
	e := membership.Standing(p.Image(), v)
	e.Loads = map[model.NodeID]bandwidth.Load{}
	e.Figures = map[model.NodeID]clientload.Figure{}
	term.mu.Lock()
	defer term.mu.Unlock()
	for _, n := range e.Image.SortedNodes() {
		c := term.contacts[n.ID]
		if c == nil || n.Fenced {
			continue
		}
		e.Loads[n.ID] = c.report.Load
		e.Figures[n.ID] = c.report.Figure
		if c.report.IsSaturated {
			e.Saturated = append(e.Saturated, n.ID)
		}
	}
	return e
}

// passGates refuses a node that does not pass its gates, and names those that it does not.
func (term *controllerTerm) passGates(ctx context.Context, node model.NodeID) error {
	for began := time.Now(); ; {
		news := term.joining.C()
		e, err := term.evidence(began)
		if err != nil {
			return err
		}
		e.ReachedFrom = term.reachedFrom(ctx, node)
		shut := membership.Shut(node, membership.Gates(e, node))
		switch {
		case len(shut) == 0:
			return nil
		case time.Since(began) > gatesWait || !term.awaitLook(ctx, news):
			return refusal.Blocked(node, "", shut)
		}
	}
}

type activateRequest struct {
	Node   model.NodeID `json:"node"`
	Reason string       `json:"reason,omitempty"`
}

var verbActivate = verb[activateRequest, nothing]{
	name:       "activate-node",
	repeatable: always[activateRequest],
	run: func(term *controllerTerm, ctx context.Context, r activateRequest) (nothing, error) {
		return nothing{}, term.activate(ctx, r)
	},
}

// ActivateNode lets a node take replicas. One that joins has to pass its gates first; one that was
// active before is taken back as it is.
func (p *Plane) ActivateNode(ctx context.Context, node model.NodeID, reason string) error {
	_, err := ask(p, ctx, verbActivate, activateRequest{Node: node, Reason: reason})
	return err
}

func (term *controllerTerm) activate(ctx context.Context, r activateRequest) error {
	cmd := &metadata.SetNodeState{ID: r.Node, State: metadata.NodeActive, Reason: r.Reason}
	if err := term.try(cmd); err != nil {
		return err
	}
	if n := term.plane.Image().Nodes[r.Node]; n != nil && n.State == metadata.NodeJoining {
		if err := term.passGates(ctx, r.Node); err != nil {
			return err
		}
		term.awaitListeners(ctx, n)
	}
	return term.submit(ctx, cmd).err
}
