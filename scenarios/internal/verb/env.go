package verb

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/kafkalogin"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/history"
	"github.com/ister-mq/ister/scenarios/internal/load"
	"github.com/ister-mq/ister/setups"
	"github.com/ister-mq/ister/setups/apachekafka"
)

// Env is what the verbs of one run work on.
type Env struct {
	RunID   string
	Seed    int64
	Dir     string // of the run
	Brokers int    // how many form the cluster
	// Topics are those that the steps of this run create, as Kafka clients name
	// them, as far as their names are known before.
	Topics   []string
	Cluster  setups.Cluster
	Recorder *history.Recorder
	TLS      *tls.Config // of clients; nil: the brokers speak no TLS
	Token    string      // by which clients log in; "": they do not, or by their certificate
	// Given is the rest of that login: whether it may go without TLS, and the file that renews its token.
	Given client.Options
	// KafkaLogin, when not nil, is how Kafka clients log in, in place of TLS and Token.
	KafkaLogin *kafkalogin.Login
	// UpgradeBinary is the build to upgrade to; "" has the setup find one.
	UpgradeBinary string
	// Versions tells what ran, in the run's record. May be nil.
	Versions map[string]string
	// SlowsStore says that a step slows the remote store, which then has to be an S3 server behind a proxy.
	SlowsStore bool
	// Say reports progress within a step, in one short line.
	Say func(string)

	Timetable Timetable

	turn    sync.Mutex // held for each call to the setup; see inTurn
	faults  faults
	exits   exits
	changes changeBook
	epochs  *epochWatch // nil: not watched

	// cluster.start, which runs alone, sets these.
	hasStarted    bool
	mayHaveHealed func(node int32) bool   // a fork before the run; nil: none has
	remote        map[string]remoteBroker // by name
	firstPings    map[string]error        // of the remote brokers, by name

	apache  *apachekafka.Cluster      // nil until kafka.start
	inKafka map[string]load.Bootstrap // guarded by mu: of the loads whose clients use apache, by id

	mu        sync.Mutex
	loads     []*load.Load            // guarded by mu, in order of their start
	armed     []*load.Load            // guarded by mu: released when the next disturbance begins
	admin     *client.Client          // guarded by mu
	adminFor  string                  // guarded by mu: the endpoints of admin
	names     map[int64]string        // guarded by mu: broker name by node id
	nodeIDs   map[string]int64        // guarded by mu: the reverse
	formerIDs map[string]int64        // guarded by mu: nodeIDs that were forgotten
	racks     []string                // guarded by mu: of the brokers in turn
	ownRacks  map[string]string       // guarded by mu: by broker, in place of racks
	victims   map[role][][]string     // guarded by mu: the brokers that each fault found in a role, oldest first
	held      map[string][]heldRole   // guarded by mu: the same by the id of the fault's record
	wiped     []int64                 // guarded by mu: the node ids of the brokers that have lost their data
	layouts   map[string]topicLayout  // guarded by mu: as last seen, by Kafka name
	deletions int                     // guarded by mu: the steps that have deleted topics
	captures  int                     // guarded by mu
	streams   map[string]*load.Stream // guarded by mu, by id
	groups    []*load.Group           // guarded by mu, in order of their start
	transfers []*load.Transfers       // guarded by mu, in order of their start
	builds    *builds                 // guarded by mu; nil until build.find
	shapes    map[string]load.Shape   // guarded by mu: of the traffic of mirrors, by topic
	leftovers []string                // guarded by mu: what could not be removed
	resources []resource              // guarded by mu, in order of their first use

	removers  removers
	rootLogin atomic.Pointer[string] // from access.close until access.open
}

func (e *Env) leave(what string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.leftovers = append(e.leftovers, what)
}

// Leftovers lists what steps have made outside the cluster, and Close could not remove.
func (e *Env) Leftovers() []string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Clone(e.leftovers)
}

// BeginDisturbance records that the step disturbs the cluster from now on, and lets the loads go on that wait for
// that. It returns when every running load has a record under way. A kill may take less time than lies between two
// records, and would otherwise meet a send only by chance. The handle is the recorder's.
func (e *Env) BeginDisturbance(ctx context.Context, use, detail string) (handle int, err error) {
	handle = e.Recorder.BeginDisturbance(stepOf(ctx), use, detail)
	e.mu.Lock()
	armed, loads := e.armed, slices.Clone(e.loads)
	e.armed = nil
	e.mu.Unlock()
	for _, l := range armed {
		err = errors.Join(err, l.Release(ctx))
	}
	for _, l := range loads {
		err = errors.Join(err, l.SendNow(ctx))
	}
	return handle, err
}

// OweSends has the loads send another record to each partition that a step was aimed at, even if they stop at once.
func (e *Env) OweSends(aim Aim) {
	for _, l := range e.allLoads() {
		for _, slot := range aim.Partitions {
			l.Owe(slot)
		}
	}
}

// EnvironmentError is a failure of the machine or the start of the cluster, not
// of what the scenario tests.
type EnvironmentError struct{ Err error }

// Error implements error.
func (e *EnvironmentError) Error() string { return e.Err.Error() }

// Unwrap gives the cause.
func (e *EnvironmentError) Unwrap() error { return e.Err }

