package apachekafka

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
	"unicode/utf16"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/ister-mq/ister/internal/leaf/platform"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/setups"
)

const (
	votersMax    = 3 // Further nodes are brokers only.
	pollInterval = 100 * time.Millisecond
	pollTimeout  = 2 * time.Second
)

// Config describes a cluster.
type Config struct {
	// Dir gets a directory for each node, with server.properties, server.log and data. Close leaves them there.
	Dir string
	// Nodes is how many nodes form the cluster, at least 1.
	Nodes int
	// Properties are added to those of each node, and override them. In a value, {broker} and {controller} stand
	// for the node's addresses, and {extra} for one more free address, for a listener of the caller's.
	// {listeners} is what the node would listen on by default.
	Properties map[string]string
	// NodeProperties, if it is not nil, is called before each start of a node. Its results override Properties.
	NodeProperties func(id int) map[string]string
	// DirPrefix comes before a node's id in the name of its directory, and LogName is the name of its log. The defaults
	// are kafka- and server.log.
	DirPrefix, LogName string
	// MetadataVersion, such as 4.1, forms a cluster whose upgrade from that release has not been finalized.
	MetadataVersion string
}

// Node is a node of a cluster. It keeps its addresses, on 127.0.0.1, when it restarts.
type Node struct {
	ID      int    // counts from 1
	Address string // of the listener PLAINTEXT
	Extra   string // what {extra} stands for
	LogFile string

	controller string
	dir        string
	running    *jvm // nil until the first start
}

// jvm is one start of a node.
type jvm struct {
	pid  int
	kill context.CancelFunc
	done chan struct{} // closed when it has ended
}

// Cluster is a Kafka cluster in KRaft mode. One goroutine at a time may use it.
type Cluster struct {
	release Release
	config  Config
	id      string
	ports   setups.Ports
	nodes   []*Node
}

