package realnode

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"connectrpc.com/connect"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/adminv1/adminv1connect"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

const (
	callTimeout = 10 * time.Second
	callPause   = 300 * time.Millisecond
	// voicesMin is how many nodes the operator keeps in the cluster.
	nodesKept = 3
	// lostAfter is how long a partition may have no leader, with every machine at work but the one that is lost for ever.
	lostAfter = 10 * time.Second
)

// operator is the person at the admin API. He repeats what was refused or got no
// answer until it is done.
type operator struct {
	cluster *cluster
	http    *http.Client

	mu    sync.Mutex        // guards what follows
	tasks map[string]string // under way: to what the last answer was
	// members counts the machines that are in the cluster or on their way into it,
	// without those on their way out.
	members int
	deleted []string // the topics whose deletion was begun
}

func newOperator(c *cluster) *operator {
	machine := c.net.PowerOn(clientHost)
	return &operator{
		cluster: c, tasks: map[string]string{}, members: c.plan.nodes,
		// Nothing may be left in the bubble at its end, so no connection is kept.
		http: &http.Client{Timeout: callTimeout, Transport: &http.Transport{DialContext: machine.Dial, DisableKeepAlives: true}},
	}
}

// missing names a task that is not done.
func (o *operator) missing() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	for name, last := range o.tasks {
		return fmt.Sprintf("the operator still wants to %s: %s", name, last)
	}
	return ""
}

// do repeats a call at one node after the other until it succeeds. False: the run
// is over.
func (o *operator) do(name string, call func(ctx context.Context, url string) error) bool {
	o.note(name, "nothing was asked yet")
	for ctx := o.cluster.ctx; ctx.Err() == nil; _ = sleep.For(ctx, callPause) {
		for _, m := range o.cluster.all() {
			if m.running() == nil || m.isRemoved() {
				continue
			}
			err := call(ctx, "http://"+m.config.AdminAddr)
			if err == nil {
				o.cluster.sayf("operator: %s: done", name)
				o.mu.Lock()
				delete(o.tasks, name)
				o.mu.Unlock()
				return true
			}
			o.note(name, err.Error())
			if !isUnanswered(err) {
				break // the others would say the same
			}
		}
	}
	return false
}

func (o *operator) note(name, answer string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.tasks[name] != answer {
		o.tasks[name] = answer
		o.cluster.sayf("operator: %s: %s", name, answer)
	}
}

func (o *operator) nodes(url string) adminv1connect.ClusterServiceClient {
	return adminv1connect.NewClusterServiceClient(o.http, url)
}

func (o *operator) brokers(url string) adminv1connect.BrokersServiceClient {
	return adminv1connect.NewBrokersServiceClient(o.http, url)
}

func (o *operator) topics(url string) adminv1connect.TopicsServiceClient {
	return adminv1connect.NewTopicsServiceClient(o.http, url)
}

// createTopic makes a topic; one that is there is what was wanted.
func (o *operator) createTopic(name string, partitions int32, config map[string]string) bool {
	return o.createReplicated(name, partitions, int32(min(3, o.cluster.plan.nodes)), config)
}

func (o *operator) createReplicated(name string, partitions, copies int32, config map[string]string) bool {
	return o.do("create "+name, func(ctx context.Context, url string) error {
		_, err := o.topics(url).CreateTopic(ctx, &adminv1.CreateTopicRequest{
			Name: "/default/" + name, Partitions: partitions, ReplicationFactor: copies, Dispatch: adminv1.Dispatch_RELIABLE, Config: config,
		})
		return unless(err, connect.CodeAlreadyExists)
	})
}

func (o *operator) hasDeleted(topic string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Contains(o.deleted, topic)
}

func (o *operator) deleteTopic(name string) bool {
	o.mu.Lock()
	o.deleted = append(o.deleted, name)
	o.mu.Unlock()
	return o.do("delete "+name, func(ctx context.Context, url string) error {
		_, err := o.topics(url).DeleteTopic(ctx, &adminv1.DeleteTopicRequest{Name: "/default/" + name})
		return unless(err, connect.CodeNotFound)
	})
}

// unless drops an error that says that the work was done by an earlier attempt.
func unless(err error, done connect.Code) error {
	if connect.CodeOf(err) == done {
		return nil
	}
	return err
}

// createTopics makes the topics that the clients use throughout.
func (o *operator) createTopics() bool {
	for _, t := range o.cluster.plan.topics() {
		if !o.createTopic(t.name, t.partitions, t.config) {
			return false
		}
	}
	return true
}

// add brings a machine into the cluster, and to work.
func (o *operator) add(m *machine) bool {
	var id model.NodeID
	return o.do(fmt.Sprintf("add %v", m), func(ctx context.Context, url string) error {
		r, err := o.nodes(url).AddNode(ctx, &adminv1.AddNodeRequest{NodeAddr: "http://" + m.config.AdminAddr})
		id = model.NodeID(r.GetNodeId())
		return err
	}) && o.do(fmt.Sprintf("promote %v", m), func(ctx context.Context, url string) error {
		_, err := o.nodes(url).PromoteNode(ctx, &adminv1.PromoteNodeRequest{NodeId: int32(id)})
		return err
	}) && o.do(fmt.Sprintf("activate %v", m), func(ctx context.Context, url string) error {
		_, err := o.brokers(url).Activate(ctx, &adminv1.ActivateRequest{BrokerId: int32(id), Reason: "simulation"})
		return err
	})
}

