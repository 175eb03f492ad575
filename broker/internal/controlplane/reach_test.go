package controlplane

import (
	"context"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/peer"
	"github.com/ister-mq/ister/broker/internal/sim/simnet"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// pair is a direction between two raft addresses.
type pair struct{ from, to string }

// wires are the links between the nodes of a test. A cut link answers nothing, as one that drops packets.
type wires struct {
	mu     sync.Mutex
	lost   map[pair]bool // packets of this direction, on every connection
	closed map[pair]bool // connections that from opens to to, in both directions
	// rejected is like closed, but new connections are refused, as by a firewall.
	rejected map[pair]bool

	network *simnet.Network // under virtual time; else nil
	joiners int             // how many machines joiner has taken
}

func newWires() *wires {
	return &wires{lost: map[pair]bool{}, closed: map[pair]bool{}, rejected: map[pair]bool{}}
}

func (w *wires) set(m map[pair]bool, from, to *node, cut bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	m[pair{from.raft, to.raft}] = cut
}

func (w *wires) heal() {
	w.mu.Lock()
	defer w.mu.Unlock()
	clear(w.lost)
	clear(w.closed)
	clear(w.rejected)
}

// loses reports whether packets of this direction are lost on connections that opener opened.
func (w *wires) loses(d, opened pair) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.lost[d] || w.closed[opened] || w.rejected[opened]
}

func (w *wires) rejects(opened pair) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.rejected[opened]
}

// dial opens a connection from one node's address over a network.
func (w *wires) dial(from string, connect peer.Dial) peer.Dial {
	return func(ctx context.Context, network, to string) (net.Conn, error) {
		out, back := pair{from, to}, pair{to, from}
		if w.rejects(out) {
			return nil, syscall.ECONNREFUSED
		}
		if w.loses(out, out) || w.loses(back, out) {
			select {
			case <-ctx.Done():
				return nil, ctx.Err()
			case <-time.After(2 * time.Second):
				return nil, os.ErrDeadlineExceeded
			}
		}
		c, err := connect(ctx, network, to)
		if err != nil {
			return nil, err
		}
		return &wire{Conn: c, wires: w, out: out, back: back}, nil
	}
}

// wire is one connection, seen from the node that opened it. Once it has lost a byte it is of no more use.
type wire struct {
	net.Conn
	wires     *wires
	out, back pair
	damaged   atomic.Bool
}

func (c *wire) Write(b []byte) (int, error) {
	if c.wires.loses(c.out, c.out) {
		c.damaged.Store(true)
		return len(b), nil
	}
	if c.damaged.Load() {
		return 0, syscall.ECONNRESET
	}
	return c.Conn.Write(b)
}

func (c *wire) Read(b []byte) (int, error) {
	for {
		n, err := c.Conn.Read(b)
		switch {
		case err != nil:
			return n, err
		case c.wires.loses(c.back, c.out):
			c.damaged.Store(true)
		case c.damaged.Load():
			return 0, syscall.ECONNRESET
		default:
			return n, nil
		}
	}
}

// fences records which nodes a node's image has ever shown as fenced from now on.
func fences(n *node) func() []model.NodeID {
	var mu sync.Mutex
	var seen []model.NodeID
	n.OnImage(func(_, im *metadata.Image) {
		mu.Lock()
		defer mu.Unlock()
		for _, one := range im.SortedNodes() {
			if one.Fenced && !slices.Contains(seen, one.ID) {
				seen = append(seen, one.ID)
			}
		}
	})
	return func() []model.NodeID {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(seen)
	}
}

func TestControllerThatNobodyReachesHandsOver(t *testing.T) {
	inVirtualTime(t, 3, controllerThatNobodyReaches)
}

