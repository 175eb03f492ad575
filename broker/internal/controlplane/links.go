package controlplane

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/internal/leaf/xslices"
)

// A node that cannot talk to the controller is fenced, also when everybody else can talk
// to it. When that hits the followers of a partition, it takes no writes although a
// majority of the nodes is well. So the controller role belongs to a voter that reaches the most
// nodes: a controller that has not reached one for a while asks the other voters, and
// hands over to one of them that reaches more nodes than itself.

const (
	methodReachable = "reachable"
	// linkPatience is how long a link is broken, in leases, before the links of the other
	// voters are compared, and the time between two comparisons.
	linkPatience = 2
)

// reachableNodes is the question which of some nodes can be reached, and its answer.
type reachableNodes struct {
	Nodes []model.NodeID `json:"nodes"`
	// OrCopying also counts the nodes from which a fetch response is arriving. Such a response can fill a thin link for
	// longer than a new connection may take.
	OrCopying bool `json:"or_copying,omitempty"`
}

// handleReachable tells which nodes this one can connect to.
func (p *Plane) handleReachable(ctx context.Context, _ peer.Identity, question reachableNodes) (any, error) {
	return reachableNodes{Nodes: p.answerReachable(ctx, question)}, nil
}

func (p *Plane) answerReachable(ctx context.Context, question reachableNodes) []model.NodeID {
	nodes := slices.Compact(slices.Sorted(slices.Values(question.Nodes)))
	reached := p.reachable(ctx, nodes)
	if !question.OrCopying || p.cfg.IsCopyingFrom == nil {
		return reached
	}
	return xslices.Filter(nodes, func(node model.NodeID) bool {
		return slices.Contains(reached, node) || p.cfg.IsCopyingFrom(node)
	})
}

// reachable connects to nodes and returns those that answer.
func (p *Plane) reachable(ctx context.Context, nodes []model.NodeID) []model.NodeID {
	ctx, cancel := context.WithTimeout(ctx, reachTimeout)
	defer cancel()
	return inParallel(nodes, func(node model.NodeID) bool {
		to, ok := p.target(node) // It may be at a new address, which it cannot register with this controller.
		if !ok {
			return false
		}
		_, err := p.peer.Probe(ctx, peer.Target{Address: to.Address})
		return err == nil
	})
}

// outOfReach connects to nodes and returns those that do not answer. It reuses the slice.
func (p *Plane) outOfReach(ctx context.Context, nodes []model.NodeID) []model.NodeID {
	reached := p.reachable(ctx, nodes)
	return slices.DeleteFunc(nodes, func(node model.NodeID) bool { return slices.Contains(reached, node) })
}

// inParallel returns the nodes for which a question is answered with yes.
func inParallel(nodes []model.NodeID, ask func(model.NodeID) bool) []model.NodeID {
	answers := make([]chan bool, len(nodes))
	for i, node := range nodes {
		answers[i] = make(chan bool, 1)
		go func() { answers[i] <- ask(node) }()
	}
	var yes []model.NodeID
	for i, node := range nodes {
		if <-answers[i] {
			yes = append(yes, node)
		}
	}
	return yes
}

// handOverIfOthersReachMore looks for a voter with better links when this controller has
// not heard of a node for a while.
func (term *controllerTerm) handOverIfOthersReachMore(ctx context.Context) {
	now := time.Now()
	patience := linkPatience * term.plane.timing.Lease
	term.mu.Lock()
	defer term.mu.Unlock()
	if term.resigning || now.Sub(term.compared) < patience {
		return
	}
	var silent, heard []model.NodeID
	// Also a node whose process has ended counts: its next one may reach everybody but this controller.
	for _, n := range term.plane.Image().SortedNodes() {
		to := term.linkTo(n, now)
		switch {
		case n.ID == term.self || n.Epoch == 0:
		case max(to.silent, to.mute) > patience:
			silent = append(silent, n.ID)
		default:
			heard = append(heard, n.ID)
		}
	}
	term.compared = now
	if len(silent) == 0 {
		return
	}
	term.resigning = true
	term.wait.Go(func() {
		term.compareLinks(ctx, silent, heard)
		term.mu.Lock()
		defer term.mu.Unlock()
		term.resigning = false
	})
}

// compareLinks hands the controller role over when a voter reaches more nodes than this one.
func (term *controllerTerm) compareLinks(ctx context.Context, silent, heard []model.NodeID) {
	// A node that is reached and silent all the same would be so to anybody.
	lost := term.plane.outOfReach(ctx, silent)
	members, err := term.members()
	if len(lost) == 0 || err != nil {
		return
	}
	for _, m := range members.All {
		if !m.Voter || !slices.Contains(heard, m.Node) {
			continue
		}
		// A starting node may have opened its port since the first attempt, so this controller tries again afterwards.
		gained := term.plane.outOfReach(ctx, term.reachableFrom(ctx, m.Node, lost))
		if len(gained) == 0 {
			continue
		}
		rest := slices.DeleteFunc(slices.Clone(heard), func(node model.NodeID) bool { return node == m.Node })
		if missing := len(rest) - len(term.reachableFrom(ctx, m.Node, rest)); len(gained) <= missing {
			continue
		}
		term.plane.log.Warn("controller hands the controller role over to a node that reaches more nodes",
			"node", term.self, "to", m.Node, "reaches_also", gained)
		if term.quorum.Verify(ctx) != nil || term.quorum.Transfer(ctx, m.Node) == nil {
			return
		}
	}
}

// reachableFrom asks a node which of some nodes it reaches. No answer counts as none.
func (term *controllerTerm) reachableFrom(ctx context.Context, node model.NodeID, nodes []model.NodeID) []model.NodeID {
	if len(nodes) == 0 {
		return nil
	}
	reached, _ := term.askReachable(ctx, node, reachableNodes{Nodes: nodes}, 2*reachTimeout)
	return reached
}

// askReachable asks a node, which may be this one, which of some nodes it reaches.
func (term *controllerTerm) askReachable(
	ctx context.Context, node model.NodeID, question reachableNodes, timeout time.Duration,
) ([]model.NodeID, error) {
	if node == term.self {
		return term.plane.answerReachable(ctx, question), nil
	}
	to, ok := term.plane.target(node)
	if !ok {
		return nil, refusal.New(refusal.NodeNotFound, node.String(), fmt.Sprintf("the address of node %v is not known", node), "")
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var answer reachableNodes
	err := term.plane.peer.Call(ctx, to, methodReachable, question, &answer)
	return answer.Nodes, err
}
