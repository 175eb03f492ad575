package devcluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ister-mq/ister/internal/clientauth"
	"github.com/ister-mq/ister/setups"
	"github.com/ister-mq/ister/setups/fault"
	"github.com/ister-mq/ister/setups/process"
)

const (
	// BrokersMax bounds a cluster: all of its brokers are voters.
	BrokersMax = 7
	// waitMax bounds each call. Only a broken or overloaded machine comes near it.
	waitMax = time.Minute
	// startMax allows for a broker that waits a minute, since another program now has the port of its previous start.
	startMax = time.Minute + waitMax
)

// ownFlags are the flags of `ister broker` that decide where a broker is and whom it joins.
var ownFlags = []string{
	"data-dir", "broker-addr", "admin-addr", "raft-addr", "prom-exporter", "advertised-broker-addr",
	"advertised-admin-addr", "advertised-raft-addr", "seed-nodes", "node-id", "join", "auto-join", "secure",
	"schema-registry-addr", "http-addr", "mqtt-addr", "mqtt-rules",
}

// Options describe a cluster.
type Options struct {
	// Binary is run as `Binary broker FLAGS`.
	Binary string
	// Brokers is 1 to BrokersMax.
	Brokers int
	// DataDir is kept after Close, and a later cluster continues on it. If it is "", a temporary directory is used.
	DataDir string
	// Port is the Kafka port of broker 1, and the other brokers get the following ports. It may also be AnyPort or
	// UsualPort.
	Port int
	// Topics are created unless they exist.
	Topics []Topic
	// BrokerFlags are further flags of `ister broker`.
	BrokerFlags []string
	// Gateways are the optional ports of every broker.
	Gateways setups.GatewayChoice
	// CanCutOff routes Kafka and node-to-node traffic through proxies in this process, which CutOff needs.
	CanCutOff bool
	// Security is what Kafka clients must do. Refused, which may be nil, is called once for each distinct mistake that
	// a client makes.
	Security clientauth.Options
	Refused  func(string)
	// Adjust may change a broker's command before each start.
	Adjust func(*exec.Cmd)
}

// UsageError is a mistake in the options, as opposed to a failure of the machine or a broker.
type UsageError struct{ error }

func usagef(format string, args ...any) error { return UsageError{fmt.Errorf(format, args...)} }

func (o Options) check() error {
	if runtime.GOOS == "windows" {
		return usagef("brokers run on Linux and macOS, not on Windows: use WSL")
	}
	if o.Brokers < 1 || o.Brokers > BrokersMax {
		return usagef("got %d brokers, expected 1 to %d", o.Brokers, BrokersMax)
	}
	if err := o.Security.Check(); err != nil {
		return usagef("SASL: %w", err)
	}
	for _, flag := range o.BrokerFlags {
		if name, _, _ := strings.Cut(flag, "="); strings.HasPrefix(name, "--") && slices.Contains(ownFlags, name[2:]) {
			return usagef("the broker flag %s is set by the cluster itself: drop it, or run `ister broker`", name)
		}
	}
	return nil
}

// hasProxies reports that clients reach the brokers through this process.
func (o Options) hasProxies() bool { return o.CanCutOff || o.Security.IsSecured() }

// Broker is one broker. Its addresses stay the same over restarts.
type Broker struct {
	ID       int             `json:"id"` // its node id, from 1
	Kafka    string          `json:"kafka"`
	Admin    string          `json:"admin"`
	Gateways setups.Gateways `json:"gateways,omitzero"`
	LogFile  string          `json:"log_file"`
	PID      int             `json:"pid"` // 0 while it does not run
}

// Cluster is a running cluster. Any goroutine may call its methods; the methods that change it run one at a time.
type Cluster struct {
	options  Options
	dir      string
	ports    setups.Ports
	setup    setups.Cluster
	release  func()        // ends the watchdog, which removes a temporary directory
	clients  fault.Network // between Kafka clients and brokers
	security security

	mu      sync.Mutex
	members []*member // in the order of their ids; the slice is fixed, its elements are guarded by mu
}

