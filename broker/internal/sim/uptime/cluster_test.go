package uptime

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ister-mq/ister/admin/cli"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/ports"
	"github.com/ister-mq/ister/broker/internal/controlplane"
	"github.com/ister-mq/ister/broker/internal/node"
	"github.com/ister-mq/ister/broker/internal/quorum"
	"github.com/ister-mq/ister/broker/internal/sim/simnet"
	"github.com/ister-mq/ister/internal/testkit/testwait"
)

const (
	kafkaPort, adminPort, raftPort = ":6650", ":50051", ":7650"
	httpPort, mqttPort             = ":8082", ":1883"
)

var (
	seedHosts  = []string{"10.0.0.1", "10.0.0.2", "10.0.0.3"}
	eventually = testwait.Within(time.Minute, 50*time.Millisecond)
	// calmTiming saves CPU time. No node fails here.
	calmTiming = controlplane.Timing{Heartbeat: 300 * time.Millisecond, Tick: 200 * time.Millisecond, Report: time.Second}
)

// cluster is three nodes that stay, on a simulated network.
type cluster struct {
	t        *testing.T
	dir      string
	network  *simnet.Network
	nodes    []*node.Node // in the order of seedHosts
	lastHost netip.Addr
	operator *simnet.Machine
	token    string // the operator's
}

func newCluster(t *testing.T) *cluster {
	c := &cluster{t: t, dir: t.TempDir(), network: simnet.New(1), lastHost: netip.MustParseAddr("10.1.0.0")}
	c.operator = c.network.PowerOn(c.newHost())
	t.Cleanup(func() {
		for _, n := range c.nodes {
			n.Kill()
		}
		time.Sleep(2 * time.Minute) // virtual: idle connections time out
	})
	seeds := strings.Join(seedHosts, raftPort+",") + raftPort
	for _, host := range seedHosts {
		c.nodes = append(c.nodes, c.startNode(host, "seed-nodes", seeds))
	}
	for _, n := range c.nodes {
		eventually(t, "the node is ready", func() bool {
			isReady, _ := n.Ready()
			return isReady
		})
	}
	return c
}

// newHost returns an address that nobody has had, as a new pod gets one.
func (c *cluster) newHost() string {
	c.lastHost = c.lastHost.Next()
	return c.lastHost.String()
}

func (c *cluster) path(name string) string { return filepath.Join(c.dir, name) }

// startNode starts a node with one more flag, which says how it finds its cluster.
func (c *cluster) startNode(host, flag, value string) *node.Node {
	flags := map[string]string{
		flag: value, "data-dir": c.path(host), "remote-store": c.path("store"), "insecure": "true",
		"broker-addr": host + kafkaPort, "admin-addr": host + adminPort, "raft-addr": host + raftPort,
		"http-addr": host + httpPort, "mqtt-addr": host + mqttPort, "mqtt-rules": "#=retained",
		"auto-create-topics": "false", "group-initial-delay": "0s", "retired-grace": "5s",
	}
	config, err := node.Load(node.Sources{Flag: func(name string) (string, bool) {
		given, isGiven := flags[name]
		return given, isGiven
	}})
	c.must(err)
	machine := c.network.PowerOn(host)
	options := node.Options{
		Listen: machine.Listen, Dial: machine.Dial, OpenStore: openRaftStore, Timing: calmTiming, InternalPartitions: 1,
	}
	n, err := node.Start(config, node.WithAdjustedQuorum(snapshotOften, options))
	c.must(err)
	return n
}

func snapshotOften(config *quorum.Config) {
	config.Snapshots = quorum.SnapshotPolicy{Interval: 5 * time.Second, Threshold: 8, Trailing: 64}
}

type raftStore struct{ *raft.InmemStore }

func openRaftStore(string, *slog.Logger) (quorum.Store, raft.SnapshotStore, error) {
	return raftStore{raft.NewInmemStore()}, raft.NewInmemSnapshotStore(), nil
}

func (raftStore) Close() error { return nil }

func (s raftStore) SetAll(values map[string][]byte) error {
	for key, value := range values {
		if err := s.Set([]byte(key), value); err != nil {
			return err
		}
	}
	return nil
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// run runs a line of `ister admin` against one host, and returns its standard output.
func (c *cluster) run(ctx context.Context, host, line string) (string, error) {
	var stdout, stderr bytes.Buffer
	command := cli.NewCommand()
	command.SetArgs(strings.Fields(line))
	command.SetIn(strings.NewReader(""))
	command.SetOut(&stdout)
	command.SetErr(&stderr)
	target := &client.Options{Endpoints: []string{host + adminPort}, Cleartext: true, Token: c.token, Dial: c.operator.Dial}
	err := command.ExecuteContext(ports.With(ctx, ports.Ports{Dial: c.operator.Dial, Cluster: target}))
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s%s", line, err, &stdout, &stderr)
	}
	return strings.TrimSpace(stdout.String()), nil
}

// admin runs a command that has to succeed, and waits until every node has what it changed.
func (c *cluster) admin(format string, args ...any) string {
	c.t.Helper()
	host := seedHosts[int(c.nodes[0].Image().Revision)%len(seedHosts)]
	out, err := c.run(c.t.Context(), host, fmt.Sprintf(format, args...))
	c.must(err)
	c.awaitMetadata()
	return out
}

func (c *cluster) awaitMetadata() {
	for _, ahead := range c.nodes {
		revision := ahead.Image().Revision
		for _, n := range c.nodes {
			eventually(c.t, "the metadata has spread", func() bool { return n.Image().Revision >= revision })
		}
	}
}
