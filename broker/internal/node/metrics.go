package node

import (
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/telemetry"
)

// countCluster sets the metrics of the cluster as a whole.
func (n *Node) countCluster() {
	c := telemetry.Cluster{ID: string(n.control.Info().Cluster), IsController: n.control.Governs()}
	if _, c.HasController = n.control.Controller(); c.IsController {
		for _, t := range n.control.Image().Topics {
			for _, p := range t.Partitions {
				if p.Leader == model.NoNode {
					c.OfflinePartitions++
				}
			}
		}
	}
	n.metrics.SetCluster(c)
}
