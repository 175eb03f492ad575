package node

import (
	"net"

	"github.com/ister-mq/ister/broker/internal/httpapi"
	"github.com/ister-mq/ister/broker/internal/share/queue"
)

func init() {
	// A node without the port still leads partitions that receivers at other nodes read.
	onStart(func(n *Node) (stop func()) {
		n.queues = queue.New(queue.Config{
			Control: n.control, Peers: n.endpoint, Leader: n.shares, EnsureGroup: n.groups.EnsureShareGroup,
			AwaitTopic: n.groups.AwaitTopic,
		})
		return n.queues.Close
	})
	onPort(portHTTP, func(n *Node, l net.Listener) (stop func()) {
		n.serveGatewayHTTP(l, httpapi.New(httpapi.Config{
			Gateway: n.gateway, Queues: n.queues, Metrics: n.metrics, Origins: n.cfg.HTTPOrigins, Ready: n.Ready,
		}), n.cfg.HTTPOrigins...)
		return nil
	})
}

func httpOrigins(c *Config, v string) (err error) {
	c.HTTPOrigins, err = httpapi.ParseOrigins(v)
	return err
}