func controllerThatNobodyReaches(t *testing.T, w *wires, nodes []*node) {
	topic(t, nodes[0], "led")
	old := controllerOf(t, nodes...)
	rest := others(nodes, old)
	fenced := fences(rest[0])
	for _, n := range rest {
		w.set(w.closed, n, old, true)
	}
	started := time.Now()
	eventually(t, "another node is the controller", func() bool { return rest[0].term.Load() != nil || rest[1].term.Load() != nil })
	t.Logf("another controller after %v", time.Since(started))
	fencedAt(t, rest[0], id(old)) // its followers do not reach it, so it must lead nothing
	for _, p := range rest[0].Image().SortedPartitions() {
		if p.Leader == id(old) || p.Leader == model.NoNode {
			t.Errorf("partition %v has leader %v", p.ID, p.Leader)
		}
	}
	t.Logf("the old one is fenced after %v", time.Since(started))
	topic(t, rest[0], "made-meanwhile")
	eventually(t, "the old controller knows that it is none", func() bool { return old.term.Load() == nil })
	if !old.quorum.Load().Abstaining() {
		t.Error("a node that nobody reaches stands for the controller role")
	}
	next := controllerOf(t, rest...)
	term := next.term.Load()
	_ = sleep.For(t.Context(), 3*next.timing.Lease)
	if next.term.Load() != term || !next.Image().Nodes[id(old)].Fenced {
		t.Errorf("while the fault lasts, the controller changed: %v; the node that nobody reaches is fenced: %v", next.term.Load() != term, next.Image().Nodes[id(old)].Fenced)
	}
	w.heal()
	allReady(t, nodes...)
	eventually(t, "the old controller may stand again", func() bool { return !old.quorum.Load().Abstaining() })
	if got := fenced(); !slices.Equal(got, []model.NodeID{id(old)}) {
		t.Errorf("fenced were %v, expected only %v, which nobody reached", got, id(old))
	}
}

// One node of three has a link to or from the controller that loses everything. It is fenced, since it can neither
// follow nor ask; nobody else is, and it is back when the link is.
func TestLinkToTheControllerThatFailsOneWayFencesOneNode(t *testing.T) {
	for _, c := range []struct {
		name string
		cut  func(w *wires, node, controller *node)
	}{
		{"packets to the controller", func(w *wires, n, c *node) { w.set(w.lost, n, c, true) }},
		{"packets from the controller", func(w *wires, n, c *node) { w.set(w.lost, c, n, true) }},
		{"connections to the controller", func(w *wires, n, c *node) { w.set(w.closed, n, c, true) }},
		{"connections from the controller", func(w *wires, n, c *node) { w.set(w.closed, c, n, true) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			inVirtualTime(t, 3, func(t *testing.T, w *wires, nodes []*node) { linkThatFailsOneWay(t, w, nodes, c.cut) })
		})
	}
}

func linkThatFailsOneWay(t *testing.T, w *wires, nodes []*node, cut func(w *wires, node, controller *node)) {
	topic(t, nodes[0], "led")
	controller := controllerOf(t, nodes...)
	victim, other := others(nodes, controller)[0], others(nodes, controller)[1]
	fenced := fences(controller)
	started := time.Now()
	cut(w, victim, controller)
	fencedAt(t, controller, id(victim))
	t.Logf("fenced after %v", time.Since(started))
	eventually(t, "the node knows that it must not lead", func() bool { return !victim.LeaseValid() })
	for _, p := range controller.Image().SortedPartitions() {
		if p.Leader == id(victim) || p.Leader == model.NoNode {
			t.Errorf("partition %v has leader %v", p.ID, p.Leader)
		}
	}
	topic(t, other, "made-meanwhile")
	if got := fenced(); !slices.Equal(got, []model.NodeID{id(victim)}) || controller.term.Load() == nil {
		t.Errorf("fenced were %v, expected only %v; the controller is still the controller: %v", got, id(victim), controller.term.Load() != nil)
	}
	w.heal()
	allReady(t, nodes...)
}

