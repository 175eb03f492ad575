//go:build promises

package promises

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/ister-mq/ister/cmd/internal/rig"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/setups"
)

// patience bounds every wait. It is generous, for busy machines.
const patience = 90 * time.Second

// cluster is three broker processes whose binary can be exchanged.
type cluster struct {
	*rig.Ister
	t      *testing.T
	binary string // the one that admin runs
}

// form starts a cluster for what a format level can store. From level 3 on it has a remote store of its own, and the
// HTTP port.
func form(t *testing.T, binary string, level int) *cluster {
	t.Helper()
	options := rig.Options{Dir: t.TempDir(), Binary: binary, Brokers: 3}
	if level >= 3 {
		options.Flags, options.Gateways.HTTP = []string{"--remote-store", t.TempDir()}, true
	}
	return start(t, options)
}

func start(t *testing.T, options rig.Options) *cluster {
	t.Helper()
	c := &cluster{Ister: must(rig.StartIster(t.Context(), options))(t), t: t, binary: options.Binary}
	t.Cleanup(func() {
		c.Close()
		if len(c.PIDs()) > 0 {
			t.Errorf("left running: %v", c.PIDs())
		}
	})
	return c
}

func (c *cluster) try(args ...string) (string, error) {
	endpoints := strings.Join(c.AdminAddresses(), ",")
	return output("", c.binary, slices.Concat([]string{"admin", "--endpoint", endpoints}, args)...)
}

// doneAlready matches the refusals that a change gets which has been made before.
var doneAlready = regexp.MustCompile(`\[((TOPIC|NAMESPACE|USER)_EXISTS|TOPIC_NOT_FOUND|INVALID_PARTITIONS)\]`)

// admin runs `ister admin` with the words of line, and again if a change of controller leaves its outcome unknown.
func (c *cluster) admin(line string) {
	c.t.Helper()
	var err error
	mayBeDone := false
	sleep.Within(patience, 100*time.Millisecond, func() bool {
		if _, err = c.try(strings.Fields(line)...); err == nil {
			return true
		}
		if mayBeDone && doneAlready.MatchString(err.Error()) {
			err = nil
			return true
		}
		mayBeDone = strings.Contains(err.Error(), "[OUTCOME_UNKNOWN]")
		return !mayBeDone
	})
	check(c.t, err)
}

// client returns a Kafka client that lives until the end of the test.
func (c *cluster) client(options ...kgo.Opt) *kgo.Client {
	c.t.Helper()
	usual := []kgo.Opt{
		kgo.SeedBrokers(c.Addresses()...),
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
	c.t.Helper()
	c.end(crash, names...)
	c.begin(binary, names...)
	c.binary = binary
	c.eventually("every replica is in sync", c.inSync)
}

func (c *cluster) end(crash bool, names ...string) {
	t := c.t
	t.Helper()
	for _, name := range names {
		if crash {
			check(t, c.Setup.Kill(t.Context(), name))
		} else {
			must(c.Setup.Stop(t.Context(), name, patience))(t)
		}
	}
}

// begin starts brokers that have ended. It does not wait until they serve.
func (c *cluster) begin(binary string, names ...string) {
	t := c.t
	t.Helper()
	for _, name := range names {
		check(t, c.Setup.(setups.Upgrader).Upgrade(t.Context(), name, binary))
		if exit := must(c.Setup.Start(t.Context(), name))(t); exit != nil {
			t.Fatalf("%s ended with %+v when %s opened its data", name, *exit, binary)
		}
	}
}

func (c *cluster) eventually(what string, attempt func(context.Context) error) {
	c.t.Helper()
	var err error
	if !sleep.Within(patience, 100*time.Millisecond, func() bool {
		ctx, cancel := context.WithTimeout(c.t.Context(), patience/3)
		defer cancel()
		err = attempt(ctx)
		return err == nil
	}) {
		c.t.Fatalf("not within %s: %s: %v", patience, what, err)
	}
}
