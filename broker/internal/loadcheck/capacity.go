package loadcheck

import (
	"fmt"

	"github.com/ister-mq/ister/broker/internal/bandwidth"
	"github.com/ister-mq/ister/broker/internal/model"
)

// capacityRisk names the staying node with the highest client load afterwards, if that is not safe. Each gets an equal
// part, because a plan evens traffic out without regard to capacity.
func (c Cluster) capacityRisk(staying, all []node) string {
	in, out := c.clientRates(all)
	in /= int64(len(staying))
	out /= int64(len(staying))
	if isTrafficKnown(all) {
		in = min(in, c.written()) // A node has at most one replica of a partition.
	}
	var fullest model.NodeID
	var highest float64
	for _, n := range staying {
		after := c.Loads[n.Node]
		after.Received.Clients = in
		after.Sent.Clients = out
		if share, _ := after.Share(); share > highest {
			fullest, highest = n.Node, share
		}
	}
	if highest < safePart {
		return ""
	}
	verdict := "may not"
	if highest > 1 {
		verdict = "cannot"
	}
	return fmt.Sprintf("the other brokers %s carry the traffic: each would receive %s and send %s, "+
		"which is %.0f %% of the capacity of broker %d",
		verdict, rate(float64(in)), rate(float64(out)), 100*highest, fullest)
}

// clientRates adds up what nodes receive and send for clients. A node that reports none counts with the traffic of its
// partitions. If that is unknown too, the sums are lower bounds.
func (c Cluster) clientRates(nodes []node) (in, out int64) {
	for _, n := range nodes {
		load := c.Loads[n.Node]
		if load == (bandwidth.Load{}) && n.IsTrafficKnown {
			load.Received.Clients = n.In
			load.Sent.Clients = n.Out
		}
		in += load.Received.Clients
		out += load.Sent.Clients
	}
	return in, out
}

// written is the bytes a second that producers write to the cluster. The smoothed traffic lags behind a rise, so it is
// at least what any one node receives.
func (c Cluster) written() (sum int64) {
	for _, traffic := range c.Traffic {
		sum += traffic.Written
	}
	for _, load := range c.Loads {
		sum = max(sum, load.Received.Clients)
	}
	return sum
}

func (c Cluster) hasUnknownCapacity(n node) bool {
	load := c.Loads[n.Node]
	return load.Received.Likely() == 0 || load.Sent.Likely() == 0
}