// member is what the setup does not know of a broker.
type member struct {
	name        string
	place       process.Place
	proxy       *fault.Proxy // in front of its Kafka port; nil while it is killed, or without proxies
	behindProxy string       // where that leads
	isCutOff    bool
}

// Start returns once clients can create a topic, produce and join a group. The context bounds only the start.
func Start(ctx context.Context, options Options) (*Cluster, error) {
	if err := options.check(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, startMax)
	defer cancel()
	c := &Cluster{options: options}
	if err := c.start(ctx); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

func (c *Cluster) start(ctx context.Context) (err error) {
	if err := c.placeMembers(); err != nil {
		return err
	}
	scratch := ""
	if c.options.DataDir != "" {
		c.dir, err = openDataDir(c.options.DataDir, c.options.Brokers)
	} else if scratch, err = os.MkdirTemp("", "ister-dev-"); err == nil {
		c.dir, err = filepath.Abs(scratch)
	}
	if err != nil {
		return err
	}
	setup := fault.Setup{Setup: process.Setup{NoDigest: true}}
	if c.setup, err = setup.New(ctx, setups.Options{Dir: c.dir, Binary: c.options.Binary}); err != nil {
		return err
	}
	if c.release, err = process.Tie(c.setup, scratch); err != nil {
		return err
	}
	if err := c.secure(); err != nil {
		return err
	}
	if err := c.configure(); err != nil {
		return err
	}
	if _, err := c.setup.Form(ctx, len(c.members)); err != nil {
		return err
	}
	for _, m := range c.members {
		if err := c.openProxy(m); err != nil {
			return err
		}
	}
	return c.prepare(ctx)
}

func (c *Cluster) configure() error {
	placer, _ := setups.As[process.Placer](c.setup)
	placer.Place(func(name string) (process.Place, error) {
		return c.members[slices.IndexFunc(c.members, func(m *member) bool { return m.name == name })].place, nil
	})
	// The setup would allow clients from other machines, but these brokers keep the default and do not. A group's first
	// member need not wait for more members. The caller's flags come last, and so take precedence.
	flagged, _ := setups.As[process.Flagged](c.setup)
	flagged.SetFlags(append([]string{"--insecure=false", "--new-cluster", "--group-initial-delay=0s"},
		c.options.BrokerFlags...)...)
	opener, _ := setups.As[setups.GatewayOpener](c.setup)
	opener.OpenGateways(c.options.Gateways)
	limiter, _ := setups.As[setups.Limiter](c.setup)
	return limiter.Limit(setups.Limits{Links: c.options.CanCutOff})
}

// Dir holds the brokers' data and logs.
func (c *Cluster) Dir() string { return c.dir }

// Brokers lists all brokers by id, whether they run or not.
func (c *Cluster) Brokers() []Broker {
	var brokers []Broker
	for i, b := range c.setup.Brokers() {
		brokers = append(brokers, Broker{
			ID: i + 1, Kafka: b.Kafka, Admin: b.Admin, Gateways: b.Gateways,
			LogFile: filepath.Join(c.dir, b.LogFile), PID: b.PID,
		})
	}
	return brokers
}

// Addrs are the Kafka addresses of all brokers by id.
func (c *Cluster) Addrs() []string {
	var addresses []string
	for _, b := range c.Brokers() {
		addresses = append(addresses, b.Kafka)
	}
	return addresses
}

// Close stops all brokers, and removes their data unless it is kept. It may be called again.
func (c *Cluster) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.ports.Close()
	var errs []error
	for _, m := range c.members {
		errs = append(errs, m.closeProxy())
	}
	c.security.close()
	isTemporary := c.options.DataDir == ""
	if c.setup != nil {
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		if isTemporary {
			cancel() // No grace period: nobody needs the logs flushed.
		}
		if left := c.setup.Close(ctx); len(left) > 0 {
			errs = append(errs, fmt.Errorf("could not stop %s", strings.Join(left, ", ")))
		}
	}
	if c.release != nil {
		c.release()
		c.release = nil
	}
	if isTemporary && c.dir != "" {
		errs = append(errs, os.RemoveAll(c.dir))
	}
	return errors.Join(errs...)
}
