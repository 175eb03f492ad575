package realnode

import "fmt"

// newNeighbour starts another cluster on the network of c, and waits until it has formed. It has an operator, and no
// clients and no faults but those that the caller brings. Its violations are those of c, and it ends with c. The
// result is nil when the run is over.
func (c *cluster) newNeighbour(name string, nodes int) *cluster {
	n := c.addNeighbour(name, nodes)
	for i := range nodes {
		n.addMachine(i + 1).start()
	}
	if !n.until("form "+name, formBound, n.allReady) {
		return nil
	}
	return n
}

// addNeighbour is newNeighbour without machines.
func (c *cluster) addNeighbour(name string, nodes int) *cluster {
	n := &cluster{
		setup: c.setup, net: c.net, trace: c.trace, ctx: c.ctx, cancel: c.cancel, first: c, name: name,
		plan: plan{nodes: nodes, pause: c.plan.pause, burst: c.plan.burst, timing: c.plan.timing, internal: c.plan.internal},
	}
	n.plan.retentionInterval, n.plan.retiredGrace = c.plan.retentionInterval, c.plan.retiredGrace
	c.mu.Lock()
	c.neighbours = append(c.neighbours, n)
	n.subnet = 1 + len(c.neighbours) // Subnet 1 is that of the clients.
	c.mu.Unlock()
	n.operator, n.load = newOperator(n), &load{cluster: n, stop: make(chan struct{})}
	return n
}

// hostOf is the address of a machine of this cluster.
func (c *cluster) hostOf(number int) string { return fmt.Sprintf("10.0.%d.%d", c.subnet, number) }
