// Package fakecluster is a cluster in this process, for tests of the runner: a
// Kafka cluster of franz-go's kfake, and the admin API in front of it. It keeps
// the rules that scenarios rely on (learner before voter, active before load,
// empty before removal) and does every operation at once.
//
// It is no broker: it replicates nothing, and a killed node loses its leaders
// but neither records nor connections.
//
// File map:
//
//	cluster.go  the setup: brokers that start, stop and are killed
//	admin.go    the admin API
//	scaling.go  brokers that join by themselves and are decommissioned
//	loss.go     deleting topics and the data of brokers
//	offsets.go  resetting offsets, and deleting records
//	leaders.go  what a new leader says of older leader epochs
//	coordinators.go  which node coordinates a group or transaction
package fakecluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/adminv1/adminv1connect"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/setups"
)

// Setup implements setups.Setup. The zero value is a correct cluster; the fields
// make it wrong in one way.
type Setup struct {
	// NoStart: no cluster can be started.
	NoStart bool
	// NoRebalance: a rebalance moves nothing.
	NoRebalance bool
	// ServesAfterRemoval: a removed node that is started again is ready.
	ServesAfterRemoval bool
	// Leftover is reported by Close.
	Leftover string
	// Without are abilities that it lacks; Flag is what would lift the refusals.
	Without []setups.Ability
	Flag    string
	// LiveOperations, when set, lists the operations that have not ended.
	LiveOperations func() []*adminv1.Operation
	// EndedOperations are listed after those, unless a request asks only for live ones.
	EndedOperations []*adminv1.Operation
	// IsFrozen, when set, says that a node does not answer the question who it is.
	IsFrozen func(name string) bool
	// Digests, when set, is how the metadata of the brokers compare.
	Digests *adminv1.MetadataCheck
	// OnForm, when set, is given the Kafka cluster, to make it wrong as well.
	OnForm func(*kfake.Cluster)
	// Scaling, when set, lets brokers join and be decommissioned, and gives the wanted number.
	Scaling *Scaling
}

// Name implements setups.Setup; it takes the place of the real one.
func (Setup) Name() string { return "process" }

// Check implements setups.Setup.
func (Setup) Check(context.Context) []setups.Finding { return nil }

// Cannot implements setups.Limited.
func (s Setup) Cannot(ability setups.Ability) *setups.Refused {
	if slices.Contains(s.Without, ability) {
		return &setups.Refused{Setup: s.Name(), What: ability.What(), Why: "the fake was told so", Remedy: "take another", Flag: s.Flag}
	}
	return nil
}

// New implements setups.Setup.
func (s Setup) New(_ context.Context, options setups.Options) (setups.Cluster, error) {
	c := &cluster{setup: s, dir: options.Dir, topics: map[string]*topic{}, tombstones: map[int32]bool{}, looks: map[uint64]int{}}
	if s.Scaling != nil {
		s.Scaling.cluster = c
		return joining{cluster: c, nextRack: new("")}, nil
	}
	return c, nil
}

type cluster struct {
	setup Setup
	dir   string
	kafka *kfake.Cluster
	ports setups.Ports

	isWipedOut atomic.Bool // no node has run since a wipe

	coordinators *coordinators
	leaders      *leaders

	mu         sync.Mutex
	nodes      []*node           // guarded by mu, like everything below
	topics     map[string]*topic // by full name
	tombstones map[int32]bool
	controller int32
	nextID     int32
	operations uint64
	placement  uint64         // its revision: changes up to now
	looks      map[uint64]int // at each operation
	closed     bool
}

// node is one broker. id 0: not admitted.
type node struct {
	setups.Broker
	id     int32
	state  adminv1.Node_State
	voter  bool
	goal   string
	rack   string
	port   int // of Kafka
	server *httptest.Server
}

// topic is one whose partitions all have the same replicas and leader.
type topic struct {
	name, kafka string
	partitions  int32
	leader      int32
	epoch       int32
	replicas    []int32
}

func (c *cluster) Binary() (string, string) { return "fake", "fake" }

