package node

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/adminapi"
	"github.com/ister-mq/ister/broker/internal/budget"
	"github.com/ister-mq/ister/broker/internal/gateway"
	"github.com/ister-mq/ister/broker/internal/kafka"
	"github.com/ister-mq/ister/broker/internal/membership"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/mqtt"
	"github.com/ister-mq/ister/broker/internal/peer"
)

// gatewayPort is an optional port for a protocol other than Kafka's.
type gatewayPort int

const (
	portSchemaRegistry gatewayPort = iota
	portHTTP
	portMQTT
	gatewayPorts
)

// name is that of its listener in logs and metrics.
func (p gatewayPort) name() string { return [...]string{"schema-registry", "http", "mqtt"}[p] }

func (p gatewayPort) flag() string { return p.name() + "-addr" }

func (p gatewayPort) address(c *Config) string {
	return [...]string{c.SchemaRegistryAddr, c.HTTPAddr, c.MQTTAddr}[p]
}

// What features register in their init. A stop may be nil.
var (
	portServers [gatewayPorts]func(*Node, net.Listener) (stop func())
	services    []func(*Node) (stop func())
)

// onPort has serve answer on a port, where that is on. Its stop is called when Gateway.Stopping has been closed for
// serveTimeout, or all HTTP requests are answered.
func onPort(p gatewayPort, serve func(*Node, net.Listener) (stop func())) { portServers[p] = serve }

// onStart runs start on every node, after the coordinators have started and before any port serves. Its stop is called
// before they close.
func onStart(start func(*Node) (stop func())) { services = append(services, start) }

// gateways is what a node has for the optional ports.
type gateways struct {
	addresses membership.Gateways
	servers   []*http.Server
	// drains end what is under way on ports that speak no HTTP, until their context ends.
	drains       []func(context.Context)
	portStops    []func()
	serviceStops []func()
	mqttClients  *mqtt.Cluster // also on a node without that port
	relay        *kafka.Relay
	relaying     context.Context // ends with the Kafka ports
}

func (n *Node) startServices() {
	n.gateway = gateway.New(gateway.Config{
		Node: gatewayNode{n.quotas, n}, Memory: n.memory, Logger: n.logger, OthersLogIn: !n.cfg.Insecure,
		Tokens: n.tokens, HasNoController: func() bool { return n.data.View().HasNoController() },
		Denied: n.denials.Report,
	})
	for _, start := range services {
		n.gateways.serviceStops = append(n.gateways.serviceStops, start(n))
	}
}

func stopAll(stops []func()) {
	for _, stop := range slices.Backward(stops) {
		if stop != nil {
			stop()
		}
	}
}

// serveRelay answers the gateways of all nodes until ctx ends. Their requests have memory of their own: the same
// bytes are held in the budget of clients until they are committed, and would wait for themselves.
func (n *Node) serveRelay(ctx context.Context, backend kafka.Backend, config kafka.Config) {
	config.Memory = budget.New(max(n.cfg.ClientMemory()/peerMemoryPart, clientMemoryLeast))
	relay := kafka.NewRelay(backend, config)
	n.gateways.relay, n.gateways.relaying = relay, ctx
	n.endpoint.HandleRelay(func(from peer.Identity, c net.Conn) {
		if clients := n.gateways.mqttClients; clients.Admit(from.Node, c) {
			defer clients.Release(c)
			relay.Serve(ctx, c)
		}
	})
}

// serveGateways answers on the optional ports that are on.
func (n *Node) serveGateways() {
	for p, l := range n.ports.gateways {
		if l != nil && portServers[p] != nil {
			n.gateways.portStops = append(n.gateways.portStops, portServers[p](n, l))
		}
	}
}

// serveGatewayHTTP answers on an optional port that speaks HTTP, also to pages of some origins.
func (n *Node) serveGatewayHTTP(l net.Listener, handler http.Handler, origins ...string) {
	server := n.gateway.NewServer(adminapi.CheckHost(n.hostNames(), handler, origins...))
	n.gateways.servers = append(n.gateways.servers, server)
	n.runHTTP(server, l)
}

