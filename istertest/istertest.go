// Package istertest starts a Kafka-compatible cluster for a Go test, and kills, restarts and cuts off its brokers.
//
//	func TestFailover(t *testing.T) {
//		cluster := istertest.Start(t, istertest.Brokers(3), istertest.Topic("orders", 6))
//		client := connect(cluster.Addrs())
//		cluster.Kill(t, cluster.Leader(t, "orders", 0))
//		...
//	}
//
// It needs nothing but Go, on Linux or macOS. Each broker is a process of the test binary itself, which this package's
// initialization turns into a broker before any test runs. Packages that are initialized earlier run their init
// functions in each broker, too; if that does harm, pass an ister binary with [Binary].
//
// Clusters have their own ports and directories, so tests may run in parallel. Brokers and their data never outlive the
// test process, even when it panics or is killed.
package istertest

import (
	"context"
	"crypto/tls"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/ister-mq/ister/internal/leaf/names"
	"github.com/ister-mq/ister/setups/devcluster"
)

// Option changes the cluster that [Start] or [New] starts.
type Option struct{ apply func(*devcluster.Options) }

// Brokers sets the number of brokers, 1 to 7. The default is 1. It takes 3 to keep serving after a broker is lost.
func Brokers(n int) Option { return Option{func(o *devcluster.Options) { o.Brokers = n }} }

// Topic creates a topic at the start, with a replica on each of up to three brokers.
func Topic(name string, partitions int) Option {
	return Option{func(o *devcluster.Options) {
		// The topic may already be in the list with settings, and must not keep the default number of partitions.
		i := slices.IndexFunc(o.Topics, func(t devcluster.Topic) bool {
			return names.KafkaTopic(t.Name) == names.KafkaTopic(name) && t.Partitions == 0
		})
		if i >= 0 {
			o.Topics[i].Partitions = partitions
		} else {
			o.Topics = append(o.Topics, devcluster.Topic{Name: name, Partitions: partitions})
		}
	}}
}

// TopicConfig gives a topic a setting, such as cleanup.policy, and creates it at the start.
func TopicConfig(name, key, value string) Option {
	return Option{func(o *devcluster.Options) { o.Topics = devcluster.WithConfig(o.Topics, name, key, value) }}
}

// Port fixes the Kafka port of broker 1, and the other brokers get the following ports. Tests that use it cannot run in
// parallel.
func Port(port int) Option { return Option{func(o *devcluster.Options) { o.Port = port }} }

// TLS makes Kafka clients use TLS: see [Cluster.TLSConfig].
func TLS() Option { return Option{func(o *devcluster.Options) { o.Security.TLS = true }} }

// TLSClientCert is [TLS] that also requires a client certificate.
func TLSClientCert() Option {
	return Option{func(o *devcluster.Options) { o.Security.ClientCertificate = true }}
}

// SASL makes Kafka clients log in, by "PLAIN", "SCRAM-SHA-256" or "SCRAM-SHA-512". The user may do everything.
func SASL(mechanism, user, password string) Option {
	return Option{func(o *devcluster.Options) {
		o.Security.Mechanism, o.Security.User, o.Security.Password = mechanism, user, password
	}}
}

// BrokerFlags gives each broker flags of `ister broker`, such as "--auto-create-topics=false".
func BrokerFlags(flags ...string) Option {
	return Option{func(o *devcluster.Options) { o.BrokerFlags = append(o.BrokerFlags, flags...) }}
}

// Binary runs the brokers with this ister binary, not with the test binary. A bare name is looked up in the PATH.
func Binary(path string) Option { return Option{func(o *devcluster.Options) { o.Binary = path }} }

// Cluster is a running cluster, whose brokers have the ids 1, 2 and so on. Its methods are safe for concurrent use. The
// methods that take a testing.TB stop the test with t.Fatal when they fail.
type Cluster struct{ cluster *devcluster.Cluster }

