package verb

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/load"
	"github.com/ister-mq/ister/setups"
)

// ClusterEnv knows the brokers of a run, and has the clients that reach them. Every other part includes it.
type ClusterEnv struct {
	Config

	faults     faults                 // that last now; a broker that has one is asked last
	epochs     *epochWatch            // nil: not watched
	hasStarted bool                   // cluster.start, which runs alone, sets it
	rootLogin  atomic.Pointer[string] // from access.close until access.open

	mu        sync.Mutex
	admin     *client.Client         // guarded by mu
	adminFor  string                 // guarded by mu: the endpoints of admin
	names     map[int64]string       // guarded by mu: broker name by node id
	nodeIDs   map[string]int64       // guarded by mu: the reverse
	formerIDs map[string]int64       // guarded by mu: nodeIDs that were forgotten
	racks     []string               // guarded by mu: of the brokers in turn
	ownRacks  map[string]string      // guarded by mu: by broker, in place of racks
	wiped     []int64                // guarded by mu: the node ids of the brokers that have lost their data
	layouts   map[string]topicLayout // guarded by mu: as last seen, by Kafka name
	captures  int                    // guarded by mu
	builds    *builds                // guarded by mu; nil until build.find
	leftovers []string               // guarded by mu: what could not be removed
	resources []resource             // guarded by mu, in order of their first use
}

func (e *ClusterEnv) closeAdmin() {
	e.mu.Lock()
	admin := e.admin
	e.admin = nil
	e.mu.Unlock()
	if admin != nil {
		admin.Close()
	}
}

func (e *ClusterEnv) leave(what string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.leftovers = append(e.leftovers, what)
}

// Leftovers lists what steps have made outside the cluster, and Close could not remove.
func (e *ClusterEnv) Leftovers() []string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Clone(e.leftovers)
}

// Admin is a client for the brokers that run. One that is frozen or cut off
// answers late, or with what it last knew, so it is asked only when no other runs.
func (e *ClusterEnv) Admin() (*client.Client, error) {
	endpoints, err := e.adminEndpoints("")
	if err != nil {
		return nil, err
	}
	key := strings.Join(endpoints, ",")
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.admin != nil && e.adminFor == key {
		return e.admin, nil
	}
	c, err := e.newAdmin(endpoints)
	if err != nil {
		return nil, err
	}
	if e.admin != nil {
		e.admin.Close()
	}
	e.admin, e.adminFor = c, key
	return c, nil
}

// adminEndpoints are the admin addresses that Admin asks, or with a name that broker's.
func (e *ClusterEnv) adminEndpoints(name string) ([]string, error) {
	if name != "" {
		b, err := e.broker(name)
		return []string{b.Admin}, err
	}
	endpoints, hindered := e.addresses(func(b setups.Broker) string { return b.Admin })
	if len(endpoints) == 0 {
		endpoints = hindered
	}
	if len(endpoints) == 0 {
		return nil, errors.New("no broker that runs has an admin API")
	}
	return endpoints, nil
}

// running lists the brokers whose processes run.
func (e *ClusterEnv) running() []setups.Broker {
	return xslices.Filter(e.Cluster.Brokers(), func(b setups.Broker) bool { return b.Running })
}

// addresses lists one address of each broker that runs and has it. The hindered ones are frozen or cut off.
func (e *ClusterEnv) addresses(of func(setups.Broker) string) (free, hindered []string) {
	for _, b := range e.running() {
		switch address := of(b); {
		case address == "":
		case e.faults.has(b.Name, faultCut, faultPause, faultConnections):
			hindered = append(hindered, address)
		default:
			free = append(free, address)
		}
	}
	return free, hindered
}

// adminAddresses lists the admin APIs of the brokers that run.
func (e *ClusterEnv) adminAddresses() []string {
	serving := xslices.Filter(e.running(), func(b setups.Broker) bool { return b.Admin != "" })
	return xslices.Map(serving, func(b setups.Broker) string { return b.Admin })
}

func (e *ClusterEnv) newAdmin(endpoints []string) (*client.Client, error) {
	return client.New(e.adminOptions(endpoints))
}

