package kafka

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/ister-mq/ister/internal/leaf/platform"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/setups"
	"github.com/ister-mq/ister/setups/apachekafka"
	"github.com/ister-mq/ister/setups/internal/settings"
)

// properties keep Kafka's internal topics and buffers small enough for several brokers on one machine.
//
// A follower that learns of a new leader before that broker does is refused, and waits for replica.fetch.backoff.ms
// while writes with acks=all wait for it. The default is a second, and such waits add up on a producer's connection.
var properties = map[string]string{
	"offsets.topic.num.partitions":         "12",
	"transaction.state.log.num.partitions": "12",
	"log.cleaner.dedupe.buffer.size":       "4194304",
	"replica.fetch.backoff.ms":             "100",
}

const (
	brokersDir = "brokers"
	dirPrefix  = "b"
	logName    = "log"
)

type cluster struct {
	foreign
	settings.Table
	release apachekafka.Release
	dir     string

	// turn is held for each change of the processes, which the admin API makes too. It is taken before mu.
	turn  sync.Mutex
	kafka *apachekafka.Cluster // guarded by turn; nil until Form
	admin *admin               // as kafka
	// server serves admin on one address for each broker, since scenarios tell brokers apart by it.
	server http.Server

	mu     sync.Mutex
	nodes  []apachekafka.Node // guarded by mu: as of the last change
	admins []string           // guarded by mu: the admin address of each of nodes
}

func (c *cluster) Binary() (name, digest string) { return "Apache Kafka " + c.release.Version, "" }

func nameOf(id int) string { return fmt.Sprint(dirPrefix, id) }

func (c *cluster) Brokers() []setups.Broker {
	c.mu.Lock()
	defer c.mu.Unlock()
	return xslices.Map(c.nodes, func(n apachekafka.Node) setups.Broker {
		return setups.Broker{
			Name: nameOf(n.ID), Kafka: n.Address, Admin: c.admins[n.ID-1], Running: n.Running(), PID: jvmOf(n),
			LogFile: filepath.Join(brokersDir, nameOf(n.ID), logName),
		}
	})
}

// jvmOf finds a node's JVM, the last child of the shell that guards it. It is 0 where /proc does not tell.
func jvmOf(n apachekafka.Node) int {
	listed, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", n.ProcessGroup()))
	children := strings.Fields("0 " + string(listed))
	pid, _ := strconv.Atoi(children[len(children)-1])
	return pid
}

// change does something to the processes, and gives each new one an admin address.
func (c *cluster) change(do func() error) error {
	c.turn.Lock()
	defer c.turn.Unlock()
	err := do()
	if c.admin == nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	nodes := c.kafka.Nodes()
	for len(c.admins) < len(nodes) {
		listener, listenErr := net.Listen("tcp", "127.0.0.1:0")
		if listenErr != nil {
			return errors.Join(err, listenErr)
		}
		c.admins = append(c.admins, listener.Addr().String())
		go func() { _ = c.server.Serve(listener) }() // Close ends it.
	}
	c.nodes = nodes
	return err
}

// node finds a broker by its name.
func (c *cluster) node(name string) (apachekafka.Node, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	at := slices.IndexFunc(c.nodes, func(n apachekafka.Node) bool { return nameOf(n.ID) == name })
	if at < 0 {
		return apachekafka.Node{}, fmt.Errorf("no broker is called %s", name)
	}
	return c.nodes[at], nil
}

// on is change for one broker.
func (c *cluster) on(name string, do func(apachekafka.Node) error) error {
	node, err := c.node(name)
	if err != nil {
		return err
	}
	return c.change(func() error { return do(node) })
}

func (c *cluster) Form(ctx context.Context, n int) ([]setups.Broker, error) {
	err := c.change(func() (err error) {
		c.kafka, err = c.release.Start(ctx, apachekafka.Config{
			Dir: filepath.Join(c.dir, brokersDir), Nodes: n, Properties: properties, DirPrefix: dirPrefix, LogName: logName,
			NodeProperties: c.propertiesOf,
		})
		if err == nil {
			c.admin, err = newAdmin(c, c.kafka.Addresses())
		}
		if err == nil {
			c.server.Handler = c.admin.handler()
		}
		return err
	})
	return c.Brokers(), err
}

// propertiesOf are the settings of one broker.
func (c *cluster) propertiesOf(id int) map[string]string {
	all := c.SettingsOf(nameOf(id))
	if rack, ok := all[setups.RackSetting]; ok {
		all["broker.rack"] = rack
		delete(all, setups.RackSetting)
	}
	return all
}

// ReplicaDir implements setups.Stored.
func (c *cluster) ReplicaDir(name string, replica setups.Replica) (string, error) {
	if _, err := c.node(name); err != nil {
		return "", err
	}
	return filepath.Join(c.dir, brokersDir, name, "data", fmt.Sprintf("%s-%d", replica.Topic, replica.Partition)), nil
}

// Add cordons the new broker, so that it takes no replica until it is activated.
func (c *cluster) Add(ctx context.Context) (setups.Broker, error) {
	var node apachekafka.Node
	err := c.change(func() (err error) {
		if c.admin == nil {
			return errors.New("the cluster has not been formed")
		}
		if node, err = c.kafka.Join(ctx); err != nil {
			return err
		}
		return c.admin.cordonNew(ctx, int32(node.ID))
	})
	if err != nil {
		return setups.Broker{}, err
	}
	return c.Brokers()[node.ID-1], nil
}

func (c *cluster) Start(ctx context.Context, name string) (*setups.Exit, error) {
	return nil, c.on(name, func(n apachekafka.Node) error { return c.kafka.Restart(ctx, n.ID) })
}

// Stop gives no exit code but 0: a JVM that has shut down in order ends with that of the signal.
func (c *cluster) Stop(ctx context.Context, name string, grace time.Duration) (exit setups.Exit, err error) {
	bounded, cancel := context.WithTimeout(ctx, grace)
	defer cancel()
	err = c.on(name, func(n apachekafka.Node) error { return c.kafka.Stop(bounded, n.ID) })
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		return setups.Exit{Code: -1, Signal: "killed"}, nil
	}
	return exit, err
}

func (c *cluster) Kill(_ context.Context, name string) error {
	return c.on(name, func(n apachekafka.Node) error { return c.kafka.Kill(n.ID) })
}

func (c *cluster) Pause(name string) error  { return c.Freeze(name, true) }
func (c *cluster) Resume(name string) error { return c.Freeze(name, false) }

// Freeze implements setups.Freezer.
func (c *cluster) Freeze(name string, frozen bool) error {
	node, err := c.node(name)
	if err != nil {
		return err
	}
	signal := platform.SIGCONT
	if frozen {
		signal = platform.SIGSTOP
	}
	// A signal to the group of our own child fails only if that has ended.
	if group := node.ProcessGroup(); group == 0 || platform.SignalGroup(group, signal) != nil {
		return fmt.Errorf("%s %w", name, setups.ErrNotRunning)
	}
	return nil
}

func (c *cluster) Close(context.Context) []string {
	c.turn.Lock()
	defer c.turn.Unlock()
	_ = c.server.Close() // Its listeners are this process's own.
	if c.admin != nil {
		c.admin.close()
	}
	if c.kafka != nil {
		c.kafka.Close()
	}
	return nil
}
