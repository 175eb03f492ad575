package node

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/ister-mq/ister/broker/internal/access"
	"github.com/ister-mq/ister/broker/internal/metadata"
	"github.com/ister-mq/ister/broker/internal/model"
	"github.com/ister-mq/ister/broker/internal/record"
	"github.com/ister-mq/ister/broker/internal/refusal"
	"github.com/ister-mq/ister/broker/internal/vfs"
)

func (c *virtualCluster) firstPartition(topic string) *metadata.Partition {
	return c.controller().control.Image().TopicByKafkaName(topic).Partitions[0]
}

func (c *virtualCluster) setMinISR(topic, value string) {
	c.t.Helper()
	id := c.firstPartition(topic).ID.Topic
	c.must(&metadata.AlterTopic{ID: id, Set: map[string]string{metadata.KeyMinISR: value}})
}

func (c *virtualCluster) stopFollower(follower *virtualNode, topic string) {
	c.t.Helper()
	follower.kill()
	eventually(c.t, "the follower has left", func() bool { return len(c.firstPartition(topic).ISR) == 2 })
}

func (c *virtualCluster) connect(to *virtualNode) net.Conn {
	c.t.Helper()
	connection, err := c.client.Dial(c.t.Context(), "tcp", to.host+kafkaPort)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { _ = connection.Close() })
	return connection
}

func plainProduce(topic string, acks int16, bytes int) *kmsg.ProduceRequest {
	batch := record.Build(record.BuildOptions{},
		record.Rec{Timestamp: time.Now().UnixMilli(), Value: make([]byte, bytes)})
	return &kmsg.ProduceRequest{Version: 7, Acks: acks, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{{
		Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}},
	}}}
}

// post sends a request without reading a response.
func (c *virtualCluster) post(connection net.Conn, request kmsg.Request) {
	c.t.Helper()
	if _, err := connection.Write(kmsg.NewRequestFormatter().AppendRequest(nil, request, 1)); err != nil {
		c.t.Fatal(err)
	}
}

// produceOne returns the error code of the request's only partition.
func (c *virtualCluster) produceOne(connection net.Conn, request *kmsg.ProduceRequest) error {
	c.t.Helper()
	response, err := exchange(connection, request)
	if err != nil {
		c.t.Fatal(err)
	}
	return kerr.ErrorForCode(response.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode)
}

// rateOver is the bytes a second that producers get acknowledged in the next seconds.
func (c *virtualCluster) rateOver(seconds int, producers ...*producer) (rate int) {
	for _, p := range producers {
		p.reset()
	}
	c.wait(time.Duration(seconds) * time.Second)
	for _, p := range producers {
		p.mu.Lock()
		rate += p.acked / seconds
		p.mu.Unlock()
	}
	return rate
}

// The topic "flood" is flooded, and stops committing. The topic "other" has the same ISR.
func TestStoppedPartitionHoldsNothingThatOthersNeed(t *testing.T) {
	// Each cause creates "flood", and calls begin when the flood is to begin.
	causes := map[string]func(c *virtualCluster, leader *virtualNode, begin func()){
		"min ISR is raised": func(c *virtualCluster, leader *virtualNode, begin func()) {
			c.createLedBy(leader, "flood", 4)
			c.stopFollower(c.others(leader)[0], "flood")
			begin()
			c.setMinISR("flood", "3")
		},
		"a follower does not open it": func(c *virtualCluster, leader *virtualNode, begin func()) {
			c.must(&metadata.ConfigureBrokers{Set: map[string]string{metadata.BrokerReplicaLagMax: "60000"}})
			began := time.Now()
			c.others(leader)[0].disk.Delay(func(op vfs.Op, name string) {
				if op == vfs.OpMkdir && strings.Contains(name, "/logs/") {
					c.wait(time.Until(began.Add(20 * time.Second)))
				}
			})
			c.createLedBy(leader, "flood", 4)
			begin()
		},
	}
	for name, cause := range causes {
		for _, acks := range []int16{-1, 1, 0} {
			t.Run(fmt.Sprintf("%s, acks=%d", name, acks), func(t *testing.T) {
				t.Parallel()
				inVirtualTime(t, nil, func(c *virtualCluster) {
					leader := c.controller()
					c.createLedBy(leader, "other", 1)
					c.narrow(leader, narrowRate, c.others(leader)...)
					var stopFlood func()
					cause(c, leader, func() {
						stopFlood = c.startProducers(leader, flood(8, heavyProducer(acks))...)
						c.wait(time.Second)
					})
					c.wait(500 * time.Millisecond)
					if acks == -1 {
						defer stopFlood()
					} else {
						stopFlood() // It would still be replicated, and take its share of the links.
					}

					other := &producer{topic: "other", partitions: 1, batchBytes: 100 << 10, acks: -1, inFlight: 5}
					defer c.startProducers(leader, other)()
					c.wait(3 * time.Second)
					if acks != -1 {
						c.wait(5 * time.Second) // The flood goes on until its sockets are empty.
					}
					if rate := c.rateOver(2, other); rate < narrowRate*80/100 {
						t.Errorf("the other topic takes %d bytes a second of %d", rate, narrowRate)
					}
				})
			})
		}
	}
}