// stopGateways lets requests under way end for up to drain, while the node still leads and relays.
func (n *Node) stopGateways(drain time.Duration) {
	n.gateway.Drain()
	ctx, cancel := context.WithTimeout(context.Background(), drain)
	defer cancel()
	var all sync.WaitGroup
	for _, s := range n.gateways.servers {
		all.Go(func() {
			if s.Shutdown(ctx) != nil {
				_ = s.Close() // It reports the listener, which is closed.
			}
		})
	}
	for _, end := range n.gateways.drains {
		all.Go(func() { end(ctx) })
	}
	all.Wait()
	n.gateway.Close()
	stopAll(n.gateways.portStops)
	closeAll(n.ports.gateways[:])
}

// advertiseGateways gives a port that listens on every interface the host that Kafka clients are given.
func advertiseGateways(p ports, endpoints metadata.Endpoints) membership.Gateways {
	var addresses [gatewayPorts]string
	for i, l := range p.gateways {
		if l == nil {
			continue
		}
		if addresses[i] = l.Addr().String(); listensWild(l) {
			host, _, _ := net.SplitHostPort(endpoints.Kafka)
			addresses[i] = net.JoinHostPort(host, portOf(l))
		}
	}
	return membership.Gateways{
		SchemaRegistry: addresses[portSchemaRegistry], HTTP: addresses[portHTTP], MQTT: addresses[portMQTT],
	}
}

// Gateways are the addresses of the optional ports.
func (n *Node) Gateways() membership.Gateways { return n.gateways.addresses }

// gatewayAttributes names the ports that are on, for the log.
func (n *Node) gatewayAttributes() (attributes []any) {
	at := n.gateways.addresses
	for _, port := range [][2]string{{"schema_registry", at.SchemaRegistry}, {"http", at.HTTP}, {"mqtt", at.MQTT}} {
		if port[1] != "" {
			attributes = append(attributes, port[0], port[1])
		}
	}
	return attributes
}

// Info implements adminapi.Backend.
func (b *backend) Info() membership.NodeInfo {
	info := b.Plane.Info()
	info.Gateways = b.n.gateways.addresses
	if info.Node == 0 {
		info.Capacity = b.n.capacity()
	}
	return info
}

// gatewayNode implements gateway.Node.
type gatewayNode struct {
	*kafka.Quotas
	n *Node
}

func (g gatewayNode) Image() *metadata.Image { return g.n.control.Image() }

func (g gatewayNode) Self() model.NodeID { return g.n.data.View().Self }

func (g gatewayNode) RequestBytesMax() int { return g.n.gateways.relay.RequestBytesMax() }

func (g gatewayNode) Rules() (*access.State, bool) {
	v := g.n.data.View()
	return v.Image.Access, !v.Replaying
}

func (g gatewayNode) AllocateProducerID(ctx context.Context) (model.ProducerID, error) {
	return g.n.data.AllocateProducerID(ctx)
}

func (g gatewayNode) Dial(ctx context.Context, to *metadata.Node) (net.Conn, error) {
	n := g.n
	if to.ID != g.Self() {
		return n.openRelay(ctx, to)
	}
	if err := n.gateways.relaying.Err(); err != nil {
		return nil, fmt.Errorf("connect to this node, which stops: %w", err)
	}
	client, server := net.Pipe()
	n.workers.Go(func() { n.gateways.relay.Serve(n.gateways.relaying, server) })
	return client, nil
}

// openRelay refuses a node that has yet to hear of MQTT clients that left it, since its old records must go first.
func (n *Node) openRelay(ctx context.Context, to *metadata.Node) (net.Conn, error) {
	c, err := n.endpoint.OpenRelay(ctx, peer.Target{Address: to.Endpoints.Raft, Node: to.ID, Incarnation: to.Incarnation})
	if err != nil {
		return nil, err
	}
	if !n.gateways.mqttClients.Admit(to.ID, c) {
		_ = c.Close() // Nothing was sent.
		return nil, fmt.Errorf("node %d was away, and is catching up", to.ID)
	}
	return admittedRelay{c, n.gateways.mqttClients}, nil
}

type admittedRelay struct {
	net.Conn
	by *mqtt.Cluster
}

// Close implements net.Conn.
func (r admittedRelay) Close() error {
	r.by.Release(r.Conn)
	return r.Conn.Close()
}
