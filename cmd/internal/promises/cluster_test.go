//go:build promises

package promises

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/setups"
	"github.com/ister-mq/ister/setups/process"
)

// patience bounds every wait. It is generous, for busy machines.
const patience = 90 * time.Second

// cluster is three broker processes whose binary can be exchanged.
type cluster struct {
	setups.Cluster
	t      *testing.T
	binary string // the one that admin runs
}

// form starts a cluster for what a format level can store. From level 3 on it has a remote store of its own, and the
// HTTP port.
func form(t *testing.T, binary string, level int) *cluster {
	t.Helper()
	options := setups.Options{Dir: t.TempDir(), CacheDir: t.TempDir(), Binary: binary}
	c := &cluster{Cluster: must(process.Setup{}.New(t.Context(), options))(t), t: t, binary: binary}
	if level >= 3 {
		c.Cluster.(setups.StoreUser).UseStore(setups.RemoteStore{Location: t.TempDir()})
		c.Cluster.(setups.GatewayOpener).OpenGateways(setups.GatewayChoice{HTTP: true})
	}
	t.Cleanup(func() {
		if left := c.Close(context.Background()); len(left) > 0 {
			t.Errorf("left running: %v", left)
		}
	})
	must(c.Form(t.Context(), 3))(t)
	return c
}

func (c *cluster) try(args ...string) (string, error) {
	var endpoints []string
	for _, b := range c.Brokers() {
		endpoints = append(endpoints, b.Admin)
	}
	return output("", c.binary, slices.Concat([]string{"admin", "--endpoint", strings.Join(endpoints, ",")}, args)...)
}

// admin runs `ister admin` with the words of line.
func (c *cluster) admin(line string) string {
	c.t.Helper()
	return must(c.try(strings.Fields(line)...))(c.t)
}

// client returns a Kafka client that lives until the end of the test.
func (c *cluster) client(options ...kgo.Opt) *kgo.Client {
	c.t.Helper()
	var seeds []string
	for _, b := range c.Brokers() {
		seeds = append(seeds, b.Kafka)
	}
	usual := []kgo.Opt{
		kgo.SeedBrokers(seeds...),
		kgo.MetadataMinAge(100 * time.Millisecond),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.RecordDeliveryTimeout(patience),
	}
	client := must(kgo.NewClient(append(usual, options...)...))(c.t)
	c.t.Cleanup(client.Close)
	return client
}

// exchange ends the named brokers together, in order or by SIGKILL, and starts them with another binary.
func (c *cluster) exchange(binary string, crash bool, names ...string) {
	t := c.t
	t.Helper()
	for _, name := range names {
		if crash {
			check(t, c.Kill(t.Context(), name))
		} else {
			must(c.Stop(t.Context(), name, patience))(t)
		}
	}
	for _, name := range names {
		check(t, c.Cluster.(setups.Upgrader).Upgrade(t.Context(), name, binary))
		if exit := must(c.Start(t.Context(), name))(t); exit != nil {
			t.Fatalf("%s ended with %+v when %s opened its data", name, *exit, binary)
		}
	}
	c.binary = binary
	c.eventually("every replica is in sync", c.inSync)
}

func (c *cluster) eventually(what string, attempt func(context.Context) error) {
	c.t.Helper()
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.Now().Add(patience); ; <-tick.C {
		ctx, cancel := context.WithTimeout(c.t.Context(), patience/3)
		err := attempt(ctx)
		cancel()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			c.t.Fatalf("not within %s: %s: %v", patience, what, err)
		}
	}
}