func (c *cluster) Brokers() []setups.Broker {
	c.mu.Lock()
	defer c.mu.Unlock()
	return xslices.Map(c.nodes, func(n *node) setups.Broker { return n.Broker })
}

func (c *cluster) Form(_ context.Context, count int) ([]setups.Broker, error) {
	if c.setup.NoStart {
		return nil, fmt.Errorf("the fake was told not to start")
	}
	// Node 0 stays, as what kfake calls the controller; it leads nothing.
	kafka, err := kfake.NewCluster(kfake.NumBrokers(1))
	if err != nil {
		return nil, err
	}
	c.kafka, c.coordinators = kafka, &coordinators{kafka: kafka}
	c.coordinators.watch()
	c.leaders = watchLeaders(kafka)
	c.refuseWhileWipedOut()
	for range count {
		n, err := c.add()
		if err != nil {
			return nil, err
		}
		c.nextID++
		n.id, n.voter, n.state = c.nextID, true, adminv1.Node_ACTIVE
		if err := c.openKafka(n); err != nil {
			return nil, err
		}
	}
	c.controller = 1
	c.coordinators.place(c.active())
	if c.setup.OnForm != nil {
		c.setup.OnForm(kafka)
	}
	return c.Brokers(), nil
}

func (c *cluster) openKafka(n *node) error {
	if len(c.topics) > 0 {
		c.leaders.moved.Store(true)
	}
	_, _, err := c.kafka.AddNode(n.id, n.port)
	return err
}

func (c *cluster) add() (*node, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	name := fmt.Sprintf("b%d", len(c.nodes)+1)
	ports, err := c.ports.Take(2) // known before the node is admitted, and the same after each start
	if err != nil {
		return nil, err
	}
	at := func(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }
	n := &node{Broker: setups.Broker{Name: name, Kafka: at(ports[0]), Admin: at(ports[1]), LogFile: filepath.Join("brokers", name, "log")}, port: ports[0]}
	if err := os.MkdirAll(filepath.Join(c.dir, "brokers", name), 0o755); err != nil {
		return nil, err
	}
	if err := os.WriteFile(filepath.Join(c.dir, n.LogFile), []byte("fake log of "+name+"\n"), 0o644); err != nil {
		return nil, err
	}
	c.nodes = append(c.nodes, n)
	return n, c.serve(n)
}

// serve opens the node's admin port; c.mu is held.
func (c *cluster) serve(n *node) error {
	mux := http.NewServeMux()
	api := &api{c: c, node: n}
	mux.Handle(adminv1connect.NewClusterServiceHandler(api))
	mux.Handle(adminv1connect.NewBrokersServiceHandler(api))
	mux.Handle(adminv1connect.NewTopicsServiceHandler(api))
	mux.Handle(adminv1connect.NewGroupsServiceHandler(api))
	mux.Handle(adminv1connect.NewOperationsServiceHandler(api))
	mux.HandleFunc("/readyz", func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(map[string]any{"ready": true})
	})
	mux.HandleFunc("/ister/node", func(w http.ResponseWriter, r *http.Request) {
		if c.setup.IsFrozen != nil && c.setup.IsFrozen(n.Name) {
			<-r.Context().Done()
			return
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		state := "member"
		switch {
		case n.id == 0:
			state = "fresh"
		case c.tombstones[n.id]:
			state = "removed"
		}
		_ = json.NewEncoder(w).Encode(map[string]any{
			"node_id": n.id, "cluster": "fake", "incarnation": n.Name, "state": state, "version": "fake",
			"endpoints": map[string]string{"kafka": n.Kafka, "admin": n.Admin},
		})
	})
	// A child that another test has forked holds the node's former listener until it has started its program.
	var listener net.Listener
	var err error
	sleep.Within(time.Minute, time.Millisecond, func() bool {
		listener, err = net.Listen("tcp", n.Admin)
		return !errors.Is(err, syscall.EADDRINUSE)
	})
	if err != nil {
		return err
	}
	n.server = &httptest.Server{Listener: listener, Config: &http.Server{Handler: mux}}
	n.server.Start()
	n.Running = true
	c.isWipedOut.Store(false)
	return nil
}

