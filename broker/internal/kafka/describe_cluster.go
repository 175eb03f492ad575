package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/membership"
)

func init() {
	register(api{
		key: kmsg.DescribeCluster, name: "DescribeCluster", min: 0, max: 2, flexible: 0, bytesMax: 4 << 10,
		rights: rights{note: "it names the brokers, which every client has to know"},
		start:  small(describeCluster),
	})
}

// Endpoint types of DescribeCluster (KIP-919).
const (
	endpointBrokers     = 1
	endpointControllers = 2
)

func describeCluster(_ context.Context, l *listener, req *kmsg.DescribeClusterRequest, resp *kmsg.DescribeClusterResponse) {
	v := l.backend.View()
	resp.ClusterID, resp.ControllerID = string(v.Image.Cluster), -1
	if req.Version >= 1 {
		resp.EndpointType = req.EndpointType
		message := "this listener serves brokers; endpoint type 1 is expected"
		switch req.EndpointType {
		case endpointBrokers:
		case endpointControllers:
			resp.ErrorCode, resp.ErrorMessage = kerr.MismatchedEndpointType.Code, &message
			return
		default:
			resp.ErrorCode, resp.ErrorMessage = kerr.UnsupportedEndpointType.Code, &message
			return
		}
	}
	resp.ControllerID = controllerID(v)
	for _, n := range v.Image.SortedNodes() {
		host, port, ok := hostPort(v, n)
		// Admin clients reach only the brokers that Metadata lists, and wait in vain for any other that is named here.
		isFenced := n.Fenced || membership.ShedsClients(v.Image, n.ID)
		if !ok || isFenced && !req.IncludeFencedBrokers {
			continue
		}
		b := kmsg.NewDescribeClusterResponseBroker()
		b.NodeID, b.Host, b.Port, b.Rack, b.IsFenced = int32(n.ID), host, port, rackOf(n), isFenced
		resp.Brokers = append(resp.Brokers, b)
	}
}
