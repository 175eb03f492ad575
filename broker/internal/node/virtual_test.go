package node

import (
	"encoding/binary"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/sim/simnet"
	"github.com/ister-mq/ister/broker/internal/vfs"
	"github.com/ister-mq/ister/internal/testkit/testwait"
)

const (
	clientHost = "10.0.1.1"

	kafkaPort, adminPort, raftPort   = ":6650", ":50051", ":7650"
	registryPort, httpPort, mqttPort = ":8081", ":8082", ":1883"
)

var eventually = testwait.Within(5*time.Minute, 10*time.Millisecond)

// virtualCluster is three whole nodes in memory, on a clock that goes on when all of them wait.
type virtualCluster struct {
	t       *testing.T
	network *simnet.Network
	client  *simnet.Machine
	nodes   []*virtualNode
}

// virtualNode is one machine. Its disk and its raft store outlive its process.
type virtualNode struct {
	*Node      // nil while it is down
	host       string
	machine    *simnet.Machine
	config     Config
	options    Options
	disk       *vfs.Faulty
	narrowDisk *narrowDisk // below disk
	raftStore  *syncedStore
}

// inVirtualTime runs a test on a cluster that is ready, and has the topic "orders". Flags are for all nodes.
func inVirtualTime(t *testing.T, flags map[string]string, test func(*virtualCluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { onCluster(t, flags, test) })
}

// onCluster is inVirtualTime on the caller's clock.
func onCluster(t *testing.T, flags map[string]string, test func(*virtualCluster)) {
	t.Helper()
	onClusterOf(t, 3, flags, test)
}

func onClusterOf(t *testing.T, voters int, flags map[string]string, test func(*virtualCluster)) {
	t.Helper()
	c := &virtualCluster{t: t, network: simnet.New(1)}
	c.client = c.network.PowerOn(clientHost)
	var hosts []string
	for i := range voters {
		hosts = append(hosts, fmt.Sprint("10.0.0.", i+1))
	}
	for _, host := range hosts {
		c.nodes = append(c.nodes, c.newNode(host, strings.Join(hosts, raftPort+",")+raftPort, flags))
	}
	defer func() {
		for _, n := range c.nodes {
			n.narrowDisk.bytesPerSecond.Store(0) // A node ends only when its syncs have.
			n.kill()
		}
	}()
	for _, n := range c.nodes {
		c.start(n)
	}
	c.awaitReady(c.nodes...)
	c.createTopic("orders")
	test(c)
}

// formedAt stands among the flags for a format level that --format-level refuses. The cluster is raised from it at once.
const formedAt = "formed at"

func (c *virtualCluster) newNode(host, seeds string, flags map[string]string) *virtualNode {
	values := map[string]string{
		"data-dir": "/data", "seed-nodes": seeds, "insecure": "true", "disk-reserve-bytes": "0", "rack": host,
		"broker-addr": host + kafkaPort, "admin-addr": host + adminPort, "raft-addr": host + raftPort,
		"schema-registry-addr": host + registryPort, "http-addr": host + httpPort,
		"mqtt-addr": host + mqttPort, "mqtt-rules": "#=orders",
	}
	config, err := Load(Sources{Flag: func(name string) (string, bool) {
		if value, isGiven := flags[name]; isGiven {
			return value, true
		}
		value, isGiven := values[name]
		return value, isGiven
	}})
	if err != nil {
		c.t.Fatal(err)
	}
	config.FormatLevel, _ = strconv.Atoi(flags[formedAt])
	n := &virtualNode{host: host, machine: c.network.PowerOn(host), config: config}
	n.narrowDisk = &narrowDisk{FS: vfs.NewMemory()}
	n.disk = vfs.NewFaulty(n.narrowDisk)
	n.raftStore = newSyncedStore()
	n.options = Options{
		FS: n.disk, Listen: n.machine.Listen, Dial: n.machine.Dial, InternalPartitions: 1,
		OpenStore: n.raftStore.open,
	}
	if os.Getenv("ISTER_TEST_LOG") != "" {
		handler := slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug})
		n.options.Logger = slog.New(handler).With("at", host)
	}
	return n
}

func (c *virtualCluster) start(n *virtualNode) {
	c.t.Helper()
	started, err := Start(n.config, n.options)
	if err != nil {
		c.t.Fatal(err)
	}
	n.Node = started
}

func (n *virtualNode) kill() {
	if n.Node != nil {
		n.Kill()
		n.Node = nil
	}
}

func (c *virtualCluster) awaitReady(nodes ...*virtualNode) {
	c.t.Helper()
	for _, n := range nodes {
		eventually(c.t, n.host+" is ready", func() bool {
			isReady, _ := n.Ready()
			return isReady
		})
	}
}

// controller waits for one.
func (c *virtualCluster) controller() *virtualNode {
	c.t.Helper()
	at := -1
	eventually(c.t, "there is a controller", func() bool {
		at = slices.IndexFunc(c.nodes, func(n *virtualNode) bool { return n.Node != nil && n.Governs() })
		return at >= 0
	})
	return c.nodes[at]
}

func (c *virtualCluster) others(not *virtualNode) []*virtualNode {
	return slices.DeleteFunc(slices.Clone(c.nodes), func(n *virtualNode) bool { return n == not })
}

func (c *virtualCluster) must(cmd metadata.Command) {
	c.t.Helper()
	if _, err := c.controller().control.Propose(c.t.Context(), cmd); err != nil {
		c.t.Fatal(fmt.Errorf("%T: %w", cmd, err))
	}
}

// createTopic creates one with a partition for each node to lead.
func (c *virtualCluster) createTopic(name string) {
	c.t.Helper()
	c.must(&metadata.CreateTopic{Name: model.TopicName{Namespace: model.DefaultNamespace, Topic: name}, Partitions: 3})
}

// cut loses all packets between a node and the other nodes. Clients still reach it.
func (c *virtualCluster) cut(n *virtualNode) {
	for _, other := range c.others(n) {
		c.network.Cut(n.host, other.host)
		c.network.Cut(other.host, n.host)
	}
}

// exchange makes one Kafka request. A real client holds locks while it waits, which stops the virtual clock.
func exchange(c net.Conn, request kmsg.Request) (kmsg.Response, error) {
	if _, err := c.Write(kmsg.NewRequestFormatter().AppendRequest(nil, request, 1)); err != nil {
		return nil, err
	}
	var size uint32
	if err := binary.Read(c, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	body := make([]byte, size)
	if _, err := io.ReadFull(c, body); err != nil {
		return nil, err
	}
	header := 4
	if request.IsFlexible() && request.Key() != kmsg.ApiVersions.Int16() {
		header++
	}
	response := request.ResponseKind()
	return response, response.ReadFrom(body[header:])
}
