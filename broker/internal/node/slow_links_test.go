package node

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/internal/leaf/sleep"
)

// slowLinks says which links are slow, by the controller's node and the two others.
var slowLinks = map[string]func(controller, a, b *virtualNode) [][2]*virtualNode{
	"one broker":     func(c, a, b *virtualNode) [][2]*virtualNode { return [][2]*virtualNode{{a, c}, {a, b}} },
	"the controller": func(c, a, b *virtualNode) [][2]*virtualNode { return [][2]*virtualNode{{c, a}, {c, b}} },
	"the survivors":  func(_, a, b *virtualNode) [][2]*virtualNode { return [][2]*virtualNode{{a, b}} },
	"all":            func(c, a, b *virtualNode) [][2]*virtualNode { return [][2]*virtualNode{{c, a}, {c, b}, {a, b}} },
}

// With a majority and min ISR up and connected, however slowly, writes resume within 10 s and 40 round trips.
func TestWritesResumeOverSlowLinks(t *testing.T) {
	for _, c := range []struct {
		slow     string
		delay    time.Duration // in each direction
		isSilent bool          // the controller's machine answers nothing, as after a power cut
	}{
		{"one broker", 300 * time.Millisecond, false},
		{"one broker", time.Second, true},
		{"one broker", 2 * time.Second, true},
		{"the controller", 700 * time.Millisecond, false},
		{"the survivors", 150 * time.Millisecond, true},
		{"all", 300 * time.Millisecond, true},
		{"all", 2 * time.Second, false},
		{"all", 5 * time.Second, false},
	} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			inVirtualTime(t, nil, func(cluster *virtualCluster) {
				bound := 10*time.Second + 40*2*c.delay
				first := cluster.controller()
				rest := cluster.others(first)
				for _, link := range slowLinks[c.slow](first, rest[0], rest[1]) {
					cluster.network.Slow(link[0].host, link[1].host, c.delay)
					cluster.network.Slow(link[1].host, link[0].host, c.delay)
				}
				// Whichever node the slow links get fenced is fenced within this time.
				for settled := time.Now().Add(5*time.Second + 10*c.delay); time.Now().Before(settled); {
					cluster.writeWithin(bound, "as the links turn slow")
					cluster.wait(100 * time.Millisecond)
				}
				cluster.writeWithin(bound, "on slow links")

				dead := cluster.controller()
				if c.isSilent {
					dead.machine.PowerOff()
				}
				dead.kill()
				cluster.writeWithin(bound, "after the controller's death")
				cluster.awaitReady(cluster.others(dead)...) // which takes a lease
			})
		})
	}
}

// writeWithin has a new idempotent producer write to every partition of the topic "orders".
func (c *virtualCluster) writeWithin(bound time.Duration, when string) {
	c.t.Helper()
	began := time.Now()
	ctx, cancel := context.WithTimeout(c.t.Context(), bound)
	defer cancel()
	producer := &record.Producer{ID: model.ProducerID(began.UnixMilli())}
	batch := record.Build(record.BuildOptions{Producer: producer}, record.Rec{Timestamp: began.UnixMilli()})
	var partitions sync.WaitGroup
	for partition := range int32(3) {
		partitions.Go(func() {
			for attempt := 0; ; attempt++ {
				err := c.produce(ctx, c.nodes[attempt%len(c.nodes)], partition, batch)
				if err == nil {
					return
				}
				if sleep.For(ctx, 100*time.Millisecond) != nil {
					c.t.Errorf("%s partition %d took no record within %v: %v", when, partition, bound, err)
					return
				}
			}
		})
	}
	partitions.Wait()
	c.t.Logf("%s the writes took %v of %v", when, time.Since(began).Round(time.Millisecond), bound)
}

// produce sends a batch to a node, which need not be the leader, with acks=all.
func (c *virtualCluster) produce(ctx context.Context, to *virtualNode, partition int32, batch []byte) error {
	connection, err := c.client.Dial(ctx, "tcp", to.host+kafkaPort)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = connection.Close() })
	response, err := exchange(connection, &kmsg.ProduceRequest{
		Version: 7, Acks: -1, TimeoutMillis: 30_000,
		Topics: []kmsg.ProduceRequestTopic{{
			Topic: "orders", Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch}},
		}},
	})
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode)
}