func TestMinISRBindsOnlyAcksAll(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, nil, func(c *virtualCluster) {
		const batches, batchBytes = 10, 300 << 10 // They exceed any window that the route begins with.
		leader := c.controller()
		follower := c.others(leader)[0]
		c.createLedBy(leader, "strict", 1)
		c.setMinISR("strict", "3")
		c.stopFollower(follower, "strict")
		c.wait(time.Second)
		connection, began := c.connect(leader), time.Now()
		for range batches {
			c.post(connection, plainProduce("strict", 0, batchBytes))
			if err := c.produceOne(connection, plainProduce("strict", 1, batchBytes)); err != nil {
				t.Fatalf("acks=1: %v", err)
			}
		}
		if err := c.produceOne(connection, plainProduce("strict", -1, 10)); err != kerr.NotEnoughReplicas {
			t.Errorf("acks=all: %v", err)
		}
		if took := time.Since(began); took > time.Second {
			t.Errorf("the writes took %v", took)
		}
		c.awaitNothingInFlight()

		fetch := &kmsg.FetchRequest{Version: 4, ReplicaID: -1, MaxBytes: 1, Topics: []kmsg.FetchRequestTopic{{
			Topic: "strict", Partitions: []kmsg.FetchRequestTopicPartition{{PartitionMaxBytes: 1}},
		}}}
		highWatermark := func() int64 {
			response, err := exchange(connection, fetch)
			if err != nil {
				t.Fatal(err)
			}
			return response.(*kmsg.FetchResponse).Topics[0].Partitions[0].HighWatermark
		}
		if got := highWatermark(); got != 0 {
			t.Errorf("%d records are committed below min ISR", got)
		}
		c.start(follower)
		eventually(t, "the follower is back", func() bool { return len(c.firstPartition("strict").ISR) == 3 })
		c.wait(time.Second)
		if got := highWatermark(); got != 2*batches {
			t.Errorf("%d records are committed, want %d", got, 2*batches)
		}
	})
}

// A client that hangs up sends its batch again by another connection, and later batches after it. Only with acks=0 is
// hanging up no sign of that.
func TestHeldRequestOfAClientThatHasHungUpIsNotAppended(t *testing.T) {
	// Each of them holds the connection's next request for a second or more.
	holds := map[string]func(c *virtualCluster, leader *virtualNode, connection net.Conn){
		"admission": func(c *virtualCluster, leader *virtualNode, connection net.Conn) {
			c.narrow(leader, 1<<20, c.others(leader)...)
			c.post(connection, plainProduce("earlier", 0, 1_000_000))
		},
		"a quota": func(c *virtualCluster, _ *virtualNode, connection net.Conn) {
			c.must(&metadata.ChangeQuotas{Changes: []access.QuotaChange{{
				Entity: access.Entity{Client: access.DefaultName},
				Set:    map[string]float64{access.ProducerByteRate: 100_000},
			}}})
			if err := c.produceOne(connection, plainProduce("earlier", 1, 500_000)); err != nil {
				c.t.Fatal(err)
			}
		},
	}
	for name, hold := range holds {
		for acks, want := range map[int16]model.Offset{-1: 0, 1: 0, 0: 1} {
			t.Run(fmt.Sprintf("%s, acks=%d", name, acks), func(t *testing.T) {
				t.Parallel()
				inVirtualTime(t, nil, func(c *virtualCluster) {
					leader := c.controller()
					c.createLedBy(leader, "earlier", 1)
					c.createLedBy(leader, "saved", 1)
					connection := c.connect(leader)
					hold(c, leader, connection)
					c.post(connection, plainProduce("saved", acks, 200<<10))
					c.wait(300 * time.Millisecond)
					log := leader.data.LogOf(c.firstPartition("saved").ID)
					if log.LogEnd() != 0 {
						t.Fatal("the request is not held")
					}
					_ = connection.Close()
					c.wait(10 * time.Second)
					if got := log.LogEnd(); got != want {
						t.Errorf("%d batches are appended, want %d", got, want)
					}
					c.awaitNothingInFlight()
				})
			})
		}
	}
}