// A link to the controller that stays broken does not keep its node out for long when
// another voter reaches everybody.
func TestControllerRoleGoesToWhoeverReachesEverybody(t *testing.T) {
	inVirtualTime(t, 3, func(t *testing.T, w *wires, nodes []*node) {
		old := controllerOf(t, nodes...)
		victim, other := others(nodes, old)[0], others(nodes, old)[1]
		w.set(w.lost, victim, old, true)
		eventually(t, "another node is the controller", func() bool { return other.term.Load() != nil })
		allReady(t, nodes...)
		term := other.term.Load()
		_ = sleep.For(t.Context(), 10*other.timing.Lease)
		if other.term.Load() != term || other.Image().Nodes[id(victim)].Fenced || other.Image().Nodes[id(old)].Fenced {
			t.Errorf("while the fault lasts, the controller changed: %v; nodes: %v", other.term.Load() != term, other.Image().SortedNodes())
		}
	})
}

// A node whose process ended, in order or not, and whose next one does not get through to the controller.
func TestControllerRoleGoesToWhoeverReachesARestartedNode(t *testing.T) {
	for name, end := range map[string]func(*node){"killed": (*node).kill, "stopped": func(n *node) {
		if err := n.StepDown(n.t.Context()); err != nil {
			n.t.Error(err)
		}
		n.stopNode()
	}} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, 3, func(t *testing.T, w *wires, nodes []*node) {
				old := controllerOf(t, nodes...)
				victim, other := others(nodes, old)[0], others(nodes, old)[1]
				gone := id(victim)
				end(victim)
				fencedAt(t, old, gone)
				w.set(w.lost, victim, old, true)
				w.set(w.lost, old, victim, true)
				must(t, victim, victim.run())
				eventually(t, "another node is the controller", func() bool { return other.term.Load() != nil })
				allReady(t, nodes...)
			})
		})
	}
}

// The metadata has the node's old address until it has registered, which it cannot do with this controller.
func TestControllerRoleGoesToWhoeverReachesANodeAtItsNewAddress(t *testing.T) {
	inVirtualTime(t, 3, func(t *testing.T, w *wires, nodes []*node) {
		old := controllerOf(t, nodes...)
		victim, other := others(nodes, old)[0], others(nodes, old)[1]
		gone := id(victim)
		victim.kill()
		fencedAt(t, old, gone)
		victim.placeAt(w, "10.0.0.11")
		w.set(w.lost, victim, old, true)
		w.set(w.lost, old, victim, true)
		must(t, victim, victim.run())
		eventually(t, "another node is the controller", func() bool { return other.term.Load() != nil })
		allReady(t, nodes...)
	})
}

func TestLinkBetweenTwoOtherNodesConcernsNobodyElse(t *testing.T) {
	inVirtualTime(t, 3, linkBetweenTwoOthers)
}

func linkBetweenTwoOthers(t *testing.T, w *wires, nodes []*node) {
	controller := controllerOf(t, nodes...)
	rest := others(nodes, controller)
	fenced := fences(controller)
	w.set(w.lost, rest[0], rest[1], true)
	w.set(w.closed, rest[1], rest[0], true)
	_ = sleep.For(t.Context(), 2*controller.timing.Lease)
	topic(t, rest[0], "made-meanwhile")
	if got := fenced(); len(got) > 0 || controller.term.Load() == nil {
		t.Errorf("fenced were %v, the controller is still the controller: %v; expected nothing to change", got, controller.term.Load() != nil)
	}
}

// On a machine that is too busy every voter may find that it is not reached. If all abstained, there would be no
// controller until the machine has time again.
func TestVotersStandAgainWhenNobodyElseDoes(t *testing.T) {
	for _, c := range []struct {
		reached, voters int
		leaderless      time.Duration
		want            bool
	}{
		{1, 3, 0, true},
		{0, 3, 0, false},
		{0, 3, time.Second, false},
		{0, 3, leaderlessMax, true},
		{1, 5, time.Second, false},
		{2, 5, time.Second, true},
	} {
		if got := standsAgain(c.reached, c.voters, c.leaderless); (got != "") != c.want {
			t.Errorf("reached by %d of %d voters, no controller for %v: %q", c.reached, c.voters, c.leaderless, got)
		}
	}
}