func (c *cluster) Add(context.Context) (setups.Broker, error) {
	n, err := c.add()
	if err != nil {
		return setups.Broker{}, err
	}
	return n.Broker, nil
}

func (c *cluster) find(name string) (*node, error) {
	if n, ok := xslices.Find(c.nodes, func(n *node) bool { return n.Name == name }); ok {
		return n, nil
	}
	return nil, fmt.Errorf("no broker is called %s", name)
}

func (c *cluster) Start(_ context.Context, name string) (*setups.Exit, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n, err := c.find(name)
	if err != nil {
		return nil, err
	}
	if c.tombstones[n.id] {
		if c.setup.ServesAfterRemoval {
			return nil, c.serve(n)
		}
		return &setups.Exit{Code: 10}, nil
	}
	return nil, c.serve(n)
}

func (c *cluster) Stop(ctx context.Context, name string, _ time.Duration) (setups.Exit, error) {
	return setups.Exit{}, c.Kill(ctx, name)
}

func (c *cluster) Kill(_ context.Context, name string) error {
	c.mu.Lock()
	n, err := c.find(name)
	if err != nil {
		c.mu.Unlock()
		return err
	}
	n.Running = false
	c.mu.Unlock()
	n.end()
	c.mu.Lock()
	defer c.mu.Unlock()
	if n.id == 0 || c.tombstones[n.id] {
		return nil
	}
	c.leaders.moved.Store(true)
	for _, other := range c.nodes {
		if c.controller == n.id && other.voter && other.Running {
			c.controller = other.id
		}
	}
	return c.settle()
}

// end closes the node's admin port and waits for the requests there. They take c.mu, so the caller must not hold it.
func (n *node) end() {
	n.server.CloseClientConnections()
	n.server.Close()
}

func (c *cluster) Pause(string) error  { return nil }
func (c *cluster) Resume(string) error { return nil }

func (c *cluster) Close(context.Context) []string {
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return nil
	}
	c.closed = true
	var running []*node
	for _, n := range c.nodes {
		if n.Running {
			running = append(running, n)
			n.Running = false
		}
	}
	c.mu.Unlock()
	for _, n := range running {
		n.end()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.kafka != nil {
		c.kafka.Close()
	}
	c.ports.Close()
	if c.setup.Leftover != "" {
		return []string{c.setup.Leftover}
	}
	return nil
}

// alive reports whether a member runs; c.mu is held.
func (c *cluster) alive(id int32) bool {
	if n, ok := xslices.Find(c.nodes, func(n *node) bool { return n.id == id }); ok {
		return n.Running
	}
	return false
}

// active lists the nodes that may hold something; c.mu is held.
func (c *cluster) active() []int32 {
	var ids []int32
	for _, n := range c.nodes {
		if n.id != 0 && n.Running && n.state == adminv1.Node_ACTIVE && !c.tombstones[n.id] {
			ids = append(ids, n.id)
		}
	}
	return ids
}

// settle gives topics whose leader is gone another one, and makes the Kafka
// cluster, which shuffles leaders when a node comes, follow; c.mu is held.
func (c *cluster) settle() error {
	c.placement++
	for _, t := range c.sorted() {
		if c.kafka.TopicInfo(t.kafka) == nil { // deleted by way of Kafka
			delete(c.topics, t.name)
			continue
		}
		for _, r := range t.replicas {
			if !c.alive(t.leader) && c.alive(r) {
				t.leader, t.epoch = r, t.epoch+1
			}
		}
		for p := range t.partitions {
			// A new partition has epoch 0 and a random leader, and needs one move to have the epoch of its topic.
			if now := c.kafka.PartitionInfo(t.kafka, p); now.Leader == t.leader && now.Epoch > 0 {
				continue // A move would give it a new epoch all the same.
			}
			if err := c.kafka.MoveTopicPartition(t.kafka, p, t.leader); err != nil {
				return err
			}
		}
	}
	c.coordinators.place(c.active())
	return nil
}

func (c *cluster) sorted() []*topic {
	return slices.SortedFunc(maps.Values(c.topics), func(a, b *topic) int {
		return cmp.Or(cmp.Compare(len(a.name), len(b.name)), cmp.Compare(a.name, b.name))
	})
}