// errNotEmpty: an unload was accepted and is under way.
var errNotEmpty = errors.New("the node is not empty yet")

// remove takes a node out of the cluster, after everything it holds was moved
// elsewhere. removed is called when it is no longer expected to serve.
func (o *operator) remove(id model.NodeID, removed func()) bool {
	var stuck time.Time // since when only a person can help
	return o.do(fmt.Sprintf("unload node %v", id), func(ctx context.Context, url string) error {
		switch {
		case o.cluster.allReady() != "" || o.cluster.leaderless() == nil:
			stuck = time.Time{}
		case stuck.IsZero():
			stuck = time.Now()
		case time.Since(stuck) > lostAfter:
			if err := o.recover(ctx, url); err != nil {
				return err
			}
		}
		r, err := o.brokers(url).GetDrainCertificate(ctx, &adminv1.GetDrainCertificateRequest{BrokerId: int32(id)})
		if err != nil || r.Certificate.Empty {
			return err
		}
		if r.Certificate.State != adminv1.Node_DRAINING {
			if _, err := o.brokers(url).Unload(ctx, &adminv1.UnloadRequest{BrokerId: int32(id)}); err != nil {
				return err
			}
		}
		return errNotEmpty
	}) && o.do(fmt.Sprintf("remove node %v", id), func(ctx context.Context, url string) error {
		_, err := o.nodes(url).RemoveNode(ctx, &adminv1.RemoveNodeRequest{NodeId: int32(id), Reason: "simulation"})
		if err == nil || o.cluster.image().Tombstones[id] != nil {
			removed()
			return nil
		}
		return err
	})
}

// leaderless is a topic with a partition that nobody leads; nil: there is none.
func (c *cluster) leaderless() *metadata.Topic {
	im := c.image()
	for _, p := range im.SortedPartitions() {
		if p.Leader == model.NoNode {
			return im.Topics.Get(p.ID.Topic)
		}
	}
	return nil
}

// recover gives a partition a leader whose last member in sync is lost with its disk, while every other machine
// works. A copy that lost its power may lead then, and it must have what was acknowledged.
func (o *operator) recover(ctx context.Context, url string) error {
	t := o.cluster.leaderless()
	if t == nil {
		return nil
	}
	o.cluster.sayf("operator: recover %v", t.Name)
	_, err := o.topics(url).RecoverTopic(ctx, &adminv1.RecoverTopicRequest{Name: t.Name.String(), AcceptDataLoss: true})
	return err
}

// nodeID is the node that the metadata has at a machine's address.
func (o *operator) nodeID(m *machine) model.NodeID {
	for id, n := range o.cluster.image().Nodes {
		if n.Endpoints.Admin == m.config.AdminAddr {
			return id
		}
	}
	return model.NoNode
}

// join counts a new member; leave takes one off, unless too few would stay.
func (o *operator) join() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.members++
}

func (o *operator) leave() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.members <= nodesKept {
		return false
	}
	o.members--
	return true
}

// start gives a new machine to the cluster.
func (c *cluster) start() *machine {
	m := c.addMachine(0)
	m.start()
	return m
}

func growCluster(c *cluster, _ fault) func() {
	m := c.start()
	c.operator.join()
	if c.operator.add(m) {
		c.operator.rebalance()
	}
	return nil
}

func shrinkCluster(c *cluster, f fault) func() {
	m := c.machine(f.target)
	id := c.operator.nodeID(m)
	if id == model.NoNode || !m.claim() || !c.operator.leave() || !c.operator.remove(id, m.becomeRemoved) {
		return nil
	}
	// Somebody starts it again. It must say no, for ever.
	m.off(false)
	m.on()
	c.until("refuse a removed node that returns", healBound, m.refused)
	return nil
}

// replaceMachine loses a machine with its disk for good, and has another take its
// place.
func replaceMachine(c *cluster, f fault) func() {
	dead := c.machine(f.target)
	id := c.operator.nodeID(dead)
	if id == model.NoNode || !dead.claim() {
		return nil
	}
	dead.powerOff(f.seed)
	dead.loseForGood()
	return func() {
		if c.operator.add(c.start()) {
			c.operator.remove(id, func() {})
		}
	}
}

// loseDisk loses the disk of a machine, which comes back with an empty one and joins
// under the same addresses.
func loseDisk(c *cluster, f fault) func() {
	m := c.machine(f.target)
	id := c.operator.nodeID(m)
	if id == model.NoNode || !m.claim() {
		return nil
	}
	m.powerOff(f.seed)
	m.loseDisk()
	return func() {
		m.on()
		if c.operator.add(m) {
			c.operator.remove(id, func() {})
		}
	}
}

func rebalance(c *cluster, _ fault) func() {
	c.operator.rebalance()
	return nil
}

func (o *operator) rebalance() {
	o.do("rebalance", func(ctx context.Context, url string) error {
		_, err := o.brokers(url).Rebalance(ctx, &adminv1.RebalanceRequest{})
		return err
	})
}

// passingTopic makes a topic and deletes it later, whoever is there at the time.
func passingTopic(c *cluster, f fault) func() {
	name := fmt.Sprintf("passing-%d", f.number)
	c.operator.createTopic(name, 3, map[string]string{metadata.KeySegmentBytes: "16384"})
	return func() { c.operator.deleteTopic(name) }
}