// Whether a follower is too slow to wait for depends on the other follower, and on what producers offer.
func TestSlowFollowerIsJudgedByTheOthersAndByTheLoad(t *testing.T) {
	const mb = 1_000_000
	for _, one := range []struct {
		slow, other, offered int // in bytes a second; 0: no bound
		acks                 int16
		leaves               bool
	}{
		{2 * mb, 0, 6 * mb, -1, true},
		{2 * mb, 8 * mb, 6 * mb, 1, true},
		{mb / 2, 4 * mb, 2 * mb, -1, true},
		{2 * mb, 0, 3 * mb / 2, -1, false},
		{2 * mb, 5 * mb / 2, 6 * mb, -1, false},
		{2 * mb, 3 * mb, 6 * mb, 1, false},
	} {
		t.Run(fmt.Sprintf("%+v", one), func(t *testing.T) {
			t.Parallel()
			inVirtualTime(t, nil, func(c *virtualCluster) {
				leader, slow := c.others(c.controller())[0], c.others(c.controller())[1]
				c.createLedBy(leader, "flood", 2)
				const batchBytes = 25_000
				steady := &producer{
					topic: "flood", partitions: 2, batchBytes: batchBytes, acks: one.acks, inFlight: 500,
					pause: 2 * batchBytes * time.Second / time.Duration(one.offered),
				}
				stop := c.startProducers(leader, steady)
				c.wait(time.Second)
				before := c.standing()
				c.narrow(leader, one.slow, slow)
				c.narrow(leader, one.other, c.controller())
				c.wait(8 * time.Second)
				isInSync, after := c.isInSync(slow, "flood"), c.standing()
				rate := c.rateOver(2, steady)
				findings := (&backend{n: leader.Node}).CheckBroker(c.t.Context()).Findings
				stop()

				if one.leaves && (isInSync || rate < one.offered*8/10) {
					t.Errorf("in sync: %v; %d bytes a second are acknowledged", isInSync, rate)
				}
				if !one.leaves && after != before {
					t.Errorf("load alone has changed\n%sto\n%s", before, after)
				}
				id, _ := slow.Self()
				isNamed := slices.ContainsFunc(findings, func(f refusal.Finding) bool {
					return f.Code == "FOLLOWER_SLOW" && strings.HasPrefix(f.Message, fmt.Sprintf("broker %d ", id))
				})
				if isNamed != one.leaves {
					t.Errorf("the findings are %+v", findings)
				}
				c.narrow(leader, 0, c.others(leader)...)
				c.awaitNothingInFlight()
				eventually(t, "the follower is in sync, and health says nothing", func() bool {
					return c.isInSync(slow, "flood") && len(leader.data.Checks().Findings()) == 0
				})
			})
		})
	}
}

func TestKafkaRequestsCountTowardsClientMemoryBytes(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, map[string]string{"client-memory-bytes": "64MiB"}, func(c *virtualCluster) {
		n := c.controller()
		if got := n.memory.Limit(); got != 64<<20 {
			c.t.Errorf("clients may hold %d bytes, want 64 MiB", got)
		}
		request := kmsg.NewRequestFormatter().AppendRequest(nil, plainProduce("orders", -1, 800_000), 1)
		if _, err := c.connect(n).Write(request[:len(request)/2]); err != nil {
			c.t.Fatal(err)
		}
		eventually(c.t, "the half request is counted", func() bool { return n.memory.Used() > 300_000 })
	})
}
