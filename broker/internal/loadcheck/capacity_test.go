package loadcheck

import (
	"testing"

	"github.com/ister-mq/ister/broker/internal/bandwidth"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/placement"
)

// able has these nodes, or all, report their traffic and what they can receive and send, in MiB/s.
func (c Cluster) able(in, out int64, ids ...model.NodeID) Cluster {
	if c.Loads == nil {
		c.Loads = map[model.NodeID]bandwidth.Load{}
	}
	for _, n := range placement.MeasureWorld(c.World).Nodes {
		if len(ids) == 0 || model.HasNode(ids, n.Node) {
			c.Loads[n.Node] = bandwidth.Load{
				Received: bandwidth.Use{Clients: n.In, Capacity: in * mib},
				Sent:     bandwidth.Use{Clients: n.Out, Capacity: out * mib},
			}
		}
	}
	return c
}

// Three nodes that stay would each receive 12 MiB/s, and send 8.
func TestARemovalIsJudgedByKnownCapacities(t *testing.T) {
	of := func(nodes int) Cluster { return clusterOf(t, nodes, nodes, even...) }
	check := func(name string, c Cluster, words ...string) { expect(t, name, c.RemovalWarnings(4, 5, 6), words...) }
	check("room", of(4).able(16, 16))
	check("tight", of(4).able(14, 14), "may not carry", "86 %")
	check("too much to receive", of(4).able(10, 0), "cannot carry", "120 %")
	check("too much to send", of(4).able(0, 7), "cannot carry", "114 %")
	check("a weak node stays", of(4).able(99, 99).able(10, 10, 2), "120 %", "broker 2")
	check("a weak node leaves", of(4).able(99, 99).able(10, 10, 4))
	check("the others are of an earlier release", of(4).able(10, 10, 3), "120 %", "broker 3")
	check("a new controller", of(4).able(10, 10).unmeasured(), "120 %")
	check("declared too high", of(4).able(99, 99).saturated(1), "cannot carry", "saturated")
	check("half, with room", of(6).able(16, 16))
	check("half, and one node is unknown", of(6).able(16, 16, 1, 2), "may not carry", "busiest")
	check("half, and one direction is unknown", of(6).able(16, 0), "may not carry", "busiest")
	expect(t, "the others receive everything already", of(3).able(16, 16).RemovalWarnings(3))

	replayed := of(4).able(16, 16)
	for id, traffic := range replayed.Traffic {
		traffic.Read = 10 * mib
		replayed.Traffic[id] = traffic
	}
	check("a replay is no client load", replayed)
}