// Start returns a cluster in which clients can create topics, produce and join groups at once. It is stopped by
// t.Cleanup.
func Start(t testing.TB, options ...Option) *Cluster {
	t.Helper()
	c, err := New(t.Context(), options...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	return c
}

// New is [Start] without a test, for a cluster that TestMain shares between tests. The caller closes it. The context
// bounds only the start.
func New(ctx context.Context, options ...Option) (*Cluster, error) {
	o := devcluster.Options{Brokers: 1, Port: devcluster.AnyPort, CanCutOff: true}
	o.Gateways.SchemaRegistry = true
	for _, option := range options {
		if option.apply != nil {
			option.apply(&o)
		}
	}
	var err error
	if o.Binary == "" {
		err = useOwnBinary(&o)
	} else {
		o.Binary, err = exec.LookPath(o.Binary)
	}
	if err != nil {
		return nil, wrap(err)
	}
	cluster, err := devcluster.Start(ctx, o)
	if err != nil {
		return nil, wrap(err)
	}
	return &Cluster{cluster}, nil
}

// Close stops the brokers and deletes their data. It may be called again.
func (c *Cluster) Close() error { return wrap(c.cluster.Close()) }

// Addrs returns the brokers' Kafka addresses as host:port, with broker 1 first. They never change.
func (c *Cluster) Addrs() []string { return c.cluster.Addrs() }

// BootstrapServers returns [Cluster.Addrs] separated by commas, as bootstrap.servers wants them.
func (c *Cluster) BootstrapServers() string { return strings.Join(c.Addrs(), ",") }

// AdminAddr returns the address of broker 1's admin API.
func (c *Cluster) AdminAddr() string { return c.cluster.Brokers()[0].Admin }

// SchemaRegistryURL returns the URL of broker 1's schema registry.
func (c *Cluster) SchemaRegistryURL() string {
	return "http://" + c.cluster.Brokers()[0].Gateways.SchemaRegistry
}

// TLSConfig returns a client's configuration, with its certificate if one is required. It is nil without [TLS].
func (c *Cluster) TLSConfig() *tls.Config { return c.cluster.Guard().ClientTLS() }

// Environ returns the addresses and the security settings as NAME=VALUE, for a program that the test starts.
func (c *Cluster) Environ() []string {
	env := []string{"KAFKA_BOOTSTRAP_SERVERS=" + c.BootstrapServers(), "SCHEMA_REGISTRY_URL=" + c.SchemaRegistryURL()}
	for _, s := range c.cluster.Settings() {
		env = append(env, s.Variable()+"="+s.Value)
	}
	return env
}

// CreateTopic creates a topic, and returns once each partition has a leader. An existing topic with the same number of
// partitions is left as it is.
func (c *Cluster) CreateTopic(t testing.TB, name string, partitions int) {
	t.Helper()
	must(t, c.cluster.CreateTopic(context.Background(), devcluster.Topic{Name: name, Partitions: partitions}))
}

// Leader returns the id of a partition's leader. While the leader is a killed or cut-off broker, it waits for the
// failover.
func (c *Cluster) Leader(t testing.TB, topic string, partition int) int {
	t.Helper()
	id, err := c.cluster.Leader(context.Background(), topic, partition)
	must(t, err)
	return id
}

// Kill ends a broker with SIGKILL, and returns once it is dead.
func (c *Cluster) Kill(t testing.TB, broker int) {
	t.Helper()
	must(t, c.cluster.Kill(context.Background(), broker))
}

// Restart starts a broker again on its data and ports; a running broker is stopped cleanly first. If a majority of the
// brokers is reachable then, it waits until they are ready.
func (c *Cluster) Restart(t testing.TB, broker int) {
	t.Helper()
	must(t, c.cluster.Restart(context.Background(), broker))
}

// CutOff stalls all traffic between a broker and both Kafka clients and other brokers, as a network partition does.
// Connections are neither refused nor reset.
func (c *Cluster) CutOff(t testing.TB, broker int) {
	t.Helper()
	must(t, c.cluster.CutOff(context.Background(), broker))
}

// Heal ends [Cluster.CutOff], and waits as [Cluster.Restart] does.
func (c *Cluster) Heal(t testing.TB, broker int) {
	t.Helper()
	must(t, c.cluster.Heal(context.Background(), broker))
}

// must ends the test after an error. Its callers do not use t.Context, which is done before cleanup functions run: a
// test may well heal a shared cluster in a cleanup function.
func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(wrap(err))
	}
}

func wrap(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("istertest: %w", err)
}
