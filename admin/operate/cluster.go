package operate

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/certs"
	"github.com/ister-mq/ister/internal/leaf/userinput"
)

const (
	adminPort = "50051"
	// askTimeout bounds a question to one broker.
	askTimeout = 2 * time.Second
)

// access is how the brokers' admin ports are reached.
type access struct {
	port      string
	authority *certs.Authority // nil: they speak no TLS
	tokenFile string           // "": the operator logs in with a certificate, or not at all without TLS
}

func (a access) options(addresses []string) client.Options {
	options := client.Options{Actor: "api:operator", RetryFor: askTimeout}
	// Pods have no address that could say http://. The choice is made where TLS is turned off for the whole cluster.
	options.Cleartext = a.authority == nil
	for _, address := range addresses {
		options.Endpoints = append(options.Endpoints, net.JoinHostPort(address, a.port))
	}
	if a.authority != nil {
		pool := x509.NewCertPool()
		pool.AddCert(a.authority.Certificate)
		// Pods are asked by address, and each broker's certificate has this name.
		options.TLS = &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: pool, ServerName: certs.NodeName}
		if a.authority.Key != nil {
			options.TLS.GetClientCertificate = a.certificate
		}
	}
	return options
}

func (a access) client(addresses ...string) (*client.Client, error) {
	options := a.options(addresses)
	if a.tokenFile != "" {
		token, err := userinput.ReadToken(a.tokenFile)
		if err != nil {
			return nil, err
		}
		options.Token = token
	}
	return client.New(options)
}

// standing is what one pod's broker says of itself.
type standing struct {
	node   int32 // 0: not known, or in no cluster
	serves Answer
}

// askPods asks the brokers of all pods at the same time. Addresses are by ordinal.
func (a access) askPods(ctx context.Context, addresses map[int]string) map[int]standing {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	var (
		all sync.WaitGroup
		mu  sync.Mutex
		out = map[int]standing{}
	)
	for ordinal, address := range addresses {
		all.Go(func() {
			found := a.askPod(ctx, address)
			mu.Lock()
			defer mu.Unlock()
			out[ordinal] = found
		})
	}
	all.Wait()
	return out
}

func (a access) askPod(ctx context.Context, address string) standing {
	c, err := a.client(address)
	if err != nil {
		return standing{}
	}
	defer c.Close()
	info, err := c.NodeInfo(ctx)
	if err != nil {
		return standing{}
	}
	found := standing{node: info.Node}
	if answer, err := c.Ready(ctx); err == nil {
		if found.serves = No; answer.Ready {
			found.serves = Yes
		}
	}
	return found
}

// errPartial: the node that answered does not know all of the cluster at present.
var errPartial = errors.New("no controller answers")

// state is the cluster as its controller sees it.
type state struct {
	brokers    []Broker
	behind     int
	departures map[int32]*adminv1.Departure // of the nodes in question that are no members
}

// askCluster reads the members, and which of the nodes in question are out for ever.
func askCluster(ctx context.Context, c *client.Client, nodes []int32) (state, error) {
	s := state{departures: map[int32]*adminv1.Departure{}}
	ctx, cancel := context.WithTimeout(ctx, 3*askTimeout)
	defer cancel()
	status, err := c.Cluster.GetStatus(ctx, &adminv1.GetStatusRequest{})
	if err != nil {
		return s, err
	}
	if status.GetControllerId() == 0 || status.GetUnderReplicatedPartitions() == nil || status.GetOfflinePartitions() == nil {
		return s, errPartial
	}
	s.behind = int(status.GetUnderReplicatedPartitions().GetValue() + status.GetOfflinePartitions().GetValue())
	leaving, err := c.Cluster.GetDecommission(ctx, &adminv1.GetDecommissionRequest{})
	if err != nil {
		return s, err
	}
	out := map[int32]bool{}
	for _, d := range leaving.GetDepartures() {
		out[d.GetNodeId()] = true
	}
	list, err := c.Brokers.ListBrokers(ctx, &adminv1.ListBrokersRequest{})
	if err != nil {
		return s, err
	}
	s.brokers = []Broker{}
	members := map[int32]bool{}
	for _, b := range list.GetBrokers() {
		members[b.GetBrokerId()] = true
		s.brokers = append(s.brokers, Broker{
			Node: b.GetBrokerId(), Rack: b.GetRack(), Alive: !b.GetFenced(), Leaving: out[b.GetBrokerId()],
			Homeless: b.GetEndpoints().GetRaft() == "",
		})
	}
	for _, node := range nodes {
		if node == 0 || members[node] {
			continue
		}
		answer, err := c.Cluster.GetDecommission(ctx, &adminv1.GetDecommissionRequest{NodeIds: []int32{node}})
		if client.IsReason(err, "NODE_NOT_FOUND") {
			continue // of a cluster before this one: whose data that is, is not known
		}
		if err != nil {
			return s, err
		}
		for _, d := range answer.GetDepartures() {
			s.departures[d.GetNodeId()] = d
		}
	}
	return s, nil
}
