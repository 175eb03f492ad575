package node

import (
	"github.com/ister-mq/ister/broker/internal/telemetry"
)

// countCluster sets the metrics of the cluster as a whole.
func (n *Node) countCluster() {
	c := telemetry.Cluster{ID: string(n.control.Info().Cluster), IsController: n.control.Governs()}
	if _, c.HasController = n.control.Controller(); c.IsController {
		c.OfflinePartitions = n.control.Image().OfflineCount()
	}
	if wish, isDecided := n.control.BrokersWanted(); isDecided {
		c.BrokersWanted = wish.Brokers
	}
	n.metrics.SetCluster(c)
}

// countForks sets the metrics of the comparison of metadata.
func (n *Node) countForks() {
	status := n.control.ForkStatus()
	n.metrics.MetadataForked.Set(gauge(status.IsForked))
	n.metrics.MetadataDisputed.Set(gauge(status.IsDisputed))
	n.metrics.MetadataHealed.Set(gauge(status.HasHealed))
}