// Close ends the faults, the loads and Apache Kafka.
func (e *Env) Close() {
	e.closeResources()
	if e.epochs != nil {
		e.epochs.close()
		e.epochs = nil
	}
	e.undoFaults()
	e.mu.Lock()
	loads, admin, groups, transfers := e.loads, e.admin, e.groups, e.transfers
	e.loads, e.admin, e.groups, e.transfers = nil, nil, nil, nil
	e.mu.Unlock()
	for _, g := range groups {
		g.Close()
	}
	for _, t := range transfers {
		t.Close()
	}
	for _, l := range loads {
		l.Close()
	}
	if admin != nil {
		admin.Close()
	}
	if e.apache != nil {
		e.apache.Close()
	}
}

// Admin is a client for the brokers that run. One that is frozen or cut off
// answers late, or with what it last knew, so it is asked only when no other runs.
func (e *Env) Admin() (*client.Client, error) {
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
func (e *Env) adminEndpoints(name string) ([]string, error) {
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

// withAdmin makes a verb of a function that works with the client that Admin gives at its start.
func withAdmin[In, Out any](
	run func(context.Context, *Env, *client.Client, In) (Out, error),
) func(context.Context, *Env, In) (Out, error) {
	return func(ctx context.Context, env *Env, in In) (out Out, err error) {
		admin, err := env.Admin()
		if err != nil {
			return out, err
		}
		return run(ctx, env, admin, in)
	}
}

// running lists the brokers whose processes run.
func (e *Env) running() []setups.Broker {
	return xslices.Filter(e.Cluster.Brokers(), func(b setups.Broker) bool { return b.Running })
}

// addresses lists one address of each broker that runs and has it. The hindered ones are frozen or cut off.
func (e *Env) addresses(of func(setups.Broker) string) (free, hindered []string) {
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
func (e *Env) adminAddresses() []string {
	serving := xslices.Filter(e.running(), func(b setups.Broker) bool { return b.Admin != "" })
	return xslices.Map(serving, func(b setups.Broker) string { return b.Admin })
}

func (e *Env) newAdmin(endpoints []string) (*client.Client, error) {
	return client.New(e.adminOptions(endpoints))
}

// Login is how the run logs in to the admin API.
func (e *Env) Login() client.Options { return e.Given.Login(e.TLS, e.Token) }

func (e *Env) adminOptions(endpoints []string) client.Options {
	options := e.Login()
	options.Endpoints, options.Actor = endpoints, "scenario:"+e.RunID
	options.UnreachableFor, options.RetryFor, options.RepeatFor = 5*time.Second, 15*time.Second, 30*time.Second
	return options
}

// AdminOf is a client for one broker alone.
func (e *Env) AdminOf(name string) (*client.Client, error) {
	b, err := e.broker(name)
	if err != nil {
		return nil, err
	}
	return e.newAdmin([]string{b.Admin})
}

func (e *Env) broker(name string) (setups.Broker, error) {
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
func (e *Env) bootstrap() load.Bootstrap {
	addresses, hindered := e.addresses(func(b setups.Broker) string { return b.Kafka })
	if l := e.KafkaLogin; l != nil {
		return load.Bootstrap{Addresses: append(addresses, hindered...), TLS: l.TLS, CommonName: l.CommonName, SASL: l.SASL}
	}
	return load.Bootstrap{Addresses: append(addresses, hindered...), TLS: e.TLS, Token: e.Token, Given: e.Given}
}

// learn notes that a broker has a node id.
func (e *Env) learn(name string, id int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.names == nil {
		e.names, e.nodeIDs = map[int64]string{}, map[string]int64{}
	}
	e.names[id], e.nodeIDs[name] = name, id
}

// forgetNodes has the brokers asked again: without their data they get other ids.
func (e *Env) forgetNodes() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.formerIDs == nil {
		e.formerIDs = map[string]int64{}
	}
	maps.Copy(e.formerIDs, e.nodeIDs)
	e.names, e.nodeIDs = nil, nil
}

// nodeID asks a broker for its node id, once. One that does not run has the id that it last had.
func (e *Env) nodeID(ctx context.Context, name string) (int64, error) {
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
func (e *Env) brokerOf(ctx context.Context, id int64) (string, error) {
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
func (e *Env) NameOf(id int64) (string, bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	name, ok := e.names[id]
	return name, ok
}

// label names a node for people: "b4" where known, else "node 4".
func (e *Env) label(id int64) string {
	if name, ok := e.NameOf(id); ok {
		return name
	}
	return fmt.Sprintf("node %d", id)
}

func (e *Env) addLoad(l *load.Load) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.loads = append(e.loads, l)
}

// poll repeats a look until it says done, fails for good, or ctx ends; then the
// last reason is told.
func poll(ctx context.Context, every time.Duration, look func() (done bool, waitingFor string, err error)) error {
	return sleep.Until(ctx, every, func() (string, error) {
		done, waitingFor, err := look()
		if done {
			return "", err
		}
		return cmp.Or(waitingFor, "it is not done"), err
	})
}

// late adds to an error that the time was up, if it was: on a busy machine such a failure
// proves nothing.
func late(ctx context.Context, err error) error {
	if ctx.Err() == nil {
		return err
	}
	return fmt.Errorf("%w: %w", err, ctx.Err())
}
