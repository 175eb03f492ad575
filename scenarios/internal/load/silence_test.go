package load

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// freezer is a network on which one broker accepts connections and reads nothing, as a stopped process does.
type freezer struct {
	kfake.VirtualNetwork
	port atomic.Value // of the frozen broker, as a string
}

func (f *freezer) dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := f.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return &freezableConn{Conn: conn, isFrozen: func() bool { return f.port.Load() == portOf(address) }}, nil
}

func portOf(address string) string { return address[strings.LastIndex(address, ":")+1:] }

type freezableConn struct {
	net.Conn
	isFrozen func() bool
}

func (c *freezableConn) Write(data []byte) (int, error) {
	if c.isFrozen() {
		return len(data), nil
	}
	n, err := c.Conn.Write(data)
	return n, asSocketError(err)
}

func (c *freezableConn) Read(data []byte) (int, error) {
	n, err := c.Conn.Read(data)
	return n, asSocketError(err)
}

func asSocketError(err error) error {
	if errors.Is(err, io.ErrClosedPipe) {
		return net.ErrClosed
	}
	return err
}

// frozenCase is a producer of one partition, whose leader is frozen between two records.
type frozenCase struct {
	leader int32
	// lookups are made before the freeze. They open connections, and advance the client's round of the brokers.
	lookups int
	// mend ends the outage, after a time.
	mend  func(*kfake.Cluster, *freezer) error
	after time.Duration
}

// gap is how long the second record takes, in virtual time.
func (c frozenCase) gap(t *testing.T) (gap time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		network := &freezer{}
		cluster := kfake.MustCluster(kfake.Ports(1001, 1002, 1003), kfake.ListenFn(network.Listen), kfake.SeedTopics(1, "orders"))
		defer cluster.Close()
		if err := cluster.MoveTopicPartition("orders", 0, c.leader); err != nil {
			t.Fatal(err)
		}
		bootstrap := Bootstrap{Addresses: cluster.ListenAddrs(), dial: network.dial}
		producer, err := kgo.NewClient(append(producerOptions(bootstrap), kgo.DefaultProduceTopic("orders"))...)
		if err != nil {
			t.Fatal(err)
		}
		defer producer.Close()
		produce := func() {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
			defer cancel()
			if err := producer.ProduceSync(ctx, kgo.KeyStringRecord("k", "v")).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		produce()
		for range c.lookups {
			if _, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), producer); err != nil {
				t.Fatal(err)
			}
		}

		network.port.Store(portOf(bootstrap.Addresses[c.leader]))
		time.AfterFunc(c.after, func() {
			if err := c.mend(cluster, network); err != nil {
				t.Error(err)
			}
		})
		began := time.Now()
		produce()
		gap = time.Since(began)
	})
	return gap
}

// requestTimeout is how long the load's producer waits for a produce response.
const requestTimeout = 10 * time.Second

func TestAProducerWaitsForAFrozenLeaderOnce(t *testing.T) {
	const failover = 2 * time.Second
	for leader := range int32(3) {
		for lookups := range 24 {
			moveOn := func(cluster *kfake.Cluster, _ *freezer) error {
				return cluster.MoveTopicPartition("orders", 0, (leader+1)%3)
			}
			gap := frozenCase{leader: leader, lookups: lookups, mend: moveOn, after: failover}.gap(t)
			if gap < failover || gap > requestTimeout+time.Second {
				t.Errorf("leader %d, %d lookups: the gap is %v, expected one timeout of at most %v", leader, lookups, gap, requestTimeout)
			}
		}
	}
}

func TestAProducerReturnsToALeaderThatThaws(t *testing.T) {
	thaw := func(_ *kfake.Cluster, network *freezer) error {
		network.port.Store("")
		return nil
	}
	for after := time.Second; after < time.Minute; after += 1700 * time.Millisecond {
		// This network drops what a frozen broker is sent, so the request under way has to time out.
		if gap := (frozenCase{mend: thaw, after: after}).gap(t); gap < after || gap > after+requestTimeout+2*time.Second {
			t.Errorf("frozen for %v: the gap is %v", after, gap)
		}
	}
}
