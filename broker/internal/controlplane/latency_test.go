package controlplane

import (
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// slow adds a delay to both directions of all links of a node; a negative one takes it back.
func (w *wires) slow(n *node, nodes []*node, delay time.Duration) {
	for _, other := range others(nodes, n) {
		w.network.Slow(host(n), host(other), delay)
		w.network.Slow(host(other), host(n), delay)
	}
}

// awaitLongerLease waits until a node on slow links serves with a lease that the controller has fitted to them.
func awaitLongerLease(t *testing.T, n *node) {
	t.Helper()
	eventually(t, "the slow node has a longer lease", func() bool {
		return n.Image().Nodes[id(n)].Lease > 0 && n.ready()
	})
}

func TestSlowNodeThatNoMajorityNeedsDelaysNoElection(t *testing.T) {
	inVirtualTime(t, 5, func(t *testing.T, w *wires, nodes []*node) {
		c := controllerOf(t, nodes...)
		far, near := others(nodes, c)[0], others(nodes, c)[1:]
		w.slow(far, nodes, 900*time.Millisecond)
		awaitLongerLease(t, far)
		dead, began := id(c), time.Now()
		// Its connections end at once, but kill also waits for goroutines that pace themselves by the slow link.
		var killing sync.WaitGroup
		killing.Go(c.kill)
		defer killing.Wait()
		controllerOf(t, near...)
		if took := time.Since(began); took > time.Second {
			t.Errorf("a controller was elected after %v, want at most a second", took)
		}
		// The fence waits until the slow node is heard, or for two leases: see othersOverdue.
		if took := fencedAt(t, near[0], dead).Sub(began); took > 2*c.timing.Lease+time.Second {
			t.Errorf("the dead controller was fenced after %v, want at most two leases and a second", took)
		}
		for _, n := range near {
			if _, err := n.Propose(t.Context(), &metadata.CreateNamespace{Name: "by-" + id(n).String()}); err != nil {
				t.Error(err)
			}
		}
	})
}

func TestSlowNodeKeepsALeaseAndTheUsualOneReturns(t *testing.T) {
	inVirtualTime(t, 3, func(t *testing.T, w *wires, nodes []*node) {
		const delay = 800 * time.Millisecond
		c := controllerOf(t, nodes...)
		far := others(nodes, c)[0]
		w.slow(far, nodes, delay)
		awaitLongerLease(t, far)
		if sleep.Within(20*time.Second, 20*time.Millisecond, func() bool { return !far.ready() }) {
			t.Error("the slow node did not keep its lease")
		}
		w.slow(far, nodes, -delay)
		eventually(t, "the lease is the usual one again", func() bool { return c.Image().Nodes[id(far)].Lease == 0 })
		began := time.Now()
		w.isolate(far, nodes)
		if took := fencedAt(t, c, id(far)).Sub(began); took > c.timing.Lease+2*c.timing.Heartbeat {
			t.Errorf("on a fast link it was fenced after %v of silence, want the usual lease", took)
		}
		w.heal()
	})
}

// A node with a long lease is cut off at some moment after its links have become fast, and mostly the controller
// changes too. Neither controller measures a slow link by then, and neither may fence the node while its lease lasts.
func TestLongerLeaseEndsBeforeItsNodeIsFenced(t *testing.T) {
	for seed := range uint64(4) {
		random := rand.New(rand.NewPCG(seed, 75))
		inVirtualTime(t, 5, func(t *testing.T, w *wires, nodes []*node) {
			const delay = 900 * time.Millisecond
			c := controllerOf(t, nodes...)
			far, witness := others(nodes, c)[0], others(nodes, c)[1]
			w.slow(far, nodes, delay)
			awaitLongerLease(t, far)
			w.slow(far, nodes, -delay)
			_ = sleep.For(t.Context(), 3*time.Second+time.Duration(random.Int64N(int64(2*time.Second))))
			w.isolate(far, nodes)
			if seed > 0 {
				c.kill()
			}
			left := time.Duration(far.lease.Load()) - time.Since(far.born)
			if left <= far.timing.Lease {
				t.Fatalf("seed %d: %v of the lease are left, so the usual wait would do", seed, left)
			}
			fencedAt(t, witness, id(far))
			if far.LeaseValid() {
				t.Errorf("seed %d: the node was fenced while it had a lease", seed)
			}
			w.heal()
		})
	}
}

func TestNodeRestartsAndRegistersOverSlowLinks(t *testing.T) {
	inVirtualTime(t, 3, func(t *testing.T, w *wires, nodes []*node) {
		far := others(nodes, controllerOf(t, nodes...))[0]
		far.kill()
		w.slow(far, nodes, 1500*time.Millisecond)
		must(t, far, far.run())
		sleep.Within(130*time.Second, 50*time.Millisecond, far.ready)
		if isReady, waits := far.Ready(); !isReady {
			t.Errorf("after 10 s and 40 round trips the node %v", waits)
		}
	})
}