// Start forms a cluster, and returns when every node lists all as brokers. The context bounds only the start. After an
// error nothing runs.
func (r Release) Start(ctx context.Context, config Config) (_ *Cluster, err error) {
	if config.Nodes < 1 || config.Dir == "" {
		return nil, fmt.Errorf("start Kafka: got %d nodes in %q, expected at least 1 and a directory",
			config.Nodes, config.Dir)
	}
	if config.Dir, err = filepath.Abs(config.Dir); err != nil {
		return nil, fmt.Errorf("start Kafka: %w", err)
	}
	c := &Cluster{release: r, config: config, id: newClusterID()}
	defer func() {
		if err != nil {
			c.Close()
		}
	}()
	for range config.Nodes {
		if _, err := c.addNode(); err != nil {
			return nil, err
		}
	}
	// A node becomes ready only with a quorum. So if one node exits at once, stop waiting for the others.
	group, ctx := errgroup.WithContext(ctx)
	for _, node := range c.nodes {
		group.Go(func() error { return c.firstStart(ctx, node, config.Nodes) })
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	return c, nil
}

func newClusterID() string {
	var id [16]byte
	_, _ = rand.Read(id[1:]) // It never fails. The first byte stays 0, since a leading dash would be read as a flag.
	return base64.RawURLEncoding.EncodeToString(id[:])
}

// Nodes lists the nodes by id, whether they run or not.
func (c *Cluster) Nodes() []Node {
	return xslices.Map(c.nodes, func(node *Node) Node { return *node })
}

// Addresses are those of the nodes that run, for bootstrap.servers.
func (c *Cluster) Addresses() []string {
	var addresses []string
	for _, node := range c.nodes {
		if node.Running() {
			addresses = append(addresses, node.Address)
		}
	}
	return addresses
}

// Running reports whether the node's process runs.
func (n Node) Running() bool {
	if n.running == nil {
		return false
	}
	select {
	case <-n.running.done:
		return false
	default:
		return true
	}
}

// ProcessGroup is the process group of the node's JVM and of the shell that guards it; 0 while it does not run.
func (n Node) ProcessGroup() int {
	if !n.Running() {
		return 0
	}
	return n.running.pid
}

// Join starts one more broker, and returns when it serves clients.
func (c *Cluster) Join(ctx context.Context) (Node, error) {
	node, err := c.addNode()
	if err != nil {
		return Node{}, err
	}
	err = c.firstStart(ctx, node, 1)
	return *node, err
}

// Kill ends a node as a crash does, and returns when it has ended.
func (c *Cluster) Kill(id int) error {
	node, err := c.node(id)
	if err == nil {
		node.kill()
	}
	return err
}

// Stop shuts a node down cleanly. When the context ends first, the node is killed and that is an error.
func (c *Cluster) Stop(ctx context.Context, id int) error {
	node, err := c.node(id)
	if err != nil || !node.Running() {
		return err
	}
	defer node.kill()
	_ = platform.SignalGroup(node.running.pid, syscall.SIGTERM) // It fails if the node has just ended by itself.
	select {
	case <-node.running.done:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("stop Kafka node %d: it was killed instead: %w", id, ctx.Err())
	}
}

// Restart starts a node that was killed or stopped on its data, and returns when it serves clients. That takes a
// quorum of the first three nodes.
func (c *Cluster) Restart(ctx context.Context, id int) error {
	node, err := c.node(id)
	if err != nil {
		return err
	}
	if node.Running() {
		return fmt.Errorf("restart Kafka node %d: it runs: kill or stop it first", id)
	}
	if c.config.NodeProperties != nil {
		if err := os.WriteFile(node.propertiesFile(), c.properties(node), 0o600); err != nil {
			return fmt.Errorf("configure Kafka node %d: %w", id, err)
		}
	}
	return c.start(ctx, node, 1)
}

// Close kills every node, and returns when all have ended. It may be called again.
func (c *Cluster) Close() {
	for _, node := range c.nodes {
		node.kill()
	}
	c.ports.Close()
}

func (n Node) kill() {
	if n.running != nil {
		n.running.kill()
		<-n.running.done
	}
}

func (c *Cluster) node(id int) (*Node, error) {
	if id < 1 || id > len(c.nodes) {
		return nil, fmt.Errorf("there is no Kafka node %d: expected 1 to %d", id, len(c.nodes))
	}
	return c.nodes[id-1], nil
}

func (c *Cluster) addNode() (*Node, error) {
	addresses, err := c.ports.TakeAddresses(3)
	if err != nil {
		return nil, fmt.Errorf("start Kafka: %w", err)
	}
	node := &Node{ID: len(c.nodes) + 1, Address: addresses[0], controller: addresses[1], Extra: addresses[2]}
	node.dir = filepath.Join(c.config.Dir, cmp.Or(c.config.DirPrefix, "kafka-")+strconv.Itoa(node.ID))
	node.LogFile = filepath.Join(node.dir, cmp.Or(c.config.LogName, "server.log"))
	c.nodes = append(c.nodes, node)
	return node, nil
}

func (n Node) propertiesFile() string { return filepath.Join(n.dir, "server.properties") }

// properties is the text of a node's server.properties.
func (c *Cluster) properties(node *Node) []byte {
	var voters []string
	for _, voter := range c.nodes[:min(c.config.Nodes, votersMax)] {
		voters = append(voters, fmt.Sprintf("%d@%s", voter.ID, voter.controller))
	}
	replicas, inSync := strconv.Itoa(min(c.config.Nodes, 3)), strconv.Itoa(min(c.config.Nodes, 2))
	all := map[string]string{
		"node.id":                   strconv.Itoa(node.ID),
		"process.roles":             "broker",
		"listeners":                 "PLAINTEXT://{broker}",
		"controller.listener.names": "CONTROLLER",
		"controller.quorum.voters":  strings.Join(voters, ","),
		"log.dirs":                  filepath.Join(node.dir, "data"),

		"group.initial.rebalance.delay.ms":                 "0",
		"default.replication.factor":                       replicas,
		"offsets.topic.replication.factor":                 replicas,
		"transaction.state.log.replication.factor":         replicas,
		"transaction.state.log.min.isr":                    inSync,
		"share.coordinator.state.topic.replication.factor": replicas,
		"share.coordinator.state.topic.min.isr":            inSync,
	}
	if node.ID <= len(voters) {
		all["process.roles"], all["listeners"] = "broker,controller", "PLAINTEXT://{broker},CONTROLLER://{controller}"
	}
	addresses := []string{"{broker}", node.Address, "{controller}", node.controller, "{extra}", node.Extra}
	listeners := strings.NewReplacer(addresses...).Replace(all["listeners"])
	expand := strings.NewReplacer(append(addresses, "{listeners}", listeners)...)
	maps.Copy(all, c.config.Properties)
	if c.config.NodeProperties != nil {
		maps.Copy(all, c.config.NodeProperties(node.ID))
	}
	var text []byte
	for _, key := range slices.Sorted(maps.Keys(all)) {
		text = fmt.Appendf(text, "%s=%s\n", key, escape(expand.Replace(all[key])))
	}
	return text
}

// escape writes a value for java.util.Properties, which reads Latin-1 and takes a backslash for an escape.
func escape(value string) string {
	var text []byte
	for _, unit := range utf16.Encode([]rune(value)) {
		if unit < ' ' || unit > '~' || unit == '\\' {
			text = fmt.Appendf(text, `\u%04x`, unit)
		} else {
			text = append(text, byte(unit))
		}
	}
	return string(text)
}

func (c *Cluster) firstStart(ctx context.Context, node *Node, brokers int) error {
	err := os.MkdirAll(node.dir, 0o700)
	if err == nil {
		err = os.WriteFile(node.propertiesFile(), c.properties(node), 0o600)
	}
	if err != nil {
		return fmt.Errorf("configure Kafka node %d: %w", node.ID, err)
	}
	args := []string{"format", "-t", c.id, "-c", node.propertiesFile()}
	if c.config.MetadataVersion != "" {
		args = append(args, "--release-version", c.config.MetadataVersion)
	}
	format := c.release.Tool(ctx, "kafka.tools.StorageTool", args...)
	if output, err := format.CombinedOutput(); ctx.Err() != nil {
		return fmt.Errorf("format Kafka node %d: %w", node.ID, ctx.Err())
	} else if err != nil {
		return fmt.Errorf("format Kafka node %d: %w:\n%s", node.ID, err, excerpt(output))
	}
	return c.start(ctx, node, brokers)
}

// start runs a node, and waits until it lists itself and at least the given number of brokers.
func (c *Cluster) start(ctx context.Context, node *Node, brokers int) error {
	log, err := os.OpenFile(node.LogFile, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return fmt.Errorf("start Kafka node %d: %w", node.ID, err)
	}
	life, kill := context.WithCancel(context.WithoutCancel(ctx))
	cmd := c.release.Tool(life, "kafka.Kafka", node.propertiesFile())
	// A writer that is not a file makes Wait read a pipe to its end, so it waits for the JVM and not only for its
	// guard.
	output := struct{ io.Writer }{log}
	cmd.Stdout, cmd.Stderr = output, output
	if err := cmd.Start(); err != nil {
		kill()
		return errors.Join(fmt.Errorf("start Kafka node %d: %w", node.ID, err), log.Close())
	}
	running := &jvm{pid: cmd.Process.Pid, kill: kill, done: make(chan struct{})}
	go func() {
		defer close(running.done)
		defer kill()
		_, _ = cmd.Wait(), log.Close() // The log says why it ended.
	}()
	node.running = running
	return node.await(ctx, brokers)
}

func (n Node) await(ctx context.Context, brokers int) error {
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()
	for {
		err := n.serves(ctx, brokers)
		if err == nil {
			return nil
		}
		select {
		case <-ticker.C:
		case <-n.running.done:
			log, _ := os.ReadFile(n.LogFile) // The error names the file in any case.
			return fmt.Errorf("start Kafka node %d: it ended; %s says:\n%s", n.ID, n.LogFile, excerpt(log))
		case <-ctx.Done():
			return fmt.Errorf("start Kafka node %d: it is not ready (%v; see %s): %w", n.ID, err, n.LogFile, ctx.Err())
		}
	}
}

// serves asks the node for the brokers, which needs no permission.
func (n Node) serves(ctx context.Context, brokers int) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(n.Address))
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{}
	response, err := request.RequestWith(ctx, client.SeedBrokers()[0])
	if err != nil {
		return err
	}
	itself := func(b kmsg.MetadataResponseBroker) bool { return int(b.NodeID) == n.ID }
	if !slices.ContainsFunc(response.Brokers, itself) || len(response.Brokers) < brokers {
		return fmt.Errorf("it lists %d brokers, expected itself and at least %d", len(response.Brokers), brokers)
	}
	return nil
}