// Login is how the run logs in to the admin API.
func (e *ClusterEnv) Login() client.Options { return e.Given.Login(e.TLS, e.Token) }

func (e *ClusterEnv) adminOptions(endpoints []string) client.Options {
	options := e.Login()
	options.Endpoints, options.Actor = endpoints, "scenario:"+e.RunID
	options.UnreachableFor, options.RetryFor, options.RepeatFor = 5*time.Second, 15*time.Second, 30*time.Second
	return options
}

// AdminOf is a client for one broker alone.
func (e *ClusterEnv) AdminOf(name string) (*client.Client, error) {
	b, err := e.broker(name)
	if err != nil {
		return nil, err
	}
	return e.newAdmin([]string{b.Admin})
}

func (e *ClusterEnv) broker(name string) (setups.Broker, error) {
	var names []string
	for _, b := range e.Cluster.Brokers() {
		if b.Name == name {
			return b, nil
		}
		names = append(names, b.Name)
	}
	return setups.Broker{}, fmt.Errorf("no broker is called %s (there are %s)", name, strings.Join(names, ", "))
}

// bootstrap has the Kafka addresses of the brokers that run, those that are
// not hindered first.
func (e *ClusterEnv) bootstrap() load.Bootstrap {
	addresses, hindered := e.addresses(func(b setups.Broker) string { return b.Kafka })
	addresses = append(addresses, hindered...)
	if l := e.KafkaLogin; l != nil {
		return load.Bootstrap{Addresses: addresses, TLS: l.TLS, CommonName: l.CommonName, SASL: l.SASL}
	}
	return load.Bootstrap{Addresses: addresses, TLS: e.TLS, Token: e.Token, Given: e.Given}
}

// learn notes that a broker has a node id.
func (e *ClusterEnv) learn(name string, id int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.names == nil {
		e.names, e.nodeIDs = map[int64]string{}, map[string]int64{}
	}
	e.names[id], e.nodeIDs[name] = name, id
}

// forgetNodes has the brokers asked again: without their data they get other ids.
func (e *ClusterEnv) forgetNodes() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.formerIDs == nil {
		e.formerIDs = map[string]int64{}
	}
	maps.Copy(e.formerIDs, e.nodeIDs)
	e.names, e.nodeIDs = nil, nil
}

// nodeID asks a broker for its node id, once. One that does not run has the id that it last had.
func (e *ClusterEnv) nodeID(ctx context.Context, name string) (int64, error) {
	e.mu.Lock()
	id, known := e.nodeIDs[name]
	former := e.formerIDs[name]
	e.mu.Unlock()
	if known {
		return id, nil
	}
	if former != 0 && !e.runs(name) {
		return former, nil
	}
	admin, err := e.AdminOf(name)
	if err != nil {
		return 0, err
	}
	defer admin.Close()
	info, err := admin.NodeInfo(ctx)
	if err != nil {
		return 0, fmt.Errorf("ask %s for its node id: %w", name, err)
	}
	if info.Node == 0 {
		return 0, fmt.Errorf("%s is not a member yet", name)
	}
	e.learn(name, int64(info.Node))
	return int64(info.Node), nil
}

// brokerOf finds the broker with a node id.
func (e *ClusterEnv) brokerOf(ctx context.Context, id int64) (string, error) {
	e.mu.Lock()
	name, known := e.names[id]
	e.mu.Unlock()
	if known {
		return name, nil
	}
	for _, b := range e.running() {
		if got, err := e.nodeID(ctx, b.Name); err == nil && got == id {
			return b.Name, nil
		}
	}
	return "", fmt.Errorf("no broker of this run has node id %d", id)
}

// NameOf is the name of the broker with a node id, as far as a step has learned
// it.
func (e *ClusterEnv) NameOf(id int64) (string, bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	name, ok := e.names[id]
	return name, ok
}

// label names a node for people: "b4" where known, else "node 4".
func (e *ClusterEnv) label(id int64) string {
	if name, ok := e.NameOf(id); ok {
		return name
	}
	return fmt.Sprintf("node %d", id)
}
